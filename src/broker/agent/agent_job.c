/*
 * agent_job.c - requests that workers and groups forward to the agent; see agent.h, forward.h.
 *
 *   queued -> decided -> (batch at the quorum -> committed -> waiting for the image) -> answered
 *                 ^---- conflict: decided again on newer state, but for what the quorum took without our being told
 *
 * J1: one batch is on its way at a time, of the queue's first. J2: an answer leaves only when the image
 * shows what it says, or its time is over. What needs no batch is answered at once, whoever waits.
 */
#include "auth/admin/admin.h"
#include "base/assert.h"
#include "base/be.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "broker/agent/agent.h"
#include "broker/agent/backup.h"
#include "broker/agent/describe_quorum.h"
#include "broker/agent/health/watch.h"
#include "broker/coordinator/pattern.h"
#include "broker/forward.h"
#include "broker/security.h"
#include "broker/tallies.h"
#include "controller/admin.h"
#include "impact/placement.h"
#include "meta/admin/backup_requests.h"
#include "meta/admin/tier_requests.h"
#include "meta/admin/update_mirror.h"
#include "meta/admin/upgrade.h"
#include "meta/balancing.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define FRAME_MAX (FORWARD_AGENT_MAX + FORWARD_HEAD_MAX)
#define ARENA_CHUNK (64u << 10)
#define REQUEST_MAX ((size_t)16 << 20)	/* decoded */
#define ARENA_MAX ((size_t)1 << 30)	/* of what is decided on it; see control_full() */
#define ANSWER_MAX (64u << 20)
#define METRICS_PAGE_MAX ((size_t)15 << 20)	/* leaves room for the problems in a forwarded frame */
#define DEADLINE_US (UINT64_C(10) * 1000000)
#define POINT_WAIT_US (UINT64_C(8) * 1000000)	/* for a restore point, and at most half of its timeout */
#define RETRY_US 20000
#define TURN_US 50000			/* then others have their turn, and the supervisor sees that we live */
#define HEAD_BYTES 12			/* id, version, listener, peer length */

enum job_state { JOB_QUEUED, JOB_COMMITTING, JOB_WAITING };

struct peer {
	struct agent *a;
	struct net_conn *conn;
	struct peer *next;
};

struct job {
	struct job *next;
	struct agent *a;
	struct peer *peer;		/* NULL: gone, nobody wants the answer */
	enum job_state state;
	uint64_t id;
	uint8_t *frame;
	const struct kafka_api *api;
	int16_t version;
	int32_t correlation;
	struct telemetry_caller caller;	/* points into the frame */
	struct arena arena;		/* the request */
	struct arena made;		/* what was decided on it, the last time */
	void *req, *res;
	struct control x;
	uint64_t deadline_us, retry_us;
	bool decided;			/* res is what would be answered */
	bool full;			/* the quorum's disk has no room for the batch */
	bool unsure;			/* a batch was sent, and the quorum may have taken it */
	uint64_t ids;			/* struct control */
	int64_t zxid;			/* of the batch */
	int64_t round;			/* not 0: a deletion that waits for this round of the backup */
	struct quorum_inquiry *inquiry;	/* DescribeQuorum, DescribeProblems, and those about an upgrade */
	struct problem_list problems;	/* DescribeProblems */
	struct buf metrics_page;	/* likewise, if it was asked for */
	bool awaits_metrics_page;	/* the scraper refers to this job */
};

static void job_free(struct job *j)
{
	j->a->env->net->calls->frame_free(j->a->env->net, j->frame);
	quorum_inquiry_free(j->inquiry);
	problem_list_release(&j->problems);
	buf_release(&j->metrics_page);
	arena_release(&j->arena);
	arena_release(&j->made);
	mem_free(j);
}

static void release_mem(void *p)
{
	mem_free(p);
}

static void count_unclean_elections(const struct job *j)
{
	const struct elect_leaders_response *response = j->res;
	uint64_t elected = 0;

	if (j->api->key != KAFKA_ELECT_LEADERS || ((const struct elect_leaders_request *)j->req)->election_type == 0)
		return;
	for (int32_t t = 0; t < response->replica_election_results_n; t++)
		for (int32_t p = 0; p < response->replica_election_results[t].partition_result_n; p++)
			elected += response->replica_election_results[t].partition_result[p].error_code == KAFKA_NONE;
	tally_add(bell_counters(j->a->env->bells, j->a->env->proc), COUNT_UNCLEAN_ELECTIONS, elected);
}

