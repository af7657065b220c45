/* placement.c - see placement.h. */
#include "control/operations/machines/placement.h"

#include <stdio.h>
#include <string.h>

/* Bit 0 stands for any broker that is not managed. */
static uint64_t id_bit(int32_t id)
{
	return id > 0 && id <= CLUSTER_BROKERS_MAX ? UINT64_C(1) << id : 1;
}

static uint64_t id_bits(const struct meta_ids *ids)
{
	uint64_t bits = 0;

	for (int32_t i = 0; i < ids->n; i++)
		bits |= id_bit(ids->v[i]);
	return bits;
}

uint64_t placement_find_peers(const struct node *node, const struct meta *meta)
{
	uint64_t peers = 0;

	/* Without topics, any two brokers may come to share a partition. */
	if (node->kind == NODE_QUORUM || meta->topics_n == 0)
		return ~id_bit(node->id);
	for (uint32_t t = 0; t < meta->topics_n; t++)
		for (int32_t p = 0; p < meta->topics[t]->parts_n; p++)
			if (meta_ids_has(&meta->topics[t]->parts[p].replicas, node->id))
				peers |= id_bits(&meta->topics[t]->parts[p].replicas);
	return peers & ~id_bit(node->id);
}

/* The other nodes of its kind on its machine. */
static uint64_t find_neighbours(const struct node *node)
{
	uint64_t neighbours = 0;

	for (const struct node *other = node->cluster->nodes; other; other = other->next)
		if (other->kind == node->kind && json_equal(node_json_machine(node), node_json_machine(other)))
			neighbours |= id_bit(other->id);
	return neighbours & ~id_bit(node->id);
}

/* A partition that cannot spare a single replica is reported as such, wherever its replicas are. */
static bool describe_partition_at_risk(const struct node *node, const struct meta *meta, uint64_t neighbours, char *ret)
{
	for (uint32_t t = 0; t < meta->topics_n; t++) {
		for (int32_t p = 0; p < meta->topics[t]->parts_n; p++) {
			const struct meta_part *part = &meta->topics[t]->parts[p];
			uint64_t beside = id_bits(&part->isr) & neighbours;

			if (beside == 0 || !meta_ids_has(&part->isr, node->id))
				continue;
			int left = part->isr.n - 1 - __builtin_popcountll(beside);

			if (left > 0 && left >= part->min_isr)
				continue;
			snprintf(ret, CONTROL_WHY_BYTES,
				 "%.128s runs %s and broker-%d, and %.250s-%d has too few in-sync replicas without "
				 "them",
				 node_get_machine(node), node->name, __builtin_ctzll(beside), meta->topics[t]->name, p);
			return true;
		}
	}
	return false;
}

bool placement_describe_shared_machine(const struct node *node, const struct meta *meta, char *ret)
{
	uint64_t neighbours = node_json_machine(node) ? find_neighbours(node) : 0;

	if (neighbours == 0)
		return false;
	if (node->kind == NODE_BROKER)
		return describe_partition_at_risk(node, meta, neighbours, ret);
	snprintf(ret, CONTROL_WHY_BYTES, "%.128s runs %s and quorum-%d, a majority of the quorum",
		 node_get_machine(node), node->name, __builtin_ctzll(neighbours));
	return true;
}

bool placement_describe_fatal_machine(const struct cluster *cluster, const struct meta *meta, char *ret)
{
	for (const struct node *node = cluster->nodes; node; node = node->next)
		if (placement_describe_shared_machine(node, meta, ret))
			return true;
	return false;
}
