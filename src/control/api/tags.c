/* tags.c - ListTagsForResource, TagResource and UntagResource. */
#include "control/api/routes.h"
#include "control/channels/channels.h"
#include "control/replicators/replicator.h"
#include "control/security/credentials.h"
#include "control/store/records.h"

const struct shape tag_resource_shape[] = { { "tags", SHAPE_TAGS, .required = true }, { 0 } };

static json_t *get_owner(const struct call *call)
{
	struct cluster *target;
	json_t *connection = vpc_connections_find(call->control, call->resource, &target);
	const struct managed_channel *channel = channels_find(call->control, channel_get_arn, call->resource);

	if (channel)
		return channel->record;
	return call->cluster ? call->cluster->record : connection ? connection :
	       replicator_find(call->control, replicator_get_arn, call->resource);
}

static void save_owner(const struct call *call)
{
	struct managed_channel *channel = channels_find(call->control, channel_get_arn, call->resource);
	struct cluster *target;

	if (channel) {
		channels_save(channel);
	} else if (call->cluster) {
		cluster_save(call->cluster);
		credentials_note_change(call->control);
	} else if (vpc_connections_find(call->control, call->resource, &target)) {
		cluster_save(target);
	} else {
		replicator_save(call->control, get_owner(call));
	}
}

void handle_list_tags(struct call *call)
{
	call_respond(call, json_pack("{s:O}", "tags", resource_get_tags(get_owner(call))));
}

void handle_tag_resource(struct call *call)
{
	json_t *tags = json_copy(resource_get_tags(get_owner(call)));
	struct cluster *target;

	json_object_update(tags, record_get(call->input, "tags"));
	if (json_object_size(tags) > SHAPE_TAGS_MAX) {
		call_fail(call, API_BAD_REQUEST, "tags", "A resource may have at most %d tags.", SHAPE_TAGS_MAX);
	} else if (!vpc_connections_find(call->control, call->resource, &target) ||
		   vpc_connections_check_room(call, target)) {
		resource_put_tags(get_owner(call), json_incref(tags));
		save_owner(call);
		call_respond(call, NULL);
	}
	json_decref(tags);
}

void handle_untag_resource(struct call *call)
{
	const json_t *keys = json_object_get(call->target.query, "tagKeys");

	if (!keys) {
		call_fail(call, API_BAD_REQUEST, "tagKeys", "tagKeys is required.");
		return;
	}
	for (size_t i = 0; i < json_array_size(keys); i++)
		json_object_del(resource_get_tags(get_owner(call)), json_string_value(json_array_get(keys, i)));
	save_owner(call);
	call_respond(call, NULL);
}
