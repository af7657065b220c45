/* channels.c - see channels.h. */
#include "control/operations/channels.h"

#include <string.h>

void channel_operation_begin(const struct managed_channel *channel, const struct operation_type *type)
{
	struct cluster *cluster = channels_find_cluster(channel);

	if (cluster)
		operation_put_channel(operation_begin(cluster, type, NULL), json_string(channel->id));
}

const struct operation *channel_operation_find(const struct managed_channel *channel)
{
	const struct cluster *cluster = channels_find_cluster(channel);

	for (const struct operation *op = cluster ? cluster->operations : NULL; op; op = op->next)
		if (op->running && strcmp(operation_get_channel(op), channel->id) == 0)
			return op;
	return NULL;
}

static const struct managed_channel *find_channel(const struct operation *op)
{
	return channels_find(op->cluster->control, channel_get_id, operation_get_channel(op));
}

static enum step_result await_process(struct operation *op)
{
	const struct managed_channel *channel = find_channel(op);
	struct channel_problem problem;

	if (!channel || channels_is_in_state(channel, "DELETING"))
		return step_fail(op, "ABORTED", "the channel is being deleted");
	bool has_problem = channels_find_problem(channel, &problem);

	if (channels_is_in_state(channel, "FAILED"))
		return step_fail(op, problem.code, "channel %s: %s", channel->name, problem.message);
	if (!channels_is_in_state(channel, "CREATING") && !channels_is_in_state(channel, "UPDATING")) {
		step_set_detail(op, "channel %s is %s", channel->name, channel_get_state(channel->record));
		return STEP_DONE;
	}
	op->is_held_up = has_problem;
	step_set_detail(op, "channel %s: %s", channel->name, has_problem ? problem.message : "its process is starting");
	return STEP_WAIT;
}

static enum step_result await_deletion(struct operation *op)
{
	const struct managed_channel *channel = find_channel(op);

	if (!channel) {
		step_set_detail(op, "the channel is deleted");
		return STEP_DONE;
	}
	step_set_detail(op, "channel %s: %s", channel->name,
			channel->obstacle[0] ? channel->obstacle : "its key and its group are being removed");
	return STEP_WAIT;
}

const struct operation_type operation_create_channel = {
	.name = "CREATE_CHANNEL",
	.state_prefix = "CREATE",
	.is_passive = true,
	.steps = (const struct step[]){ { "START_CHANNEL", await_process, STEP_LONG_TIMEOUT_S }, { 0 } },
};

const struct operation_type operation_update_channel = {
	.name = "UPDATE_CHANNEL",
	.state_prefix = "UPDATE",
	.is_passive = true,
	.steps = (const struct step[]){ { "RESTART_CHANNEL", await_process, STEP_LONG_TIMEOUT_S }, { 0 } },
};

const struct operation_type operation_delete_channel = {
	.name = "DELETE_CHANNEL",
	.state_prefix = "DELETE",
	.is_passive = true,
	.steps = (const struct step[]){ { "STOP_CHANNEL", await_deletion, STEP_LONG_TIMEOUT_S }, { 0 } },
};