static void send_answer(struct job *j, uint8_t status, bool body)
{
	struct buf b;
	size_t n;

	if (!j->peer)
		return;
	buf_init(&b, ANSWER_MAX);
	buf_be32(&b, 0);
	buf_be64(&b, j->id);
	buf_u8(&b, status);
	if (body) {
		buf_be32(&b, (uint32_t)j->correlation);
		if (kafka_response_header_version(j->api, j->version) == 1)
			buf_u8(&b, 0);
		if (wire_encode(j->api->response, j->version, j->res, &b) != OK || b.bad) {
			b.bad = false;
			b.len = 13;
			b.p[12] = FORWARD_CLOSE;
		}
	}
	be32_put(b.p, (uint32_t)b.len - 4);
	uint8_t *p = buf_steal(&b, &n);
	struct net_piece piece = { .kind = NET_MEM, .mem = p, .len = n, .release = release_mem, .release_ctx = p };

	j->a->env->net->calls->send(j->peer->conn, &piece, 1);
}

/* ---- DescribeProblems ---- */

static void on_metrics_page(void *ctx, struct buf *page)
{
	struct job *j = ctx;

	j->awaits_metrics_page = false;
	buf_init(&j->metrics_page, METRICS_PAGE_MAX);
	if (page)
		buf_put(&j->metrics_page, page->p, page->len);
	j->a->env->loop->calls->timer_set(j->a->env->loop, &j->a->soon, 0);
}

static void start_metrics_page(struct job *j)
{
	const struct describe_problems_request *request = j->req;
	const char *query = request->with_topic_metrics ? "partitions=false" : "partitions=false&topics=false";

	if (!request->with_metrics_page)
		return;
	j->awaits_metrics_page = true;
	j->a->scraper.env = j->a->env;
	scrape_start(&j->a->scraper, SERIES_OWN, query, on_metrics_page, j);
}

/* The totals stand in for a page that is too large, or that the scraper had no room for. */
static void describe_problems(struct job *j)
{
	const struct describe_problems_request *request = j->req;
	struct describe_problems_response *response = j->res;

	health_describe(j->a, j->inquiry, &j->problems, response);
	if (j->metrics_page.len > 0)
		response->metrics = (struct bytes){ j->metrics_page.p, (int32_t)j->metrics_page.len };
	else if (request->with_metrics)
		health_add_metrics(j->a, &j->problems, response);
}

/* ---- deciding ---- */

static void init_producer_id(struct job *j)
{
	struct agent *a = j->a;
	const struct init_producer_id_request *q = j->req;
	struct init_producer_id_response *r = j->res;

	wire_init(&wire_init_producer_id_response, r);
	r->producer_id = -1;
	r->producer_epoch = -1;
	if (q->transactional_id.len >= 0 || (q->producer_id == -1) != (q->producer_epoch == -1)) {	/* trap 91 */
		r->error_code = KAFKA_INVALID_REQUEST;
		return;
	}
	r->producer_id = agent_take_producer_id(a);
	r->producer_epoch = 0;
}

static bool caller_may_write(const struct control *x, struct str topic)
{
	return security_allows(x->may_write_ctx, x->identity, ACL_WRITE, ACL_TOPIC, topic);
}

static bool matches_pattern(struct str expression, struct str name)
{
	struct pattern *pattern = pattern_compile(expression, NULL);

	if (!pattern)
		return false;
	bool matches = pattern_matches(pattern, name);

	pattern_free(pattern);
	return matches;
}

