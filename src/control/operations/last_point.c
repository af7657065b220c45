/* last_point.c - see last_point.h. */
#include "control/operations/last_point.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "client/quorum.h"
#include "control/backups/backups.h"
#include "control/monitor.h"
#include "control/operations/plan.h"
#include "meta/backups.h"
#include "os/clock_os.h"
#include "os/log_os.h"

#define ASK_INTERVAL_MS 1000
#define FORCED_WAIT_MS 5000
#define BROKEN_WAIT_MS 60000		/* for a quorum and a broker, which may be starting */
#define EXPLAIN_AFTER_MS 5000

struct point_request {
	int64_t after;			/* the last round that may have begun before the deletion */
	bool is_known;			/* `after` is */
	int64_t nonce;
	uint64_t asked_ms, working_ms;
};

static void ignore_result(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	(void)ctx, (void)err, (void)zxid, (void)v, (void)n;
}

static void ask_for_round(struct operation *op, const struct meta *meta)
{
	struct point_request *request = op->state;
	const struct backup_round *round = meta_backup_round(meta);
	const struct str path = STR(META_BACKUP_WISH_PATH);
	struct buf value;

	if (!meta->backups || (request->asked_ms != 0 && control_now_ms() - request->asked_ms < ASK_INTERVAL_MS) ||
	    (request->is_known && round->number > request->after && round->finished_number < round->number))
		return;
	request->asked_ms = control_now_ms();
	meta_put_backup(&value, &wire_backup_wish,
			&(struct backup_wish){ .after = round->number, .nonce = request->nonce });
	const struct q_op write = { .kind = meta_backup_find(meta, path) ? Q_SET : Q_CREATE, .path = path,
				    .value = bytes_of_buf(&value), .version = -1 };

	q_multi(monitor_quorum_client(op->cluster), &write, 1, ignore_result, NULL);
	buf_release(&value);
}

/* The metadata may be late, so only a round that it shows after the request itself has surely begun later. */
static void find_own_request(struct point_request *request, const struct meta *meta)
{
	struct backup_wish seen;

	if (request->is_known ||
	    !meta_backup_decode(meta_backup_find(meta, STR(META_BACKUP_WISH_PATH)), &wire_backup_wish, NULL, &seen) ||
	    seen.nonce != request->nonce)
		return;
	request->is_known = true;
	request->after = meta_backup_round(meta)->number;
	request->asked_ms = 0;
}

/* No point can be complete while a partition has no leader. */
static bool has_point(const struct point_request *request, const struct meta *meta)
{
	const struct backup_round *round = meta_backup_round(meta);
	char names[PLAN_NAMES_BYTES];

	must(request->is_known);
	return round->complete_number > request->after ||
	       (round->finished_number > request->after && plan_name_offline(meta, 0, names) > 0);
}

static bool has_own_topic(const struct meta *meta)
{
	for (uint32_t i = 0; i < meta->topics_n; i++)
		if (!meta_topic_internal(str_of(meta->topics[i]->name)))
			return true;
	return false;
}

static enum step_result go_on_without(struct operation *op, const char *reason)
{
	step_set_detail(op, "no last restore point was made: %s", reason);
	log_os("control", LOG_OS_WARN, "a cluster is deleted without a last restore point", op->cluster->name, reason);
	return STEP_DONE;
}

static enum step_result keep_waiting(struct operation *op, const struct meta *meta)
{
	const struct point_request *request = op->state;

	if (json_is_true(operation_get_is_forced(op)) && step_elapsed_ms(op) >= FORCED_WAIT_MS)
		return go_on_without(op, "the deletion was forced");
	if (control_now_ms() - request->working_ms >= BROKEN_WAIT_MS)
		return go_on_without(op, "the cluster does not work");
	struct str subject = meta && meta_backup_round(meta)->subject.len > 0 ? meta_backup_round(meta)->subject :
										STR("the store");

	if (step_elapsed_ms(op) < EXPLAIN_AFTER_MS)
		step_set_detail(op, "making a last restore point");
	else if (meta)
		step_set_detail(
			op,
			"the last restore point waits for %.*s; to skip it, run `moldau clusters delete %s --force`",
			subject.len, subject.p, op->cluster->name);
	step_note_progress(op, (int64_t)control_now_ms());
	return STEP_WAIT;
}

enum step_result last_point_await(struct operation *op)
{
	struct cluster *cluster = op->cluster;

	if (!cluster->monitor || cluster_get_restore(cluster) || !backups_outlive(cluster)) {
		step_set_detail(op, "the cluster is not backed up");
		return STEP_DONE;
	}
	if (!op->state) {
		struct point_request *first = op->state = mem_alloc(sizeof *first);

		op->release_state = mem_free;
		first->working_ms = control_now_ms();
		os_random(&first->nonce, sizeof first->nonce);
	}
	const struct meta *meta = step_need_metadata(op);
	struct point_request *request = op->state;

	if (!meta)
		return keep_waiting(op, NULL);
	if (!meta->backups && !has_own_topic(meta)) {
		step_set_detail(op, "the cluster has never had a topic");
		return STEP_DONE;
	}
	find_own_request(request, meta);
	if (request->is_known && has_point(request, meta)) {
		step_set_detail(op, "the last restore point is stored");
		return STEP_DONE;
	}
	if (meta_backup_manager(meta) >= 0)
		request->working_ms = control_now_ms();
	ask_for_round(op, meta);
	return keep_waiting(op, meta);
}
