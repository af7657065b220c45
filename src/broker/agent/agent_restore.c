/*
 * agent_restore.c - notices that the quorum lacks metadata which this broker has seen, and does this broker's part of
 * the recovery (controller/restore.h).
 *
 * The position stays that of the lost metadata until the broker has declared its replicas, so an agent that dies on the
 * way notices the restore again.
 */
#include <stdatomic.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/conf.h"
#include "base/crc32c.h"
#include "base/mutant.h"
#include "broker/agent/agent.h"
#include "broker/problems.h"
#include "controller/restore.h"
#include "log/log.h"
#include "meta/directories.h"
#include "meta/level.h"

#define RETRY_US 20000
#define EXPLAIN_US 60000000
#define BATCH_PARTITIONS 5000
#define ARENA_CHUNK (16u << 10)
#define ARENA_MAX ((size_t)256 << 20)

/* ---- the position ---- */

static bool read_position(struct agent *a, const char *directory, const char *name)
{
	struct position *p = &a->restore.position;

	return position_read(a->env->disk, directory, name, p) == OK && uuid_eq(&p->directory, &a->storage.directory);
}

void agent_load_position(struct agent *a)
{
	if (!read_position(a, a->env->run_dir, POSITION_IN_RUN_DIR) &&
	    !read_position(a, a->env->log_dir, POSITION_IN_LOG_DIR))
		a->restore.position = (struct position){ .directory = a->storage.directory };
}

/* As it is stored in positions that were written below feature level 5. */
static uint32_t hash_quorum_text(const struct agent *a)
{
	struct str list = str_of(conf_str(a->env->conf, "quorum.bootstrap"));

	return list.len > 0 ? crc32c(0, list.p, (size_t)list.len) : 0;
}

/* The order of the addresses does not matter. */
static uint32_t hash_quorum_addresses(const struct agent *a)
{
	struct str list = str_of(conf_str(a->env->conf, "quorum.bootstrap")), address;
	uint32_t hash = 0;

	for (int32_t at = 0; conf_list_next(list, &at, &address);)
		hash += crc32c(0, address.p, (size_t)address.len);
	return hash;
}

static void save_position(struct agent *a)
{
	struct position *p = &a->restore.position;
	int file;

	must(!a->restore.lost);		/* the old position is the only sign that the metadata went back */
	p->era = meta_current_era(&a->m->eras);
	p->zxid = a->m->zxid;
	p->quorum = hash_quorum_addresses(a);
	p->settings_zxid = a->m->settings_mzxid;
	if (a->m->highest_leader_epoch > p->leader_epoch)
		p->leader_epoch = a->m->highest_leader_epoch;
	p->brokers_n = 0;
	for (uint32_t i = a->m->brokers_n; i > 0 && p->brokers_n < POSITION_BROKERS_MAX; i--)
		if (a->m->brokers[i - 1].state.present)
			p->brokers[p->brokers_n++] = a->m->brokers[i - 1].id;
	if (position_write(a->env->disk, a->env->run_dir, POSITION_IN_RUN_DIR, p, &file) == OK)
		a->env->disk->calls->close(a->env->disk, file);
}

bool agent_check_position(struct agent *a, const struct q_node *eras_node, int64_t zxid)
{
	struct agent_restore *r = &a->restore;
	struct meta_change change = { .deleted = !eras_node, .value = BYTES_NULL };
	struct meta_eras eras = { .present = false };

	if (eras_node)
		change = (struct meta_change){ .value = eras_node->value, .mzxid = eras_node->mzxid };
	int err = meta_eras_read(&eras, &change);

	/* The feed reports a node that cannot be read. */
	r->lost = err == OK && !meta_eras_contain(&eras, zxid, r->position.era, r->position.zxid) &&
		  !mutant(RESTORE_NOT_NOTICED);
	r->eras_zxid = eras.n > 0 ? change.mzxid : 0;
	mem_free(eras.v);
	if (!r->lost)
		return true;
	atomic_store(bell_word(a->env->bells, BELL_LOST_EPOCH), (uint64_t)r->position.leader_epoch + 1);
	if (r->table_used || r->connections > 1) {	/* roles and cache may be those of the lost metadata */
		a->failed = true;
		a->env->reset(a->env, "the quorum has an older state than before");
		return false;
	}
	agent_log(a, LOG_ERROR, "the quorum has an older state than before: it was recreated, or restored from a copy",
		  NULL, "Once all brokers are running, leaders are elected by comparing the replicas' logs. Replicas "
			"of topics that the quorum lacks are kept in directories with the suffix -stray.");
	return true;
}

