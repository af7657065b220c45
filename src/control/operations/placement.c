/* placement.c - see placement.h. */
#include "control/operations/placement.h"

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

/* The nodes of its kind that follow it and are on its machine. */
static uint64_t find_later_neighbours(const struct node *node)
{
	uint64_t neighbours = 0;

	for (const struct node *other = node->next; other && other->kind == node->kind; other = other->next)
		if (json_equal(node_json_machine(node), node_json_machine(other)))
			neighbours |= id_bit(other->id);
	return neighbours;
}

/* A single replica in sync is reported as such, wherever it is. */
static bool describe_partition_within(const struct meta *meta, uint64_t brokers, const char *machine, char *ret)
{
	for (uint32_t t = 0; t < meta->topics_n; t++) {
		for (int32_t p = 0; p < meta->topics[t]->parts_n; p++) {
			const struct meta_ids *isr = &meta->topics[t]->parts[p].isr;

			if (isr->n < 2 || (id_bits(isr) & ~brokers))
				continue;
			snprintf(ret, CONTROL_WHY_BYTES,
				 "%.128s has broker-%d and broker-%d, and all in-sync replicas of %.250s-%d", machine,
				 isr->v[0], isr->v[1], meta->topics[t]->name, p);
			return true;
		}
	}
	return false;
}

bool placement_describe_fatal_machine(const struct cluster *cluster, const struct meta *meta, char *ret)
{
	for (const struct node *node = cluster->nodes; node; node = node->next) {
		uint64_t neighbours = node_json_machine(node) ? find_later_neighbours(node) : 0;

		if (neighbours == 0)
			continue;
		if (node->kind == NODE_QUORUM) {
			snprintf(ret, CONTROL_WHY_BYTES, "%.128s has %s and quorum-%d, a majority of the quorum",
				 node_get_machine(node), node->name, __builtin_ctzll(neighbours));
			return true;
		}
		if (describe_partition_within(meta, neighbours | id_bit(node->id), node_get_machine(node), ret))
			return true;
	}
	return false;
}