static void begin(struct job *j)
{
	struct agent *a = j->a;

	arena_reset(&j->made);
	j->decided = true;
	j->x = (struct control){
		.m = a->m, .conf = a->env->conf, .node = a->env->node_id, .version = j->version,
		.is_pattern = telemetry_is_pattern, .matches = matches_pattern,
		.rng = &a->env->rng, .now_ms = cluster_now_ms(a->env), .ids = j->ids, .arena = &j->made,
		.identity = security_identity_of_peer(j->caller.peer),
		.may_write = caller_may_write, .may_write_ctx = a->env,
		.memory_bytes_max = memory_bound(a->env->budget, MEMORY_ADMIN),
		.replicas_max = (int64_t)memory_bound(a->env->budget, MEMORY_REPLICAS),
	};
}

static bool is_about_upgrade(const struct job *j)
{
	return j->api->key == KAFKA_DESCRIBE_UPGRADE || j->api->key == KAFKA_FINALIZE_UPGRADE;
}

static void decide_upgrade(struct job *j)
{
	struct upgrade_quorum quorum;

	quorum_inquiry_list_levels(j->inquiry, &quorum);
	if (j->api->key == KAFKA_FINALIZE_UPGRADE)
		control_finalize_upgrade(&j->x, &quorum, j->req, j->res);
	else
		control_describe_upgrade(&j->x, &quorum, j->res);
}

static int16_t check_move(struct control *x, struct str topic, struct str *ret_message)
{
	const struct impact_rebalancing rebalancing = {
		.cluster = meta_conf_get(x->m, "brokers", STR(META_REBALANCING), META_REBALANCING_CLUSTER),
		.excluded = meta_conf_get(x->m, "brokers", STR(META_REBALANCING), META_REBALANCING_EXCLUDED),
	};
	struct arena arena;

	if (!rebalancing.cluster)
		return KAFKA_NONE;
	pool_init(&arena);
	const char *refusal = impact_check_placement(&arena, rebalancing, topic);

	if (refusal)
		*ret_message = control_text(x, "", str_of(refusal),
					    ". If the control plane is down and the move is urgent, add a replica, and "
					    "then remove one.");
	arena_release(&arena);
	return refusal ? KAFKA_POLICY_VIOLATION : KAFKA_NONE;
}

/* Rebalancing would undo a client's move. The control plane moves partitions itself when it adds or removes brokers. */
static void decide_reassignments(struct job *j)
{
	admin_alter_reassignments(&j->x, j->req, agent_is_control_plane(j->a, j->caller.peer) ? NULL : check_move,
				  j->res);
}

/* Decides on the mirror as it is: fills j->res and j->x.ops. */
static void decide(struct job *j)
{
	begin(j);
	switch (j->api->key) {
	case KAFKA_CREATE_TOPICS:
		control_create_topics(&j->x, j->req, j->res);
		break;
	case KAFKA_DELETE_TOPICS:
		control_delete_topics(&j->x, j->req, j->res);
		break;
	case KAFKA_CREATE_PARTITIONS:
		control_create_partitions(&j->x, j->req, j->res);
		break;
	case KAFKA_DESCRIBE_CONFIGS:
		control_describe_configs(&j->x, j->req, j->res);
		break;
	case KAFKA_INCREMENTAL_ALTER_CONFIGS:
		control_incremental_alter_configs(&j->x, j->req, j->res);
		break;
	case KAFKA_ALTER_CONFIGS:
		control_alter_configs(&j->x, j->req, j->res);
		break;
	case KAFKA_INIT_PRODUCER_ID:
		init_producer_id(j);
		break;
	case KAFKA_ELECT_LEADERS:
		admin_elect_leaders(&j->x, j->req, j->res);
		break;
	case KAFKA_ALTER_PARTITION_REASSIGNMENTS:
		decide_reassignments(j);
		break;
	case KAFKA_LIST_PARTITION_REASSIGNMENTS:
		admin_list_reassignments(&j->x, j->req, j->res);
		break;
	case KAFKA_UNREGISTER_BROKER:
		admin_unregister_broker(&j->x, j->req, j->res);
		break;
	case KAFKA_LIST_CONFIG_RESOURCES:
		control_list_config_resources(&j->x, j->req, j->res);
		break;
	case KAFKA_UPDATE_FEATURES:
		control_update_features(&j->x, j->req, j->res);
		break;
	case KAFKA_UPDATE_MIRROR:
		control_update_mirror(&j->x, j->req, j->res);
		break;
	case KAFKA_DESCRIBE_STORE_OWNER:
	case KAFKA_TAKE_OVER_STORE:
	case KAFKA_DISCARD_TIERED_RECORDS:
		control_decide_tier_request(&j->x, j->api->key, j->req, j->res);
		break;
	case KAFKA_DESCRIBE_BACKUP:
	case KAFKA_DELETE_BACKUP:
	case KAFKA_RESTORE_BACKUP:
	case KAFKA_START_RESTORE:
	case KAFKA_CANCEL_RESTORE:
	case KAFKA_DESCRIBE_RESTORES:
	case KAFKA_TAKE_RESTORE_POINT:
		agent_decide_backup_request(j->a, &j->x, j->caller.peer, j->api->key, j->req, j->res);
		break;
	case KAFKA_DESCRIBE_UPGRADE:
	case KAFKA_FINALIZE_UPGRADE:
		decide_upgrade(j);
		break;
	case KAFKA_GET_TELEMETRY_SUBSCRIPTIONS:
		telemetry_get_subscriptions(&j->x, &j->caller, j->req, j->res);
		break;
	case KAFKA_PUSH_TELEMETRY:
		j->a->telemetry.bytes_max = memory_bound(j->a->env->budget, MEMORY_TELEMETRY);
		telemetry_push(&j->a->telemetry, &j->x, &j->caller, j->req, j->res);
		break;
	default:
		agent_security_decide(j->a, &j->x, j->api->key, j->req, j->res);
	}
}

