/* pod_template.h - the pod of a node: its arguments, resources, volumes and placement. Nothing here has an effect. */
#ifndef CONTROL_KUBERNETES_POD_TEMPLATE_H
#define CONTROL_KUBERNETES_POD_TEMPLATE_H

#include "control/kubernetes/manifests.h"

#define LABEL_ROLE "moldau/role"	/* "broker" or "quorum" */

/* The keys of the node's Secret. */
extern const char *const pod_certificate_files[CERTIFICATE_N];

/* A new PodSpec. */
json_t *pod_template_spec(const struct kubernetes_options *options, const struct node *node);
/* Changes a finished spec so that the pod runs in a zone that is not one of its cluster's (zones.c). */
void pod_template_require_other_zone(const struct kubernetes_options *options, const struct node *node, json_t *spec);

/*
 * Beside the certificates of a quorum node whose cluster has been created. Kubernetes restarts containers by itself,
 * also on volumes that have come back empty, and three such nodes would otherwise found a new cluster.
 */
#define POD_FOUNDED_FILE "founded"

static inline bool pod_is_founded(const struct node *node)
{
	return node->kind == NODE_QUORUM && cluster_is_in_state(node->cluster, "ACTIVE");
}

#define POD_CHANNEL_PATH "/etc/moldau/channel"	/* where the files of a channel's Secret are */

/* A new object: the spec of the pod of a channel, which serves its status at PORT_METRICS. */
json_t *pod_template_channel_spec(const struct kubernetes_options *options, const struct managed_channel *channel);

/* Turns the spec of the node's pod into that of its placeholder; see manifest_placeholder(). */
void pod_template_make_placeholder(const struct node *node, int64_t volume, const json_t *peers, const json_t *machines,
				   json_t *spec);
/* Makes the pod's first container only sleep. */
void pod_template_make_idle(json_t *spec);
/* Makes a placeholder fit on this machine, and only there, beside the pod that it was copied from. */
void pod_template_pin_placeholder(const char *machine, json_t *spec);
/* Makes the pod a dry run (machines/store_placeholder.c) that avoids the machines with these names. */
void pod_template_make_dry_run(const json_t *machines, json_t *spec);
/* Whether a dry run would show that a pod with this spec has a place. */
bool pod_template_allows_dry_run(const json_t *spec);

#endif
