/*
 * agent.c - the broker's agent: session with the quorum, mirror of the metadata, cluster image.
 *
 * It may be killed at any time: the session's id and password lie in the run folder, so a new agent
 * takes the session over; the table and the last image stay where they are meanwhile.
 */
#include "broker/agent/agent.h"

#include <stdatomic.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/be.h"
#include "base/mem.h"
#include "base/text.h"
#include "log/log.h"
#include "meta/backups.h"
#include "meta/tiers.h"
#include "wire/mp.h"
#include "wire/offset_gaps.h"

#define TICK_US 200000
#define POOL_REVIEW_US 5000000		/* it maps the image, and the agent's requests have short timeouts */
#define SOON_US 4000			/* for a replica that was locked; storage reports those that it opens */
#define REOPEN_US 200000		/* at least so long between two new sessions */
#define SETTLE_US 500000		/* an image waits this long for its new partitions to serve */
#define REPUBLISH_US 500000		/* after an image that could not be published */
#define IMAGE_MAX (UINT64_C(1) << 30)

static const struct q_events events;

void agent_log(struct agent *a, int level, const char *msg, const char *detail, const char *hint)
{
	a->env->log(a->env, level, msg, detail, hint);
}

uint64_t agent_now_us(const struct agent *a)
{
	return a->env->clock->mono_us(a->env->clock);
}

const char *agent_count_text(char *ret, size_t cap, const char *label, uint32_t n)
{
	struct text t = text_open(ret, cap);

	text_add(&t, label);
	text_i64(&t, n);
	return ret;
}

void agent_send_batch(struct agent *a, const struct control *x, q_multi_done *done, void *ctx)
{
	struct q_op *v = mem_alloc(x->ops_n * sizeof *v);

	for (uint32_t i = 0; i < x->ops_n; i++) {
		const struct meta_op *o = &x->ops[i];

		v[i] = (struct q_op){ .kind = (enum q_op_kind)o->kind, .path = o->path, .value = o->value,
				      .version = o->version };
	}
	q_multi(a->q, v, x->ops_n, done, ctx);
	mem_free(v);
}

void agent_fail(struct agent *a, enum super_status why, const char *msg, const char *detail, const char *hint)
{
	if (a->failed)
		return;
	a->failed = true;
	agent_log(a, LOG_ERROR, msg, detail, hint);
	a->env->loop->calls->stop(a->env->loop, (int)why);
}

static void timer(struct agent *a, struct loop_timer *t, uint64_t us)
{
	a->env->loop->calls->timer_set(a->env->loop, t, us);
}

/* ---- what the agent before left in run.dir ---- */

static int run_file(struct agent *a, const char *name, unsigned flags, int *ret)
{
	struct disk *d = a->env->disk;
	char path[600];
	struct text t = text_open(path, sizeof path);

	text_add(&t, a->env->run_dir);
	text_add(&t, name);
	return d->calls->open(d, path, flags, ret);
}

/* What the agent before left for this one; zeros when there is nothing. */
static void load(struct agent *a, const char *name, void *p, size_t n)
{
	struct disk *d = a->env->disk;
	size_t got = 0;
	int file;

	memset(p, 0, n);
	if (run_file(a, name, DISK_RDONLY, &file) != OK)
		return;
	if (d->calls->pread(d, file, p, n, 0, &got) != OK || got != n)
		memset(p, 0, n);
	d->calls->close(d, file);
}

static void save(struct agent *a, const char *name, const void *p, size_t n)
{
	struct disk *d = a->env->disk;
	struct disk_piece piece = { p, n };
	int file;

	if (run_file(a, name, DISK_CREATE, &file) != OK)
		return;
	(void)d->calls->pwritev(d, file, &piece, 1, 0);
	d->calls->close(d, file);
}

/* ---- storage identity ---- */