static void pop(struct agent *a)
{
	a->queue = a->queue->next;
	if (!a->queue)
		a->queue_end = &a->queue;
}

/* The queue's first was taken by the quorum; its answer waits for the image of this zxid. */
static void taken(struct job *j, int64_t zxid)
{
	struct agent *a = j->a;

	pop(a);
	j->state = JOB_WAITING;
	j->zxid = zxid;
	j->next = a->waiting;
	a->waiting = j;
}

/* Of the image that shows all that this agent knows. */
static int64_t known_zxid(const struct agent *a)
{
	return a->dirty ? a->m->zxid : a->image_zxid;
}

static bool has_only_checks(const struct control *x)
{
	for (uint32_t i = 0; i < x->ops_n; i++)
		if (x->ops[i].kind != META_CHECK)
			return false;
	return true;
}

static void on_committed(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct job *j = ctx;
	struct agent *a = j->a;

	(void)v, (void)n;
	must(a->queue == j);	/* J1 */
	if (err != OK) {		/* another was faster, or the connection broke: decide again */
		j->state = JOB_QUEUED;
		j->full = err == E_NOSPC;
		j->unsure |= err == E_CLOSED || err == E_UNSURE;
		j->retry_us = agent_now_us(a) + RETRY_US;
		return;
	}
	/* No change follows such a batch. In a quiet cluster its response would wait until the deadline, and fail. */
	taken(j, has_only_checks(&j->x) ? known_zxid(a) : zxid);
}

/* A batch of which nobody could tell was taken after all: to decide again would find our own work in the way. */
static bool was_taken(const struct job *j)
{
	switch (j->unsure ? j->api->key : -1) {
	case KAFKA_CREATE_TOPICS: return control_created(j->a->m, j->res);
	case KAFKA_DELETE_TOPICS: return control_deleted(j->a->m, j->res);
	case KAFKA_CREATE_PARTITIONS: return control_grown(j->a->m, j->req, j->res);
	default: return false;
	}
}

static void commit(struct job *j)
{
	j->state = JOB_COMMITTING;
	agent_send_batch(j->a, &j->x, on_committed, j);
}

#define REFUSE_EACH(type, list) do { \
	struct type##_response *r = j->res; \
	for (int32_t i = 0; i < r->list##_n; i++) \
		if (r->list[i].error_code == KAFKA_NONE) { \
			r->list[i].error_code = code; \
			r->list[i].error_message = why; \
		} \
	return true; \
} while (0)

#define REFUSE_ALL(type) do { \
	struct type##_response *r = j->res; \
	r->error_code = code; \
	r->error_message = why; \
	return true; \
} while (0)

