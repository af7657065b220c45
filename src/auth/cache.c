/* cache.c - see cache.h. */
#include "auth/cache.h"

#include "base/mem.h"
#include "base/search.h"
#include "base/strings.h"
#include "base/vector.h"
#include "wire/mp.h"

#define CHANGES_BYTES_MAX (1u << 20)

struct auth_node {
	int64_t created;
	int32_t version, path_len, value_len;
	char data[];			/* the path, then the value */
};

static struct str node_path(const struct auth_node *n)
{
	return (struct str){ n->data, n->path_len };
}

bool auth_cache_covers(struct str path)
{
	for (enum auth_directory d = 0; d < AUTH_DIRECTORY_N; d++) {
		struct str rest = path;

		if (str_skip_prefix(&rest, auth_directory_path(d).p) && (rest.len == 0 || rest.p[0] == '/'))
			return true;
	}
	return false;
}

static uint32_t find_position(const struct auth_cache *m, struct str path)
{
	return lower_bound(i, m->n, str_cmp(node_path(m->nodes[i]), path) < 0);
}

bool auth_cache_has(const struct auth_cache *m, struct str path)
{
	uint32_t at = find_position(m, path);

	return at < m->n && str_eq(node_path(m->nodes[at]), path);
}

static int check_value(struct str path, struct bytes value)
{
	union { struct acl acl; struct auth_user user; struct auth_quota quota; struct access_key key; } record;
	struct mp_reader r = mp_open(value);
	struct bytes broker_key;
	bool valid = true;

	if (mp_array(&r) > 0 && mp_int(&r) > AUTH_FORMAT)
		return E_VERSION;
	if (str_is(path, AUTH_BROKER_KEY_PATH))
		valid = auth_decode_broker_key(value, &broker_key);
	else if (str_skip_prefix(&path, "/acls/"))
		valid = auth_decode_acl(value, &record.acl);
	else if (str_skip_prefix(&path, "/users/"))
		valid = auth_decode_user(value, &record.user);
	else if (str_skip_prefix(&path, "/quotas/"))
		valid = auth_decode_quota(value, &record.quota);
	else if (str_skip_prefix(&path, AUTH_KEY_PREFIX))
		valid = auth_decode_access_key(value, &record.key);
	else if (str_skip_prefix(&path, AUTH_SIGNER_PREFIX))
		valid = auth_decode_signer(value, &record.key);
	return valid ? OK : E_BAD;
}

static void record_change(struct auth_cache *m, struct auth_origin origin, const struct auth_node *old,
			  struct bytes value)
{
	if (!m->has_snapshot)
		return;
	mp_put_array(&m->changes, 5);
	mp_put_str(&m->changes, origin.path);
	mp_put_int(&m->changes, origin.version);
	mp_put_int(&m->changes, origin.created);
	mp_put_bytes(&m->changes, old ? (struct bytes){ (const uint8_t *)old->data + old->path_len, old->value_len } :
					BYTES_NULL);
	mp_put_bytes(&m->changes, value);
	m->has_snapshot = !m->changes.bad && ++m->changes_n <= AUTH_CHANGES_MAX;
}

void auth_cache_begin_changes(struct auth_cache *m)
{
	buf_release(&m->changes);
	buf_init(&m->changes, CHANGES_BYTES_MAX);
	m->changes_n = m->written_n = 0;
	m->has_snapshot = true;
}

void auth_cache_count_publication(struct auth_cache *m)
{
	m->written_n += m->changes_n;
	if (m->written_n >= AUTH_WRITTEN_CHANGES_MAX)
		m->has_snapshot = false;
}

int auth_cache_apply(struct auth_cache *m, struct auth_origin origin, struct bytes value)
{
	struct str path = origin.path;
	uint32_t at = find_position(m, path);
	bool exists = at < m->n && str_eq(node_path(m->nodes[at]), path);

	record_change(m, origin, exists ? m->nodes[at] : NULL, value);
	if (exists) {
		mem_free(m->nodes[at]);
		memmove(m->nodes + at, m->nodes + at + 1, (--m->n - at) * sizeof(struct auth_node *));
	}
	if (value.len < 0)
		return OK;
	vector_make_room(m->nodes, m->n, m->cap);
	struct auth_node *node = mem_alloc(sizeof *node + (size_t)path.len + (size_t)value.len);

	*node = (struct auth_node){ .created = origin.created, .version = origin.version, .path_len = path.len,
				    .value_len = value.len };
	memcpy(node->data, path.p, (size_t)path.len);
	if (value.len > 0)
		memcpy(node->data + path.len, value.p, (size_t)value.len);
	memmove(m->nodes + at + 1, m->nodes + at, (m->n++ - at) * sizeof(struct auth_node *));
	m->nodes[at] = node;
	return check_value(path, value);
}

void auth_cache_encode(const struct auth_cache *m, struct buf *snapshot)
{
	mp_put_array(snapshot, m->n);
	for (uint32_t i = 0; i < m->n; i++) {
		const struct auth_node *node = m->nodes[i];

		mp_put_array(snapshot, 4);
		mp_put_str(snapshot, node_path(node));
		mp_put_int(snapshot, node->version);
		mp_put_int(snapshot, node->created);
		mp_put_bin(snapshot, node->data + node->path_len, (uint32_t)node->value_len);
	}
}

void auth_cache_release(struct auth_cache *m)
{
	for (uint32_t i = 0; i < m->n; i++)
		mem_free(m->nodes[i]);
	mem_free(m->nodes);
	buf_release(&m->changes);
	*m = (struct auth_cache){ 0 };
}
