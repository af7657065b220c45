/* state.c - see state.h. */
#include "meta/state.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/backups.h"
#include "meta/deleted_topics.h"
#include "meta/directories.h"
#include "meta/file_retention.h"
#include "meta/histories.h"
#include "meta/level.h"
#include "meta/links.h"
#include "meta/mirrors.h"
#include "meta/origin.h"
#include "meta/spares/spares.h"
#include "meta/tiers.h"
#include "wire/mp.h"

struct meta *meta_open(void)
{
	struct meta *m = mem_alloc(sizeof *m);

	m->topics_version = -1;
	m->producers_version = -1;
	m->conf_stamp = 1;
	return m;
}

static void topic_free(struct meta_topic *t)
{
	mem_free(t->name);
	mem_free(t->directory);
	mem_free(t->parts);
	mem_free((void *)(uintptr_t)t->mirror.record.p);
	mem_free((void *)(uintptr_t)t->origin.ends.p);
	mem_free((void *)(uintptr_t)t->origin.earlier_gaps.p);
	mem_free(t);
}

static void kv_free(struct meta_conf *c)
{
	for (uint32_t i = 0; i < c->kv_n * 2; i++)
		mem_free(c->kv[i]);
	mem_free(c->kv);
	c->kv = NULL;
	c->kv_n = 0;
}

static void conf_drop(struct meta_conf *c)
{
	kv_free(c);
	mem_free(c->key);
	mem_free(c);
}

static void endpoints_free(struct meta_broker *b)
{
	for (int i = 0; i < b->ep_n; i++) {
		mem_free(b->ep[i].listener);
		mem_free(b->ep[i].host);
		mem_free(b->ep[i].protocol);
	}
	mem_free(b->rack);
	b->rack = NULL;
	b->ep_n = 0;
}

void meta_free(struct meta *m)
{
	if (!m)
		return;
	for (uint32_t i = 0; i < m->topics_n; i++)
		topic_free(m->topics[i]);
	for (uint32_t i = 0; i < m->confs_n; i++)
		conf_drop(m->confs[i]);
	for (uint32_t i = 0; i < m->brokers_n; i++)
		endpoints_free(&m->brokers[i]);
	meta_tiers_release(m);
	meta_backups_release(m);
	meta_operations_release(m);
	meta_spares_release(m);
	mem_free(m->topics);
	mem_free((void *)m->renamed);
	mem_free(m->unsettled);
	mem_free(m->confs);
	mem_free(m->brokers);
	meta_mirrors_release(m);
	mem_free(m->deleted_topics.ids);
	histories_release(m);
	mem_free(m->eras.v);
	mem_free(m->restore.brokers);
	mem_free(m);
}