static void read_boot_id(struct agent *a, char *ret, size_t n)
{
	struct disk *d = a->env->disk;
	size_t got = 0;
	int file;

	if (d->calls->open(d, "/proc/sys/kernel/random/boot_id", DISK_RDONLY, &file) != OK)
		return;
	if (d->calls->pread(d, file, ret, n - 1, 0, &got) == OK && got > 0)
		ret[got - (ret[got - 1] == '\n')] = 0;
	d->calls->close(d, file);
}

static void random_uuid(struct rng *r, struct uuid *u)
{
	for (int i = 0; i < 16; i++)
		u->b[i] = (uint8_t)(rng_next(r) >> 32);
	u->b[6] = (uint8_t)((u->b[6] & 0x0f) | 0x40);
	u->b[8] = (uint8_t)((u->b[8] & 0x3f) | 0x80);
}

static bool foreign(struct agent *a, const char *what, struct str ours, struct str theirs)
{
	char line[256];
	struct text t = text_open(line, sizeof line);

	text_printf(&t, "%s of the directory: %.*s; of this broker: %.*s", what, TEXT_STR(theirs), TEXT_STR(ours));
	agent_fail(a, SUPER_UNFIT, "the log directory belongs to another broker or cluster", line,
	     "Point log.dirs to this broker's own directory.");
	return false;
}

/* The newest state that is known: `agent.zxid`. It counts for the table that was there then. */
struct saved_heard {
	int64_t zxid;
	uint64_t table;
	struct uuid dir_id;
	struct agent_topics topics;
};

static int64_t heard(const struct agent *a)
{
	return a->m->zxid > a->heard ? a->m->zxid : a->heard;
}

static void heard_load(struct agent *a)
{
	struct saved_heard s;

	load(a, "/agent.zxid", &s, sizeof s);
	if (s.table != atomic_load(bell_word(a->env->bells, BELL_TABLE_GEN)) ||
	    !uuid_eq(&s.dir_id, &a->storage.directory))
		return;
	a->heard = s.zxid > a->heard ? s.zxid : a->heard;
	a->topics = s.topics;
	a->restore.table_used = true;
}

static void heard_save(struct agent *a)
{
	struct saved_heard s = { heard(a), atomic_load(bell_word(a->env->bells, BELL_TABLE_GEN)), a->storage.directory,
				 a->topics };

	save(a, "/agent.zxid", &s, sizeof s);
}

/* Asked before a table is made: the storage process removes the mark when it starts. */
static bool was_shut_down_cleanly(struct agent *a)
{
	struct log_ckpt c;

	if (atomic_load(bell_word(a->env->bells, BELL_TABLE_GEN)) != 0 ||
	    log_ckpt_read(a->env->disk, a->env->log_dir, &c) != OK)
		return false;
	bool clean = c.clean;

	log_ckpt_release(&c);
	return clean;
}

/* before: meta.properties as it was before the table was opened. A table keeps its id for the agents that follow. */
static void identify_storage(struct agent *a, const struct log_dir_meta *before, bool clean)
{
	struct meta_storage *s = &a->storage;
	int64_t generation = (int64_t)atomic_load(bell_word(a->env->bells, BELL_TABLE_GEN));

	agent_load_table_marks(a);
	load(a, "/agent.storage", s, sizeof *s);
	if (generation == (int64_t)before->table_generation && s->generation == generation &&
	    uuid_eq(&s->directory, &before->dir_id))
		return;
	*s = (struct meta_storage){ .directory = before->dir_id, .generation = generation,
				    .clean = clean && generation != (int64_t)before->table_generation };
	struct text path = text_open(s->path, sizeof s->path);

	text_add(&path, a->env->log_dir);
	random_uuid(&a->env->rng, &s->table);
	be32_put(s->table.b, a->table_marks[0]);
	save(a, "/agent.storage", s, sizeof *s);
}

