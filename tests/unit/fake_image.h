/* fake_image.h - the calls of meta/image.h over a few topics in static memory, for the worker's tests. */
#ifndef UNIT_FAKE_IMAGE_H
#define UNIT_FAKE_IMAGE_H

#include <string.h>

#include "meta/dead_letters.h"
#include "meta/dead_letters.h"
#include "meta/image.h"
#include "meta/image_changes.h"
#include "meta/streams_config.h"

#define FI_TOPICS 8
#define FI_PARTS 4

struct fi_topic {
	const char *name;
	struct uuid id;
	int32_t partitions;
	struct image_conf conf;
	uint32_t slot[FI_PARTS];
	int32_t leader[FI_PARTS];
	int32_t epoch;
	int64_t offset_floor;
	bool internal, is_sealed;
	bool followed;			/* by broker 2 */
};

struct image {
	int n;
	int64_t zxid;
	struct fi_topic t[FI_TOPICS];
	uint16_t port;
};

static const int32_t fi_self[] = { 1, 2 };

static inline struct image_conf fi_conf(void)
{
	return (struct image_conf){
		.retention_ms = 604800000, .retention_bytes = -1, .segment_bytes = 1 << 30, .segment_ms = 604800000,
		.max_message_bytes = 1048588, .max_decompressed_bytes = INT32_MAX,
		.producer_age_ms = 86400000, .timestamp_before_max_ms = INT64_MAX,
		.timestamp_after_max_ms = 3600000, .min_isr = 1, .index_interval_bytes = 4096,
		.compression = 255, .compression_level = INT32_MIN, .cleanup = 1,
	};
}

struct image_limits image_limits(const struct image *im)
{
	(void)im;
	return (struct image_limits){ .conns = INT32_MAX, .conns_per_ip = INT32_MAX };
}

uint64_t image_gen(const struct image *im) { return (uint64_t)im->zxid; }
int64_t image_zxid(const struct image *im) { return im->zxid; }
struct str image_cluster_id(const struct image *im) { (void)im; return STR("AAAAAAAAAAAAAAAAAAAAAQ"); }
int32_t image_self(const struct image *im) { (void)im; return 1; }
int32_t image_controller(const struct image *im) { (void)im; return 1; }
uint32_t image_topics(const struct image *im) { return (uint32_t)im->n; }
uint32_t image_parts(const struct image *im)
{
	uint32_t n = 0;

	for (int i = 0; i < im->n; i++)
		n += (uint32_t)im->t[i].partitions;
	return n;
}

bool image_changed_slots(const struct image *old, const struct image *next, void (*on_slot)(void *ctx, uint32_t slot),
			 void *ctx)
{
	(void)old, (void)next, (void)on_slot, (void)ctx;
	return false;
}

void image_visit_changed_topics(const struct image *old, const struct image *next, image_topic_visitor *visit,
				void *ctx)
{
	struct image_topic topic;

	(void)next;
	for (uint32_t i = 0; i < image_topics(old); i++) {
		image_topic_at(old, i, &topic);
		visit(ctx, &topic);
	}
}

uint32_t image_handles(const struct image *im)
{
	return image_parts(im);
}

uint32_t image_brokers(const struct image *im) { (void)im; return 1; }

void image_topic_at(const struct image *im, uint32_t idx, struct image_topic *ret)
{
	const struct fi_topic *t = &im->t[idx];

	*ret = (struct image_topic){ .name = str_of(t->name), .id = t->id, .internal = t->internal,
		.partitions = t->partitions, .conf = t->conf, .first = idx, .is_sealed = t->is_sealed };
}

struct str image_dead_letters_prefix(const struct image *im)
{
	(void)im;
	return STR("dlq.");
}

bool image_is_dead_letter_topic(const struct image *im, const struct image_topic *topic)
{
	(void)im;
	(void)topic;
	return false;
}

bool image_topic_by_name(const struct image *im, struct str name, struct image_topic *ret)
{
	for (int i = 0; i < im->n; i++)
		if (str_is(name, im->t[i].name)) {
			image_topic_at(im, (uint32_t)i, ret);
			return true;
		}
	return false;
}

bool image_topic_by_id(const struct image *im, const struct uuid *id, struct image_topic *ret)
{
	for (int i = 0; i < im->n; i++)
		if (uuid_eq(id, &im->t[i].id)) {
			image_topic_at(im, (uint32_t)i, ret);
			return true;
		}
	return false;
}

bool image_part(const struct image *im, const struct image_topic *t, int32_t partition,
		struct image_part *ret)
{
	const struct fi_topic *f = &im->t[t->first];

	if (partition < 0 || partition >= f->partitions)
		return false;
	if (partition >= FI_PARTS)		/* as the last one */
		partition = FI_PARTS - 1;
	*ret = (struct image_part){ .leader = f->leader[partition], .leader_epoch = f->epoch,
		.slot = f->slot[partition], .replicas = fi_self, .isr = fi_self, .elr = fi_self,
		.replicas_n = 1 + f->followed, .isr_n = 1 + f->followed,
		.index = partition, .offset_floor = f->offset_floor };
	return true;
}

/* None of these topics has been restored. */
int64_t image_restored_end(const struct image_topic *t, int32_t partition, int32_t leader_epoch)
{
	(void)t, (void)partition, (void)leader_epoch;
	return -1;
}

void image_broker_at(const struct image *im, uint32_t idx, struct image_broker *ret)
{
	(void)im, (void)idx;
	*ret = (struct image_broker){ .id = 1, .rack = STR_NULL };
}

bool image_broker_by_id(const struct image *im, int32_t id, struct image_broker *ret)
{
	image_broker_at(im, 0, ret);
	return id == 1;
}

bool image_endpoint(const struct image *im, const struct image_broker *b, struct str listener,
		    struct image_endpoint *ret)
{
	(void)b;
	*ret = (struct image_endpoint){ .listener = listener, .host = STR("127.0.0.1"), .port = im->port };
	return str_is(listener, "PLAINTEXT");
}

bool image_is_inter_broker_listener(const struct image *im, struct str listener)
{
	(void)im, (void)listener;
	return false;
}

bool image_streams_config(const struct image *im, struct str group, struct streams_config *ret,
			  struct str *ret_rack_tags)
{
	(void)im, (void)group, (void)ret, (void)ret_rack_tags;
	return false;
}

struct image_group image_group(const struct image *im, struct str group)
{
	(void)im, (void)group;
	return (struct image_group){ 0 };
}

bool image_dead_letters(const struct image *im, struct str group, struct image_dead_letters *ret)
{
	(void)im, (void)group, (void)ret;
	return false;
}

struct str image_next_dead_letter_group(const struct image *im, uint32_t *cursor, char room[GROUP_CONFIG_KEY_MAX])
{
	(void)im, (void)cursor, (void)room;
	return STR_NULL;
}

#endif
