/* state.c - see state.h. */
#include "auth/state.h"

#include <stddef.h>
#include <stdlib.h>

#include "auth/reader_key.h"
#include "base/buf.h"
#include "base/mem.h"
#include "base/search.h"
#include "base/strings.h"
#include "base/vector.h"
#include "wire/mp.h"

typedef int compare_fn(const void *a, const void *b);

int auth_compare_acls(const void *a, const void *b)
{
	const struct acl *x = a, *y = b;
	int order = x->resource != y->resource ? x->resource - y->resource : x->pattern - y->pattern;

	if (order == 0)
		order = str_cmp(x->name, y->name);
	if (order == 0)
		order = str_cmp(x->principal, y->principal);
	if (order == 0)
		order = str_cmp(x->host, y->host);
	if (order == 0)
		order = x->operation != y->operation ? x->operation - y->operation : x->permission - y->permission;
	return order;
}

int auth_compare_quotas(const void *a, const void *b)
{
	const struct quota_name *x = ((const struct auth_quota *)a)->entity;
	const struct quota_name *y = ((const struct auth_quota *)b)->entity;

	for (int i = 0; i < QUOTA_ENTITY_N; i++) {
		int order = x[i].present && y[i].present ? str_cmp(x[i].name, y[i].name) : x[i].present - y[i].present;

		if (order != 0)
			return order;
	}
	return 0;
}

/* Users, owners and access keys all start with the name that they are sorted by. */
static int compare_names(const void *a, const void *b)
{
	return str_cmp(*(const struct str *)a, *(const struct str *)b);
}

/* During an upgrade a key has both nodes. Its signer, which has no secret, comes first and is the one that is found. */
static int compare_keys(const void *a, const void *b)
{
	const struct access_key *x = a, *y = b;
	int order = str_cmp(x->id, y->id);

	return order != 0 ? order : x->secret.len - y->secret.len;
}

/* The arrays have different types of pointers, so this code reads and writes them as bytes. */
static const void *record_at(const void *v, uint32_t at)
{
	const void *record;

	memcpy((void *)&record, (const char *)v + at * sizeof record, sizeof record);
	return record;
}

static void put_record(void *v, uint32_t at, const void *record)
{
	memcpy((char *)v + at * sizeof record, (const void *)&record, sizeof record);
}

static void move_records(void *v, uint32_t to, uint32_t from, uint32_t n)
{
	memmove((char *)v + to * sizeof(void *), (char *)v + from * sizeof(void *), n * sizeof(void *));
}

static uint32_t find_position(const void *key, const void *v, uint32_t n, compare_fn *compare)
{
	return lower_bound(i, n, compare(record_at(v, i), key) < 0);
}

static const void *find(const void *key, const void *v, uint32_t n, compare_fn *compare)
{
	uint32_t at = find_position(key, v, n, compare);

	return at < n && compare(record_at(v, at), key) == 0 ? record_at(v, at) : NULL;
}

const struct auth_user *auth_find_user(const struct auth_state *s, struct str name)
{
	return find(&name, (const void *)s->users, s->users_n, compare_names);
}

const struct access_key *auth_find_access_key(const struct auth_state *s, struct str id)
{
	return find(&id, (const void *)s->keys, s->keys_n, compare_names);
}

const struct auth_quota *auth_find_quota(const struct auth_state *s, const struct auth_quota *entity)
{
	return find(entity, (const void *)s->quotas, s->quotas_n, auth_compare_quotas);
}

const struct auth_owner *auth_find_owner(const struct auth_state *s, const struct auth_user *user, const char *suffix)
{
	char text[AUTH_PATH_MAX];
	struct str path = str_of(auth_format_owner_path(user->origin.path, suffix, text));

	return find(&path, (const void *)s->owners, s->owners_n, compare_names);
}

bool auth_has_reader(const struct auth_state *s, struct str name)
{
	name = reader_node_name(name);
	return find(&name, (const void *)s->readers, s->readers_n, compare_names) != NULL;
}

uint32_t auth_seek_acl(const struct auth_state *s, const struct acl *key)
{
	return find_position(key, (const void *)s->acls, s->acls_n, auth_compare_acls);
}

/* The decoys need the shapes that are in use. In a sorted array of all uses, a change finds them without a scan. */
struct shape_use {
	int mechanism;			/* less 1 */
	struct decoy_shape shape;
	struct str path;		/* of the user's node */
};

struct whole_state {
	struct auth_state visible;
	const struct shape_use **shape_uses;
	uint32_t shape_uses_n;
};