/* A restored quorum has the sessions of its time, and brokers that have run since then take them up again. */
static bool has_own_registration(const struct agent *a)
{
	const struct meta_broker *self = meta_broker(a->m, a->env->node_id);
	uint8_t password[16];

	return a->q && self && self->registered && self->owner == q_session(a->q, password);
}

/*
 * RESTORE-3. The quorum is not an older state of this broker's, or it has gone on from there with other brokers. A
 * broker that belongs to an earlier restore has seen no leader epoch from after it.
 */
bool agent_is_outvoted(const struct agent *a)
{
	const struct meta *m = a->m;
	uint32_t known = 0, running = 0;

	if (!a->restore.lost || meta_restore_is_open(&m->restore) || m->restore.resetting ||
	    meta_restore_state(&m->restore, a->env->node_id) == RESTORE_GIVEN_UP)
		return false;
	if (a->restore.position.quorum != hash_quorum_addresses(a) &&
	    a->restore.position.quorum != hash_quorum_text(a))
		return true;
	if (has_own_registration(a) ||
	    (m->restore.present && a->restore.position.leader_epoch <= m->restore.leader_epoch))
		return false;
	for (const struct meta_broker *b = m->brokers; b < array_end(m->brokers, m->brokers_n); b++) {
		known += meta_broker_known(b);
		running += meta_broker_alive(b);
	}
	return a->restore.stays_outvoted || (running > 0 && 2 * running >= known);
}

/*
 * The registrations in a restored quorum take a session timeout to expire. Brokers that are there long after that are
 * real, and this one does not take over when they stop.
 */
static void explain_waiting(struct agent *a)
{
	struct agent_restore *r = &a->restore;
	uint64_t now = agent_now_us(a);

	if (!agent_is_outvoted(a)) {
		if (r->explained)
			agent_announce_kept_out(a, false);
		r->explain_us = 0;
		r->explained = r->stays_outvoted = false;
	} else if (r->explain_us == 0) {
		r->explain_us = now + 2000 * (uint64_t)conf_int(a->env->conf, "broker.session.timeout.ms");
	} else if (now >= r->explain_us) {
		r->explain_us = now + EXPLAIN_US;
		r->stays_outvoted = r->explained;
		r->explained = true;
		agent_announce_kept_out(a, true);
		agent_log(a, LOG_ERROR, "the log directory has diverged from the running cluster's history, so this "
					"broker does not join it",
			  a->env->log_dir,
			  "If one of the two is a copy, correct quorum.bootstrap. If the quorum was restored from a "
			  "backup, start this broker with an empty directory; or rebuild the quorum with "
			  "--force-new-quorum to keep this directory's records and deletions.");
	}
}

/* ---- declaring replicas ---- */

static bool has_directory(struct agent *a, const struct meta_topic *t, int32_t partition)
{
	struct log_path path;
	struct uuid id;

	log_path_folder(&path, a->env->log_dir, meta_topic_directory(t), partition);
	return log_topic_id_read(a->env->disk, path.s, &id) == OK && uuid_eq(&id, &t->id);
}

/* The topic of which this directory is a replica that the metadata does not list, or NULL. */
static struct meta_topic *find_unlisted_topic(struct agent *a, const char *name, int32_t *ret_partition)
{
	struct meta_topic *t = NULL;
	struct str topic;
	struct uuid id;
	bool is_stray = agent_parse_stray_name(name, &id, ret_partition);

