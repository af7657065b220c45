/* exchange.c - see exchange.h. */
#include "meta/admin/exchange.h"

#include "base/assert.h"
#include "base/minmax.h"
#include "meta/admin/backup_requests.h"
#include "meta/admin/rollback_settings.h"
#include "meta/directories.h"
#include "meta/histories.h"
#include "meta/level.h"
#include "meta/mirrors.h"
#include "meta/tiers.h"
#include "wire/kafka_error.h"

#define NODE_BYTES 4096

typedef struct create_topics_request_creatable_replica_assignment assignment;

/* ---- beside ---- */

static assignment copy_assignment(struct control *x, const struct meta_part *from, int32_t partition)
{
	assignment to = { partition, control_alloc(x, (size_t)from->replicas.n, sizeof *to.broker_ids), 0 };

	for (int32_t i = 0; i < from->replicas.n; i++)
		if (!(from->adding >> i & 1))
			to.broker_ids[to.broker_ids_n++] = from->replicas.v[i];
	return to;
}

/* Retention by size and compaction run during the download, and the point may already contain the mistaken value. */
static void merge_planned_settings(struct control *x, const struct meta_topic *present,
				   struct create_topics_request_creatable_topic *plan)
{
	struct own_settings own = { control_alloc(x, 2 * (size_t)plan->configs_n, sizeof *own.kv),
				    (uint32_t)plan->configs_n };

	for (size_t i = 0; i < own.pairs; i++) {
		own.kv[2 * i] = plan->configs[i].name;
		own.kv[2 * i + 1] = plan->configs[i].value;
	}
	own = rollback_merge_settings(x, present, own);
	plan->configs = control_alloc(x, own.pairs, sizeof *plan->configs);
	plan->configs_n = (int32_t)own.pairs;
	for (size_t i = 0; i < own.pairs; i++) {
		plan->configs[i].name = own.kv[2 * i];
		plan->configs[i].value = own.kv[2 * i + 1];
	}
}

void control_create_beside(struct control *x, struct str final_name, struct create_topics_request_creatable_topic plan,
			   struct create_topics_response *ret)
{
	const struct meta_topic *present = meta_topic(x->m, final_name);
	struct create_topics_request_creatable_topic placed = plan;

	x->final_name = final_name;
	if (present && present->parts_n > 0) {
		int32_t replicas = min(meta_replication_factor(&present->parts[0]), control_placeable(x));

		merge_planned_settings(x, present, &plan);
		plan.replication_factor = (int16_t)max(plan.replication_factor, replicas);
		placed = plan;
		placed.num_partitions = -1;
		placed.replication_factor = -1;
		placed.assignments_n = plan.num_partitions;
		placed.assignments = control_alloc(x, (size_t)plan.num_partitions, sizeof *placed.assignments);
		for (int32_t p = 0; p < plan.num_partitions; p++)
			placed.assignments[p] = copy_assignment(x, &present->parts[p % present->parts_n], p);
	}
	control_create_topics(x, &(struct create_topics_request){ .topics = &placed, .topics_n = 1 }, ret);
	/* All brokers of a partition may be down, which is one reason to take a topic back. */
	if (ret->topics[0].error_code == KAFKA_INVALID_REPLICA_ASSIGNMENT)
		control_create_topics(x, &(struct create_topics_request){ .topics = &plan, .topics_n = 1 }, ret);
	x->final_name = STR("");
}

/* ---- the exchange ---- */

struct str control_find_exchange_obstacle(struct control *x, const struct meta_topic *restored)
{
	if (meta_restore_is_open(&x->m->restore))
		return STR("The metadata was restored, and not every broker has reported its replicas yet.");
	if (!control_is_downloaded(x, restored))
		return STR("The restored topic is not complete yet.");
	for (int32_t p = 0; p < restored->parts_n; p++)
		if (restored->parts[p].leader < 0)
			return control_num(x, "Partition ", p, " of the restored topic has no leader.", 0, "");
	return STR_NULL;
}

bool control_has_overtaken(const struct meta_topic *present, const struct meta_topic *restored)
{
	/* An earlier release may have created the restored topic, with less room than RESTORE_EPOCH_MARGIN. */
	if (!meta_origin_is_recorded(&restored->origin))
		return false;
	/* The exchange itself takes one more epoch. */
	return history_of_topic(present).last_epoch + 1 >= restored->origin.facts.first_epoch;
}

/* A new leader epoch makes clients ask for the metadata again. Without a leader, the election will bring one. */
static struct meta_part with_epoch(struct meta_part part, int32_t leader_epoch)
{
	if (part.leader < 0)
		return part;
	part.leader_epoch = leader_epoch;
	part.partition_epoch++;
	part.hands_over = false;
	return part;
}

/* The nodes are set and not made anew, so that their versions go on and refuse what was decided for the other topic. */
static void put_partition(struct control *x, const struct meta_topic *place, int32_t p, const struct meta_part *part)
{
	struct str path = control_path(x, "/topics", str_of(place->name), p);
	struct buf value;

	if (!part) {
		control_op(x, META_DELETE, path, NULL, place->parts[p].version);
		return;
	}
	buf_init(&value, NODE_BYTES);
	meta_put_part(&value, part);
	if (p < place->parts_n)
		control_op(x, META_SET, path, &value, place->parts[p].version);
	else
		control_op(x, META_CREATE, path, &value, -1);
}

