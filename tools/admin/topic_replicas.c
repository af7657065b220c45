/*
 * topic_replicas.c - see topic_replicas.h.
 *
 * It plans from the cluster's present state and stores nothing, so repeating the command finishes an interrupted one.
 * All topics are checked before the first one changes.
 */
#include "topic_replicas.h"

#include <poll.h>

#include "base/conf.h"
#include "base/minmax.h"
#include "base/plural.h"
#include "controller/planner.h"
#include "controller/survey.h"
#include "tools/ops/configs.h"
#include "tools/ops/reassignments.h"
#include "tools/ops/topics.h"
#include "wire/kafka_error.h"

#define POLL_INTERVAL_MS 250
#define POLLS_A_REPORT 20
#define SIZES_WAIT_MS 5000

struct resize {
	struct kc *k;
	const struct replica_target *targets;
	int32_t targets_n;
	struct replica_obstacle *obstacle;
	struct metadata_response list;	/* of all topics, since all of them load the brokers */
	struct planner_partition *plan;	/* in the list's order */
	uint32_t plan_n, *firsts;	/* each topic's first partition in the plan */
};

/* NULL: the topic stays as it is. */
static const struct replica_target *find_target(const struct resize *r, struct str topic)
{
	for (int32_t i = 0; i < r->targets_n; i++)
		if (str_is(topic, r->targets[i].topic))
			return &r->targets[i];
	return NULL;
}

#define SET_TEXT(field, ...) (void)snprintf(field, sizeof(field), __VA_ARGS__)

static bool is_clear(const struct resize *r, int status)
{
	return status == CLI_OK && !r->obstacle->reason[0];
}

/* ---- waiting ---- */

static int count_moving(const struct resize *r, int32_t *ret)
{
	struct listed_moves moves;
	int status = kc_report(r->k, "cannot list the moves that are under way", ops_list_reassignments(r->k, &moves));

	*ret = 0;
	for (int32_t i = 0; i < moves.n; i++)
		*ret += find_target(r, moves.v[i].name) ? moves.v[i].partitions_n : 0;
	return status;
}

/* Resets the client's arena. */
static int await_moves(const struct resize *r)
{
	for (unsigned polls = 1;; polls++) {
		int32_t moving;

		arena_reset(kc_arena(r->k));
		int status = count_moving(r, &moving);

		if (status != CLI_OK || moving == 0)
			return status;
		if (polls % POLLS_A_REPORT == 0)
			printable_line(stderr, "waiting for the reassignments of %d partition%s", moving,
				       plural_ending(moving));
		(void)poll(NULL, 0, POLL_INTERVAL_MS);
	}
}

/* A partition that is being moved lists its old replicas beside the new ones, and a plan would count both. */
static int refuse_if_moving(const struct resize *r)
{
	int32_t moving;
	int status = count_moving(r, &moving);

	if (status != CLI_OK || moving == 0)
		return status;
	cli_error("nothing was changed, because partitions of these topics are being reassigned", NULL,
		  "Without --no-wait, the command waits for them first.");
	return CLI_FAILED;
}

/* The first named topic with another number of replicas, or NULL. */
static const listed_topic *find_unchanged(const struct resize *r, const struct metadata_response *list)
{
	for (int32_t t = 0; t < list->topics_n; t++) {
		const struct replica_target *target = find_target(r, list->topics[t].name);

		if (!target || list->topics[t].partitions_n == 0)
			return &list->topics[t];
		for (int32_t i = 0; i < list->topics[t].partitions_n; i++)
			if (list->topics[t].partitions[i].replica_nodes_n != target->replicas)
				return &list->topics[t];
	}
	return NULL;
}