static int compare_shapes(const struct shape_use *x, const struct shape_use *y)
{
	return x->mechanism != y->mechanism ? x->mechanism - y->mechanism : decoy_compare_shapes(&x->shape, &y->shape);
}

static int compare_shape_uses(const void *a, const void *b)
{
	const struct shape_use *x = a, *y = b;
	int order = compare_shapes(x, y);

	return order != 0 ? order : str_cmp(x->path, y->path);
}

enum record_type { ACLS, USERS, QUOTAS, KEYS, OWNERS, READERS, SHAPE_USES, RECORD_TYPE_N };

static const struct record_layout {
	size_t size, path_offset;
	compare_fn *compare;
} layouts[RECORD_TYPE_N] = {
	[ACLS] = { sizeof(struct acl), offsetof(struct acl, origin.path), auth_compare_acls },
	[USERS] = { sizeof(struct auth_user), offsetof(struct auth_user, origin.path), compare_names },
	[QUOTAS] = { sizeof(struct auth_quota), offsetof(struct auth_quota, origin.path), auth_compare_quotas },
	[KEYS] = { sizeof(struct access_key), offsetof(struct access_key, origin.path), compare_keys },
	[OWNERS] = { sizeof(struct auth_owner), offsetof(struct auth_owner, path), compare_names },
	[READERS] = { sizeof(struct str), 0, compare_names },
	[SHAPE_USES] = { sizeof(struct shape_use), offsetof(struct shape_use, path), compare_shape_uses },
};

/*
 * One request may create or delete hundreds of records. Moving half of an array for each would make that cost grow with
 * the records that are already there, so the edits are collected and merged, and each record moves at most twice.
 * Loading a snapshot is the same merge into empty arrays.
 */
struct edits {
	const struct record_layout *layout;
	struct buf added, removed;	/* arrays of records */
};

enum edit { INSERT, REMOVE };

static void begin_edits(struct edits edits[RECORD_TYPE_N])
{
	for (enum record_type type = 0; type < RECORD_TYPE_N; type++) {
		edits[type].layout = &layouts[type];
		buf_init(&edits[type].added, SIZE_MAX / 2);
		buf_init(&edits[type].removed, SIZE_MAX / 2);
	}
}

static struct str path_of(const void *record, const struct record_layout *layout)
{
	return *(const struct str *)((const char *)record + layout->path_offset);
}

/* Two nodes can have the same record. */
static bool is_same_record(const void *a, const void *b, const struct record_layout *layout)
{
	return str_eq(path_of(a, layout), path_of(b, layout)) && layout->compare(a, b) == 0;
}

static void note_edit(struct edits *edits, const void *record, enum edit edit)
{
	struct buf *added = &edits->added;
	size_t size = edits->layout->size;

	if (edit == INSERT) {
		buf_put(added, record, size);
		return;
	}
	for (size_t at = 0; at < added->len; at += size)
		if (is_same_record(added->p + at, record, edits->layout)) {
			added->len -= size;
			memmove(added->p + at, added->p + added->len, size);
			return;
		}
	buf_put(&edits->removed, record, size);
}

static void sort(void *v, uint32_t n, size_t size, compare_fn *compare)
{
	if (n > 1)
		qsort(v, n, size, compare);
}

static int compare_positions(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return (x > y) - (x < y);
}

/* Returns how many of the n records are left. */
static uint32_t remove_records(void *v, uint32_t n, const struct edits *edits)
{
	const struct record_layout *layout = edits->layout;
	size_t size = layout->size;
	uint32_t *positions = NULL, positions_n = 0, capacity = 0, gap = 0;

	for (size_t offset = 0; offset < edits->removed.len; offset += size) {
		const void *record = edits->removed.p + offset;
		uint32_t at = find_position(record, v, n, layout->compare);

		while (at < n && !is_same_record(record_at(v, at), record, layout))
			at++;
		if (at < n)
			vector_push(positions, positions_n, capacity, at);
	}
	sort(positions, positions_n, sizeof *positions, compare_positions);
	for (uint32_t i = 0; i < positions_n; i++) {
		uint32_t first = positions[i] + 1, end = i + 1 < positions_n ? positions[i + 1] : n;

		if (end < first)	/* the position is listed again */
			continue;
		gap++;
		move_records(v, first - gap, first, end - first);
	}
	mem_free(positions);
	return n - gap;
}

