/*
 * local_address.c - loopback addresses for the nodes of the local launcher.
 *
 * A cluster gets a block 127.X.Y.0/24: broker n is .n and quorum node n is .200 + n. The block is random, because
 * installations on one machine do not know of each other, and the addresses of a stopped cluster look free.
 */
#include "control/launcher/local_in.h"

#include <stdio.h>
#include <string.h>

#include "control/listeners.h"
#include "control/store/records.h"
#include "control/settings.h"
#include "os/net/listen_os.h"

#define QUORUM_HOST_BASE 200
#define ATTEMPTS 40
#define ATTEMPTS_PER_OFFSET 10
/* A Kafka or ZooKeeper that listens on all addresses of the machine takes its port in every block. */
#define PORT_OFFSET_STEP 10000

static int check_port(const struct node *node, enum node_port port, char *why)
{
	char address[CLUSTER_ADDRESS_BYTES];

	return net_os_check_free(node_listen_address(node, port, address), why, CONTROL_WHY_BYTES);
}

bool local_is_port_free(struct launcher *l, int port)
{
	char address[16], why[CONTROL_WHY_BYTES];

	(void)l;
	snprintf(address, sizeof address, ":%d", port);
	return net_os_check_free(address, why, sizeof why) == OK;
}

int local_check_ports(const struct node *node, char *why)
{
	bool is_broker = node->kind == NODE_BROKER;
	int err = check_port(node, is_broker ? PORT_METRICS : PORT_QUORUM, why);

	if (err == OK && (!is_broker || settings_has_open_monitoring(node->cluster)))
		err = check_port(node, is_broker ? PORT_OPEN_MONITORING : PORT_QUORUM_PEER, why);
	for (enum listener_kind which = 0; err == OK && which < LISTENER_N; which++)
		if (listener_types[which].kind == node->kind &&
		    listeners_is_open(cluster_get_spec(node->cluster), which))
			err = check_port(node, listener_types[which].port, why);
	return err;
}

static bool is_block_taken(const struct cluster *cluster, const char *block)
{
	for (const struct cluster *other = cluster->control->clusters; other; other = other->next)
		if (other != cluster &&
		    strncmp(node_get_address(other->nodes), block, strlen(block)) == 0)
			return true;
	return false;
}

static int assign_block(struct cluster *cluster, const char *block, char *why)
{
	int err = OK;

	for (struct node *node = cluster->nodes; node && err == OK; node = node->next) {
		int host = node->id + (node->kind == NODE_QUORUM ? QUORUM_HOST_BASE : 0);

		node_put_address(node, json_sprintf("%s%d", block, host));
		err = local_check_ports(node, why);
	}
	return err;
}

int local_allocate_addresses(struct cluster *cluster, char *why)
{
	snprintf(why, CONTROL_WHY_BYTES, "no block of loopback addresses is free");
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		int offset = attempt / ATTEMPTS_PER_OFFSET * PORT_OFFSET_STEP;
		uint8_t random[2];
		char block[16];

		os_random(random, sizeof random);
		snprintf(block, sizeof block, "127.%d.%d.", 1 + random[0] % 254, random[1]);
		cluster_put_port_offset(cluster, json_integer(offset));
		if (!is_block_taken(cluster, block) && assign_block(cluster, block, why) == OK)
			return OK;
	}
	cluster_drop_port_offset(cluster);
	for (struct node *node = cluster->nodes; node; node = node->next)
		node_drop_address(node);
	return E_LIMIT;
}

int local_allocate_node(struct launcher *l, struct node *node, char *why)
{
	const char *other = node_get_address(node->cluster->nodes);
	char pid_file[LOCAL_PATH_BYTES];
	struct spawn process;

	node_put_address(node,
			 json_sprintf("%.*s.%d", (int)(strrchr(other, '.') - other), other, node->id));
	spawn_find(&process, local_node_path(l, node, "run", ".pid", pid_file));	/* an older store may lack it */
	bool runs = process.pid != 0;

	spawn_release(&process);
	return runs ? OK : local_check_ports(node, why);
}
