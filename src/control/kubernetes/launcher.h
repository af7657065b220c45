/*
 * launcher.h - the launcher that runs each node as a pod in one Kubernetes namespace. See docs/kubernetes.md.
 *
 * manifests.h lists the objects. It adds these members to the record of a node:
 *   volume            the number of its current claim
 *   publicAddresses   "host:port" by public port number, and publicHost, once its public Service has an address
 */
#ifndef CONTROL_KUBERNETES_LAUNCHER_H
#define CONTROL_KUBERNETES_LAUNCHER_H

#include "control/launcher/launcher.h"
#include "os/loop_os.h"

struct kubernetes_options {		/* the members must outlive the launcher */
	const char *kubeconfig;		/* absolute; NULL: the pod's service account */
	const char *namespace;		/* NULL: that of the kubeconfig or the service account */
	const char *installation, *image;
	const char *storage_class;	/* NULL: the default class */
	const char *zone_label;		/* NULL: pods run in any zone */
	bool request_resources;
	json_t *pod_spec;		/* merged into each pod's spec; may be NULL */
	const char *public_service;	/* "LoadBalancer" or "NodePort" */
	const char *public_host;	/* for NodePort */
	json_t *public_annotations;	/* may be NULL */
};

/* NULL: why has the reason. The launcher may be used once kubernetes_launcher_is_ready(). */
struct launcher *kubernetes_launcher_open(struct loop_os *loop, const struct kubernetes_options *options, char *why);
bool kubernetes_launcher_is_ready(const struct launcher *l);
/* Keeps this object of strings, which it takes over, in the Secret INSTALLATION-credentials. */
void kubernetes_launcher_publish(struct launcher *l, json_t *credentials);

#endif
