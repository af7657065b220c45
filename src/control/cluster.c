/* cluster.c - see cluster.h. */
#include "control/cluster.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/mem.h"
#include "base/str.h"
#include "control/record.h"
#include "control/store.h"

#define VERSION_CHARS 13

static const char *const kind_names[] = { [NODE_QUORUM] = "quorum", [NODE_BROKER] = "broker" };

struct cluster *cluster_load(struct control *control, json_t *record)
{
	struct cluster *cluster = mem_alloc(sizeof *cluster);
	json_t *nodes = record_get(record, "nodes");
	struct node **tail = &cluster->nodes;

	*cluster = (struct cluster){
		.next = control->clusters, .control = control, .record = record, .id = record_text(record, "id"),
		.name = record_text(record, "name"), .arn = record_text(record, "arn"),
	};
	control->clusters = cluster;
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		struct node *node = mem_alloc(sizeof *node);

		node->cluster = cluster;
		node->record = json_array_get(nodes, i);
		node->kind = strcmp(record_text(node->record, "kind"), "broker") == 0 ? NODE_BROKER : NODE_QUORUM;
		node->id = (int)record_int(node->record, "id");
		snprintf(node->name, sizeof node->name, "%s-%d", kind_names[node->kind], node->id);
		*tail = node;
		tail = &node->next;
	}
	return cluster;
}

static void add_node_records(json_t *nodes, enum node_kind kind, int64_t count, const json_t *zones)
{
	for (int i = 0; i < count; i++) {
		json_t *zone = json_array_get(zones, (size_t)i % json_array_size(zones));

		json_array_append_new(nodes, json_pack("{s:s, s:i, s:O, s:o}", "kind", kind_names[kind], "id", i + 1,
						       "zone", zone, "addedTime", record_now()));
	}
}

struct cluster *cluster_create(struct control *control, const char *name, json_t *spec, json_t *tags)
{
	const json_t *zones = record_get(spec, "brokerNodeGroupInfo.clientSubnets");
	char id[RECORD_UUID_BYTES], kafka_id[UUID_TEXT + 1], version[VERSION_CHARS + 2] = "K";
	json_t *nodes = json_array();
	struct uuid random_id;

	record_uuid(id);
	record_random_text(version + 1, VERSION_CHARS);
	os_random(&random_id, sizeof random_id);
	random_id.b[0] &= 0x7f;		/* as in Kafka, the text never begins with '-' */
	uuid_text(&random_id, kafka_id);
	add_node_records(nodes, NODE_QUORUM, CLUSTER_QUORUM_NODES, zones);
	add_node_records(nodes, NODE_BROKER, record_int(spec, "numberOfBrokerNodes"), zones);
	json_t *arn = json_sprintf("arn:aws:kafka:%s:%s:cluster/%s/%s-1", control->region, control->account_id, name,
				   id);
	json_t *record = json_pack("{s:s, s:s, s:o, s:o, s:s, s:o, s:s, s:O, s:s, s:o}", "id", id, "name", name,
				   "arn", arn, "creationTime", record_now(), "currentVersion", version,
				   "tags", tags ? json_incref(tags) : json_object(), "state", "CREATING", "spec", spec,
				   "kafkaClusterId", kafka_id, "nodes", nodes);

	must(record != NULL);
	store_put(control->store, STORE_CLUSTERS, id, record);
	json_decref(record);
	return cluster_load(control, record);
}

void cluster_forget(struct cluster *cluster)
{
	struct cluster **link = &cluster->control->clusters;

	must(!cluster->operations);
	must(!cluster->monitor);
	while (*link != cluster)
		link = &(*link)->next;
	*link = cluster->next;
	for (struct node *node = cluster->nodes, *next; node; node = next) {
		next = node->next;
		mem_free(node);
	}
	store_delete(cluster->control->store, STORE_CLUSTERS, cluster->id);
	mem_free(cluster);
}

void cluster_save(struct cluster *cluster)
{
	store_put(cluster->control->store, STORE_CLUSTERS, cluster->id, cluster->record);
}

struct cluster *cluster_find(const struct control *control, const char *key, const char *value)
{
	struct cluster *cluster = control->clusters;

	while (cluster && strcmp(record_text(cluster->record, key), value) != 0)
		cluster = cluster->next;
	return cluster;
}

struct node *cluster_find_node(const struct cluster *cluster, enum node_kind kind, int id)
{
	struct node *node = cluster->nodes;

	while (node && (node->kind != kind || node->id != id))
		node = node->next;
	return node;
}

bool cluster_is_in_state(const struct cluster *cluster, const char *state)
{
	return strcmp(record_text(cluster->record, "state"), state) == 0;
}

void cluster_set_state(struct cluster *cluster, const char *state, const char *code, const char *message)
{
	json_object_set_new(cluster->record, "state", json_string(state));
	json_object_del(cluster->record, "stateInfo");
	if (code)
		json_object_set_new(cluster->record, "stateInfo",
				    json_pack("{s:s, s:o}", "code", code, "message", record_string(message)));
	cluster_save(cluster);
}

bool cluster_is_allocated(const struct cluster *cluster)
{
	return record_get(cluster->record, "portOffset") != NULL;
}

const char *node_address(const struct node *node, enum node_port port, char ret[CLUSTER_ADDRESS_BYTES])
{
	snprintf(ret, CLUSTER_ADDRESS_BYTES, "%s:%d", record_text(node->record, "address"),
		 (int)port + (int)record_int(node->cluster->record, "portOffset"));
	return ret;
}

static bool is_first_in_zone(const struct node *node)
{
	for (const struct node *other = node->cluster->nodes; other != node; other = other->next)
		if (other->kind == node->kind &&
		    json_equal(record_get(other->record, "zone"), record_get(node->record, "zone")))
			return false;
	return true;
}

json_t *cluster_connect_string(const struct cluster *cluster, enum node_kind kind, enum node_port port)
{
	char address[CLUSTER_ADDRESS_BYTES];
	struct buf text;

	buf_init(&text, (size_t)CLUSTER_BROKERS_MAX * CLUSTER_ADDRESS_BYTES);
	for (const struct node *node = cluster->nodes; node; node = node->next) {
		if (node->kind != kind || (kind == NODE_BROKER && !is_first_in_zone(node)))
			continue;
		if (text.len > 0)
			buf_u8(&text, ',');
		node_address(node, port, address);
		buf_put(&text, address, strlen(address));
	}
	json_t *string = json_stringn((const char *)text.p, text.len);

	buf_release(&text);
	return string;
}
