/* catch_up.c - see catch_up.h. */
#include "control/operations/catch_up.h"

#include <stdio.h>
#include <string.h>

#include "control/configuration_layer.h"
#include "control/launcher/launcher.h"
#include "control/listeners.h"
#include "control/monitor.h"
#include "control/operations/security_record.h"
#include "control/operations/update.h"
#include "control/published.h"
#include "control/store/records.h"
#include "control/tiered_storage.h"
#include "os/log_os.h"

static void log_change(const struct cluster *cluster, const char *what)
{
	char detail[CONTROL_WHY_BYTES];

	snprintf(detail, sizeof detail, "cluster=%s: %s", cluster->name, what);
	log_os("control", LOG_OS_WARN, "the state was older than a cluster, and is brought up to date", detail,
	       "Make a new backup.");
}

/* Takes over the value. An update that has begun meanwhile keeps it too. */
static void set_in_specs(struct cluster *cluster, const char *member, json_t *value)
{
	struct operation *update = update_find_running(cluster);

	json_object_set(cluster_get_spec(cluster), member, value);
	cluster_save(cluster);
	if (update) {
		json_object_set(operation_get_spec_before(update), member, value);
		json_object_set(operation_get_spec_after(update), member, value);
		operation_save(update);
	}
	json_decref(value);
}

static void catch_up_tiering(struct cluster *cluster, const struct meta *meta)
{
	if (!meta->uses_tiering || tiered_storage_is_used(cluster) || !cluster->control->tiered_storage)
		return;
	set_in_specs(cluster, "storageMode", json_string("TIERED"));
	tiered_storage_assign(cluster);
	log_change(cluster, "it uses tiered storage");
}

static void adopt_published_ports(struct node *node, const struct meta_broker *broker)
{
	for (enum listener_kind which = 0; which < LISTENER_REPLICATION; which++)
		for (int i = 0; broker && i < broker->ep_n; i++)
			if (node_port_is_for_private_clients(listener_types[which].port) &&
			    strcmp(broker->ep[i].listener, listener_types[which].name) == 0)
				published_adopt_port(node, listener_types[which].port, broker->ep[i].port);
}

/* The listeners that the state did not know keep the ports at which clients reach them. */
static void catch_up_published_ports(struct cluster *cluster, const struct meta *meta)
{
	char why[CONTROL_WHY_BYTES];

	for (struct node *node = cluster->nodes; node; node = node->next)
		if (node->kind == NODE_BROKER)
			adopt_published_ports(node, meta_broker(meta, node->id));
	cluster_save(cluster);
	json_t *published = published_plan(cluster->control, cluster_get_published(cluster), cluster_get_spec(cluster),
					   cluster_count_brokers(cluster), why);

	if (published)
		published_apply(cluster, published);
	else
		log_os("control", LOG_OS_WARN, "a listener that the state did not know has no port", why, NULL);
}

static void catch_up_security(struct cluster *cluster, const struct meta *meta, json_t *update)
{
	if (security_record_adopt(cluster, meta, update)) {
		if (cluster_get_published(cluster))
			catch_up_published_ports(cluster, meta);
		log_change(cluster, "its security settings differ, and are kept");
	}
	security_record_update(cluster, meta);
}

/* An update that has begun before this broker was known would otherwise complete without it. */
static void include_in_update(struct node *node)
{
	struct operation *update = update_find_running(node->cluster);

	if (!update || update_is_reverted(update))
		return;
	if (!update_changes_settings(update) && update->type != &operation_upgrade_software)
		return;
	update_add_restart(update, node);
	if (!operation_get_spec_after(update))	/* the others are stale already */
		node_mark_stale(node, true);
}

/* meta is NULL unless the cluster is published. */
static bool adopt_broker(struct cluster *cluster, const struct meta *meta, char *why)
{
	struct launcher *launcher = cluster->control->launcher;
	struct node *node = cluster_add_broker(cluster);
	json_t *published = NULL;

	if (meta) {
		adopt_published_ports(node, meta_broker(meta, node->id));
		published = published_plan(cluster->control, cluster_get_published(cluster),
					   cluster_get_spec(cluster), node->id, why);
	}
	if (published)
		published_apply(cluster, published);
	if ((meta && !published) || launcher->calls->allocate_node(launcher, node, why) != OK) {
		cluster_remove_node(node);
		return false;
	}
	node_mark_volume_served(node, true);
	/* Its pod may have a change that was still being tried, so that pod is repeated only once it has served. */
	node_put_served_pod(node, json_string("unknown"));
	monitor_add_node(node);
	include_in_update(node);
	set_in_specs(cluster, "numberOfBrokerNodes", json_integer(node->id));
	snprintf(why, CONTROL_WHY_BYTES, "it also includes %s", node->name);
	log_change(cluster, why);
	return true;
}

/* A broker's record is durable before its volume is created, and stays until that is deleted. */
static void catch_up_brokers(struct cluster *cluster, const struct meta *meta)
{
	struct launcher *launcher = cluster->control->launcher;
	bool is_published = cluster_get_published(cluster) != NULL;
	char why[CONTROL_WHY_BYTES];

	if (cluster->knows_its_brokers)
		return;
	int highest = launcher->calls->find_highest_broker(launcher, cluster);

	if (highest > cluster_count_brokers(cluster) && is_published && !meta)
		return;
	cluster->knows_its_brokers = true;
	while (cluster_count_brokers(cluster) < highest && highest <= CLUSTER_BROKERS_MAX)
		if (!adopt_broker(cluster, is_published ? meta : NULL, why)) {
			log_os("control", LOG_OS_WARN, "a broker that the state does not know stays unmanaged", why,
			       "Remove the cause, and restart the control plane.");
			return;
		}
}

void catch_up_record(struct cluster *cluster)
{
	if (!cluster->monitor || !cluster_is_in_state(cluster, "ACTIVE"))
		return;
	const struct meta *meta = monitor_metadata(cluster);
	const struct operation *update = update_find_running(cluster);

	if (meta)
		catch_up_security(cluster, meta, update ? update->record : NULL);
	catch_up_brokers(cluster, meta);
	if (!meta)
		return;
	catch_up_tiering(cluster, meta);
	if (configuration_layer_adopt(cluster, meta, update ? update->record : NULL))
		log_change(cluster, "its settings differ from its configuration, and are kept");
}