/* Index of the first topic that is not before name. */
static uint32_t topic_at(const struct meta *m, struct str name)
{
	uint32_t lo = 0, hi = m->topics_n;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;

		if (str_cmp(str_of(m->topics[mid]->name), name) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

struct meta_topic *meta_topic(const struct meta *m, struct str name)
{
	uint32_t i = topic_at(m, name);

	return i < m->topics_n && str_is(name, m->topics[i]->name) ? m->topics[i] : NULL;
}

static uint32_t conf_at(const struct meta *m, struct str key)
{
	uint32_t lo = 0, hi = m->confs_n;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;

		if (str_cmp(str_of(m->confs[mid]->key), key) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

static struct str conf_key(char *room, const char *kind, struct str name)
{
	size_t n = strlen(kind);

	if (name.len < 0 || (size_t)name.len + n + 1 > META_PATH_MAX)
		return STR_NULL;
	memcpy(room, kind, n);
	room[n] = '/';
	memcpy(room + n + 1, name.p, (size_t)name.len);
	return (struct str){ room, (int32_t)n + 1 + name.len };
}

struct meta_conf *meta_conf(const struct meta *m, const char *kind, struct str name)
{
	char room[META_PATH_MAX];
	struct str key = conf_key(room, kind, name.len == 0 ? STR("default") : name);
	uint32_t i = conf_at(m, key);

	return i < m->confs_n && str_is(key, m->confs[i]->key) ? m->confs[i] : NULL;
}

const char *meta_conf_get(const struct meta *m, const char *kind, struct str name, const char *key)
{
	const struct meta_conf *c = meta_conf(m, kind, name);

	for (uint32_t i = 0; c && i < c->kv_n; i++)
		if (strcmp(c->kv[i * 2], key) == 0)
			return c->kv[i * 2 + 1];
	return NULL;
}

struct meta_broker *meta_broker(const struct meta *m, int32_t id)
{
	for (uint32_t i = 0; i < m->brokers_n; i++)
		if (m->brokers[i].id == id)
			return &m->brokers[i];
	return NULL;
}

bool meta_broker_alive(const struct meta_broker *b)
{
	return b->registered && b->workers != 0 && (!b->state.present || b->state.epoch == b->epoch);
}

bool meta_broker_eligible(const struct meta_broker *b)
{
	return b && meta_broker_alive(b) && !b->stopping;
}

bool meta_topic_internal(struct str name)
{
	return str_is(name, "__consumer_offsets") || str_is(name, "__transaction_state") ||
	       str_is(name, "__share_group_state");
}

/* ---- unsettled topics ---- */

void meta_unsettle(struct meta *m, struct meta_topic *t)
{
	if (t->unsettled_rank != 0)
		return;
	if (m->unsettled_n == m->unsettled_cap) {
		m->unsettled_cap = m->unsettled_cap * 2 + 16;
		m->unsettled = (struct meta_topic **)mem_resize((void *)m->unsettled,
								m->unsettled_cap * sizeof(struct meta_topic *));
	}
	m->unsettled[m->unsettled_n++] = t;
	t->unsettled_rank = m->unsettled_n;
}

void meta_topic_changed(struct meta *m, struct meta_topic *t)
{
	t->base_rank = 0;
	meta_unsettle(m, t);
}

void meta_settle(struct meta *m, bool (*settle)(void *ctx, struct meta_topic *t), void *ctx)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < m->topics_n && m->settled_stamp != m->broker_changes + m->conf_stamp; i++)
		meta_unsettle(m, m->topics[i]);
	m->settled_stamp = m->broker_changes + m->conf_stamp;
	for (uint32_t i = 0; i < m->unsettled_n; i++) {
		struct meta_topic *t = m->unsettled[i];

		if (!t)
			continue;
		t->unsettled_rank = settle(ctx, t) ? 0 : ++kept;
		if (t->unsettled_rank != 0)
			m->unsettled[kept - 1] = t;
	}
	m->unsettled_n = kept;
}

void meta_count_hosted(struct meta *m, const struct meta_topic *t, int sign)
{
	uint32_t factor = (uint32_t)sign;

	m->hosted.pending += factor * t->hosted.pending;
	m->hosted.fresh += factor * t->hosted.fresh;
	m->hosted.unhosted += factor * t->hosted.unhosted;
	m->hosted.reviewed += factor * t->hosted.reviewed;
	m->hosted.movable += factor * t->hosted.movable;
	m->hosted.lost += factor * t->hosted.lost;
}

/* ---- applying ---- */

static void *insert(void ***v, uint32_t *n, uint32_t *cap, uint32_t at, void *item)
{
	if (*n == *cap) {
		*cap = *cap ? *cap * 2 : 16;
		*v = mem_resize(*v, *cap * sizeof **v);
	}
	memmove(*v + at + 1, *v + at, (*n - at) * sizeof **v);
	(*v)[at] = item;
	(*n)++;
	return item;
}

static void take_out(void **v, uint32_t *n, uint32_t at)
{
	memmove(v + at, v + at + 1, (*n - at - 1) * sizeof *v);
	(*n)--;
}

static int format_of(struct mp_reader *r)
{
	int format = meta_read_format(r, META_FORMAT, META_FORMAT);

	return format < 0 ? format : OK;
}

static void parts_grow(struct meta_topic *t, int32_t n)
{
	if (n <= t->parts_n)
		return;
	t->parts = mem_resize(t->parts, (size_t)n * sizeof *t->parts);
	for (int32_t i = t->parts_n; i < n; i++)
		t->parts[i] = (struct meta_part){ .leader = -1, .version = -1, .slot = UINT32_MAX };
	t->parts_n = n;
}

static struct meta_topic *topic_make(struct meta *m, struct str name)
{
	uint32_t at = topic_at(m, name);

	if (at < m->topics_n && str_is(name, m->topics[at]->name))
		return m->topics[at];
	struct meta_topic *t = mem_alloc(sizeof *t);

	t->name = mem_strdup(name.p, (size_t)name.len);
	t->version = -1;
	return insert((void ***)&m->topics, &m->topics_n, &m->topics_cap, at, t);
}

/* An exchange has put another topic under this name. Its partitions come with the same zxid, before or after this. */
static void replace_topic(struct meta *m, struct meta_topic *t, int32_t partitions)
{
	while (t->parts_n > partitions)
		m->replicas_n -= t->parts[--t->parts_n].replicas.n;
	for (int32_t i = 0; i < t->parts_n; i++)
		t->parts[i].slot = UINT32_MAX;
	t->conf_stamp = 0;
}

static void forget_topic(struct meta *m, struct meta_topic *t)
{
	meta_set_directory(m, t, STR(""));
	for (int32_t i = 0; i < t->parts_n; i++)
		m->replicas_n -= t->parts[i].replicas.n;
	meta_count_hosted(m, t, -1);
	if (t->unsettled_rank != 0)
		m->unsettled[t->unsettled_rank - 1] = NULL;
}

static int apply_topic(struct meta *m, struct str name, const struct meta_change *c)
{
	if (c->deleted) {
		uint32_t at = topic_at(m, name);

		if (at < m->topics_n && str_is(name, m->topics[at]->name)) {
			forget_topic(m, m->topics[at]);
			topic_free(m->topics[at]);
			take_out((void **)m->topics, &m->topics_n, at);
		}
		return OK;
	}
	struct mp_reader r = mp_open(c->value);
	int format = meta_read_format(&r, META_FORMAT, META_TOPIC_FORMAT_GAPS);

	if (format < 0)
		return format;
	struct bytes id = mp_bin(&r);
	int64_t parts = mp_int(&r);
	struct str directory = format >= META_TOPIC_FORMAT_DIRECTORY ? mp_str(&r) : STR("");
	struct meta_origin origin = { .ends = { NULL, 0 } };

	if (format >= META_TOPIC_FORMAT_ORIGIN)
		origin = meta_read_origin(&r, format == META_TOPIC_FORMAT_GAPS);
	origin.facts.is_created = format == META_TOPIC_FORMAT_CREATED;
	if (!meta_directory_is_valid(directory))
		return E_BAD;
	if (r.bad || id.len != 16 || parts < 0 || parts > 1000000 || name.len > META_NAME_MAX)
		return E_BAD;
	struct meta_topic *t = topic_make(m, name);

	meta_topic_changed(m, t);
	if (t->version >= 0 && memcmp(t->id.b, id.p, 16) != 0)
		replace_topic(m, t, (int32_t)parts);
	meta_set_directory(m, t, directory);
	meta_set_origin(m, t, origin);
	memcpy(t->id.b, id.p, 16);
	t->version = c->version;
	parts_grow(t, (int32_t)parts);
	return meta_read_topic_mirror(&r, t) ? OK : E_BAD;
}

static void ids_read(struct mp_reader *r, struct meta_ids *ret)
{
	uint32_t n = mp_array(r);

	if (n > META_REPLICAS_MAX) {
		r->bad = true;
		return;
	}
	ret->n = (int32_t)n;
	for (uint32_t i = 0; i < n; i++)
		ret->v[i] = (int32_t)mp_int(r);
}

static void uuid_read(struct mp_reader *r, struct uuid *ret)
{
	struct bytes b = mp_bin(r);

	if (b.len == sizeof ret->b)
		memcpy(ret->b, b.p, sizeof ret->b);
	else
		r->bad = true;
}

static void recovery_read(struct mp_reader *r, struct meta_part *p)
{
	int64_t min_isr = mp_int(r);

	r->bad |= min_isr < 1 || min_isr > META_REPLICAS_MAX;
	p->min_isr = (int32_t)min_isr;
	p->synced = mp_bool(r);
	ids_read(r, &p->last_known_elr);
	ids_read(r, &p->reported);
	p->longest = (int32_t)mp_int(r);
	p->longest_end = mp_int(r);
	uuid_read(r, &p->lost_directory);
	p->adding = (uint16_t)mp_int(r);
	p->removing = (uint16_t)mp_int(r);
	r->bad |= ((p->adding | p->removing) >> p->replicas.n) != 0 || (p->adding & p->removing) != 0;
}

static void copies_read(struct mp_reader *r, struct meta_part *p)
{
	p->has_longest_epoch = mp_bool(r);
	p->longest_epoch = (int32_t)mp_int(r);
	p->committed_end = mp_int(r);
	p->committed_epoch = (int32_t)mp_int(r);
	p->durable_copies = (int32_t)mp_int(r);
	ids_read(r, &p->former);
	p->successor = (int32_t)mp_int(r);
	p->hands_over = p->successor >= 0;
	r->bad |= p->durable_copies < 0 || p->durable_copies > p->min_isr ||
		  (p->hands_over && (p->leader < 0 || !meta_ids_has(&p->isr, p->successor)));
}

static int apply_part(struct meta *m, struct str name, struct str number, const struct meta_change *c)
{
	int64_t p;

	if (c->deleted || !conf_parse_int(number, &p) || p < 0 || p > 1000000)
		return c->deleted ? OK : E_BAD;	/* partitions go with their topic */
	struct mp_reader r = mp_open(c->value);
	struct meta_part v = { .version = c->version, .min_isr = 1 };

	mp_array(&r);
	int64_t format = mp_int(&r);

	if (r.bad)
		return E_BAD;
	if (format < META_FORMAT || format > META_PART_FORMAT_DOUBT)
		return E_VERSION;
	v.leader = (int32_t)mp_int(&r);
	v.leader_epoch = (int32_t)mp_int(&r);
	v.partition_epoch = (int32_t)mp_int(&r);
	ids_read(&r, &v.replicas);
	ids_read(&r, &v.isr);
	ids_read(&r, &v.elr);
	if (format >= META_PART_FORMAT)
		recovery_read(&r, &v);
	v.has_longest_epoch = format == META_PART_FORMAT_EPOCH;
	if (v.has_longest_epoch)
		v.longest_epoch = (int32_t)mp_int(&r);
	if (v.has_longest_epoch && !mp_end(&r)) {
		v.committed_end = mp_int(&r);
		v.committed_epoch = (int32_t)mp_int(&r);
	}
	if (format >= META_PART_FORMAT_COPIES)
		copies_read(&r, &v);
	if (format >= META_PART_FORMAT_FLOOR)
		v.offset_floor = mp_int(&r);
	if (format >= META_PART_FORMAT_DOUBT)
		v.doubtful = (uint16_t)mp_int(&r);
	if (r.bad || v.doubtful >> v.reported.n != 0 || v.offset_floor < 0 || v.offset_floor > META_FLOOR_MAX)
		return E_BAD;
	struct meta_topic *t = topic_make(m, name);

	meta_topic_changed(m, t);
	parts_grow(t, (int32_t)p + 1);
	m->replicas_n += v.replicas.n - t->parts[p].replicas.n;
	m->leader_changes += t->parts[p].version >= 0 && t->parts[p].leader_epoch != v.leader_epoch;
	if (m->isr_changes.are_counted && v.leader == m->isr_changes.leader && t->parts[p].version >= 0) {
		m->isr_changes.shrinks += v.isr.n < t->parts[p].isr.n;
		m->isr_changes.expands += v.isr.n > t->parts[p].isr.n;
	}
	m->replica_changes += t->parts[p].version >= 0 &&
			      memcmp(&t->parts[p].replicas, &v.replicas, sizeof v.replicas) != 0;
	if (p == 0 && meta_replication_factor(&t->parts[0]) != meta_replication_factor(&v))
		t->conf_stamp = 0;	/* the default of min.insync.replicas depends on it */
	if (v.leader_epoch > m->highest_leader_epoch)
		m->highest_leader_epoch = v.leader_epoch;
	v.slot = t->parts[p].slot;
	v.pending_us = t->parts[p].pending_us;
	v.handover_ms = v.hands_over && v.leader == t->parts[p].leader ? t->parts[p].handover_ms : 0;
	t->parts[p] = v;
	return OK;
}

/* What was resolved from these settings is stale now. */
static void conf_changed(struct meta *m, struct str key, int64_t mzxid)
{
	static const char topics[] = "topics/";
	int32_t n = (int32_t)sizeof topics - 1;
	bool of_topic = key.len > n && memcmp(key.p, topics, (size_t)n) == 0;

	if ((of_topic || (key.len > 8 && memcmp(key.p, "brokers/", 8) == 0)) && mzxid > m->settings_mzxid)
		m->settings_mzxid = mzxid;
	if (of_topic) {
		struct meta_topic *t = meta_topic(m, (struct str){ key.p + n, key.len - n });

		if (t) {
			t->conf_stamp = 0;
			meta_topic_changed(m, t);
		}
	} else if (key.len < 7 || memcmp(key.p, "groups/", 7) != 0) {
		m->conf_stamp++;
	}
}

static int apply_conf(struct meta *m, struct str key, const struct meta_change *c)
{
	conf_changed(m, key, c->deleted ? 0 : c->mzxid);
	uint32_t at = conf_at(m, key);
	struct meta_conf *o = at < m->confs_n && str_is(key, m->confs[at]->key) ? m->confs[at] : NULL;

	if (c->deleted) {
		if (o) {
			conf_drop(o);
			take_out((void **)m->confs, &m->confs_n, at);
		}
		return OK;
	}
	struct mp_reader r = mp_open(c->value);
	int rc = format_of(&r);
	uint32_t n = mp_array(&r);

	if (rc != OK)
		return rc;
	if (r.bad || n % 2)
		return E_BAD;
	if (!o) {
		o = mem_alloc(sizeof *o);
		o->key = mem_strdup(key.p, (size_t)key.len);
		insert((void ***)&m->confs, &m->confs_n, &m->confs_cap, at, o);
	}
	kv_free(o);
	o->version = c->version;
	o->kv = mem_alloc((n + 1) * sizeof *o->kv);
	for (uint32_t i = 0; i < n; i++) {
		struct str s = mp_str(&r);

		o->kv[i] = mem_strdup(s.len > 0 ? s.p : "", s.len > 0 ? (size_t)s.len : 0);
	}
	o->kv_n = n / 2;
	return r.bad ? E_BAD : OK;
}

static struct meta_broker *broker_make(struct meta *m, int32_t id)
{
	uint32_t at = 0;

	while (at < m->brokers_n && m->brokers[at].id < id)
		at++;
	if (at < m->brokers_n && m->brokers[at].id == id)
		return &m->brokers[at];
	m->brokers = mem_resize(m->brokers, (m->brokers_n + 1) * sizeof *m->brokers);
	memmove(m->brokers + at + 1, m->brokers + at, (m->brokers_n - at) * sizeof *m->brokers);
	m->brokers_n++;
	m->brokers[at] = (struct meta_broker){ .id = id };
	return &m->brokers[at];
}

static char *copy(struct str s)
{
	return s.len < 0 ? NULL : mem_strdup(s.p, (size_t)s.len);
}

static int address_read(struct mp_reader *r, struct meta_broker *b)
{
	endpoints_free(b);
	b->rack = copy(mp_str(r));
	uint32_t n = mp_array(r);

	r->bad |= n % 4 != 0 || n / 4 > META_ENDPOINTS_MAX;
	for (uint32_t i = 0; i < n / 4 && !r->bad; i++) {
		struct meta_endpoint *e = &b->ep[b->ep_n++];

		e->listener = copy(mp_str(r));
		e->host = copy(mp_str(r));
		e->port = (uint16_t)mp_int(r);
		e->protocol = copy(mp_str(r));
		r->bad |= !e->listener || !e->host || !e->protocol;
	}
	if (r->bad)
		endpoints_free(b);
	return r->bad ? E_BAD : OK;
}

static int apply_broker(struct meta *m, int32_t id, const struct meta_change *c)
{
	struct meta_broker *b = broker_make(m, id);

	b->registered = false;
	if (c->deleted)
		return OK;
	struct mp_reader r = mp_open(c->value);
	int rc = format_of(&r);

	if (rc != OK)
		return rc;
	uuid_read(&r, &b->incarnation);
	b->epoch = c->czxid;
	b->owner = c->owner;
	b->away_ms = 0;			/* here, since the controller may not look before the broker is gone again */
	b->registered = address_read(&r, b) == OK;
	return b->registered ? OK : E_BAD;
}

static void storage_read(struct mp_reader *r, struct meta_storage *ret)
{
	struct text path = text_open(ret->path, sizeof ret->path);

	r->bad |= mp_array(r) != 5;
	uuid_read(r, &ret->directory);
	text_str(&path, mp_str(r));
	uuid_read(r, &ret->table);
	ret->generation = mp_int(r);
	ret->clean = mp_bool(r);
}

static int apply_incarnation(struct meta_broker *b, const struct meta_change *c)
{
	struct meta_incarnation v = { .present = true };
	struct mp_reader r = mp_open(c->value);

	b->details = (struct meta_incarnation){ .present = false };
	if (c->deleted)
		return OK;
	int rc = format_of(&r);

	storage_read(&r, &v.storage);
	v.rebalance_delay_ms = mp_int(&r);
	v.offsets_replicas = (int32_t)mp_int(&r);
	v.transactions_replicas = (int32_t)mp_int(&r);
	if (!mp_end(&r))
		(void)mp_bool(&r);
	v.has_store = !mp_end(&r) && mp_bool(&r);
	v.level = (int16_t)(mp_end(&r) ? 0 : mp_int(&r));
	v.directory_level = (int16_t)(mp_end(&r) ? 0 : mp_int(&r));
	v.has_place = !mp_end(&r);
	v.place = (uint32_t)(v.has_place ? mp_int(&r) : 0);
	v.inter_broker = (int32_t)(mp_end(&r) ? 0 : mp_int(&r));
	v.spare = (enum meta_spare_setting)(mp_end(&r) ? META_SPARE_UNSET : mp_int(&r));
	if (rc != OK || r.bad)
		return rc != OK ? rc : E_BAD;
	b->details = v;
	return OK;
}

static int apply_broker_state(struct meta_broker *b, const struct meta_change *c)
{
	struct mp_reader r = mp_open(c->value);

	b->state = (struct meta_broker_state){ .present = !c->deleted, .version = c->version, .mzxid = c->mzxid };
	if (c->deleted)
		return OK;
	int rc = format_of(&r);

	if (rc != OK)
		return rc;
	b->state.epoch = mp_int(&r);
	storage_read(&r, &b->state.storage);
	return r.bad ? E_BAD : b->registered ? OK : address_read(&r, b);
}

static int apply_disk(struct meta_broker *b, const struct meta_change *c)
{
	struct mp_reader r = mp_open(c->value);
	int rc = c->deleted ? OK : format_of(&r);
	int64_t state = c->deleted ? META_DISK_OK : mp_int(&r);
	bool recovering = !c->deleted && !mp_end(&r) && mp_bool(&r);	/* earlier releases do not say */
	bool is_copying = !c->deleted && !mp_end(&r) && mp_bool(&r);

	if (rc != OK || r.bad)
		return rc != OK ? rc : E_BAD;
	b->disk = state >= 0 && state <= META_DISK_FAILING ? (enum meta_disk)state : META_DISK_BUSY;
	b->disk_recovering = recovering;
	b->is_copying = is_copying;
	return OK;
}

static int apply_broker_detail(struct meta *m, struct str number, struct str name, const struct meta_change *c)
{
	bool state = str_is(name, "state"), stopping = str_is(name, "stopping"), disk = str_is(name, "disk");
	bool full = str_is(name, "full"), unreachable = str_is(name, META_UNREACHABLE_NODE);
	bool kept_out = str_is(name, "kept-out"), clock = str_is(name, META_CLOCK_NODE);
	char key[META_PATH_MAX];
	int64_t id;

	if (str_is(name, FILE_RETENTION_NODE) && number.len < META_NAME_MAX)
		return apply_conf(m, conf_key(key, FILE_RETENTION_KIND, number), c);
	if (!state && !stopping && !disk && !full && !unreachable && !kept_out && !clock &&
	    !str_is(name, "incarnation"))
		return OK;
	if (!conf_parse_int(number, &id) || id < 0 || id > INT32_MAX)
		return E_BAD;
	struct meta_broker *b = broker_make(m, (int32_t)id);

	/* Its file's retention begins or ceases to count. */
	if (state && b->state.present == c->deleted && file_retention_of(m, b->id))
		m->conf_stamp++;
	if (unreachable)
		return meta_unreachable_apply(b, c);
	if (disk)
		return apply_disk(b, c);
	if (clock)
		return meta_clock_apply(&b->clock, c);
	if (kept_out) {
		b->kept_out = !c->deleted;
		return OK;
	}
	if (!stopping && !full)
		return state ? apply_broker_state(b, c) : apply_incarnation(b, c);
	*(full ? &b->disk_full : &b->stopping) = !c->deleted;
	return OK;
}

/* The path's next part behind a slash; null at the end. */
static struct str part_of(struct str *path)
{
	int32_t n = 1;

	if (path->len < 2 || path->p[0] != '/')
		return STR_NULL;
	while (n < path->len && path->p[n] != '/')
		n++;
	struct str s = { path->p + 1, n - 1 };

	path->p += n;
	path->len -= n;
	return s;
}

static int apply_brokers(struct meta *m, struct str a, struct str b, struct str rest, const struct meta_change *c)
{
	int64_t id, n;
	struct str worker = part_of(&rest);

	if (str_is(a, "ids") && b.len > 0)
		return conf_parse_int(b, &id) ? apply_broker(m, (int32_t)id, c) : E_BAD;
	if (b.len > 0 && worker.len < 0)
		return apply_broker_detail(m, a, b, c);
	if (!str_is(b, "workers") || worker.len <= 0)
		return OK;
	if (!conf_parse_int(a, &id) || !conf_parse_int(worker, &n) || n < 0 || n > 63)
		return E_BAD;
	struct meta_broker *o = broker_make(m, (int32_t)id);

	if (c->deleted)
		o->workers &= ~(UINT64_C(1) << n);
	else
		o->workers |= UINT64_C(1) << n;
	return OK;
}

int meta_apply(struct meta *m, const struct meta_change *c)
{
	struct str rest = c->path, top = part_of(&rest), tail = rest;
	struct str a = part_of(&rest), b = part_of(&rest);

	if (str_is(top, "topics")) {
		if (a.len < 0) {
			m->topics_version = c->deleted ? -1 : c->version;
			m->topics_mzxid = c->mzxid;
		}
		if (a.len <= 0)
			return OK;
		return b.len > 0 ? apply_part(m, a, b, c) : apply_topic(m, a, c);
	}
	if (meta_level_covers(c->path))
		return meta_level_apply(m, c);
	if (meta_restore_covers(c->path))
		return meta_restore_apply(m, c);
	if (meta_spares_cover(c->path))
		return meta_spares_apply(m, c);
	if (str_is(c->path, "/cluster"))
		m->has_cluster_directory = !c->deleted;
	if (meta_backups_cover(c->path))
		return meta_backups_apply(m, c);
	if (meta_operations_cover(c->path))
		return meta_operations_apply(m, c);
	if (meta_tiers_cover(c->path))
		return meta_tiers_apply(m, c);
	if (str_is(top, "config") && str_is(a, DELETED_TOPICS_NODE) && b.len < 0)
		return deleted_topics_apply(m, c);
	if (str_is(top, "config") && str_is(a, HISTORIES_NODE))
		return histories_apply(m, c);
	if (str_is(top, "config") && b.len > 0)
		return apply_conf(m, (struct str){ tail.p + 1, tail.len - 1 }, c);
	if (meta_mirrors_cover(c->path))
		return meta_mirrors_apply(m, c);
	if (str_is(top, "brokers")) {
		int rc = apply_brokers(m, a, b, rest, c);

		m->broker_changes++;
		meta_find_cut_off_brokers(m);
		return rc;
	}
	if (str_is(top, "producer-ids") && a.len < 0) {
		struct mp_reader r = mp_open(c->value);
		int rc = c->deleted || c->value.len == 0 ? OK : format_of(&r);

		if (rc != OK)
			return rc;
		m->producers_next = c->deleted || c->value.len == 0 ? 0 : mp_int(&r);
		m->producers_version = c->deleted ? -1 : c->version;
	}
	return OK;
}