/* The broker that is asked may be a moment behind. */
static int verify_factor(const struct resize *r)
{
	const char **names = admin_command_alloc(r->k, (size_t)r->targets_n, sizeof *names);
	const listed_topic *unchanged;

	for (int32_t i = 0; i < r->targets_n; i++)
		names[i] = r->targets[i].topic;
	do {
		struct metadata_response list;
		int status = kc_report(r->k, "cannot list topics", ops_list_topics(r->k, names, r->targets_n, &list));

		unchanged = find_unchanged(r, &list);
		if (status != CLI_OK || !unchanged)
			return status;
	} while (kc_again(r->k, OK, KAFKA_LEADER_NOT_AVAILABLE));
	cli_error("not all partitions have the requested number of replicas", unchanged->name.p,
		  "A reassignment was cancelled or replaced, or partitions were added. Run the command again.");
	return CLI_FAILED;
}

/* ---- the checks ---- */

/* The value that holds once the topic's own is reset, if that is planned. NULL: the broker has not told it. */
static const struct str *find_min_isr(const described_config *setting, bool is_reset, int8_t *ret_source)
{
	*ret_source = setting->config_source;
	if (!is_reset || setting->config_source != OPS_FROM_TOPIC)
		return &setting->value;
	for (int32_t i = 0; i < setting->synonyms_n; i++) {
		*ret_source = setting->synonyms[i].source;
		if (*ret_source != OPS_FROM_TOPIC)
			return &setting->synonyms[i].value;
	}
	return NULL;
}

/* *ret is 0 if nobody has set it. */
static int read_min_isr(const struct resize *r, const struct replica_target *target, int64_t *ret)
{
	struct str key = STR("min.insync.replicas");
	const config_query query = { OPS_TOPIC, str_of(target->topic), &key, 1 };
	described_resource *settings;
	int8_t source = OPS_FROM_TOPIC;
	int status = kc_report(r->k, target->topic, ops_describe_resource(r->k, query, true, &settings));

	if (status != CLI_OK)
		return status;
	const described_config *setting = ops_find_config(settings, key);
	const struct str *value = setting ? find_min_isr(setting, target->min_isr < 0, &source) : NULL;

	if (!value || !conf_parse_int(conf_trim(*value), ret))
		return kc_fail(r->k, "cannot read min.insync.replicas", E_BAD);
	if (source == OPS_FROM_DEFAULT)
		*ret = 0;
	return CLI_OK;
}

/* Fewer replicas than min.insync.replicas would weaken what acks=all has promised to producers. */
static int check_min_isr(const struct resize *r, const struct replica_target *target)
{
	int64_t min_isr = target->min_isr;
	int status = min_isr > 0 ? CLI_OK : read_min_isr(r, target, &min_isr);

	if (status != CLI_OK || min_isr <= target->replicas)
		return status;
	SET_TEXT(r->obstacle->reason, "%s has min.insync.replicas=%lld", target->topic, (long long)min_isr);
	if (target->min_isr != 0)
		SET_TEXT(r->obstacle->hint, "Set that to %d in the topic's config.", target->replicas);
	else
		SET_TEXT(r->obstacle->hint,
			 "Lower that first: `moldau topics alter %s --config min.insync.replicas=%d`.", target->topic,
			 target->replicas);
	return CLI_OK;
}

static int check_topic(const struct resize *r, const struct replica_target *target)
{
	const listed_topic *topic = ops_find_topic(&r->list, str_of(target->topic));
	bool shrinks = false;

	if (!topic || topic->partitions_n == 0)
		return kc_refused(target->topic, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, STR_NULL);
	r->obstacle->target = (int32_t)(target - r->targets);
	for (int32_t i = 0; i < topic->partitions_n; i++) {
		const listed_partition *partition = &topic->partitions[i];

		shrinks |= partition->replica_nodes_n > target->replicas;
		if (partition->leader_id >= 0 || partition->replica_nodes_n == target->replicas)
			continue;
		SET_TEXT(r->obstacle->reason, "%s-%d has no leader", target->topic, i);
		SET_TEXT(r->obstacle->hint, "See `moldau health`.");
		return CLI_OK;
	}
	return shrinks ? check_min_isr(r, target) : CLI_OK;
}

