/* backups.c - see backups.h. */
#include "meta/backups.h"

#include "base/array.h"
#include "base/clocks.h"
#include "base/minmax.h"
#include "base/search.h"
#include "base/text.h"
#include "base/vector.h"
#include "meta/level.h"
#include "meta/restore_operations.h"
#include "wire/mp.h"

#define REPORT_MS_MAX 5000
#define BEHIND_GRACE_MS 5000
#define SILENT_REPORTS 3
#define TOPIC_ARENA_MAX (8 * (size_t)META_BACKUP_VALUE_MAX)

struct meta_backups {
	struct backup_state state;
	struct backup_round round;
	struct arena round_arena;
	struct meta_backup_node **nodes;	/* sorted by path */
	uint32_t n;
};

bool meta_path_skip(struct str *path, const char *prefix)
{
	struct str start = str_of(prefix);

	if (path->len < start.len || memcmp(path->p, start.p, (size_t)start.len) != 0)
		return false;
	*path = (struct str){ path->p + start.len, path->len - start.len };
	return true;
}

const char *meta_backup_directory(enum backup_directory directory)
{
	static const char *const paths[] = { META_BACKUP_PATH "/topics", META_BACKUP_PATH "/indexed",
					     META_BACKUP_PATH "/brokers", META_BACKUP_PATH "/progress" };

	return paths[directory];
}

struct str meta_backup_path(enum backup_directory directory, const struct uuid *topic_id, int32_t number,
			    char room[META_PATH_MAX])
{
	struct text t = text_open(room, META_PATH_MAX);
	char id[UUID_TEXT + 1];

	text_printf(&t, "%s/", meta_backup_directory(directory));
	if (topic_id) {
		uuid_text(topic_id, id);
		text_add(&t, id);
	}
	text_add(&t, topic_id && number >= 0 ? "-" : "");
	if (number >= 0)
		text_i64(&t, number);
	return (struct str){ t.p, (int32_t)t.len };
}

bool meta_backup_topic_id(struct str path, struct uuid *ret)
{
	int32_t at = path.len;

	while (at > 0 && path.p[at - 1] != '/')
		at--;
	return path.len - at >= UUID_TEXT && uuid_parse((struct str){ path.p + at, UUID_TEXT }, ret);
}

static uint32_t find_position(const struct meta_backups *b, struct str path)
{
	return lower_bound(i, b ? b->n : 0, str_cmp(b->nodes[i]->path, path) < 0);
}

const struct backup_state *meta_backup_state(const struct meta *m)
{
	static const struct backup_state none;

	return m->backups ? &m->backups->state : &none;
}

const struct backup_round *meta_backup_round(const struct meta *m)
{
	static const struct backup_round none;

	return m->backups ? &m->backups->round : &none;
}

bool meta_backup_has_damaged_point(const struct meta *m)
{
	const struct backup_round *round = meta_backup_round(m);

	return round->damaged_sequence > 0 && round->damaged_sequence >= round->oldest_sequence;
}

const struct meta_backup_node *meta_backup_find(const struct meta *m, struct str path)
{
	const struct meta_backups *b = m->backups;
	uint32_t at = find_position(b, path);

	return b && at < b->n && str_eq(b->nodes[at]->path, path) ? b->nodes[at] : NULL;
}

const struct meta_backup_node *meta_backup_node(const struct meta *m, enum backup_directory directory,
						const struct uuid *topic_id, int32_t number)
{
	char room[META_PATH_MAX];

	return m->backups ? meta_backup_find(m, meta_backup_path(directory, topic_id, number, room)) : NULL;
}

struct meta_backup_range meta_backup_list(const struct meta *m, enum backup_directory directory)
{
	char room[META_PATH_MAX];
	struct str prefix = meta_backup_path(directory, NULL, -1, room);
	uint32_t first = find_position(m->backups, prefix);

	room[prefix.len - 1]++;		/* the first path after the directory */
	uint32_t n = find_position(m->backups, prefix) - first;

	return (struct meta_backup_range){ n > 0 ? m->backups->nodes + first : NULL, n };
}

bool meta_backup_decode(const struct meta_backup_node *node, const struct wire_type *type, struct arena *arena,
			void *ret)
{
	return node && wire_decode(type, 0, node->message.p, (size_t)node->message.len, arena, ret) == OK;
}

struct uuid meta_backup_lineage(const struct meta *m, const struct uuid *topic_id, struct arena *arena)
{
	struct backup_topic topic;

	if (!meta_backup_decode(meta_backup_node(m, BACKUP_TOPICS, topic_id, -1), &wire_backup_topic, arena, &topic))
		return (struct uuid){ 0 };
	return topic.lineage;
}