/* A copy outlives the removal of its records. The next snapshot replaces the whole state, and cache.h says when. */
static const char *keep_copy(struct auth_state *s, const void *data, size_t bytes)
{
	char *copy = mem_strdup(data, bytes);

	vector_append(s->copies, s->copies_n, copy);
	return copy;
}

/* Returns the array, which may have moved. Releases the edits. */
static void *merge_edits(struct auth_state *s, void *v, uint32_t *n, struct edits *edits)
{
	size_t size = edits->layout->size;
	uint32_t added_n = (uint32_t)(edits->added.len / size), end = remove_records(v, *n, edits);
	const char *added = NULL;

	must(!edits->added.bad && !edits->removed.bad);
	*n = end + added_n;
	if (added_n > 0) {
		sort(edits->added.p, added_n, size, edits->layout->compare);
		added = keep_copy(s, edits->added.p, edits->added.len);
		v = vector_reallocate(v, *n, sizeof(void *));
	}
	for (uint32_t i = added_n; i-- > 0;) {
		const void *record = added + i * size;
		uint32_t at = find_position(record, v, end, edits->layout->compare);

		move_records(v, at + i + 1, at, end - at);
		put_record(v, at + i, record);
		end = at;
	}
	buf_release(&edits->added);
	buf_release(&edits->removed);
	return v;
}

#define MERGE_EDITS(s, v, n, edits) ((v) = (__typeof__(v))merge_edits(s, (void *)(v), &(n), edits))

static void collect_decoy_shapes(struct whole_state *whole)
{
	const struct shape_use *const *uses = whole->shape_uses;
	uint32_t n = whole->shape_uses_n;

	memset(whole->visible.decoys, 0, sizeof whole->visible.decoys);
	for (uint32_t at = 0; at < n; at = lower_bound(i, n, compare_shapes(uses[i], uses[at]) <= 0)) {
		struct decoy_shapes *shapes = &whole->visible.decoys[uses[at]->mechanism];

		if (shapes->n < DECOY_SHAPES_MAX)
			shapes->v[shapes->n++] = uses[at]->shape;
	}
}

static void apply_edits(struct auth_state *s, struct edits edits[RECORD_TYPE_N])
{
	struct whole_state *whole = (struct whole_state *)s;

	MERGE_EDITS(s, s->acls, s->acls_n, &edits[ACLS]);
	MERGE_EDITS(s, s->users, s->users_n, &edits[USERS]);
	MERGE_EDITS(s, s->quotas, s->quotas_n, &edits[QUOTAS]);
	MERGE_EDITS(s, s->keys, s->keys_n, &edits[KEYS]);
	MERGE_EDITS(s, s->owners, s->owners_n, &edits[OWNERS]);
	MERGE_EDITS(s, s->readers, s->readers_n, &edits[READERS]);
	MERGE_EDITS(s, whole->shape_uses, whole->shape_uses_n, &edits[SHAPE_USES]);
	collect_decoy_shapes(whole);
}

static void note_shape_uses(struct edits *edits, const struct auth_user *user, enum edit edit)
{
	for (int i = 0; i < 2; i++) {
		if (user->credentials[i].iterations == 0)
			continue;
		struct shape_use use = { i, decoy_shape_of(&user->credentials[i]), user->origin.path };

		note_edit(edits, &use, edit);
	}
}

static void edit_single_node(struct auth_state *s, struct auth_origin origin, struct bytes value, bool exists)
{
	for (enum auth_directory d = 0; d < AUTH_DIRECTORY_N; d++)
		if (str_eq(origin.path, auth_directory_path(d)))
			s->directory_versions[d] = exists ? origin.version : -1;
	if (str_is(origin.path, AUTH_BROKER_KEY_PATH)) {
		s->broker_key = BYTES_NULL;
		if (exists)
			(void)auth_decode_broker_key(value, &s->broker_key);
	} else if (str_is(origin.path, AUTH_CLUSTER_TAGS_PATH)) {
		s->cluster_tags = (struct bytes){ NULL, 0 };
		if (exists)
			(void)auth_decode_blob(value, &s->cluster_tags);
	} else if (str_is(origin.path, AUTH_AUDIT_PATH)) {
		s->collects_audit_events = exists;
	}
}

static void edit_node(struct auth_state *s, struct edits edits[RECORD_TYPE_N], struct auth_origin origin,
		      struct bytes value, enum edit edit)
{
	struct str path = origin.path;
	struct acl acl;
	struct auth_user user;
	struct auth_quota quota;
	struct access_key key;
	struct auth_owner owner = { .path = path };

