/* pod_template.h - the pod of a node: its arguments, resources, volumes and placement. Nothing here has an effect. */
#ifndef CONTROL_KUBERNETES_POD_TEMPLATE_H
#define CONTROL_KUBERNETES_POD_TEMPLATE_H

#include "control/kubernetes/manifests.h"

#define LABEL_ROLE "moldau/role"	/* "broker" or "quorum" */

/* The keys of the node's Secret. */
extern const char *const pod_certificate_files[CERTIFICATE_N];

/* A new PodSpec. */
json_t *pod_template_spec(const struct kubernetes_options *options, const struct node *node);

#endif
