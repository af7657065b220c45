/* channels.c - see channels.h. */
#include "control/channels/channels.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/schemas/registries.h"
#include "control/security/credentials.h"
#include "control/store/store.h"
#include "os/log_os.h"

struct managed_channel *channels_add(struct control *control, json_t *record)
{
	struct managed_channel *channel = mem_alloc(sizeof *channel);

	*channel = (struct managed_channel){
		.next = control->channels.all,
		.control = control,
		.record = record,
		.id = channel_get_id(record),
		.name = channel_get_name(record),
		.state_ms = control_now_ms(),
		.run_ms = control_now_ms(),
	};
	control->channels.all = channel;
	return channel;
}

void channels_forget(struct managed_channel *channel)
{
	struct managed_channel **link = &channel->control->channels.all;
	char id[RECORD_UUID_BYTES];

	while (*link != channel)
		link = &(*link)->next;
	*link = channel->next;
	snprintf(id, sizeof id, "%s", channel->id);
	store_delete(channel->control->store, STORE_CHANNELS, id);
	mem_free(channel);
}

void channels_save(struct managed_channel *channel)
{
	store_put(channel->control->store, STORE_CHANNELS, channel->id, channel->record);
}

void channels_note_change(struct managed_channel *channel)
{
	channels_save(channel);
	channel->revision = store_revision(channel->control->store);
	channel->is_prepared = false;
	channel->prepare_ms = channel->retry_ms = 0;
	channel->state_ms = control_now_ms();
}

struct managed_channel *channels_find(const struct control *control, record_key_fn *get_key, const char *value)
{
	struct managed_channel *channel = control->channels.all;

	while (channel && strcmp(get_key(channel->record), value) != 0)
		channel = channel->next;
	return channel;
}

bool channels_belongs_to(const struct managed_channel *channel, const char *cluster_arn)
{
	return strcmp(channel_get_cluster_arn(channel->record), cluster_arn) == 0;
}

int channels_count(const struct control *control, const char *cluster_arn, const char *topic)
{
	int n = 0;

	for (const struct managed_channel *channel = control->channels.all; channel; channel = channel->next)
		if (channels_belongs_to(channel, cluster_arn))
			n += !topic || strcmp(channel_get_topic(channel->record), topic) == 0;
	return n;
}

struct cluster *channels_find_cluster(const struct managed_channel *channel)
{
	return cluster_find(channel->control, cluster_record_get_arn, channel_get_cluster_arn(channel->record));
}

bool channels_is_dev_cluster(const struct control *control, const char *cluster_arn)
{
	json_t *arn = registries_format_cluster_arn(control, DEV_CLUSTER_NAME);
	bool is_same = strcmp(json_string_value(arn), cluster_arn) == 0;

	json_decref(arn);
	if (!is_same)
		return false;
	return control->channels.dev_brokers || channels_count(control, cluster_arn, NULL) > 0;
}

json_t *channels_find_registry(const struct control *control, const char *cluster_arn)
{
	const struct cluster *cluster = cluster_find(control, cluster_record_get_arn, cluster_arn);
	json_t *registry = registries_choose(control, cluster ? cluster->name : DEV_CLUSTER_NAME);

	/* A cluster of another region may have the same name, and its registry's credentials are not for this one. */
	if (!registry || strcmp(json_string_value(registry_get_cluster_arn(registry)), cluster_arn) != 0)
		return NULL;
	return registry;
}

bool channels_is_in_state(const struct managed_channel *channel, const char *state)
{
	return strcmp(channel_get_state(channel->record), state) == 0;
}

bool channels_is_suspended_by_operator(const struct managed_channel *channel)
{
	return channel_get_suspension_time(channel->record) != NULL;
}

bool channels_has_ended(const struct managed_channel *channel)
{
	return channels_is_in_state(channel, "DELETING") || channels_is_in_state(channel, "FAILED");
}

void channels_set_state(struct managed_channel *channel, const char *state)
{
	if (channels_is_in_state(channel, state))
		return;
	channel_put_state(channel->record, json_string(state));
	channel->state_ms = control_now_ms();
	channels_save(channel);
	if (channels_has_ended(channel)) {
		channel->revision = store_revision(channel->control->store);
		credentials_note_change(channel->control);
	}
	json_t *detail = json_sprintf("channel=%s state=%s", channel_get_arn(channel->record), state);
	bool has_failed = channels_is_in_state(channel, "FAILED");

	log_os("control", has_failed || channels_is_in_state(channel, "SUSPENDED") ? LOG_OS_WARN : LOG_OS_INFO,
	       "the state of a channel has changed", json_string_value(detail),
	       has_failed ? channel_get_failure_message(channel->record) : NULL);
	json_decref(detail);
}

void channels_fail(struct managed_channel *channel, const char *code, const char *message)
{
	channel_put_failure(channel->record, json_pack("{s:s, s:o}", "code", code, "message", record_string(message)));
	channels_set_state(channel, "FAILED");
}