	if (str_has_prefix(path, STR("/acls/")) && auth_decode_acl(value, &acl)) {
		acl.origin = origin;
		note_edit(&edits[ACLS], &acl, edit);
		if (acl.pattern == ACL_PREFIXED)
			s->prefix_lengths[acl.name.len / 64] |= UINT64_C(1) << acl.name.len % 64;
	} else if (str_has_prefix(path, STR("/users/")) && auth_decode_user(value, &user)) {
		user.origin = origin;
		note_edit(&edits[USERS], &user, edit);
		note_shape_uses(&edits[SHAPE_USES], &user, edit);
	} else if (str_has_prefix(path, STR("/quotas/")) && auth_decode_quota(value, &quota)) {
		quota.origin = origin;
		note_edit(&edits[QUOTAS], &quota, edit);
	} else if (str_has_prefix(path, STR(AUTH_KEY_PREFIX)) ? auth_decode_access_key(value, &key) :
		   str_has_prefix(path, STR(AUTH_SIGNER_PREFIX)) && auth_decode_signer(value, &key)) {
		key.origin = origin;
		note_edit(&edits[KEYS], &key, edit);
	} else if (str_has_prefix(path, STR(AUTH_OWNER_PREFIX)) && auth_decode_blob(value, &owner.contents)) {
		note_edit(&edits[OWNERS], &owner, edit);
	} else if (str_skip_prefix(&path, READER_DIRECTORY) && reader_is_user(path)) {
		note_edit(&edits[READERS], &path, edit);
	} else {
		edit_single_node(s, origin, value, edit != REMOVE);
	}
}

/* Of an array with so many elements, which begins with these three. */
static struct auth_origin read_origin(struct mp_reader *r, uint32_t elements)
{
	struct auth_origin origin;

	r->bad |= mp_array(r) != elements;
	origin.path = mp_str(r);
	origin.version = (int32_t)mp_int(r);
	origin.created = mp_int(r);
	return origin;
}

static struct mp_reader open_copy(struct auth_state *s, struct bytes data)
{
	return mp_of(keep_copy(s, data.p, (size_t)data.len), (size_t)data.len);
}

struct auth_state *auth_state_load(struct bytes snapshot)
{
	if (snapshot.len <= 0)
		return NULL;
	struct auth_state *s = mem_alloc(sizeof(struct whole_state));

	s->broker_key = BYTES_NULL;
	for (int d = 0; d < AUTH_DIRECTORY_N; d++)
		s->directory_versions[d] = -1;
	struct mp_reader r = open_copy(s, snapshot);
	struct edits edits[RECORD_TYPE_N];

	begin_edits(edits);
	for (uint32_t n = mp_array(&r); n > 0 && mp_ok(&r); n--) {
		struct auth_origin origin = read_origin(&r, 4);
		struct bytes value = mp_bin(&r);

		if (mp_ok(&r))
			edit_node(s, edits, origin, value, INSERT);
	}
	apply_edits(s, edits);
	if (!mp_end(&r)) {
		auth_state_free(s);
		return NULL;
	}
	return s;
}

bool auth_state_update(struct auth_state *s, struct bytes changes)
{
	if (changes.len <= s->changes_bytes)
		return true;
	struct bytes unseen = { changes.p + s->changes_bytes, changes.len - s->changes_bytes };
	struct mp_reader r = open_copy(s, unseen);
	struct edits edits[RECORD_TYPE_N];

	begin_edits(edits);
	s->changes_bytes = changes.len;
	while (mp_ok(&r) && !mp_end(&r)) {
		struct auth_origin origin = read_origin(&r, 5);
		struct bytes before = mp_bin(&r), after = mp_bin(&r);

		if (mp_ok(&r) && before.len >= 0)
			edit_node(s, edits, origin, before, REMOVE);
		if (mp_ok(&r) && after.len >= 0)
			edit_node(s, edits, origin, after, INSERT);
	}
	apply_edits(s, edits);
	return mp_ok(&r);
}

void auth_state_free(struct auth_state *s)
{
	if (!s)
		return;
	mem_free((void *)s->acls);
	mem_free((void *)s->users);
	mem_free((void *)s->quotas);
	mem_free((void *)s->keys);
	mem_free((void *)s->readers);
	mem_free((void *)s->owners);
	mem_free((void *)((struct whole_state *)s)->shape_uses);
	while (s->copies_n > 0)
		mem_free(s->copies[--s->copies_n]);
	mem_free((void *)s->copies);
	mem_free(s);
}
