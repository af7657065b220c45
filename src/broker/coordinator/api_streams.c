/* api_streams.c - StreamsGroupHeartbeat and StreamsGroupDescribe (KIP-1071), and the settings of such groups. */
#include "base/conf.h"
#include "base/minmax.h"
#include "base/text.h"
#include "broker/coordinator/api_group.h"
#include "group/streams/streams.h"
#include "meta/group_config.h"
#include "meta/streams_config.h"
#include "wire/kafka_error.h"

#define DESCRIPTION_NOT_STORED 1	/* Kafka's status for a broker without a plug-in for topology descriptions */

_Static_assert(STREAMS_RACK_TAGS_BYTES > STREAMS_CONFIG_TAGS_MAX, "a group's tags are not cut");

/* ---- requests ---- */

static void refuse_protocol(struct greq *q)
{
	struct streams_group_heartbeat_response response;

	wire_init(&wire_streams_group_heartbeat_response, &response);
	response.error_code = KAFKA_UNSUPPORTED_VERSION;
	response.error_message =
		STR("The broker's group.coordinator.rebalance.protocols does not include streams: use "
		    "group.protocol=classic.");
	api_answer(q, &response);
}

void api_streams_heartbeat_run(struct greq *q, struct gshard *sh)
{
	struct streams_heartbeat_op *op = api_room(q, 1, sizeof *op);

	if (!op) {
		groups_close(q);
		return;
	}
	op->request = q->msg;
	if (!shard_has_streams_group(sh->s, op->request->group_id) &&
	    !group_protocol_is_offered(q->p->env->conf, "streams")) {
		refuse_protocol(q);
		return;
	}
	shard_streams_heartbeat(sh->s, &q->call.call, op);
}

void api_streams_heartbeat_fail(struct greq *q, int16_t error)
{
	struct streams_group_heartbeat_response response;

	wire_init(&wire_streams_group_heartbeat_response, &response);
	response.error_code = error;
	api_answer(q, &response);
}

static void describe_group(struct greq *q, struct str id, struct streams_group_describe_response_described_group *g)
{
	const struct streams_group_describe_request *request = q->msg;

	wire_init(&wire_streams_group_describe_response_described_group, g);
	g->group_id = id;
	struct gshard *sh = groups_shard(q->p, id, &g->error_code);

	if (!sh)
		return;
	groups_barrier(q, sh);
	q->full |= shard_streams_describe(sh->s, id, &q->arena, g) != OK;
	if (g->error_code)
		return;
	if (request->include_authorized_operations)
		g->authorized_operations = GROUP_OPERATIONS;
	if (request->include_topology_description)
		g->topology_description_status = DESCRIPTION_NOT_STORED;
}

void api_streams_describe(struct greq *q)
{
	struct streams_group_describe_request *request = q->msg;
	int32_t n = api_distinct(q, request->group_ids, request->group_ids_n);
	struct streams_group_describe_response response = { .groups_n = n };

	response.groups = api_room(q, n, sizeof *response.groups);
	for (int32_t i = 0; !q->full && i < n; i++)
		describe_group(q, request->group_ids[i], &response.groups[i]);
	api_answer(q, &response);
}

/* ---- settings ---- */

static void override(int32_t *setting, int64_t own)
{
	if (own >= 0)
		*setting = (int32_t)min(own, INT32_MAX);
}

static void set_rack_tags(struct streams_settings *settings, struct str tags)
{
	struct text text = text_open(settings->rack_tags, sizeof settings->rack_tags);

	text_str(&text, tags);
}

static struct streams_settings settings_of(struct group_port *port, struct str group)
{
	const struct gproc *p = groups_process_of(port);
	struct streams_settings settings = p->streams_defaults;
	struct streams_config own;
	struct str rack_tags;

	if (!image_streams_config(p->im, group, &own, &rack_tags))
		return settings;
	override(&settings.session_ms, own.session_ms);
	override(&settings.heartbeat_ms, own.heartbeat_ms);
	override(&settings.standbys, own.standbys);
	override(&settings.initial_delay_ms, own.initial_delay_ms);
	override(&settings.task_offset_interval_ms, own.task_offset_interval_ms);
	if (own.acceptable_lag >= 0)
		settings.acceptable_lag = own.acceptable_lag;
	if (rack_tags.len >= 0)
		set_rack_tags(&settings, rack_tags);
	return settings;
}

void api_streams_init(struct gproc *p)
{
	struct conf *c = p->env->conf;

	p->streams_defaults = (struct streams_settings){
		.session_ms = (int32_t)conf_int(c, "group.streams.session.timeout.ms"),
		.heartbeat_ms = (int32_t)conf_int(c, "group.streams.heartbeat.interval.ms"),
		.max_size = (int32_t)conf_int(c, "group.streams.max.size"),
		.standbys = (int32_t)conf_int(c, "group.streams.num.standby.replicas"),
		.initial_delay_ms = (int32_t)conf_int(c, "group.streams.initial.rebalance.delay.ms"),
		.task_offset_interval_ms = (int32_t)conf_int(c, "group.streams.task.offset.interval.ms"),
		.acceptable_lag = conf_int(c, "group.streams.acceptable.recovery.lag"),
	};
	set_rack_tags(&p->streams_defaults, str_of(conf_str(c, "group.streams.rack.aware.assignment.tags")));
	p->port.streams_settings = settings_of;
	p->port.create_topics = streams_topics_create;
}