/* ---- the plan ---- */

static void list_partitions(struct resize *r)
{
	r->firsts = admin_command_alloc(r->k, (size_t)r->list.topics_n, sizeof *r->firsts);
	for (int32_t t = 0; t < r->list.topics_n; t++) {
		r->firsts[t] = r->plan_n;
		r->plan_n += (uint32_t)r->list.topics[t].partitions_n;
	}
	r->plan = admin_command_alloc(r->k, r->plan_n, sizeof *r->plan);
	for (int32_t t = 0; t < r->list.topics_n; t++) {
		const listed_topic *topic = &r->list.topics[t];
		const struct replica_target *target = find_target(r, topic->name);

		for (int32_t i = 0; i < topic->partitions_n; i++) {
			const listed_partition *partition = &topic->partitions[i];

			r->plan[r->firsts[t] + (uint32_t)i] = (struct planner_partition){
				.topic = t,
				.replicas = survey_copy_ids(partition->replica_nodes, partition->replica_nodes_n),
				.isr = survey_copy_ids(partition->isr_nodes, partition->isr_nodes_n),
				.wanted_replicas = target ? target->replicas : 0,
			};
		}
	}
}

static void take_sizes(struct resize *r, const struct describe_log_dirs_response_describe_log_dirs_topic *sizes)
{
	const listed_topic *topic = ops_find_topic(&r->list, sizes->name);

	for (int32_t i = 0; topic && i < sizes->partitions_n; i++) {
		int32_t index = sizes->partitions[i].partition_index;

		if (index < 0 || index >= topic->partitions_n)
			continue;
		struct planner_partition *partition = &r->plan[r->firsts[topic - r->list.topics] + (uint32_t)index];

		partition->bytes = (uint64_t)max((int64_t)partition->bytes, sizes->partitions[i].partition_size);
	}
}

/* Sizes only improve the choice, and other replicas tell them too. */
static void measure_broker(struct resize *r, int32_t broker)
{
	struct describe_log_dirs_response response;

	kc_limit_wait(r->k, SIZES_WAIT_MS);
	(void)ops_describe_log_dirs(r->k, broker, &response);
	kc_limit_wait(r->k, 0);
	for (int32_t d = 0; d < response.results_n; d++)
		for (int32_t t = 0; t < response.results[d].topics_n; t++)
			take_sizes(r, &response.results[d].topics[t]);
}

static int make_plan(struct resize *r)
{
	struct kc_broker *listed;
	int32_t n, running = 0, spares = 0;
	int err = kc_list_brokers(r->k, &listed, &n);

	if (err != OK)
		return kc_fail(r->k, "cannot list the brokers", err);
	struct planner_broker *brokers = admin_command_alloc(r->k, (size_t)n, sizeof *brokers);

	list_partitions(r);
	for (int32_t i = 0; i < n; i++) {
		brokers[i] = (struct planner_broker){ listed[i].id, str_of(listed[i].rack), PLANNER_DOWN };
		spares += listed[i].role != BROKER_ACTIVE;
		if (!listed[i].is_running || listed[i].role != BROKER_ACTIVE)
			continue;
		brokers[i].use = PLANNER_AVAILABLE;
		running++;
		measure_broker(r, listed[i].id);
	}
	err = planner_resize(brokers, (uint32_t)n, r->plan, r->plan_n);
	if (err == OK)
		return CLI_OK;
	r->obstacle->target = -1;
	SET_TEXT(r->obstacle->reason, "%s: %d of %d brokers are running",
		 err == E_LIMIT ? "there are too few brokers for this replication factor" :
				  "replicas would share a zone while another zone is down",
		 running, n - spares);
	SET_TEXT(r->obstacle->hint, "%s",
		 err == E_LIMIT ? "Each replica of a partition needs a broker of its own." :
				  "Try again when it is back, or choose the brokers with `moldau topics move`.");
	return CLI_OK;
}