/* Version 0 has no error for the whole response. */
static void refuse_elections(struct elect_leaders_response *r, int16_t code, struct str why)
{
	for (int32_t i = 0; i < r->replica_election_results_n; i++)
		for (int32_t k = 0; k < r->replica_election_results[i].partition_result_n; k++) {
			struct elect_leaders_response_partition_result *p =
				&r->replica_election_results[i].partition_result[k];

			if (p->error_code == KAFKA_NONE)
				*p = (struct elect_leaders_response_partition_result){ p->partition_id, code, why };
		}
}

/* Says of each thing asked for that it was not done in time. False: the API has no place for words. */
static bool not_done(struct job *j)
{
	int16_t code = j->full ? KAFKA_KAFKA_STORAGE_ERROR : KAFKA_REQUEST_TIMED_OUT;
	struct str why = j->state == JOB_WAITING ? STR("The change was made, but this broker's metadata does not show "
						       "it yet.") :
			 j->full ? STR("The disk of the metadata quorum is full.") :
				   STR("The metadata quorum did not confirm the change in time.");

	switch (j->api->key) {
	case KAFKA_CREATE_TOPICS: REFUSE_EACH(create_topics, topics);
	case KAFKA_DELETE_TOPICS: REFUSE_EACH(delete_topics, responses);
	case KAFKA_CREATE_PARTITIONS: REFUSE_EACH(create_partitions, results);
	case KAFKA_INCREMENTAL_ALTER_CONFIGS: REFUSE_EACH(incremental_alter_configs, responses);
	case KAFKA_ALTER_CONFIGS: REFUSE_EACH(alter_configs, responses);
	case KAFKA_ALTER_PARTITION_REASSIGNMENTS: REFUSE_ALL(alter_partition_reassignments);
	case KAFKA_UNREGISTER_BROKER: REFUSE_ALL(unregister_broker);
	case KAFKA_UPDATE_FEATURES: REFUSE_ALL(update_features);
	case KAFKA_UPDATE_MIRROR: REFUSE_ALL(update_mirror);
	case KAFKA_TAKE_OVER_STORE: REFUSE_ALL(take_over_store);
	case KAFKA_DISCARD_TIERED_RECORDS: REFUSE_ALL(discard_tiered_records);
	case KAFKA_DESCRIBE_BACKUP: REFUSE_ALL(describe_backup);
	case KAFKA_DELETE_BACKUP: REFUSE_ALL(delete_backup);
	case KAFKA_RESTORE_BACKUP: REFUSE_ALL(restore_backup);
	case KAFKA_START_RESTORE: REFUSE_ALL(start_restore);
	case KAFKA_CANCEL_RESTORE: REFUSE_ALL(cancel_restore);
	case KAFKA_TAKE_RESTORE_POINT: REFUSE_ALL(take_restore_point);
	case KAFKA_FINALIZE_UPGRADE: REFUSE_ALL(finalize_upgrade);
	case KAFKA_ELECT_LEADERS:
		refuse_elections(j->res, code, why);
		return true;
	default:
		admin_fail(j->api->key, j->res, code, why);
		return admin_serves(j->api->key);
	}
}

/* Answers what did not come to its end; a batch that is on its way may still be done. */
static void give_up(struct job *j)
{
	if (!j->peer)
		return;
	if (!j->decided && j->a->synced && j->api->key != KAFKA_INIT_PRODUCER_ID)
		decide(j);
	bool said = j->decided && (j->x.ops_n == 0 || not_done(j));

	send_answer(j, said ? FORWARD_ANSWER : FORWARD_LATER, said);
	j->peer = NULL;
}

/* The queue's first; true: it is done with and the next may come. */
static bool go_on(struct job *j)
{
	struct agent *a = j->a;
	uint64_t now = agent_now_us(a);

	if (j->state != JOB_QUEUED)
		return false;
	bool over = now > j->deadline_us || j->full;

	if (!over && (now < j->retry_us || !a->synced || !a->published))
		return false;
	if (!over && j->api->key == KAFKA_INIT_PRODUCER_ID && !agent_has_producer_id(a))
		return false;
	if (!over && was_taken(j)) {
		taken(j, known_zxid(a));
		return true;
	}
	if (!over)
		decide(j);
	if (!over && j->x.ops_n > 0) {
		if (!a->q || q_state(a->q) != Q_READY || !a->told || !agent_may_act(a))
			return false;
		commit(j);
		return false;
	}
	pop(a);
	if (over)
		give_up(j);
	else
		send_answer(j, FORWARD_ANSWER, true);
	job_free(j);
	return true;
}

