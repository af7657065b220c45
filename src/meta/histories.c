/* histories.c - see histories.h. */
#include "meta/histories.h"

#include "base/assert.h"
#include "base/be.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "meta/admin/admin.h"
#include "meta/level.h"
#include "meta/origin.h"
#include "wire/mp.h"

enum {					/* where the members of a stored history begin */
	AT_NAME_CHECKSUM = 0,
	AT_TOPIC_ID = 4,
	AT_FIRST_EPOCH = 20,
	AT_LAST_EPOCH = 24,
	HISTORY_BYTES = 28,
};

/* ---- the node ---- */

static struct topic_history read_history(const uint8_t *at)
{
	struct topic_history history = {
		.name_checksum = be32_get(at + AT_NAME_CHECKSUM),
		.first_epoch = (int32_t)be32_get(at + AT_FIRST_EPOCH),
		.last_epoch = (int32_t)be32_get(at + AT_LAST_EPOCH),
	};

	memcpy(history.topic_id.b, at + AT_TOPIC_ID, sizeof history.topic_id.b);
	return history;
}

static void write_history(uint8_t *at, const struct topic_history *history)
{
	be32_put(at + AT_NAME_CHECKSUM, history->name_checksum);
	memcpy(at + AT_TOPIC_ID, history->topic_id.b, sizeof history->topic_id.b);
	be32_put(at + AT_FIRST_EPOCH, (uint32_t)history->first_epoch);
	be32_put(at + AT_LAST_EPOCH, (uint32_t)history->last_epoch);
}

int histories_apply(struct meta *m, const struct meta_change *c)
{
	struct meta_histories *list = &m->histories;
	struct mp_reader r = mp_open(c->value);

	mem_free(list->v);
	*list = (struct meta_histories){ .present = !c->deleted, .version = c->version };
	if (c->deleted)
		return OK;
	(void)mp_array(&r);
	int64_t format = mp_int(&r);

	if (!r.bad && format != META_FORMAT)
		return E_VERSION;
	struct bytes packed = mp_bin(&r);

	if (r.bad || packed.len < 0 || packed.len % HISTORY_BYTES != 0 || packed.len / HISTORY_BYTES > HISTORIES_MAX)
		return E_BAD;
	uint32_t n = (uint32_t)packed.len / HISTORY_BYTES;

	list->v = mem_alloc((n + 1) * sizeof *list->v);
	for (uint32_t i = 0; i < n; i++) {
		list->v[i] = read_history(packed.p + (size_t)i * HISTORY_BYTES);
		/* The next topic must be able to begin above it. */
		if (list->v[i].last_epoch == INT32_MAX)
			return E_BAD;
	}
	list->n = n;
	return OK;
}

static void put_histories(struct control *x, const struct topic_history *histories, uint32_t n)
{
	const struct meta_histories *node = &x->m->histories;
	uint8_t *packed = control_alloc(x, n, HISTORY_BYTES);
	struct buf value;

	for (uint32_t i = 0; i < n; i++)
		write_history(packed + (size_t)i * HISTORY_BYTES, &histories[i]);
	buf_init(&value, (size_t)(HISTORIES_MAX + 1) * HISTORY_BYTES);
	mp_put_array(&value, 2);
	mp_put_int(&value, META_FORMAT);
	mp_put_bin(&value, packed, n * HISTORY_BYTES);
	if (node->present)
		control_op(x, META_SET, STR("/config/" HISTORIES_NODE), &value, node->version);
	else
		control_op(x, META_CREATE, STR("/config/" HISTORIES_NODE), &value, -1);
}

/* ---- questions ---- */

static uint32_t checksum_of(struct str name)
{
	return crc32c(0, name.p, (size_t)name.len);
}

static int32_t find_highest_epoch(const struct meta_topic *t)
{
	int32_t highest = -1;

	for (int32_t p = 0; p < t->parts_n; p++)
		highest = max(highest, t->parts[p].leader_epoch);
	return highest;
}

struct topic_history history_of_topic(const struct meta_topic *t)
{
	return (struct topic_history){
		.name_checksum = checksum_of(str_of(t->name)),
		.topic_id = t->id,
		.first_epoch = meta_origin_is_recorded(&t->origin) ? t->origin.facts.first_epoch : -1,
		.last_epoch = min(find_highest_epoch(t), INT32_MAX - 1),
	};
}

int32_t histories_last_epoch(const struct meta *m, struct str name)
{
	const struct meta_topic *present = meta_topic(m, name);
	uint32_t checksum = checksum_of(name);
	int32_t last = present ? find_highest_epoch(present) : -1;

	for (uint32_t i = 0; i < m->histories.n && !mutant(HISTORIES_FORGOTTEN); i++)
		if (m->histories.v[i].name_checksum == checksum)
			last = max(last, m->histories.v[i].last_epoch);
	return last;
}

bool histories_have_name(const struct meta *m, struct str name)
{
	uint32_t checksum = checksum_of(name);

	for (uint32_t i = 0; i < m->histories.n; i++)
		if (m->histories.v[i].name_checksum == checksum && !uuid_is_zero(&m->histories.v[i].topic_id))
			return true;
	return false;
}

const struct topic_history *histories_find(const struct meta *m, struct str name, const struct uuid *topic_id,
					   int32_t leader_epoch)
{
	uint32_t checksum = checksum_of(name);

	for (uint32_t i = m->histories.n; i-- > 0;) {
		const struct topic_history *history = &m->histories.v[i];

		if (history->name_checksum == checksum && history_includes(history, topic_id, leader_epoch))
			return history;
	}
	return NULL;
}

/* ---- recording ---- */

/* Removes the name's oldest history if the name has no room for another. Returns the new length of the list. */
static uint32_t make_room_for_name(struct topic_history *histories, uint32_t n, uint32_t name_checksum)
{
	uint32_t found = 0;

	for (uint32_t i = n; i-- > 0;) {
		found += histories[i].name_checksum == name_checksum;
		if (found < HISTORIES_PER_NAME)
			continue;
		memmove(&histories[i], &histories[i + 1], (n - i - 1) * sizeof *histories);
		return n - 1;
	}
	return n;
}

void histories_end(struct control *x, const struct meta_topic *const *topics, uint32_t n)
{
	const struct meta_histories *recorded = &x->m->histories;

	/* A cluster below that level cannot restore, and creates every topic at epoch 0. */
	if (n == 0 || meta_level(x->m) < META_LEVEL_BACKUPS)
		return;
	must(x->topics_touched);
	uint32_t first_kept = n > HISTORIES_MAX ? n - HISTORIES_MAX : 0;
	struct topic_history *histories = control_alloc(x, (size_t)recorded->n + n - first_kept, sizeof *histories);
	uint32_t length = 0;

	for (; length < recorded->n; length++)
		histories[length] = recorded->v[length];
	for (uint32_t i = first_kept; i < n; i++) {
		struct topic_history ended = history_of_topic(topics[i]);

		/* Below that level the next topic begins at 0, so this range could include its epochs. */
		if (meta_level(x->m) < META_LEVEL_HISTORIES)
			ended.topic_id = (struct uuid){ { 0 } };
		length = make_room_for_name(histories, length, ended.name_checksum);
		histories[length++] = ended;
	}
	uint32_t dropped = length > HISTORIES_MAX ? length - HISTORIES_MAX : 0;

	put_histories(x, histories + dropped, length - dropped);
}
