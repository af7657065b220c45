/* image.c - the reader of image blocks; see image.h. */
#include "meta/image.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "meta/block.h"
#include "meta/dead_letters.h"
#include "meta/group_config.h"
#include "meta/image_changes.h"
#include "wire/mp.h"

struct image {
	const uint8_t *p;
	const struct block_head *h;
	const struct block_topic *topics;
	const uint32_t *by_id;		/* topic indexes in order of id */
	const struct block_part *parts;
	const int32_t *numbers;
	const struct block_broker *brokers;
	const struct block_endpoint *endpoints;
	const struct block_group *groups;
	const struct block_run *runs;
	const struct image *base;	/* NULL: the block is full */
	bool *takes_letters;		/* by a topic's `first`; NULL: no topic does */
};

static bool fits(const struct block_head *h, uint64_t at, uint64_t n, uint64_t size)
{
	return at % 8 == 0 && at >= sizeof *h && at <= h->bytes && n <= (h->bytes - at) / size;
}

static bool text_ok(const struct block_head *h, struct block_text t)
{
	return t.len == -1 || (t.len >= 0 && t.at <= h->bytes && (uint64_t)t.len <= h->bytes - t.at);
}

static bool dead_letters_ok(const struct block_head *h, const struct block_dead_letters *letters)
{
	return text_ok(h, letters->topic) && text_ok(h, letters->topic_author) && text_ok(h, letters->copy_author);
}

static bool contents_ok(const struct image *im)
{
	const struct block_head *h = im->h;

	for (uint32_t i = 0; i < h->topics_n; i++) {
		const struct block_topic *t = &im->topics[i];

		if (!text_ok(h, t->name) || !text_ok(h, t->mirror_record) || !text_ok(h, t->directory) ||
		    t->partitions < 0 || t->first > h->parts_n ||
		    (uint32_t)t->partitions > h->parts_n - t->first || im->by_id[i] >= h->topics_n)
			return false;
		if (!text_ok(h, t->origin_ends) || !text_ok(h, t->earlier_gaps))
			return false;
	}
	for (uint32_t i = 0; i < h->parts_n; i++) {
		const struct block_part *p = &im->parts[i];

		if (p->ids > h->numbers_n ||
		    (uint32_t)p->replicas_n + p->isr_n + p->elr_n + p->last_known_elr_n > h->numbers_n - p->ids)
			return false;
	}
	for (uint32_t i = 0; i < h->brokers_n; i++) {
		const struct block_broker *b = &im->brokers[i];

		if (!text_ok(h, b->rack) || b->first > h->endpoints_n || b->endpoints > h->endpoints_n - b->first)
			return false;
	}
	for (uint32_t i = 0; i < h->endpoints_n; i++)
		if (!text_ok(h, im->endpoints[i].listener) || !text_ok(h, im->endpoints[i].host) ||
		    im->endpoints[i].port > 65535)
			return false;
	for (uint32_t i = 0; i < h->groups_n; i++)
		if (!text_ok(h, im->groups[i].key) || !dead_letters_ok(h, &im->groups[i].dead_letters))
			return false;
	for (uint32_t i = 0; i < h->groups_n; i++)
		if (!text_ok(h, im->groups[i].streams_rack_tags))
			return false;
	if (!text_ok(h, h->dead_letters_prefix))
		return false;
	return text_ok(h, h->cluster_id) && text_ok(h, h->mirrors) && h->mirrors.len >= 0;
}

/* The runs cover all topics without a gap, and go forward in both blocks. */
static bool runs_ok(const struct image *im)
{
	const struct block_head *h = im->h;
	uint64_t next = 0, base_end = 0, own = 0;

	if (!im->base)
		return h->base_gen == 0 && h->all_topics_n == h->topics_n && h->all_parts_n == h->parts_n;
	for (uint32_t i = 0; i < h->runs_n; i++) {
		const struct block_run *r = &im->runs[i];
		uint32_t own_end = i + 1 < h->runs_n ? r[1].own_first : h->topics_n;

		if (r->first != next || r->base_first < base_end || r->own_first != own || own_end < own)
			return false;
		base_end = (uint64_t)r->base_first + r->base_n;
		next += (uint64_t)r->base_n + own_end - own;
		own = own_end;
	}
	return !im->base->base && h->base_gen == im->base->h->gen && base_end <= im->base->h->topics_n &&
	       next == h->all_topics_n && own == h->topics_n;
}