/* A topic that it made does not serve yet, or a leader that it asked has not handed over. */
static bool is_taking_effect(const struct job *j)
{
	const struct create_topics_response *t = j->res;
	const struct create_partitions_response *p = j->res;

	if (j->api->key == KAFKA_ELECT_LEADERS)
		return j->a->dirty || admin_awaits_handover(j->a->m, j->res);
	if (j->api->key == KAFKA_CREATE_TOPICS)
		for (int32_t i = 0; i < t->topics_n; i++)
			if (t->topics[i].error_code == KAFKA_NONE && agent_topic_pending(j->a, t->topics[i].name))
				return true;
	if (j->api->key == KAFKA_CREATE_PARTITIONS)
		for (int32_t i = 0; i < p->results_n; i++)
			if (p->results[i].error_code == KAFKA_NONE && agent_topic_pending(j->a, p->results[i].name))
				return true;
	return false;
}

static void enqueue(struct job ***end, struct job *j)
{
	j->next = NULL;
	**end = j;
	*end = &j->next;
}

/* It needs nothing of the quorum, so it does not wait behind what does: the quorum may be away. */
static bool is_at_hand(const struct job *j)
{
	const struct agent *a = j->a;

	return a->synced && a->published && (j->api->key == KAFKA_DESCRIBE_CONFIGS ||
					     j->api->key == KAFKA_LIST_PARTITION_REASSIGNMENTS ||
					     j->api->key == KAFKA_LIST_CONFIG_RESOURCES ||
					     j->api->key == KAFKA_DESCRIBE_UPGRADE ||
					     j->api->key == KAFKA_GET_TELEMETRY_SUBSCRIPTIONS ||
					     j->api->key == KAFKA_PUSH_TELEMETRY ||
					     (j->api->key == KAFKA_INIT_PRODUCER_ID && agent_has_producer_id(a)));
}

/* A short request can have a long response, and a worker may take those more slowly than they are made. */
static bool is_worker_behind(const struct job *j)
{
	const struct role_env *env = j->a->env;

	return j->peer && env->net->calls->queued_bytes(j->peer->conn) > memory_bound(env->budget, MEMORY_FORWARDED);
}

static void answer_at_hand(struct agent *a)
{
	struct job *j = a->at_hand;

	if (j->peer && is_at_hand(j) && j->api->key == KAFKA_DESCRIBE_CONFIGS) {
		if (!j->decided)
			begin(j);
		j->x.m = a->m;
		if (!control_describe_some(&j->x, j->req, j->res))
			return;
	}
	a->at_hand = j->next;
	if (!a->at_hand)
		a->at_hand_end = &a->at_hand;
	if (!is_at_hand(j)) {		/* the one before it took the last id */
		enqueue(&a->queue_end, j);
		return;
	}
	if (j->peer) {
		if (!j->decided)
			decide(j);
		send_answer(j, FORWARD_ANSWER, true);
	}
	job_free(j);
}

static bool is_waiting(const struct job *j, bool inquiring)
{
	if (j->round != 0)
		return agent_awaits_point(j->a, j->round);
	return j->a->image_zxid < j->zxid || is_taking_effect(j) || inquiring;	/* J2 */
}

