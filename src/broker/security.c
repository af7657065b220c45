/* security.c - see security.h. */
#include "broker/security.h"

#include <stdatomic.h>

#include "base/assert.h"
#include "base/be.h"
#include "base/mem.h"
#include "base/strings.h"
#include "base/text.h"
#include "wire/mp.h"

#define PATH_BYTES 600
#define SNAPSHOT_MAX ((size_t)1 << 30)
#define SNAPSHOT_FILE "/security"
#define CHANGES_FILE "/security-changes"
#define ID_BYTES 8

static void make_path(const struct role_env *env, const char *name, char *ret)
{
	struct text t = text_open(ret, PATH_BYTES);

	text_add(&t, env->run_dir);
	text_add(&t, name);
}

static bool load_snapshot(struct security *s, uint64_t id, struct bytes snapshot)
{
	struct auth_state *state = auth_state_load(snapshot);

	if (!state)
		return false;
	auth_state_free(s->state);
	s->authorizer.state = s->state = state;
	s->snapshot_id = id;
	return true;
}

void security_init(struct security *s)
{
	static const uint8_t empty[] = { 0x90 };

	s->authorizer = (struct authorizer){
		.acls = s->settings.acls, .allow_if_no_acl = s->settings.allow_if_no_acl,
		.cluster_arn = s->settings.cluster_arn,
	};
	load_snapshot(s, 0, (struct bytes){ empty, sizeof empty });
}

/* Both files begin with the id of a snapshot. */
struct published {
	const void *mapping;
	size_t bytes;
	uint64_t snapshot_id;
	struct bytes contents;
};

static bool map_file(struct role_env *env, const char *name, struct published *ret)
{
	struct shm *shm = env->security->shm;
	char path[PATH_BYTES];

	make_path(env, name, path);
	if (shm->calls->map_ro(shm, path, &ret->mapping, &ret->bytes) != OK)
		return false;
	if (ret->bytes < ID_BYTES || ret->bytes > SNAPSHOT_MAX) {
		shm->calls->unmap(shm, ret->mapping, ret->bytes);
		return false;
	}
	ret->snapshot_id = be64_get(ret->mapping);
	ret->contents = (struct bytes){ (const uint8_t *)ret->mapping + ID_BYTES, (int32_t)(ret->bytes - ID_BYTES) };
	return true;
}

static bool read_snapshot(struct role_env *env)
{
	struct security *s = env->security;
	struct published file;

	if (!map_file(env, SNAPSHOT_FILE, &file))
		return false;
	bool is_loaded = load_snapshot(s, file.snapshot_id, file.contents);

	s->shm->calls->unmap(s->shm, file.mapping, file.bytes);
	return is_loaded;
}

bool security_refresh(struct role_env *env)
{
	struct security *s = env->security;
	uint64_t generation = atomic_load_explicit(bell_word(env->bells, BELL_SECURITY_GEN), memory_order_acquire);
	struct published changes;

	if (generation == s->generation || !map_file(env, CHANGES_FILE, &changes))
		return false;
	bool is_loaded = changes.snapshot_id == s->snapshot_id || read_snapshot(env);

	/* A snapshot is written before its changes. So one with another id is a later one, and includes these. */
	if (is_loaded && changes.snapshot_id == s->snapshot_id)
		must(auth_state_update(s->state, changes.contents));
	s->shm->calls->unmap(s->shm, changes.mapping, changes.bytes);
	if (is_loaded)
		s->generation = generation;
	return is_loaded;
}

static int write_file(struct role_env *env, const char *name, const struct buf *file)
{
	struct shm *shm = env->security->shm;
	char path[PATH_BYTES];

	make_path(env, name, path);
	return file->bad ? E_LIMIT : shm->calls->write(shm, path, file->p, file->len);
}

static int publish_snapshot(struct role_env *env, struct auth_cache *cache)
{
	struct security *s = env->security;
	struct buf file;
	uint64_t id;

	s->crypto->random(&id, sizeof id);
	buf_init(&file, SNAPSHOT_MAX);
	buf_be64(&file, id);
	auth_cache_encode(cache, &file);
	int err = write_file(env, SNAPSHOT_FILE, &file);

	if (err == OK) {
		must(load_snapshot(s, id, (struct bytes){ file.p + ID_BYTES, (int32_t)(file.len - ID_BYTES) }));
		auth_cache_begin_changes(cache);
	}
	buf_release(&file);
	return err;
}