/* A new directory beside the table of the old one would be refilled, and count as a copy until that is noticed. */
static bool has_lost_directory(struct agent *a)
{
	if (atomic_load(bell_word(a->env->bells, BELL_TABLE_GEN)) == 0)
		return false;
	agent_fail(a, SUPER_LOST, "the log directory was removed or replaced: the broker stops", a->env->log_dir,
		   "Restore the directory, or start on an empty one, which other replicas then refill.");
	return true;
}

/* meta.properties is ours, or is made; the table is opened. cluster null: the quorum was not heard yet, so
 * nothing is written and only a table that is there already is taken. */
static bool open_storage(struct agent *a, const struct uuid *cluster)
{
	struct role_env *env = a->env;
	struct log_dir_meta meta = { 0 };
	struct part_id id = { .node_id = env->node_id };
	int rc = log_dir_meta_read(env->disk, env->log_dir, &meta);
	char x[UUID_TEXT + 1], y[UUID_TEXT + 1];

	if (a->table_open || (rc == E_NOENT && !cluster))
		return a->table_open;
	if (rc == E_NOENT && has_lost_directory(a))
		return false;
	if (rc == E_NOENT) {
		meta = (struct log_dir_meta){ .cluster_id = *cluster, .node_id = env->node_id };
		random_uuid(&env->rng, &meta.dir_id);
		(void)env->disk->calls->mkdir(env->disk, env->log_dir);
		rc = log_dir_meta_write(env->disk, env->log_dir, &meta);
	}
	if (rc == E_VERSION || rc == E_BAD) {
		agent_fail(a, SUPER_UNFIT, rc == E_VERSION ? "a newer release wrote the log directory" :
		     "meta.properties in the log directory is malformed", env->log_dir,
		     rc == E_VERSION ? "Use that release, or point log.dirs to this broker's own directory." :
		     "Restore it from a backup, or point log.dirs to another directory.");
		return false;
	}
	if (rc != OK) {
		agent_fail(a, SUPER_DENIED, "cannot read or write meta.properties", err_text(rc), env->log_dir);
		return false;
	}
	if (meta.node_id != env->node_id) {
		struct text t = text_open(x, sizeof x), u = text_open(y, sizeof y);

		text_i64(&t, env->node_id);
		text_i64(&u, meta.node_id);
		return foreign(a, "node.id", str_of(x), str_of(y));
	}
	const char *wanted = conf_str(env->conf, "cluster.id");

	uuid_text(&meta.cluster_id, y);
	if (wanted && strcmp(wanted, y) != 0)
		return foreign(a, "cluster.id", str_of(wanted), str_of(y));
	if (cluster && !uuid_eq(cluster, &meta.cluster_id)) {
		uuid_text(cluster, x);
		return foreign(a, "cluster.id", str_of(x), str_of(y));
	}
	if (!agent_can_read_directory(a, meta.level))
		return false;
	read_boot_id(a, id.boot_id, sizeof id.boot_id);
	id.cluster_id = meta.cluster_id;
	id.dir_id = meta.dir_id;
	id.generation = meta.table_generation;
	uuid_text(&meta.cluster_id, a->cluster_id);
	bool clean = cluster && was_shut_down_cleanly(a);

	rc = env->table_open(env, &id, cluster != NULL);
	if (rc == E_AGAIN)
		return false;		/* made when the quorum says that the folder is its cluster's */
	if (rc == E_DAMAGED) {
		agent_fail(a, SUPER_FAILED, "cannot attach the partition table", err_text(rc), NULL);
		return false;
	}
	if (rc != OK) {
		agent_fail(a, SUPER_DENIED, "cannot open the partition table", err_text(rc), env->run_dir);
		return false;
	}
	a->table_open = true;
	identify_storage(a, &meta, clean);
	heard_load(a);
	agent_load_position(a);
	return true;
}

/* ---- session ---- */

struct saved_session {
	int64_t id;
	uint8_t password[16];
};

static void session_save(struct agent *a, bool clear)
{
	struct saved_session s = { 0 };

	if (!clear)
		s.id = q_session(a->q, s.password);
	save(a, "/agent.session", &s, sizeof s);
}

