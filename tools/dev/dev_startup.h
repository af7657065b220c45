/*
 * dev_startup.h - waits until the one broker of `moldau dev` serves clients, and creates its initial topics. If
 * the container has a quorum node, it first waits until that node votes.
 *
 * It connects to the inter-broker listener. If the broker is secured, it logs in with the broker key from the quorum,
 * so that it needs no user and no ACL.
 *
 *   read the broker key (if secured) -> DescribeCluster, until the broker is listed -> CreateTopics -> done
 */
#ifndef TOOLS_DEV_STARTUP_H
#define TOOLS_DEV_STARTUP_H

#include "dev_launcher.h"
#include "tools/container/variables/variables.h"

struct dev_startup;
struct net_tls;

struct dev_startup_options {
	const char *quorum_addresses;		/* HOST:PORT,...; borrowed */
	const char *own_quorum_node;		/* its address; borrowed. NULL: there is none to wait for */
	bool is_only_node;			/* it was started without peers */
	char broker_host[MEMBERSHIP_HOST_BYTES];
	int broker_port;			/* 0: there is no broker */
	struct net_tls *quorum_tls, *broker_tls;	/* NULL: none */
	int32_t broker_id;			/* -1: it is the only one */
	int brokers_n;			/* that must be listed at least */
	bool is_secured;
	const struct initial_topic *topics;	/* borrowed */
	uint32_t topics_n;
};

/* It lives as long as the launcher. */
struct dev_startup *dev_startup_new(struct dev_launcher *launcher, const struct dev_startup_options *options);
/*
 * Takes the next step without blocking, and returns whether all are done. A refused topic stops the launcher, and so
 * does an only node whose data is that of a larger quorum.
 */
bool dev_startup_poll(struct dev_startup *startup);
/* Once all steps are done: the key with which it has logged in, or NULL if the broker is not secured. */
const uint8_t *dev_startup_broker_key(const struct dev_startup *startup);

#endif