int security_publish(struct role_env *env, struct auth_cache *cache)
{
	struct security *s = env->security;
	int err = cache->has_snapshot ? OK : publish_snapshot(env, cache);
	struct buf file;

	if (err != OK)
		return err;
	buf_init(&file, SNAPSHOT_MAX);
	buf_be64(&file, s->snapshot_id);
	buf_put(&file, cache->changes.p, cache->changes.len);
	err = write_file(env, CHANGES_FILE, &file);
	buf_release(&file);
	if (err != OK)
		return err;
	must(auth_state_update(s->state, bytes_of_buf(&cache->changes)));
	auth_cache_count_publication(cache);
	s->generation = atomic_fetch_add(bell_word(env->bells, BELL_SECURITY_GEN), 1) + 1;
	return OK;
}

void security_encode_identity(const struct identity *who, struct buf *out)
{
	mp_put_int(out, who->kind);
	mp_put_bool(out, who->super_user);
	mp_put_str(out, who->principal);
	mp_put_str(out, who->access_key);
	mp_put_bytes(out, who->role_session.len > 0 ? who->role_session : BYTES_NULL);
	mp_put_bytes(out, who->kind == IDENTITY_TOKEN ? bytes_of_str(who->groups) : BYTES_NULL);
	mp_put_bin(out, &who->address, sizeof who->address);
}

struct bytes security_identity_of_peer(struct str peer)
{
	const char *end = peer.len > 0 ? memchr(peer.p, 0, (size_t)peer.len) : NULL;

	if (!end)
		return (struct bytes){ NULL, 0 };
	return (struct bytes){ (const uint8_t *)end + 1, (int32_t)(peer.p + peer.len - end - 1) };
}

struct str security_principal_of(struct bytes identity)
{
	struct mp_reader r = mp_open(identity);

	(void)mp_int(&r);
	(void)mp_bool(&r);
	struct str principal = mp_str(&r);

	return r.bad ? STR("") : principal;
}

const struct authorizer *security_find_authorizer(struct role_env *env, struct bytes identity, struct identity *ret)
{
	struct mp_reader r = mp_open(identity);

	if (!env->security || !env->security->settings.secured)
		return NULL;
	ret->kind = (enum identity_kind)mp_int(&r);
	ret->super_user = mp_bool(&r);
	ret->principal = mp_str(&r);
	ret->access_key = mp_str(&r);
	ret->role_session = mp_bin(&r);
	ret->groups = str_of_bytes(mp_bin(&r));
	struct bytes address = mp_bin(&r);

	if (!mp_end(&r) || address.len != sizeof ret->address)
		return NULL;
	memcpy(&ret->address, address.p, sizeof ret->address);
	(void)security_refresh(env);
	return env->security->generation != 0 ? &env->security->authorizer : NULL;
}

bool security_allows(struct role_env *env, struct bytes identity, enum acl_operation operation,
		     enum acl_resource resource, struct str name)
{
	struct identity who;

	if (!env->security || !env->security->settings.secured)
		return true;
	const struct authorizer *authorizer = security_find_authorizer(env, identity, &who);

	return authorizer && authorizer_allows(authorizer, &who, operation, resource, name);
}

struct quota_table *security_quota_table(struct role_env *env)
{
	struct security *s = env->security;
	char path[PATH_BYTES];
	void *memory;
	int handle;

	if (s->quotas)
		return s->quotas;
	make_path(env, "/quotas", path);
	if (s->shm->calls->map(s->shm, path, sizeof *s->quotas, true, &memory, &handle) == OK &&
	    s->shm->calls->grow(s->shm, handle, 0, sizeof *s->quotas) == OK) {
		s->quotas = memory;
		return s->quotas;
	}
	env->log(env, LOG_ERROR, "quotas cannot be shared, so this worker applies each of them alone", path,
		 "Make room in run.dir, then restart the broker.");
	s->quotas = mem_alloc(sizeof *s->quotas);
	return s->quotas;
}
