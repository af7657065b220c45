/* agent_security.c - users, ACLs, quotas and keys in the agent: their cache, its publication, and changes to them. */
#include "auth/admin/admin.h"
#include "base/strings.h"
#include "base/text.h"
#include "broker/agent/agent.h"
#include "broker/security.h"
#include "meta/mirrors.h"

#define KEY_VALUE_MAX 64

int agent_security_apply(struct agent *a, const struct meta_change *c)
{
	struct bytes value = c->deleted ? BYTES_NULL : c->value.len < 0 ? (struct bytes){ NULL, 0 } : c->value;
	struct str path = c->path;

	if (str_skip_prefix(&path, AUTH_AUDIT_PATH "/"))
		return OK;
	if (meta_mirrors_cover(c->path)) {
		int err = meta_mirrors_apply(a->loading ? a->loading : a->m, c);

		if (meta_is_mirror_path(c->path))
			return err;
	}
	a->security.changed = true;
	return auth_cache_apply(a->loading ? &a->security.loading : &a->security.cache,
				(struct auth_origin){ .path = c->path, .version = c->version, .created = c->czxid },
				value);
}

void agent_security_adopt(struct agent *a)
{
	auth_cache_release(&a->security.cache);
	a->security.cache = a->security.loading;
	a->security.loading = (struct auth_cache){ 0 };
	a->security.changed = true;
}

int agent_security_publish(struct agent *a)
{
	if (!a->env->security || !a->security.changed)
		return OK;
	int err = security_publish(a->env, &a->security.cache);

	a->security.changed = err != OK;
	return err;
}

/* If another broker was faster, the feed brings its key. */
static void on_key_created(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	(void)err, (void)zxid, (void)v, (void)n;
	((struct agent *)ctx)->security.creating_key = false;
}

static void adopt_writes(struct control *x, const struct admin *from)
{
	x->ops = control_alloc(x, from->writes_n, sizeof *x->ops);
	x->ops_n = x->ops_cap = from->writes_n;
	for (uint32_t i = 0; i < from->writes_n; i++) {
		const struct admin_write *w = &from->writes[i];

		x->ops[i] = (struct meta_op){ .kind = (enum meta_op_kind)w->kind, .path = w->path, .value = w->value,
					      .version = w->version };
	}
}

/* Tells the control plane that this broker needs no secrets of access keys. */
static void announce_reader(struct agent *a)
{
	static const uint8_t value[] = { 0x91, AUTH_FORMAT };
	char path[AUTH_PATH_MAX];
	struct text t = text_open(path, sizeof path);

	text_add(&t, AUTH_READER_PREFIX);
	text_i64(&t, a->env->node_id);
	if (a->security.creating_key || auth_cache_has(&a->security.cache, str_of(path)))
		return;
	a->security.creating_key = true;
	q_multi(a->q, &(struct q_op){ .kind = Q_CREATE, .path = str_of(path), .value = { value, sizeof value },
				      .version = -1 }, 1, on_key_created, a);
}

void agent_security_create_key(struct agent *a)
{
	const struct security *security = a->env->security;
	struct arena arena;
	struct buf value;

	if (security && security->settings.cluster_arn.len > 0 && security->state->broker_key.len > 0)
		announce_reader(a);
	if (!security || !security->settings.secured || security->state->broker_key.len > 0 ||
	    a->security.creating_key ||
	    agent_security_publish(a) != OK || security->state->broker_key.len > 0)
		return;
	arena_init(&arena, 4096, 1 << 20);
	struct admin batch = { .state = security->state, .arena = &arena };
	struct control x = { .arena = &arena };

	buf_init(&value, KEY_VALUE_MAX);
	auth_encode_broker_key(security->crypto, &value);
	admin_begin_batch(&batch, AUTH_TOKENS, 1);
	admin_put(&batch, AUTH_BROKER_KEY_PATH, &value, NULL);
	adopt_writes(&x, &batch);
	a->security.creating_key = true;
	agent_send_batch(a, &x, on_key_created, a);
	arena_release(&arena);
}

/* If another broker was faster, the feed brings its users. */
static void on_users_created(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct agent *a = ctx;

	(void)zxid, (void)v, (void)n;
	a->security.creating_users = false;
	if (err == OK)
		agent_log(a, LOG_INFO, "the users of initial.scram.users were created", NULL, NULL);
}

void agent_security_create_users(struct agent *a)
{
	const struct security *security = a->env->security;
	struct arena arena;

	if (!security || security->state->directory_versions[AUTH_USERS] >= 0 || a->security.creating_users)
		return;
	const char *setting = conf_str(a->env->conf, "initial.scram.users");

	if (!setting || agent_security_publish(a) != OK)
		return;
	arena_init(&arena, 4096, 1 << 20);
	struct admin batch = { .state = security->state, .crypto = security->crypto, .arena = &arena };
	struct control x = { .arena = &arena };

	admin_create_initial_users(&batch, str_of(setting));
	if (batch.writes_n > 0) {
		adopt_writes(&x, &batch);
		a->security.creating_users = true;
		agent_send_batch(a, &x, on_users_created, a);
	}
	arena_release(&arena);
}

void agent_security_restore(struct agent *a, struct control *x, enum auth_directory directory,
			    const struct bytes *values, uint32_t n)
{
	const struct security *security = a->env->security;
	struct admin decision = { .state = security->state, .crypto = security->crypto, .arena = x->arena };

	admin_restore_records(&decision, directory, values, n);
	adopt_writes(x, &decision);
}

void agent_security_decide(struct agent *a, struct control *x, int16_t key, const void *request, void *response)
{
	const struct security *security = a->env->security;
	struct admin decision = {
		.state = security->state,
		.crypto = security->crypto,
		.arena = x->arena,
		.acls = security->settings.acls,
		.settings = &security->settings,
	};

	admin_decide(&decision, key, request, response);
	adopt_writes(x, &decision);
}