uint64_t image_base_gen(const void *block, size_t bytes)
{
	const struct block_head *h = block;

	return bytes >= sizeof *h && h->magic == BLOCK_MAGIC && h->version == BLOCK_VERSION ? h->base_gen : 0;
}

static struct str text(const struct image *im, struct block_text t)
{
	return t.len < 0 ? STR_NULL : (struct str){ (const char *)im->p + t.at, t.len };
}

/* Produce asks for each batch, so the groups are searched once, here. */
static void mark_dead_letter_topics(struct image *im)
{
	struct image_topic topic;

	for (uint32_t i = 0; i < im->h->groups_n; i++) {
		struct str name = text(im, im->groups[i].dead_letters.topic);

		if (name.len <= 0 || !image_topic_by_name(im, name, &topic))
			continue;
		if (!im->takes_letters)
			im->takes_letters = mem_alloc(((size_t)image_handles(im) + 1) * sizeof *im->takes_letters);
		im->takes_letters[topic.first] = true;
	}
}

int image_open(const void *block, size_t bytes, struct image **ret)
{
	return image_open_delta(block, bytes, NULL, ret);
}

int image_open_delta(const void *block, size_t bytes, const struct image *base, struct image **ret)
{
	const struct block_head *h = block;
	struct image im = { .p = block, .h = h, .base = base };

	if (bytes < sizeof *h || h->magic != BLOCK_MAGIC)
		return E_BAD;
	if (h->version != BLOCK_VERSION)
		return E_VERSION;
	if (h->bytes > bytes || h->head_bytes != sizeof *h || h->bytes > UINT32_MAX ||
	    !fits(h, h->topics, h->topics_n, sizeof *im.topics) || !fits(h, h->by_id, h->topics_n, 4) ||
	    !fits(h, h->parts, h->parts_n, sizeof *im.parts) || !fits(h, h->numbers, h->numbers_n, 4) ||
	    !fits(h, h->brokers, h->brokers_n, sizeof *im.brokers) ||
	    !fits(h, h->endpoints, h->endpoints_n, sizeof *im.endpoints) ||
	    !fits(h, h->groups, h->groups_n, sizeof *im.groups) || !fits(h, h->runs, h->runs_n, sizeof *im.runs))
		return E_BAD;
	im.topics = (const void *)(im.p + h->topics);
	im.by_id = (const void *)(im.p + h->by_id);
	im.parts = (const void *)(im.p + h->parts);
	im.numbers = (const void *)(im.p + h->numbers);
	im.brokers = (const void *)(im.p + h->brokers);
	im.endpoints = (const void *)(im.p + h->endpoints);
	im.groups = (const void *)(im.p + h->groups);
	im.runs = (const void *)(im.p + h->runs);
	if (!contents_ok(&im) || !runs_ok(&im))
		return E_BAD;
	*ret = mem_alloc(sizeof **ret);
	**ret = im;
	mark_dead_letter_topics(*ret);
	return OK;
}

void image_close(struct image *im)
{
	if (im)
		mem_free(im->takes_letters);
	mem_free(im);
}

uint64_t image_gen(const struct image *im)
{
	return im->h->gen;
}

struct image_limits image_limits(const struct image *im)
{
	return im->h->limits;
}

int64_t image_zxid(const struct image *im)
{
	return im->h->zxid;
}

struct str image_cluster_id(const struct image *im)
{
	return text(im, im->h->cluster_id);
}

int32_t image_self(const struct image *im)
{
	return im->h->self;
}

int32_t image_controller(const struct image *im)
{
	return im->h->controller;
}

struct str image_topic_name(const struct image *im, const struct uuid *id, const char *otherwise)
{
	struct image_topic topic;

	return im && image_topic_by_id(im, id, &topic) ? topic.name : str_of(otherwise);
}

uint32_t image_topics(const struct image *im)
{
	return im->h->all_topics_n;
}

uint32_t image_parts(const struct image *im)
{
	return im->h->all_parts_n;
}

/* The handles of a block's own partitions follow those of its base. */
static uint32_t first_own_handle(const struct image *im)
{
	return im->base ? im->base->h->parts_n : 0;
}