static void quorum_open(struct agent *a)
{
	static const struct str prefixes[] = {
		STR("/topics"), STR("/config"), STR("/brokers"), STR("/producer-ids"),
		STR("/users"), STR("/acls"), STR("/quotas"), STR("/tokens"), STR("/cluster"),
	};
	struct role_env *env = a->env;
	char name[48];
	struct text t = text_open(name, sizeof name);
	struct saved_session saved;

	text_printf(&t, "broker %d agent", env->node_id);
	load(a, "/agent.session", &saved, sizeof saved);
	struct q_options opt = {
		.address_list = conf_str(env->conf, "quorum.bootstrap"), .name = name, .liveness_fd = -1,
		.session_timeout_ms = (uint32_t)conf_int(env->conf, "broker.session.timeout.ms"),
		.silence_ms = agent_quorum_silence_ms(a),
		.cluster_id = a->cluster_id[0] ? a->cluster_id : conf_str(env->conf, "cluster.id"),
		.session_id = saved.id,
	};

	a->anew = saved.id == 0;
	memcpy(opt.password, saved.password, sizeof opt.password);
	int rc = q_open(env->net, env->loop, env->clock, &opt, &events, a, &a->q);

	if (rc != OK) {
		agent_fail(a, SUPER_FAILED, "cannot open a session with the quorum", err_text(rc),
			   "See quorum.bootstrap.");
		return;
	}
	q_subscribe(a->q, prefixes, sizeof prefixes / sizeof *prefixes, 0);
}

static void on_reopen(struct loop_timer *t)
{
	struct agent *a = t->user;

	q_detach(a->q);
	a->q = NULL;
	a->reopened_us = agent_now_us(a);
	session_save(a, true);
	quorum_open(a);
}

static void made_folder(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	(void)ctx, (void)err, (void)zxid, (void)v, (void)n;	/* E_EXIST is what we want */
}

static void make_folders(struct agent *a)
{
	static const char *const paths[] = { "/topics", "/config", "/config/topics", "/config/brokers",
					     "/config/groups", "/config/client-metrics", "/config/features",
					     "/brokers", "/brokers/ids" };
	static const uint8_t empty[] = { 0x91, META_FORMAT };
	char room[2][64];

	for (size_t i = 0; i < sizeof paths / sizeof *paths + 2; i++) {
		struct q_op op = { .kind = Q_CREATE, .value = { empty, sizeof empty }, .version = -1 };

		if (i < sizeof paths / sizeof *paths) {
			op.path = str_of(paths[i]);
		} else {
			struct text t = text_open(room[0], sizeof room[0]);

			text_printf(&t, "/brokers/%d", a->env->node_id);
			if (i > sizeof paths / sizeof *paths)
				text_add(&t, "/workers");
			op.path = (struct str){ t.p, (int32_t)t.len };
		}
		q_multi(a->q, &op, 1, made_folder, a);
	}
}

/* The quorum does not want us. */
static void refused(struct agent *a, int why)
{
	if (why == E_FOREIGN)
		agent_fail(a, SUPER_UNFIT, "the quorum belongs to another cluster",
		     a->cluster_id[0] ? a->cluster_id : conf_str(a->env->conf, "cluster.id"),
		     "The expected cluster.id is from the log directory or the settings. Correct quorum.bootstrap, "
		     "or point log.dirs to a directory of that cluster.");
	else
		agent_fail(a, SUPER_UNFIT, "the quorum speaks another protocol version", NULL,
		     "Use the same release for both.");
}

/* The supervisor holds it too, before the quorum watches it: so our own death alone ends nothing. */
static void on_live(void *user, struct net_conn *c, bool watched)
{
	struct agent *a = user;
	int fd = watched ? -1 : a->env->net->calls->dup_fd(c);

	if (watched || fd >= 0)
		a->env->hold(a->env, fd);
}