	if (is_stray)
		t = meta_topic_by_id(a->m, &id);
	else if (log_folder_is(name, &topic, ret_partition))
		t = meta_topic_by_directory(a->m, topic);
	/* Of a stray directory and another one, the other counts. */
	return t && agent_replica_is_gone(a, t, *ret_partition) && has_directory(a, t, *ret_partition) != is_stray ?
	       t : NULL;
}

/* Adds one batch of declarations to x; none when all are made. False: the log directory cannot be listed. */
static bool declare_replicas(struct agent *a, struct control *x)
{
	struct meta_topic *grown = NULL;	/* one in a batch, as it has one node */
	int32_t index, partitions = 0;
	struct buf names;

	if (log_list(a->env->disk, a->env->log_dir, &names) != OK)
		return false;
	for (size_t at = 0; at < names.len && x->ops_n < BATCH_PARTITIONS; at += strlen((char *)names.p + at) + 1) {
		const char *name = (char *)names.p + at;
		struct meta_topic *t = find_unlisted_topic(a, name, &index);

		bell_beat(a->env->bells, agent_now_us(a) / 1000);
		if (!t || t->version < 0 || t->parts_n == 0)
			continue;
		if (index < t->parts_n)
			(void)restore_declare_replica(x, t, index);
		if (index >= t->parts_n && (!grown || grown == t) && index >= partitions) {
			grown = t;
			partitions = index - t->parts_n < BATCH_PARTITIONS ? index + 1 : t->parts_n + BATCH_PARTITIONS;
		}
	}
	buf_release(&names);
	if (grown)
		restore_grow_topic(x, grown, partitions);
	return true;
}

/* ---- steps ---- */

static void on_step_done(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct agent *a = ctx;
	struct agent_restore *r = &a->restore;

	(void)v, (void)n;
	r->in_flight = false;
	r->not_before_us = agent_now_us(a) + (err == OK ? 0 : RETRY_US);
	if (err != OK)
		return;
	r->zxid = zxid;
	if (r->is_last_step && r->lost) {
		r->lost = false;
		r->position.zxid = 0;
	}
}

/* True: the batch is the last one. */
static bool plan_step(struct agent *a, struct control *x)
{
	const struct agent_restore *r = &a->restore;
	enum restore_state state = meta_restore_state(&a->m->restore, x->node);
	bool is_open = meta_restore_is_open(&a->m->restore);

	must(!agent_is_outvoted(a));	/* RESTORE-3 */
	if (state == RESTORE_DECLARED || (!is_open && state != RESTORE_GIVEN_UP)) {
		restore_begin(x, x->node);
		return false;
	}
	if (is_open && (!declare_replicas(a, x) || x->ops_n > 0))
		return false;
	if (r->lost && !agent_keep_deleted_replicas(a))
		return false;
	restore_finish_declaring(x, r->position.leader_epoch, r->position.brokers, is_open ? r->position.brokers_n : 0);
	if (r->lost && r->position.settings_zxid != a->m->settings_mzxid && a->m->topics_n > 0)
		restore_pause_cleanup(x);
	return true;
}

static void take_step(struct agent *a)
{
	struct agent_restore *r = &a->restore;
	uint64_t now = agent_now_us(a);
	struct arena arena;
	struct control x = { .m = a->m, .node = a->env->node_id, .arena = &arena };

	if (r->in_flight || a->m->restore.resetting || a->m->zxid < r->zxid || !a->q || q_state(a->q) != Q_READY)
		return;
	if (now < r->not_before_us) {
		a->env->loop->calls->timer_set(a->env->loop, &a->soon, r->not_before_us - now);
		return;
	}
	arena_init(&arena, ARENA_CHUNK, ARENA_MAX);
	r->is_last_step = plan_step(a, &x);
	r->in_flight = x.ops_n > 0;
	if (r->in_flight)
		agent_send_batch(a, &x, on_step_done, a);
	arena_release(&arena);
}