static int check_and_plan(struct resize *r)
{
	int status = kc_report(r->k, "cannot list topics", ops_list_topics(r->k, NULL, 0, &r->list));

	for (int32_t i = 0; is_clear(r, status) && i < r->targets_n; i++)
		status = check_topic(r, &r->targets[i]);
	return is_clear(r, status) ? make_plan(r) : status;
}

static int submit_topic(const struct resize *r, int32_t t)
{
	const listed_topic *topic = &r->list.topics[t];
	reassignment *moves = admin_command_alloc(r->k, (size_t)topic->partitions_n, sizeof *moves);
	int32_t n = 0;

	for (int32_t i = 0; i < topic->partitions_n; i++) {
		struct planner_partition *partition = &r->plan[r->firsts[t] + (uint32_t)i];

		if (partition->target.n != partition->replicas.n)
			moves[n++] = (reassignment){ topic->partitions[i].partition_index, partition->target.v,
						     partition->target.n };
	}
	return kc_report(r->k, topic->name.p, ops_reassign(r->k, topic->name, moves, n, true));
}

static int resize_topics(struct resize *r, bool waits)
{
	int status = waits ? await_moves(r) : refuse_if_moving(r);

	if (status == CLI_OK)
		status = check_and_plan(r);
	for (int32_t t = 0; is_clear(r, status) && t < r->list.topics_n; t++)
		if (find_target(r, r->list.topics[t].name))
			status = submit_topic(r, t);
	if (is_clear(r, status) && waits)
		status = await_moves(r);
	return is_clear(r, status) && waits ? verify_factor(r) : status;
}

int topic_replicas_check(struct kc *k, const struct replica_target *v, int32_t n, struct replica_obstacle *ret)
{
	*ret = (struct replica_obstacle){ .target = -1 };
	return check_and_plan(&(struct resize){ .k = k, .targets = v, .targets_n = n, .obstacle = ret });
}

int topic_replicas_move(struct kc *k, const struct replica_target *v, int32_t n, struct replica_obstacle *ret)
{
	*ret = (struct replica_obstacle){ .target = -1 };
	return resize_topics(&(struct resize){ .k = k, .targets = v, .targets_n = n, .obstacle = ret }, true);
}

/* ---- the command ---- */

static void print_result(const struct cli *c, const struct replica_target *target, bool is_finished)
{
	if (cli_json(c))
		cli_print_json(json_pack("{s:s, s:i, s:b}", "altered", target->topic, "replication_factor",
					 target->replicas, "finished", is_finished),
			       JSON_COMPACT);
	else
		printf("%s %s replication factor %d\n", target->topic, is_finished ? "now has" : "is moving to",
		       target->replicas);
}

int topic_replicas_change(struct kc *k, const struct cli *c)
{
	int32_t n = c->n_args - 1, wanted = (int32_t)cli_number(c, "replication-factor", 1, 1, META_REPLICAS_MAX);
	struct replica_target *targets = mem_alloc((size_t)n * sizeof *targets);
	struct replica_obstacle obstacle = { .target = -1 };
	struct resize r = { .k = k, .targets = targets, .targets_n = n, .obstacle = &obstacle };
	char what[2 * REPLICAS_TEXT_BYTES];
	bool waits = !cli_has(c, "no-wait");

	for (int32_t i = 0; i < n; i++)
		targets[i] = (struct replica_target){ c->args[i + 1], wanted, 0 };
	int status = resize_topics(&r, waits);

	for (int32_t i = 0; is_clear(&r, status) && i < n; i++)
		print_result(c, &targets[i], waits);
	mem_free(targets);
	if (!obstacle.reason[0])
		return status;
	SET_TEXT(what, "nothing was changed, because %s", obstacle.reason);
	cli_error(what, NULL, obstacle.hint);
	return CLI_FAILED;
}