static void on_state(void *user, enum q_state s)
{
	struct agent *a = user;
	struct uuid cluster;
	const char *id;

	switch (s) {
	case Q_READY:
		if (!a->whole) {	/* half of a snapshot: what comes now may go on from the state before it */
			meta_free(a->loading);
			a->loading = NULL;
		}
		id = q_cluster_id(a->q);
		if (!uuid_parse(str_of(id), &cluster)) {
			agent_fail(a, SUPER_FAILED, "the quorum gave no cluster id", id, NULL);
			return;
		}
		if (!a->table_open && !open_storage(a, &cluster))
			return;		/* it said why */
		session_save(a, false);
		make_folders(a);
		a->told = a->asking = a->has_published_news = a->can_take_lease = false;
		a->restore.connections++;
		if (a->away_told)
			agent_log(a, LOG_INFO, "there is a session with the quorum again", NULL, NULL);
		a->away_us = 0;
		a->rival = 0;		/* no session ends while the quorum is away: its time begins anew */
		a->away_told = a->registering = false;
		timer(a, &a->tick, 0);
		break;
	case Q_EXPIRED:
		a->registered = a->registering = a->stopping_announced = a->announcing_space = false;
		a->isr.zxid = 0;
		a->workers_mine = a->workers_asked = 0;
		if (q_why(a->q) == E_FOREIGN || q_why(a->q) == E_VERSION)
			refused(a, q_why(a->q));
		else
			timer(a, &a->reopen, agent_now_us(a) - a->reopened_us < REOPEN_US ? REOPEN_US : 0);
		break;
	case Q_CONNECTING:
	case Q_CLOSED:
		break;
	}
}

/* ---- the feed ---- */

/* It has what the whole quorum has told of, since it was connected last. */
static bool has_topics(const struct agent *a, const struct meta *m)
{
	return a->told && m->topics_mzxid >= a->topics.mzxid;
}

/* The snapshot takes the mirror's place. Not yet when it is older than what this broker, or its agent before this one,
 * knew: a node of the quorum that lags behind gave it, and what was made since would vanish until it has caught up. */
static void adopt(struct agent *a)
{
	if (!a->whole || (!a->anew && a->loading->zxid < heard(a) && !has_topics(a, a->loading)))
		return;
	a->heard = heard(a);
	meta_free(a->m);
	a->m = a->loading;
	agent_security_adopt(a);
	a->loading = NULL;
	a->whole = a->anew = false;
	a->synced = a->dirty = a->gone = true;
	a->restore.unchecked |= !a->told;
	timer(a, &a->tick, 0);
}

static void on_changes(void *user, int64_t zxid, const struct q_change *v, uint32_t n)
{
	struct agent *a = user;
	struct meta *m = a->loading ? a->loading : a->m;
	bool had_level = agent_has_level(a);
	char path[META_PATH_MAX];

	for (uint32_t i = 0; i < n; i++) {
		struct meta_change c = {
			.deleted = v[i].deleted, .path = v[i].node.path, .value = v[i].node.value,
			.version = v[i].node.version, .czxid = v[i].node.czxid, .mzxid = v[i].node.mzxid,
			.owner = v[i].node.owner,
		};
		bool is_security = auth_cache_covers(c.path);
		int rc = is_security ? agent_security_apply(a, &c) : meta_apply(m, &c);

		/* The check visits every replica, and none goes with a user, an ACL, a quota or a token. */
		a->gone |= (v[i].deleted && !is_security) || a->keeps_deleted;
		bool is_unpublished = meta_tiers_in_catalog(c.path) ||
				      (meta_backups_cover(c.path) && !str_is(c.path, META_BACKUP_PATH));

		*(is_unpublished ? &a->tiers_changed : &a->dirty) |= m == a->m;
		/* Commands wait until all brokers report the same number, so it must not depend on local timing. */
		if (!is_unpublished)
			m->image_zxid = zxid;
		if (rc == OK)
			continue;
		struct text t = text_open(path, sizeof path);

		text_str(&t, c.path);
		if (rc == E_VERSION) {
			agent_fail(a, SUPER_UNFIT, "a newer release wrote this metadata", path, "Upgrade this broker.");
			return;
		}
		agent_log(a, LOG_ERROR, "a metadata entry is malformed and is ignored", path, err_text(rc));
	}
	m->zxid = zxid;
	a->restore.unchecked |= m == a->m && !a->told;
	a->dirty |= m == a->m && n == 0;
	if (!had_level && agent_has_level(a))	/* the workers can be registered now */
		timer(a, &a->tick, 0);
	adopt(a);
}