bool agent_may_act(const struct agent *a)
{
	const struct agent_restore *r = &a->restore;
	const struct meta *m = a->m;

	if (r->unchecked || r->lost || m->zxid < r->eras_zxid || m->zxid < r->zxid)
		return false;
	return !meta_restore_is_open(&m->restore) ||
	       meta_restore_state(&m->restore, a->env->node_id) == RESTORE_DECLARED;
}

/* Whether this broker has replicas, and the quorum knows the topic of none of them. */
static bool has_only_unknown_topics(struct agent *a)
{
	bool has_replica = false, has_known = false;
	struct buf names;

	if (log_list(a->env->disk, a->env->log_dir, &names) != OK)
		return false;
	for (size_t at = 0; at < names.len && !has_known; at += strlen((char *)names.p + at) + 1) {
		const char *name = (char *)names.p + at;
		struct log_path path;
		int32_t partition;
		struct str topic;
		struct uuid id;

		bell_beat(a->env->bells, agent_now_us(a) / 1000);
		log_path_init(&path, a->env->log_dir);
		log_path_add(&path, "/");
		log_path_add(&path, name);
		if (agent_parse_stray_name(name, &id, &partition)) {
			has_known = meta_topic_by_id(a->m, &id) != NULL;
		} else if (log_folder_is(name, &topic, &partition) &&
			   log_topic_id_read(a->env->disk, path.s, &id) == OK) {
			has_replica = true;
			has_known = meta_topic_by_id(a->m, &id) != NULL;
		}
	}
	buf_release(&names);
	return has_replica && !has_known;
}

/*
 * With a fixed cluster.id, a quorum that has lost its volumes looks like one that was restored from an early copy.
 * Joining it would serve an empty cluster. Where nobody supervises a restore, the broker stops instead.
 */
static bool refuses_new_quorum(struct agent *a)
{
	if (!a->restore.lost || conf_bool(a->env->conf, "join.new.quorum.enable") || !has_only_unknown_topics(a))
		return false;
	agent_fail(a, SUPER_UNFIT, "the quorum has lost its metadata, and does not know this broker's topics",
		   a->env->log_dir, "The records are intact. Start the quorum with its earlier volumes. For a new "
				    "cluster, use an empty volume for this broker too.");
	return true;
}

bool agent_follow_restore(struct agent *a, bool is_current)
{
	struct agent_restore *r = &a->restore;

	if (agent_may_act(a)) {
		if (a->m->zxid > r->position.zxid)
			save_position(a);
		r->table_used = true;
		return true;
	}
	if (!is_current || r->unchecked || a->m->zxid < r->eras_zxid)
		return false;
	if (refuses_new_quorum(a) || agent_is_outvoted(a))
		return false;

	/*
	 * The restored quorum may have the directory that this one has replaced. Only the lost position shows which is
	 * the later one, so it must not be given up before this directory is accepted.
	 */
	if (!r->lost || agent_trust(a) != AGENT_OTHER_DIRECTORY)
		take_step(a);
	return false;
}

void agent_report_restore(struct agent *a)
{
	const struct meta_restore *restore = &a->m->restore;
	const char *setting = meta_conf_get(a->m, "brokers", STR(""), META_CLEANUP_PAUSED);
	bool paused = false;

	explain_waiting(a);
	for (uint32_t i = 0; i < restore->brokers_n; i++)
		if (restore->brokers[i].state == RESTORE_AWAITED)
			report_problem(a->env, PROBLEM_RESTORE_AWAITS_BROKER, STR_NULL, restore->brokers[i].id, NULL);
	if (setting && conf_parse_bool(str_of(setting), &paused) && paused)
		report_problem(a->env, PROBLEM_CLEANUP_PAUSED, STR_NULL, -1, NULL);
}
