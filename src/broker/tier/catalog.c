/* catalog.c - the tier process's session with the quorum, and its cache of the catalog and of the topics' settings. */
#include "broker/tier/tier.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/text.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/restore/restores.h"
#include "meta/level.h"
#include "meta/restore_operations.h"

#define SESSION_TIMEOUT_MS 10000	/* nothing depends on this session */
#define REOPEN_US 200000

static void on_state(void *user, enum q_state state)
{
	struct tier *t = user;

	meta_free(t->loading);		/* the feed goes on from the last whole state, or with a new snapshot */
	t->loading = NULL;
	if (state == Q_EXPIRED)
		t->env->loop->calls->timer_set(t->env->loop, &t->reopen, REOPEN_US);
}

/* It changes only in a cluster that has not used the store yet. */
static void follow_backup_id(struct tier *t)
{
	const struct uuid *id = &meta_backup_state(t->catalog)->backup_id;

	t->cluster_id = uuid_is_zero(id) ? t->own_id : *id;
}

/* A node that cannot be read is left out: the agent reports it. Commits are conditional, so none overwrites it. */
static void on_changes(void *user, int64_t zxid, const struct q_change *v, uint32_t n)
{
	struct tier *t = user;
	struct meta *m = t->loading ? t->loading : t->catalog;
	uint32_t topics = m ? m->tiers_n : 0;

	for (uint32_t i = 0; m && i < n; i++) {
		const struct meta_change change = { .deleted = v[i].deleted, .path = v[i].node.path,
						    .value = v[i].node.value, .version = v[i].node.version,
						    .czxid = v[i].node.czxid };

		if (meta_apply(m, &change) == OK)
			m->zxid = zxid;
		backup_note_change(t, change.path);
	}
	if (!m || m != t->catalog)
		return;
	follow_backup_id(t);
	backup_wake(t);
	if (t->catalog->operations)
		restores_schedule(t);
	if (m->tiers_n > topics)	/* the image may say already that it is not tiered */
		tier_list_replicas(t);
	if (tier_owner_has_news(t))
		tier_schedule_soon(t);
}

static void on_snapshot_begin(void *user, int64_t zxid)
{
	struct tier *t = user;

	(void)zxid;
	meta_free(t->loading);
	t->loading = meta_open();
}

static void on_snapshot_end(void *user, int64_t zxid)
{
	struct tier *t = user;

	(void)zxid;
	if (!t->loading)
		return;
	meta_free(t->catalog);
	t->catalog = t->loading;
	t->loading = NULL;
	follow_backup_id(t);
	backup_forget_store(t);
	tier_forget_catalog(t);
	if (meta_tier_owner(t->catalog)->version < 0)	/* the agent may have to create that node */
		tier_create_ignoring_result(t, STR("/cluster"), BYTES_NULL);
	tier_owner_forget(t);
	tier_list_replicas(t);
	tier_schedule_soon(t);
}

static void on_reopen(struct loop_timer *timer)
{
	struct tier *t = timer->user;
	struct qclient *q = t->q;

	if (!q)
		return;
	t->q = NULL;
	q_detach(q);
	tier_catalog_open(t);
}

void tier_catalog_open(struct tier *t)
{
	static const struct q_events events = {
		.on_state = on_state, .on_changes = on_changes,
		.on_snapshot_begin = on_snapshot_begin, .on_snapshot_end = on_snapshot_end,
	};
	static const struct str prefixes[] = { STR(META_TIERS_PATH), STR("/config/topics"), STR(META_TIER_OWNER_PATH),
					       STR(META_BACKUP_PATH), STR("/brokers"), STR(META_OPERATIONS_PATH),
					       STR("/acls"), STR("/users") };
	struct role_env *env = t->env;
	char name[48], cluster_id[UUID_TEXT + 1];
	struct text text = text_open(name, sizeof name);
	struct q_options options = {
		.address_list = conf_str(env->conf, "quorum.bootstrap"),
		.name = name,
		.cluster_id = cluster_id,
		.session_timeout_ms = SESSION_TIMEOUT_MS,
		.liveness_fd = -1,
	};

	text_printf(&text, "broker %d tier", env->node_id);
	uuid_text(&t->own_id, cluster_id);
	t->reopen.fire = on_reopen;
	t->reopen.user = t;
	int err = q_open(env->net, env->loop, env->clock, &options, &events, t, &t->q);

	must(err == OK);		/* the agent has opened one with the same addresses */
	q_subscribe(t->q, prefixes, sizeof prefixes / sizeof *prefixes, 0);
	tier_schedule_soon(t);
}

bool tier_catalog_is_ready(const struct tier *t)
{
	return t->q && q_state(t->q) == Q_READY && t->catalog && !t->loading;
}

static void ignore_result(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	(void)ctx, (void)err, (void)zxid, (void)v, (void)n;
}

void tier_create_ignoring_result(struct tier *t, struct str path, struct bytes value)
{
	q_multi(t->q, &(struct q_op){ Q_CREATE, 0, path, value, -1 }, 1, ignore_result, NULL);
}