static void on_snapshot_begin(void *user, int64_t zxid)
{
	struct agent *a = user;

	(void)zxid;
	meta_free(a->loading);
	a->loading = meta_open();
	auth_cache_release(&a->security.loading);
	a->whole = false;
}

static void on_snapshot_end(void *user, int64_t zxid)
{
	struct agent *a = user;

	if (!a->loading)
		return;
	a->loading->zxid = zxid;
	a->whole = true;
	adopt(a);
}

static const struct q_events events = {
	.on_state = on_state, .on_changes = on_changes,
	.on_snapshot_begin = on_snapshot_begin, .on_snapshot_end = on_snapshot_end, .on_live = on_live,
};

/* Such a read has all that the cluster had when it was asked for, whichever node answers. Each create, growth and
 * delete changes /topics. */
static void on_topics(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	struct agent *a = ctx;

	(void)zxid;
	a->asking = false;
	if (a->failed || !a->checked || (err != OK && err != E_NOENT))
		return;			/* asked again */
	a->topics = err == OK && n > 0 ? (struct agent_topics){ v[0].version, v[0].mzxid } :
					 (struct agent_topics){ -1, 0 };
	a->told = true;
	a->restore.unchecked = false;
	if (!a->restore.lost)
		heard_save(a);
	adopt(a);
	if (a->synced && !a->failed)
		agent_register(a);
}

static void on_eras(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	struct agent *a = ctx;

	a->checked = !a->failed && (err == OK || err == E_NOENT) &&
		     agent_check_position(a, n > 0 ? v : NULL, err == OK ? zxid : INT64_MAX);
}

static void ask_topics(struct agent *a)
{
	if (a->told || a->asking || !a->table_open)
		return;
	a->asking = true;
	q_get(a->q, STR(META_ERAS_PATH), false, on_eras, a);
	q_get(a->q, STR("/topics"), false, on_topics, a);
}

/* Nothing goes before that: a node of the quorum that lags behind may lack topics that are there. */
static bool current(const struct agent *a)
{
	return has_topics(a, a->m);
}

static void review_connections(struct agent *a)
{
	struct image *image;

	if (!a->pool.links || agent_now_us(a) < a->pool_review_us)
		return;
	a->pool_review_us = agent_now_us(a) + POOL_REVIEW_US;
	if (a->env->image_map(a->env, &image) != OK)
		return;
	broker_pool_review(&a->pool, image);
	a->env->image_unmap(a->env, image);
}

static void on_tick(struct loop_timer *t)
{
	struct agent *a = t->user;

	a->look = true;
	agent_revisit_pending_topics(a);
	agent_watch_session(a);
	agent_renew_lease(a, TICK_US / 1000);
	agent_update_time(a);
	agent_end_stale_handovers(a);
	agent_announce_space(a);
	agent_announce_links(a);
	agent_announce_retention(a);
	agent_report_restore(a);
	agent_report_missing_store(a);
	review_connections(a);
	agent_watch_purge_limits(a);
	bell_beat(a->env->bells, agent_now_us(a) / 1000);
	if (a->q && q_state(a->q) == Q_READY && !a->failed) {
		ask_topics(a);
		if (a->synced) {
			agent_security_create_key(a);
			agent_security_create_users(a);
			agent_audit_flush(a);
			agent_register(a);
			agent_explain_missing_level(a);
			agent_serve_spares(a);
		}
	}
	if (a->published && !a->gone && !a->dirty && !a->failed && current(a) && agent_may_act(a))
		agent_tidy_directories(a);
	a->gone |= a->keeps_deleted;	/* their time, or the volume's room, may have run out */
	timer(a, t, TICK_US);		/* the turn hook looks at the jobs */
}