void control_fence_appends(struct control *x, const struct meta_topic *present)
{
	control_check_topics(x);
	for (int32_t p = 0; p < present->parts_n; p++) {
		const struct meta_part part = with_epoch(present->parts[p], present->parts[p].leader_epoch + 1);

		put_partition(x, present, p, &part);
	}
}

/* kept_epoch: no partition of the kept topic gets a higher leader epoch. */
static void exchange_partition(struct control *x, const struct meta_topic *present, const struct meta_topic *restored,
			       int32_t p, int32_t kept_epoch)
{
	struct meta_part kept = { .leader_epoch = -1 };

	if (p < present->parts_n)
		kept = with_epoch(present->parts[p], present->parts[p].leader_epoch + 1);
	put_partition(x, restored, p, p < present->parts_n ? &kept : NULL);
	if (p >= restored->parts_n) {
		put_partition(x, present, p, NULL);
		return;
	}
	/*
	 * Clients ignore an epoch below one that they have seen, and requests by name tell the two apart by it. Removed
	 * partitions count too, because one that is added again takes its epoch from those that stay.
	 */
	const struct meta_part *own = &restored->parts[p];
	struct meta_part successor = with_epoch(*own, max(own->leader_epoch, kept_epoch) + 1);

	/* The present partition may be offline or removed, and not have reached the floor of an earlier recovery. */
	successor.offset_floor = max(successor.offset_floor, meta_offset_floor(present, p));
	put_partition(x, present, p, &successor);
}

static struct own_settings copy_settings(struct control *x, const struct meta_topic *t)
{
	const struct meta_conf *own = meta_conf(x->m, "topics", str_of(t->name));
	struct own_settings copy = { .pairs = own ? own->kv_n : 0 };

	copy.kv = control_alloc(x, 2 * (size_t)copy.pairs, sizeof *copy.kv);
	for (size_t i = 0; i < 2 * (size_t)copy.pairs; i++)
		copy.kv[i] = str_of(own->kv[i]);
	return copy;
}

static void exchange_settings(struct control *x, const struct meta_topic *present, const struct meta_topic *restored)
{
	const struct own_settings kept = copy_settings(x, present);
	struct own_settings successor = { NULL, 0 };

	successor.kv = control_renew_pause(x, restored, &successor.pairs);
	if (!successor.kv)
		successor = copy_settings(x, restored);
	/* The present topic's settings may have changed during the download. */
	successor = rollback_merge_settings(x, present, successor);
	control_put_conf(x, "topics", str_of(restored->name), kept.kv, kept.pairs);
	control_put_conf(x, "topics", str_of(present->name), successor.kv, successor.pairs);
}

static void move_topic(struct control *x, const struct meta_topic *t, const struct meta_topic *place,
		       const struct meta_origin *origin, struct topic_mirror mirror)
{
	struct str name = str_of(place->name);
	struct buf value;

	meta_put_mirror_topic(&value, &t->id, t->parts_n, meta_topic_directory(t), origin, mirror);
	control_op(x, META_SET, control_path(x, "/topics", name, -1), &value, place->version);
	if (!meta_tier_topic(x->m, &t->id))
		return;
	buf_init(&value, NODE_BYTES);
	meta_put_tier_topic(&value, name);
	control_op(x, META_SET, meta_tier_path(&t->id, -1, control_alloc(x, META_PATH_MAX, 1)), &value, -1);
}

void control_exchange_topics(struct control *x, const struct restore_operation *op, const struct meta_topic *present,
			     const struct meta_topic *restored)
{
	const struct meta_origin origin = meta_complete_origin(x->m, restored, present, op, x->now_ms, x->arena);
	struct meta_origin kept = { .ends = { NULL, 0 } };
	int32_t kept_epoch = history_of_topic(present).last_epoch + 1;

	/* A restore that began below feature level 9 has recorded no origin. */
	if (meta_origin_is_recorded(&origin)) {
		kept.facts.exchanged_ms = x->now_ms;
		kept.facts.first_epoch = present->origin.facts.first_epoch;
		kept.facts.is_created = present->origin.facts.is_created;
		kept.earlier_gaps = meta_pack_kept_gaps(x->m, present, x->arena);
	}
	/* BACKUP-16: no client has written to the successor, and the present topic keeps files of its own. */
	must(topic_is_restoring(restored->mirror));
	must(strcmp(meta_topic_directory(present), meta_topic_directory(restored)) != 0);
	control_touch_topics(x);
	histories_end(x, &present, 1);
	move_topic(x, present, restored, &kept, present->mirror);
	move_topic(x, restored, present, &origin, (struct topic_mirror){ MIRROR_TOPIC_NONE, { NULL, 0 } });
	for (int32_t p = 0; p < max(present->parts_n, restored->parts_n); p++)
		exchange_partition(x, present, restored, p, kept_epoch);
	exchange_settings(x, present, restored);
}
