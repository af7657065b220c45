/* commit.c - replaces a partition's node in the catalog. See job.h. */
#include "base/mutant.h"
#include "base/text.h"
#include "broker/tier/partition.h"
#include "wire/mp.h"

#define ATTEMPTS 8			/* each change of the ISR makes one fail */
#define RETRY_US 20000
#define NODE_BYTES 512

struct commit_frame {
	struct tier_frame frame;
	int32_t settings_version;
	uint32_t attempts;
};

static struct str path_of(const char *directory, const struct tier_job *job, bool partition,
			  char room[META_PATH_MAX])
{
	struct text t = text_open(room, META_PATH_MAX);

	text_add(&t, directory);
	text_add(&t, job->topic);
	if (partition)
		text_printf(&t, "/%d", job->partition);
	return (struct str){ t.p, (int32_t)t.len };
}

static void create_parents(struct tier_job *job)
{
	char room[META_PATH_MAX];
	struct buf value;

	buf_init(&value, NODE_BYTES);
	meta_put_tier_topic(&value, str_of(job->topic));
	if (job->t->catalog->tiers_n == 0) {
		tier_create_ignoring_result(job->t, STR("/cluster"), BYTES_NULL);
		tier_create_ignoring_result(job->t, STR(META_TIERS_PATH), BYTES_NULL);
	}
	tier_create_ignoring_result(job->t, meta_tier_path(&job->topic_id, -1, room),
				    (struct bytes){ value.p, (int32_t)value.len });
	buf_release(&value);
}

static void read_partition(struct tier_job *job);

static void fail_or_retry(struct tier_job *job, int err, bool may_succeed)
{
	struct commit_frame *f = (struct commit_frame *)job->frame;

	job->reason = "the quorum did not accept the change";
	f->attempts++;
	if (may_succeed && !job->cancelled && f->attempts < ATTEMPTS && !job->t->draining)
		tier_job_sleep(job, RETRY_US, read_partition);
	else
		tier_job_end(job, err == E_EXIST || err == E_NOENT ? E_CONFLICT : err);
}

static void on_committed(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct tier_job *job = ctx;

	(void)zxid;
	if (err != OK) {
		fail_or_retry(job, err, n == 0 || v[0].err != E_AGAIN);
		return;
	}
	job->reason = NULL;
	job->proposal.version = job->node.version + 1;
	if (job->replica)
		tier_partition_of(job)->node_version = job->proposal.version;
	job->next = tier_job_return;
	tier_job_resume(job, OK);
}

static void send_batch(struct tier_job *job, int32_t partition_version)
{
	int32_t settings_version = ((struct commit_frame *)job->frame)->settings_version;
	char rooms[3][META_PATH_MAX];
	struct buf value;

	must(job->view.leads || job->proposal.end <= job->node.end);	/* TIER-1 */
	must(job->proposal.start <= job->proposal.end);		/* TIER-2 */
	must(job->proposal.sequence >= job->node.sequence);	/* TIER-5: no object's name is made twice */
	if (!meta_tier_topic(job->t->catalog, &job->topic_id))
		create_parents(job);
	buf_init(&value, NODE_BYTES);
	meta_put_tier(&value, &job->proposal);
	const struct q_op ops[] = {
		{ Q_CHECK, 0, path_of("/topics/", job, true, rooms[0]), BYTES_NULL, partition_version },
		{ job->node.version < 0 ? Q_CREATE : Q_SET, 0, meta_tier_path(&job->topic_id, job->partition, rooms[1]),
		  { value.p, (int32_t)value.len }, mutant(TIER_COMMIT_UNCHECKED) ? -1 : job->node.version },
		{ Q_CHECK, 0, path_of("/config/topics/", job, false, rooms[2]), BYTES_NULL, settings_version },
	};

	q_multi(job->t->q, ops, settings_version >= 0 ? 3 : 2, on_committed, job);
	buf_release(&value);
}

/* All formats of a partition's node begin with the leader and its epoch. */
static bool leads_in(const struct tier_job *job, struct bytes value)
{
	struct mp_reader r = mp_open(value);

	mp_array(&r);
	mp_int(&r);
	int64_t leader = mp_int(&r), epoch = mp_int(&r);

	return (mp_ok(&r) && leader == job->t->env->node_id && epoch == job->leader_epoch) ||
	       mutant(TIER_COMMIT_UNCHECKED);
}

static void on_partition(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	struct tier_job *job = ctx;

	(void)zxid;
	if (err != OK && err != E_NOENT)
		fail_or_retry(job, err, true);
	else if (err != OK || n == 0 || !leads_in(job, v[0].value) || job->cancelled)
		tier_job_end(job, E_FENCED);
	else
		send_batch(job, v[0].version);
}

static void read_partition(struct tier_job *job)
{
	char room[META_PATH_MAX];

	if (!job->view.leads)
		send_batch(job, -1);
	else
		q_get(job->t->q, path_of("/topics/", job, true, room), false, on_partition, job);
}

static void on_leader_read(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	(void)zxid;
	tier_job_resume(ctx, err == E_NOENT || (err == OK && (n == 0 || !leads_in(ctx, v[0].value))) ? E_FENCED : err);
}

void tier_job_confirm_leadership(struct tier_job *job, tier_step *next)
{
	char room[META_PATH_MAX];

	job->next = next;
	q_get(job->t->q, path_of("/topics/", job, true, room), false, on_leader_read, job);
}

void tier_job_commit_node(struct tier_job *job, int32_t settings_version, tier_step *next)
{
	struct commit_frame *f = tier_job_enter(job, sizeof *f, NULL, next);

	f->settings_version = settings_version;
	read_partition(job);
}

void tier_job_commit(struct tier_job *job, tier_step *next)
{
	struct part_view now;

	if (part_view(job->t->env->table, job->replica->slot, &job->topic_id, job->partition, &now) != OK ||
	    now.generation != job->view.generation)
		tier_job_end(job, E_FENCED);
	else
		tier_job_commit_node(job, -1, next);
}