/* ---- the image ---- */

/* The first image lets the other processes read logs. A table that has survived a kill must be verified before. */
static bool may_publish(const struct agent *a, uint64_t now_us)
{
	if (atomic_load(bell_word(a->env->bells, BELL_TABLE_UNVERIFIED)) && !mutant(SERVES_UNVERIFIED_TABLE))
		return false;

	/*
	 * This may be an old machine beside its replacement, waiting for the id. With an image, its other processes
	 * would report in backup rounds and run restores and mirrors in the name of the registered broker.
	 */
	if (!a->published && !a->registered && agent_trust(a) == AGENT_OTHER_DIRECTORY)
		return false;
	return now_us >= a->publish_us;
}

static void publish(struct agent *a)
{
	struct buf b;
	uint64_t gen = atomic_load(bell_word(a->env->bells, BELL_IMAGE_GEN)) + 1;

	buf_init(&b, IMAGE_MAX);
	int rc = agent_security_publish(a);

	if (rc == OK)
		rc = meta_next_image(a->m, a->env->conf, a->env->node_id, str_of(a->cluster_id), gen, &b);
	if (rc == OK)
		rc = a->env->image_publish(a->env, b.p, b.len);
	buf_release(&b);
	if (rc != OK) {			/* it stays dirty */
		a->m->base.gen = 0;
		if (a->publish_us == 0)
			agent_log(a, LOG_ERROR, "metadata cannot be published: this broker's processes see no changes "
						"to topics and settings", err_text(rc), a->env->run_dir);
		a->publish_us = agent_now_us(a) + REPUBLISH_US;
		return;
	}
	if (a->publish_us != 0)
		agent_log(a, LOG_INFO, "metadata is published again", NULL, NULL);
	a->publish_us = 0;
	a->dirty = false;
	a->published = true;
	a->leader_changes = a->m->leader_changes;
	a->image_zxid = a->m->zxid;	/* J2 */
	if (current(a))
		a->topics = (struct agent_topics){ a->m->topics_version, a->m->topics_mzxid };
	heard_save(a);
}

/* The image that clients are answered from names this broker: the quorum took its registration, and a worker's. */
static bool serving(const struct agent *a)
{
	const struct meta_broker *self = meta_broker(a->m, a->env->node_id);

	return a->published && !a->dirty && a->registered && self && meta_broker_alive(self);
}

/* Until the next tick, a broker that has just come back would count as isolated, and disconnect its clients. */
static void take_lease_soon(struct agent *a)
{
	bool could_take_lease = a->can_take_lease;

	if (!a->dirty && !a->loading && current(a))
		a->has_published_news = true;
	a->can_take_lease = a->has_published_news && serving(a);
	if (could_take_lease || !a->can_take_lease)
		return;
	if (atomic_load(bell_word(a->env->bells, BELL_LEASE_MS)) <= agent_now_us(a) / 1000)
		timer(a, &a->tick, 0);
}

