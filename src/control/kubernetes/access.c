/* access.c - how a node on Kubernetes is reached: its Services, its outer addresses and its certificates. */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/kubernetes/pod_template.h"
#include "control/listeners.h"
#include "control/store/record.h"

static bool uses_node_ports(const struct kubernetes_options *options)
{
	return strcmp(options->public_service, "NodePort") == 0;
}

static json_t *find_service(struct kubernetes_launcher *k, const struct node *node, enum service_kind kind)
{
	char name[MANIFEST_NAME_BYTES];

	return kube_find(&k->objects, KUBE_SERVICE, manifest_service_name(node, kind, name));
}

/* Nothing waits for its load balancer to be released. */
static void delete_service(struct kubernetes_launcher *k, const struct node *node, enum service_kind kind)
{
	char name[MANIFEST_NAME_BYTES], why[CONTROL_WHY_BYTES];

	kube_delete(&k->objects, KUBE_SERVICE, manifest_service_name(node, kind, name), KUBE_DEFAULT_GRACE, why);
}

/* Sets publicHost or privateHost, once the Service can be reached. */
static int record_host(struct kubernetes_launcher *k, struct node *node, enum service_kind kind, char *why)
{
	bool is_public = kind == SERVICE_PUBLIC;
	const json_t *service = find_service(k, node, kind);
	const json_t *ingress = json_array_get(record_get(service, "status.loadBalancer.ingress"), 0);
	const char *address = is_public && uses_node_ports(&k->options) ? k->options.public_host :
			      record_text(ingress, record_get(ingress, "hostname") ? "hostname" : "ip");

	if (!address[0]) {
		snprintf(why, CONTROL_WHY_BYTES, "Service %s has no load balancer yet",
			 record_text(service, "metadata.name"));
		return E_AGAIN;
	}
	json_t *host = manifest_hostname(is_public ? &k->options.public_access : &k->options.private_access, node);

	if (!host)
		host = json_string(address);
	if (!json_equal(host, is_public ? node_json_public_host(node) : node_json_private_host(node))) {
		if (is_public)
			node_put_public_host(node, json_incref(host));
		else
			node_put_private_host(node, json_incref(host));
		cluster_save(node->cluster);
	}
	json_decref(host);
	return OK;
}

/* Once private access is turned off, the Service stays as it is for as long as the broker advertises it. */
static int ensure_private_access(struct kubernetes_launcher *k, struct node *node, bool may_move, char *why)
{
	bool is_offered = json_array_size(k->options.private_access.source_ranges) > 0;

	if (may_move && !is_offered && node_drop_private_host(node) == 0)
		cluster_save(node->cluster);
	if (!is_offered && !node_json_private_host(node))
		delete_service(k, node, SERVICE_PRIVATE);
	if (!is_offered || (!may_move && !node_json_private_host(node)))
		return OK;
	int err = kube_ensure(&k->objects, KUBE_SERVICE, manifest_service(&k->options, node, SERVICE_PRIVATE), why);

	return err == OK && may_move ? record_host(k, node, SERVICE_PRIVATE, why) : err;
}

static int ensure_public_addresses(struct kubernetes_launcher *k, struct node *node, bool may_move, char *why)
{
	int err = kube_ensure(&k->objects, KUBE_SERVICE, manifest_service(&k->options, node, SERVICE_PUBLIC), why);

	if (err != OK || (!may_move && node_get_public_addresses(node)))
		return err;
	err = record_host(k, node, SERVICE_PUBLIC, why);
	if (err != OK)
		return err;
	const json_t *ports = record_get(find_service(k, node, SERVICE_PUBLIC), "spec.ports");
	const char *host = node_get_public_host(node);
	const char *member = uses_node_ports(&k->options) ? "nodePort" : "port";
	char key[16];
	json_t *addresses = json_object();

	for (size_t i = 0; i < json_array_size(ports); i++) {
		snprintf(key, sizeof key, "%d", (int)record_int(json_array_get(ports, i), "port"));
		json_object_set_new(addresses, key, json_sprintf(strchr(host, ':') ? "[%s]:%d" : "%s:%d", host,
								 (int)record_int(json_array_get(ports, i), member)));
	}
	if (!json_equal(addresses, node_get_public_addresses(node))) {
		node_put_public_addresses(node, json_incref(addresses));
		cluster_save(node->cluster);
	}
	json_decref(addresses);
	return OK;
}

/* The Service goes once the node no longer advertises it. */
static void remove_public_addresses(struct kubernetes_launcher *k, struct node *node)
{
	if (node_get_stale(node))
		return;
	delete_service(k, node, SERVICE_PUBLIC);
	if (node_drop_public_addresses(node) == 0) {
		node_drop_public_host(node);
		cluster_save(node->cluster);
	}
}

/* The kubelet updates the files of a running pod, and the image's entry point then sends the daemon SIGHUP. */
int kubernetes_renew_certificates(struct launcher *l, struct node *node, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	struct kubernetes_node *state = node->launcher_data;
	char name[MANIFEST_NAME_BYTES], hosts[3 * CLUSTER_ADDRESS_BYTES], *pem[CERTIFICATE_N];
	const json_t *secret = kube_find(&k->objects, KUBE_SECRET, manifest_name(node, "", name));

	snprintf(hosts, sizeof hosts, "%s %s%s%s", node_get_address(node),
		 node_get_public_host(node), node_json_private_host(node) ? " " : "",
		 node_get_private_host(node));
	const json_t *latest = state->certificates ? state->certificates : secret;

	if (strcmp(record_text(latest, "metadata.annotations." ANNOTATION_HOSTS), hosts) != 0 ||
	    (pod_is_founded(node) && !record_get(latest, "data." POD_FOUNDED_FILE)) ||
	    (!state->certificates && certificates_are_due(node))) {
		for (enum node_certificate which = 0; which < CERTIFICATE_N; which++)
			pem[which] = certificates_issue(node, which);
		json_decref(state->certificates);
		state->certificates = manifest_certificates(&k->options, node, pem, hosts);
		for (enum node_certificate which = 0; which < CERTIFICATE_N; which++)
			mem_free(pem[which]);
	}
	if (!state->certificates)
		return OK;
	int err = kube_ensure(&k->objects, KUBE_SECRET, json_incref(state->certificates), why);

	if (err != OK)
		return err;
	certificates_note_issued(node);
	json_decref(state->certificates);
	state->certificates = NULL;
	return OK;
}

int kubernetes_ensure_access(struct launcher *l, struct node *node, bool may_move, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	int err = kube_ensure(&k->objects, KUBE_SERVICE, manifest_service(&k->options, node, SERVICE_INTERNAL), why);

	if (err == OK && node->kind == NODE_BROKER)
		err = ensure_private_access(k, node, may_move, why);
	if (node->kind != NODE_BROKER || !listeners_are_public(cluster_get_spec(node->cluster)))
		remove_public_addresses(k, node);
	else if (err == OK)
		err = ensure_public_addresses(k, node, may_move, why);
	return err == OK ? kubernetes_renew_certificates(l, node, why) : err;
}