void meta_backup_note_lineage(const struct meta *m, const struct meta_topic *t, int32_t leader_epoch,
			      struct backup_topic *topic, struct arena *arena)
{
	if (!uuid_is_zero(&topic->lineage))
		return;
	if (!uuid_is_zero(&t->origin.facts.source_id)) {
		topic->lineage = meta_backup_lineage(m, &t->origin.facts.source_id, arena);
		return;
	}
	/*
	 * A restore below feature level 9 records no origin. If such a topic passed for an original, an erasure would
	 * overlook its source. Every restored topic begins with at least this leader epoch.
	 */
	if (t->origin.facts.is_created || leader_epoch < RESTORE_EPOCH_MARGIN)
		topic->lineage = t->id;
}

void meta_put_backup(struct buf *b, const struct wire_type *type, const void *message)
{
	struct buf encoded;

	buf_init(b, 2 * (size_t)META_BACKUP_VALUE_MAX);
	buf_init(&encoded, META_BACKUP_VALUE_MAX);
	if (type && wire_encode(type, 0, message, &encoded) != OK)
		encoded.len = 0;
	mp_put_array(b, 2);
	mp_put_int(b, META_FORMAT);
	mp_put_bin(b, encoded.len > 0 ? (const void *)encoded.p : "", (uint32_t)encoded.len);
	buf_release(&encoded);
}

struct bytes meta_backup_message(struct bytes value)
{
	struct mp_reader r = mp_open(value);

	mp_array(&r);
	bool is_known = mp_int(&r) == META_FORMAT;
	struct bytes message = mp_bin(&r);

	return is_known && mp_ok(&r) ? message : BYTES_NULL;
}

/* ---- the brokers' reports ---- */

struct backup_report meta_backup_report(const struct meta *m, int32_t broker_id)
{
	struct backup_report report;
	struct arena arena;

	arena_init(&arena, 256, 256);
	if (!meta_backup_decode(meta_backup_node(m, BACKUP_BROKERS, NULL, broker_id), &wire_backup_report, &arena,
				&report))
		report = (struct backup_report){ .time_ms = 0 };
	arena_release(&arena);
	report.subject = STR("");
	return report;
}

int32_t meta_backup_manager(const struct meta *m)
{
	int32_t id = -1;

	for (const struct meta_broker *b = m->brokers; m->backups && b < array_end(m->brokers, m->brokers_n); b++)
		if ((id < 0 || b->id < id) && meta_broker_alive(b) && b->details.has_store &&
		    meta_backup_report(m, b->id).interval_ms > 0)
			id = b->id;
	return id;
}

int64_t meta_backup_interval_ms(const struct meta *m, int64_t own_ms)
{
	int32_t manager = meta_backup_manager(m);

	return manager >= 0 ? meta_backup_report(m, manager).interval_ms : own_ms;
}

/* ---- deleted topics ---- */

bool meta_backup_keeps_deleted(const struct meta *m)
{
	return !meta_backup_state(m)->is_restoring && meta_backup_manager(m) >= 0;
}

static bool has_name(const struct meta_backup_node *node, struct str name, bool is_directory)
{
	struct backup_topic topic;
	struct arena arena;

	arena_init(&arena, 256, TOPIC_ARENA_MAX);
	bool is_same = meta_backup_decode(node, &wire_backup_topic, &arena, &topic) &&
		       str_eq(is_directory ? backup_directory_of(&topic) : topic.name, name);

	arena_release(&arena);
	return is_same;
}

static bool keeps_logs(const struct meta *m, struct str name, bool is_directory, int64_t now_ms)
{
	struct meta_backup_range nodes = meta_backup_list(m, BACKUP_TOPICS);

	for (uint32_t i = 0; i < nodes.n; i++) {
		const struct meta_backup_node *node = nodes.v[i];

		if (node->keep_until_ms > 0 && node->keep_until_ms > now_ms && has_name(node, name, is_directory))
			return true;
	}
	return false;
}

bool meta_backup_keeps_name(const struct meta *m, struct str name, int64_t now_ms)
{
	return keeps_logs(m, name, false, now_ms);
}

bool meta_backup_keeps_directory(const struct meta *m, struct str directory, int64_t now_ms)
{
	return keeps_logs(m, directory, true, now_ms);
}

/* ---- the age ---- */

static bool is_too_old(int64_t age_ms, int64_t interval_ms)
{
	return interval_ms > 0 && age_ms - BEHIND_GRACE_MS > interval_ms;
}

/* No round begins without the store, so before the first one the time counts from the manager's report. */
static int64_t find_waiting_since_ms(const struct meta *m)
{
	const struct backup_round *round = meta_backup_round(m);
	int32_t manager = meta_backup_manager(m);

	if (round->number != 0)
		return round->complete_ms > 0 ? round->complete_ms : round->first_ms;
	return manager >= 0 && !meta_backup_state(m)->is_restoring ? meta_backup_report(m, manager).time_ms : 0;
}