uint32_t image_handles(const struct image *im)
{
	return first_own_handle(im) + im->h->parts_n;
}

static void read_own_topic(const struct image *im, uint32_t idx, struct image_topic *ret)
{
	const struct block_topic *t = &im->topics[idx];

	*ret = (struct image_topic){
		.name = text(im, t->name), .id = t->id, .internal = t->internal != 0,
		.partitions = t->partitions, .conf = t->conf, .first = first_own_handle(im) + t->first,
		.mirror = { (enum mirror_topic_state)t->mirror_state,
			    { im->p + t->mirror_record.at, t->mirror_record.len } },
		.directory = text(im, t->directory), .is_closing = t->is_closing != 0, .is_sealed = t->is_sealed != 0,
		.origin = t->origin, .origin_ends = { im->p + t->origin_ends.at, t->origin_ends.len },
		.earlier_gaps = { im->p + t->earlier_gaps.at, t->earlier_gaps.len },
	};
}

int64_t image_restored_end(const struct image_topic *t, int32_t partition, int32_t leader_epoch)
{
	if (leader_epoch < t->origin.shared_from || leader_epoch >= t->origin.shared_below)
		return -1;
	/* A consumer that keeps each key's last value loses the undone values only by reading the topic again. */
	if (origin_is_take_back(&t->origin) && (t->conf.cleanup & CLEANUP_COMPACT))
		return -1;
	/* The topic has no recorded restore, or has got the partition since. */
	if (partition < 0 || partition >= t->origin_ends.len / ORIGIN_END_BYTES)
		return -1;
	return origin_end_at(t->origin_ends, partition).restored;
}

/* The last run that begins at or before idx, an index of the base or of the whole image; NULL: there is none. */
static const struct block_run *find_run(const struct image *im, uint32_t idx, bool of_base)
{
	uint32_t lo = 0, hi = im->h->runs_n;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;

		if ((of_base ? im->runs[mid].base_first : im->runs[mid].first) <= idx)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo > 0 ? &im->runs[lo - 1] : NULL;
}

/* False: it was deleted or has changed since. */
static bool read_base_topic(const struct image *im, uint32_t idx, struct image_topic *ret)
{
	const struct block_run *r = find_run(im, idx, true);

	if (!r || idx - r->base_first >= r->base_n)
		return false;
	read_own_topic(im->base, idx, ret);
	return true;
}

void image_topic_at(const struct image *im, uint32_t idx, struct image_topic *ret)
{
	must(idx < im->h->all_topics_n);
	const struct block_run *r = im->base ? find_run(im, idx, false) : NULL;

	if (r && idx - r->first < r->base_n)
		read_own_topic(im->base, r->base_first + (idx - r->first), ret);
	else
		read_own_topic(im, r ? r->own_first + (idx - r->first - r->base_n) : idx, ret);
}