bool agent_jobs(struct agent *a)
{
	uint64_t now = agent_now_us(a), end = now + TURN_US;

	/* Of each kind at least one, whatever time the others took. */
	while (a->at_hand && !is_worker_behind(a->at_hand) && agent_now_us(a) <= end)
		answer_at_hand(a);
	if (a->at_hand)
		a->env->loop->calls->timer_set(a->env->loop, &a->soon, RETRY_US);
	for (struct job *j = a->queue; j; j = j->next)
		if (j->peer && now > j->deadline_us) {
			give_up(j);
			if (agent_now_us(a) > end)
				break;
		}
	while (a->queue && go_on(a->queue) && agent_now_us(a) <= end)
		;
	for (struct job **at = &a->waiting; *at;) {
		struct job *j = *at;
		bool for_problems = j->api->key == KAFKA_DESCRIBE_PROBLEMS;
		bool inquiring = j->inquiry && !j->decided &&
				 !quorum_inquiry_is_complete(j->inquiry, for_problems || is_about_upgrade(j));

		if (j->awaits_metrics_page) {
			at = &j->next;
			continue;
		}
		if (is_waiting(j, inquiring) && now < j->deadline_us) {
			at = &j->next;
			continue;
		}
		*at = j->next;
		if (j->round != 0 && agent_awaits_point(a, j->round))
			a->env->log(a->env, LOG_WARN,
				    "topics are deleted without a last restore point: the backup is too slow", NULL,
				    "`moldau backup status` shows what the backup is waiting for.");
		if (j->round != 0 || (is_about_upgrade(j) && !j->decided)) {
			j->round = 0;
			j->deadline_us = now + DEADLINE_US;
			enqueue(is_at_hand(j) ? &a->at_hand_end : &a->queue_end, j);
			a->env->loop->calls->timer_set(a->env->loop, &a->soon, 0);
			continue;
		}
		if (a->image_zxid < j->zxid)
			(void)not_done(j);
		if (for_problems)
			describe_problems(j);
		else if (j->api->key == KAFKA_DESCRIBE_QUORUM)
			quorum_inquiry_respond(j->inquiry, j->req, j->res);
		if (j->api->key == KAFKA_DELETE_TOPICS && agent_makes_points(a) &&
		    control_keeps_deleted_logs(a->m, a->env->conf))
			(void)agent_ask_for_point(a);
		if (j->api->key == KAFKA_DELETE_BACKUP && agent_makes_points(a))
			(void)agent_ask_for_point(a);	/* only a round begins the erasure */
		count_unclean_elections(j);
		send_answer(j, FORWARD_ANSWER, true);
		job_free(j);
	}
	if (a->queue && a->queue->state == JOB_QUEUED && a->queue->retry_us > now)
		a->env->loop->calls->timer_set(a->env->loop, &a->soon, RETRY_US);
	return agent_now_us(a) > end;
}

/* ---- frames ---- */

/* The request's header and body; false: it makes no sense. */
static bool parse(struct job *j, const uint8_t *p, size_t len)
{
	struct request_header h;
	size_t used = 0;

	if (len < 8)
		return false;
	j->api = kafka_api((int16_t)be16_get(p));
	j->version = (int16_t)be16_get(p + 2);
	if (!j->api || j->api->served_by != API_AGENT || j->version < j->api->min || j->version > j->api->max)
		return false;
	if (admin_serves(j->api->key) && !j->a->env->security)
		return false;
	if (wire_decode_some(&wire_request_header, kafka_request_header_version(j->api, j->version), p, len, &j->arena,
			     &h, &used) != OK)
		return false;
	j->correlation = h.correlation_id;
	j->caller.client_id = h.client_id;
	j->req = arena_alloc(&j->arena, j->api->request->size);
	j->res = arena_alloc(&j->arena, j->api->response->size);
	return j->req && j->res &&
	       wire_decode_some(j->api->request, j->version, p + used, len - used, &j->arena, j->req, NULL) == OK;
}

static uint64_t deadline(const struct job *j)
{
	int32_t ms = 0;

	if (j->api->key == KAFKA_CREATE_TOPICS)
		ms = ((struct create_topics_request *)j->req)->timeout_ms;
	if (j->api->key == KAFKA_DELETE_TOPICS)
		ms = ((struct delete_topics_request *)j->req)->timeout_ms;
	if (j->api->key == KAFKA_CREATE_PARTITIONS)
		ms = ((struct create_partitions_request *)j->req)->timeout_ms;
	uint64_t us = ms > 0 ? (uint64_t)ms * 1000 : DEADLINE_US;

	return agent_now_us(j->a) + (us < DEADLINE_US ? us : DEADLINE_US);
}