/* A time in the future is from before a step of the clocks, and says nothing of now. */
struct backup_age meta_backup_age(const struct meta *m, int64_t interval_ms, int64_t now_ms)
{
	const struct backup_round *round = meta_backup_round(m);
	bool is_known = round->complete_ms > 0 && round->complete_ms <= now_ms + 2 * (int64_t)CLOCKS_TOLERANCE_MS;
	int64_t since_ms = find_waiting_since_ms(m);
	struct backup_age age = { .ms = -1, .is_behind = since_ms > 0 && is_too_old(now_ms - since_ms, interval_ms) };
	struct text t = text_open(age.subject, sizeof age.subject);

	if (is_known)
		age.ms = now_ms > since_ms ? now_ms - since_ms : 0;
	if (round->subject.len > 0)
		text_str(&t, round->subject);
	else if (age.is_behind)
		text_add(&t, round->finished_number < round->number ?
				     "the uploads of the next restore point" :
				     "the backup store");
	return age;
}

/* ---- the feed ---- */

bool meta_backups_cover(struct str path)
{
	return str_is(path, META_BACKUP_PATH) || meta_path_skip(&path, META_BACKUP_PATH "/");
}

static int64_t read_keep_until_ms(const struct meta_backup_node *node)
{
	struct str path = node->path;
	struct backup_topic topic;
	struct arena arena;
	int64_t ms = 0;

	if (!meta_path_skip(&path, META_BACKUP_PATH "/topics/"))
		return 0;
	arena_init(&arena, 256, TOPIC_ARENA_MAX);
	if (meta_backup_decode(node, &wire_backup_topic, &arena, &topic) && !topic.is_discarded)
		ms = topic.keep_until_ms;
	arena_release(&arena);
	return ms;
}

static struct meta_backup_node *new_node(const struct meta_change *c, struct bytes message)
{
	struct meta_backup_node *node = mem_alloc(sizeof *node + (size_t)c->path.len + (size_t)message.len);
	char *room = (char *)(node + 1);

	memcpy(room, c->path.p, (size_t)c->path.len);
	memcpy(room + c->path.len, message.p, (size_t)message.len);
	*node = (struct meta_backup_node){ .path = { room, c->path.len },
					   .message = { (uint8_t *)room + c->path.len, message.len },
					   .version = c->version };
	node->keep_until_ms = read_keep_until_ms(node);
	return node;
}

static int read_state(struct meta_backups *b, const struct meta_backup_node *node)
{
	struct arena arena;

	arena_init(&arena, 256, 256);
	bool is_valid = meta_backup_decode(node, &wire_backup_state, &arena, &b->state);

	arena_release(&arena);
	return is_valid ? OK : E_BAD;
}

/* The node is NULL if it was deleted. */
static int read_round(struct meta_backups *b, const struct meta_backup_node *node)
{
	arena_release(&b->round_arena);
	arena_init(&b->round_arena, 256, META_BACKUP_VALUE_MAX);
	if (meta_backup_decode(node, &wire_backup_round, &b->round_arena, &b->round))
		return OK;
	b->round = (struct backup_round){ .number = 0 };
	return node ? E_BAD : OK;
}

int meta_backups_apply(struct meta *m, const struct meta_change *c)
{
	struct bytes message = c->deleted ? BYTES_NULL : meta_backup_message(c->value);
	const size_t pointer = sizeof(void *);

	if (!c->deleted && message.len < 0)
		return E_BAD;
	struct meta_backups *b = m->backups = m->backups ? m->backups : mem_alloc(sizeof *b);
	uint32_t at = find_position(b, c->path);

	if (str_is(c->path, META_BACKUP_PATH))
		b->state.time_option = STR("");	/* it points into the node that is freed */
	if (meta_backup_find(m, c->path)) {
		mem_free(b->nodes[at]);
		memmove((void *)(b->nodes + at), (void *)(b->nodes + at + 1), (--b->n - at) * pointer);
	}
	if (c->deleted)
		return str_is(c->path, META_BACKUP_ROUND_PATH) ? read_round(b, NULL) : OK;
	vector_insert(b->nodes, b->n, at, new_node(c, message));
	if (str_is(c->path, META_BACKUP_ROUND_PATH))
		return read_round(b, b->nodes[at]);
	return str_is(c->path, META_BACKUP_PATH) ? read_state(b, b->nodes[at]) : OK;
}

void meta_backups_release(struct meta *m)
{
	if (!m->backups)
		return;
	while (m->backups->n > 0)
		mem_free(m->backups->nodes[--m->backups->n]);
	mem_free((void *)m->backups->nodes);
	arena_release(&m->backups->round_arena);
	mem_free(m->backups);
	m->backups = NULL;
}

int64_t meta_broker_number(const struct meta *m, const struct conf *c, int32_t node, const char *name)
{
	struct meta_value v[META_CHAIN_MAX];
	int64_t n = 0;

	return meta_broker_chain(m, c, node, conf_def(str_of(name)), v) > 0 && conf_parse_int(str_of(v[0].value), &n) ?
		       n :
		       0;
}