/* End of a turn: slots and leaders, then one image for all that changed in it. */
static int turn(void *ctx)
{
	struct agent *a = ctx;

	if (!a->synced || !a->table_open || a->failed || !agent_follow_restore(a, current(a)))
		return !a->failed && agent_jobs(a);
	if (!agent_has_level(a))
		return agent_jobs(a);
	if (!a->time.plan.time.is_set)	/* before the first image lets clients in */
		agent_update_time(a);
	agent_record_level(a);
	a->gone |= a->replica_changes != a->m->replica_changes;
	if (a->gone && current(a)) {	/* first: one of the same name waits for its folder */
		a->gone = false;
		a->replica_changes = a->m->replica_changes;
		agent_parts_gone(a);
	}
	if (a->dirty || a->tiers_changed || a->fresh > 0 || (a->look && a->pending + a->unhosted > 0)) {
		agent_parts(a);
		a->isr.wanted = true;
	}
	if (a->tiers_changed && !a->dirty)	/* no image shows the catalog, so no response waits for one */
		a->image_zxid = a->m->zxid;
	a->look = a->tiers_changed = false;
	uint64_t now = agent_now_us(a);
	bool urgent = a->published && a->leader_changes != a->m->leader_changes;

	if (a->dirty && may_publish(a, now) && (a->fresh == 0 || urgent || now - a->fresh_since_us > SETTLE_US))
		publish(a);
	take_lease_soon(a);
	agent_review_isrs(a);
	agent_hand_over(a);
	agent_reserve_producer_ids(a);
	agent_read_schemas_epoch(a);
	if (a->fresh > 0 || a->look)
		timer(a, &a->soon, SOON_US);
	if (!a->ready_told && serving(a)) {
		a->ready_told = true;
		a->env->ready(a->env);
	}
	return agent_jobs(a);
}

static void on_soon(struct loop_timer *t)
{
	(void)t;			/* the turn hook does the work */
}

int agent_start(struct role_env *env)
{
	struct agent *a = mem_alloc(sizeof *a);
	char err[CONF_ERR_BYTES];

	env->role = a;
	a->env = env;
	a->pool.env = env;
	a->m = meta_open();
	a->queue_end = &a->queue;
	a->at_hand_end = &a->at_hand;
	a->isr.floor_margin = OFFSET_GAP_MARGIN;
	a->listeners_n = conf_listeners(env->conf, a->listeners, err);
	if (a->listeners_n < 0) {
		agent_log(a, LOG_ERROR, "the listeners are invalid", err, NULL);
		return E_BAD;
	}
	random_uuid(&env->rng, &a->incarnation);
	a->tick.fire = on_tick;
	a->soon.fire = a->isr.timer.fire = on_soon;
	a->reopen.fire = on_reopen;
	a->tick.user = a->soon.user = a->reopen.user = a;
	a->health = agent_watch_health(a);
	env->loop->calls->turn_hook(env->loop, turn, a);
	agent_load_time(a);
	open_storage(a, NULL);
	if (!a->failed)
		quorum_open(a);
	timer(a, &a->tick, 0);
	return OK;			/* fail() has stopped the loop and said why */
}

void agent_wake(struct role_env *env)
{
	struct agent *a = env->role;
	bool all = false;

	for (uint32_t slot; (slot = bell_take(env->bells, &all)) != UINT32_MAX;)
		agent_review_slot(a, slot);	/* a follower has caught up, or a log has failed */
	a->look = true;			/* storage finished slots */
	agent_serve_purge_limit(a);
}

void agent_peer(struct role_env *env, int fd)
{
	agent_peer_adopt(env->role, fd);
}

void agent_reload(struct role_env *env)
{
	struct agent *a = env->role;

	a->m->conf_stamp++;		/* the image holds the settings of topics, and what was kept of them is old */
	a->dirty = true;
	if (a->q)
		q_set_addresses(a->q, str_of(conf_str(env->conf, "quorum.bootstrap")));
}

void agent_drain(struct role_env *env)
{
	struct agent *a = env->role;

	if (a->q && atomic_load(bell_word(env->bells, BELL_DRAINING)) == 0) {
		q_detach(a->q);		/* this process alone ends: the next one takes the session over */
		a->q = NULL;
	} else if (a->q) {
		q_close(a->q);		/* the session ends: the others know at once */
		a->q = NULL;
		session_save(a, true);
	}
	env->loop->calls->stop(env->loop, 0);
}