static void wait_for_backup(struct job *j, int32_t timeout_ms)
{
	uint64_t wait_us = timeout_ms > 0 ? (uint64_t)timeout_ms * 1000 / 2 : POINT_WAIT_US;

	j->deadline_us = agent_now_us(j->a) + (wait_us < POINT_WAIT_US ? wait_us : POINT_WAIT_US);
	j->next = j->a->waiting;
	j->a->waiting = j;
}

/*
 * True: the job first waits for the last point of a topic. A deletion does so only while its logs could not wait
 * instead.
 */
static bool await_last_point(struct job *j)
{
	struct agent *a = j->a;

	if (j->api->key != KAFKA_DELETE_TOPICS || !agent_makes_points(a) ||
	    control_keeps_deleted_logs(a->m, a->env->conf))
		return false;
	decide(j);
	j->decided = false;
	if (j->x.ops_n == 0)
		return false;
	j->round = agent_ask_for_point(a);
	wait_for_backup(j, ((struct delete_topics_request *)j->req)->timeout_ms);
	return true;
}

static void on_frame(void *user, struct net_conn *c, uint8_t *frame, uint32_t len)
{
	struct peer *p = user;
	struct agent *a = p->a;
	struct job *j = mem_alloc(sizeof *j);
	uint32_t skip = len >= HEAD_BYTES ? HEAD_BYTES + (uint32_t)be16_get(frame + 10) : len;

	j->a = a;
	j->peer = p;
	j->frame = frame;
	arena_init(&j->arena, ARENA_CHUNK, min(REQUEST_MAX, memory_bound(a->env->budget, MEMORY_DECODED)));
	arena_init(&j->made, ARENA_CHUNK, ARENA_MAX);
	if (len < HEAD_BYTES || frame[8] != FORWARD_VERSION || skip > len) {
		job_free(j);
		a->env->net->calls->abort(c);	/* not one of ours */
		return;
	}
	j->id = be64_get(frame);
	j->caller.peer = (struct str){ (const char *)frame + HEAD_BYTES, (int32_t)(skip - HEAD_BYTES) };
	j->caller.now_us = agent_now_us(a);
	if (!parse(j, frame + skip, len - skip)) {
		send_answer(j, FORWARD_CLOSE, false);
		job_free(j);
		return;
	}
	if (j->api->key == KAFKA_DESCRIBE_QUORUM || j->api->key == KAFKA_DESCRIBE_PROBLEMS || is_about_upgrade(j)) {
		if (j->api->key != KAFKA_DESCRIBE_PROBLEMS ||
		    ((struct describe_problems_request *)j->req)->with_cluster)
			j->inquiry = quorum_inquiry_start(a->env);
		j->deadline_us = agent_now_us(a) + DESCRIBE_QUORUM_WAIT_US;
		j->next = a->waiting;
		a->waiting = j;
		if (j->api->key == KAFKA_DESCRIBE_PROBLEMS)
			start_metrics_page(j);
		return;
	}
	j->deadline_us = deadline(j);
	j->ids = rng_next(&a->env->rng);
	if (!await_last_point(j))
		enqueue(is_at_hand(j) ? &a->at_hand_end : &a->queue_end, j);
}

static void forget(struct job *j, const struct peer *p)
{
	for (; j; j = j->next)
		if (j->peer == p)
			j->peer = NULL;
}

static void on_close(void *user, struct net_conn *c, int err)
{
	struct peer *p = user;
	struct peer **at = &p->a->peers;

	(void)c, (void)err;
	forget(p->a->at_hand, p);
	forget(p->a->queue, p);
	forget(p->a->waiting, p);
	while (*at != p)
		at = &(*at)->next;
	*at = p->next;
	mem_free(p);
}

static const struct net_events peer_events = { .on_frame = on_frame, .on_close = on_close };

void agent_peer_adopt(struct agent *a, int fd)
{
	struct peer *p = mem_alloc(sizeof *p);

	p->a = a;
	if (a->env->net->calls->adopt(a->env->net, fd, &peer_events, p, FRAME_MAX, &p->conn) != OK) {
		mem_free(p);
		return;
	}
	p->next = a->peers;
	a->peers = p;
}