/* Among the block's own topics. UINT32_MAX: it is not one. */
static uint32_t find_by_name(const struct image *im, struct str name)
{
	uint32_t lo = 0, hi = im->h->topics_n;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;
		int c = str_cmp(text(im, im->topics[mid].name), name);

		if (c == 0)
			return mid;
		if (c < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return UINT32_MAX;
}

static uint32_t find_by_id(const struct image *im, const struct uuid *id)
{
	uint32_t lo = 0, hi = im->h->topics_n;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;
		int c = memcmp(&im->topics[im->by_id[mid]].id, id, sizeof *id);

		if (c == 0)
			return im->by_id[mid];
		if (c < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return UINT32_MAX;
}

bool image_topic_by_name(const struct image *im, struct str name, struct image_topic *ret)
{
	uint32_t idx = find_by_name(im, name);

	if (idx == UINT32_MAX)
		return im->base && read_base_topic(im, find_by_name(im->base, name), ret);
	read_own_topic(im, idx, ret);
	return true;
}

bool image_topic_by_id(const struct image *im, const struct uuid *id, struct image_topic *ret)
{
	uint32_t idx = find_by_id(im, id);

	if (idx == UINT32_MAX)
		return im->base && read_base_topic(im, find_by_id(im->base, id), ret);
	read_own_topic(im, idx, ret);
	return true;
}

bool image_part(const struct image *im, const struct image_topic *t, int32_t partition, struct image_part *ret)
{
	if (t->first < first_own_handle(im))
		im = im->base;
	uint64_t at = (uint64_t)(t->first - first_own_handle(im)) + (uint32_t)partition;

	if (partition < 0 || partition >= t->partitions || at >= im->h->parts_n)
		return false;
	const struct block_part *p = &im->parts[at];
	const int32_t *ids = im->numbers + p->ids;

	*ret = (struct image_part){
		.index = partition,
		.leader = p->leader, .leader_epoch = p->leader_epoch, .partition_epoch = p->partition_epoch,
		.slot = p->slot, .replicas = ids, .isr = ids + p->replicas_n,
		.elr = ids + p->replicas_n + p->isr_n,
		.replicas_n = p->replicas_n, .isr_n = p->isr_n, .elr_n = p->elr_n,
		.last_known_elr = ids + p->replicas_n + p->isr_n + p->elr_n, .last_known_elr_n = p->last_known_elr_n,
		.adding_n = p->adding_n, .adding = p->adding, .throttled = p->throttled,
		.offset_floor = p->offset_floor,
	};
	return true;
}

static bool have_same_base(const struct image *old, const struct image *next)
{
	return next->base && next->h->base_gen == (old->base ? old->h->base_gen : old->h->gen);
}

/* Those of the base's topics first..end that the image still has unchanged. */
static void visit_base_topics(const struct image *im, uint32_t first, uint32_t end, image_topic_visitor *visit,
			      void *ctx)
{
	struct image_topic topic;

	for (uint32_t i = first; i < end; i++) {
		if (!im->base)
			read_own_topic(im, i, &topic);
		else if (!read_base_topic(im, i, &topic))
			continue;
		visit(ctx, &topic);
	}
}

void image_visit_changed_topics(const struct image *old, const struct image *next, image_topic_visitor *visit,
				void *ctx)
{
	const struct image *base = old->base ? old->base : old;
	uint32_t shared_runs = have_same_base(old, next) ? next->h->runs_n : 0, kept_end = 0;
	struct image_topic topic;

	for (uint32_t i = 0; old->base && i < old->h->topics_n; i++) {
		read_own_topic(old, i, &topic);
		visit(ctx, &topic);
	}
	for (uint32_t i = 0; i < shared_runs; i++) {
		visit_base_topics(old, kept_end, next->runs[i].base_first, visit, ctx);
		kept_end = next->runs[i].base_first + next->runs[i].base_n;
	}
	visit_base_topics(old, kept_end, base->h->topics_n, visit, ctx);
}

static void visit_own_slots(const struct image *im, uint32_t first, uint32_t end,
			    void (*on_slot)(void *ctx, uint32_t slot), void *ctx)
{
	for (const struct block_topic *t = im->topics + first; t < im->topics + end; t++)
		for (uint32_t i = t->first; i < t->first + (uint32_t)t->partitions; i++)
			if (im->parts[i].slot != UINT32_MAX)
				on_slot(ctx, im->parts[i].slot);
}

bool image_changed_slots(const struct image *old, const struct image *next, void (*on_slot)(void *ctx, uint32_t slot),
			 void *ctx)
{
	uint32_t kept_end = 0;

	if (!have_same_base(old, next) || next->h->broker_changes != old->h->broker_changes)
		return false;
	if (old->base)
		visit_own_slots(old, 0, old->h->topics_n, on_slot, ctx);
	for (const struct block_run *r = next->runs; r < next->runs + next->h->runs_n; r++) {
		visit_own_slots(next->base, kept_end, r->base_first, on_slot, ctx);
		kept_end = r->base_first + r->base_n;
	}
	visit_own_slots(next->base, kept_end, next->base->h->topics_n, on_slot, ctx);
	return true;
}

uint32_t image_brokers(const struct image *im)
{
	return im->h->brokers_n;
}

void image_broker_at(const struct image *im, uint32_t idx, struct image_broker *ret)
{
	must(idx < im->h->brokers_n);
	const struct block_broker *b = &im->brokers[idx];

	*ret = (struct image_broker){
		.id = b->id, .epoch = b->epoch, .rack = text(im, b->rack), .fenced = b->fenced != 0, .first = idx,
		.cut_off = b->cut_off != 0, .role = b->role,
	};
}

bool image_broker_by_id(const struct image *im, int32_t id, struct image_broker *ret)
{
	for (uint32_t i = 0; i < im->h->brokers_n; i++)
		if (im->brokers[i].id == id) {
			image_broker_at(im, i, ret);
			return true;
		}
	return false;
}

bool image_endpoint(const struct image *im, const struct image_broker *b, struct str listener,
		    struct image_endpoint *ret)
{
	if (b->first >= im->h->brokers_n)
		return false;
	const struct block_broker *o = &im->brokers[b->first];

	for (uint32_t i = 0; i < o->endpoints; i++) {
		const struct block_endpoint *e = &im->endpoints[o->first + i];

		if (str_eq(text(im, e->listener), listener)) {
			*ret = (struct image_endpoint){
				text(im, e->listener), text(im, e->host), (uint16_t)e->port,
			};
			return true;
		}
	}
	return false;
}

bool image_is_inter_broker_listener(const struct image *im, struct str listener)
{
	for (uint32_t i = 0; i < im->h->endpoints_n; i++)
		if (im->endpoints[i].is_inter_broker && str_eq(text(im, im->endpoints[i].listener), listener))
			return true;
	return false;
}

static const struct block_group *find_group(const struct image *im, struct str group)
{
	char room[GROUP_CONFIG_KEY_MAX];
	struct str key = im->h->groups_n > 0 ? group_config_key(group, room) : STR_NULL;

	for (uint32_t low = 0, high = im->h->groups_n; low < high;) {
		uint32_t middle = low + (high - low) / 2;
		const struct block_group *g = &im->groups[middle];
		int order = str_cmp(key, text(im, g->key));

		if (order == 0)
			return g;
		if (order < 0)
			high = middle;
		else
			low = middle + 1;
	}
	return NULL;
}

bool image_streams_config(const struct image *im, struct str group, struct streams_config *ret,
			  struct str *ret_rack_tags)
{
	const struct block_group *g = find_group(im, group);

	if (!g)
		return false;
	*ret = g->streams;
	*ret_rack_tags = text(im, g->streams_rack_tags);
	return true;
}

struct image_group image_group(const struct image *im, struct str group)
{
	const struct block_group *g = find_group(im, group);

	return g ? g->conf : (struct image_group){ 0 };
}

struct str image_dead_letters_prefix(const struct image *im)
{
	return text(im, im->h->dead_letters_prefix);
}

bool image_dead_letters(const struct image *im, struct str group, struct image_dead_letters *ret)
{
	const struct block_group *g = find_group(im, group);

	if (!g || g->dead_letters.topic.len <= 0)
		return false;
	*ret = (struct image_dead_letters){
		.topic = text(im, g->dead_letters.topic),
		.prefix = image_dead_letters_prefix(im),
		.topic_author = bytes_of_str(text(im, g->dead_letters.topic_author)),
		.copy_author = bytes_of_str(text(im, g->dead_letters.copy_author)),
		.copies = g->dead_letters.copies,
		.topic_enabled = g->dead_letters.topic_enabled,
		.auto_create = g->dead_letters.auto_create,
	};
	return true;
}

bool image_is_dead_letter_topic(const struct image *im, const struct image_topic *topic)
{
	return im->takes_letters && im->takes_letters[topic->first];
}

struct str image_next_dead_letter_group(const struct image *im, uint32_t *cursor, char room[GROUP_CONFIG_KEY_MAX])
{
	while (*cursor < im->h->groups_n) {
		const struct block_group *g = &im->groups[(*cursor)++];

		if (g->dead_letters.topic.len <= 0 || g->key.len > GROUP_CONFIG_KEY_MAX)
			continue;
		struct str id = percent_decode(text(im, g->key), room);

		if (id.len > 0)
			return id;
	}
	return STR_NULL;
}

bool image_next_mirror(const struct image *im, size_t *cursor, struct image_mirror *ret)
{
	struct mp_reader r = mp_of(im->p + im->h->mirrors.at, (size_t)im->h->mirrors.len);

	r.at = *cursor;
	ret->name = mp_str(&r);
	ret->version = (int32_t)mp_int(&r);
	ret->definition = mp_bin(&r);
	*cursor = r.at;
	return mp_ok(&r);
}

bool image_has_mirrors(const void *block)
{
	return ((const struct block_head *)block)->mirrors.len > 0;
}
