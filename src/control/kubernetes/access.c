/* access.c - how a node on Kubernetes is reached: its Services, its public addresses and its certificates. */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/listeners.h"
#include "control/record.h"

static const char *find_public_host(const struct kubernetes_options *options, const json_t *service)
{
	const json_t *ingress = json_array_get(record_get(service, "status.loadBalancer.ingress"), 0);

	if (strcmp(options->public_service, "NodePort") == 0)
		return options->public_host;
	return record_text(ingress, record_get(ingress, "hostname") ? "hostname" : "ip");
}

static int ensure_public_addresses(struct kubernetes_launcher *k, struct node *node, char *why)
{
	char name[MANIFEST_NAME_BYTES], key[16];
	int err = kube_ensure(&k->objects, KUBE_SERVICE, manifest_service(&k->options, node, true), why);

	if (err != OK)
		return err;
	const json_t *service = kube_find(&k->objects, KUBE_SERVICE, manifest_name(node, "-public", name));
	const json_t *ports = record_get(service, "spec.ports");
	const char *host = find_public_host(&k->options, service);
	const char *member = strcmp(k->options.public_service, "NodePort") == 0 ? "nodePort" : "port";

	if (!host[0]) {
		snprintf(why, CONTROL_WHY_BYTES, "Service %s has no load balancer yet", name);
		return E_AGAIN;
	}
	json_t *addresses = json_object();

	for (size_t i = 0; i < json_array_size(ports); i++) {
		snprintf(key, sizeof key, "%d", (int)record_int(json_array_get(ports, i), "port"));
		json_object_set_new(addresses, key, json_sprintf(strchr(host, ':') ? "[%s]:%d" : "%s:%d", host,
								 (int)record_int(json_array_get(ports, i), member)));
	}
	if (!json_equal(addresses, record_get(node->record, "publicAddresses"))) {
		json_object_set(node->record, "publicAddresses", addresses);
		json_object_set_new(node->record, "publicHost", json_string(host));
		cluster_save(node->cluster);
	}
	json_decref(addresses);
	return OK;
}

/* The Service goes once the node no longer advertises it. Nothing waits for its load balancer to be released. */
static void remove_public_addresses(struct kubernetes_launcher *k, struct node *node)
{
	char name[MANIFEST_NAME_BYTES], why[CONTROL_WHY_BYTES];

	if (node_has_flag(node, "stale"))
		return;
	kube_delete(&k->objects, KUBE_SERVICE, manifest_name(node, "-public", name), KUBE_DEFAULT_GRACE, why);
	if (json_object_del(node->record, "publicAddresses") == 0) {
		json_object_del(node->record, "publicHost");
		cluster_save(node->cluster);
	}
}

/* The kubelet updates the files of a running pod, and the image's entry point then sends the daemon SIGHUP. */
int kubernetes_renew_certificates(struct launcher *l, struct node *node, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	struct kubernetes_node *state = node->launcher_data;
	char name[MANIFEST_NAME_BYTES], hosts[2 * CLUSTER_ADDRESS_BYTES], *pem[CERTIFICATE_N];
	const json_t *secret = kube_find(&k->objects, KUBE_SECRET, manifest_name(node, "", name));

	snprintf(hosts, sizeof hosts, "%s %s", record_text(node->record, "address"),
		 record_text(node->record, "publicHost"));
	const json_t *latest = state->certificates ? state->certificates : secret;

	if (strcmp(record_text(latest, "metadata.annotations." ANNOTATION_HOSTS), hosts) != 0 ||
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

int kubernetes_ensure_access(struct launcher *l, struct node *node, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	int err = kube_ensure(&k->objects, KUBE_SERVICE, manifest_service(&k->options, node, false), why);

	if (node->kind != NODE_BROKER || !listeners_are_public(record_get(node->cluster->record, "spec")))
		remove_public_addresses(k, node);
	else if (err == OK)
		err = ensure_public_addresses(k, node, why);
	return err == OK ? kubernetes_renew_certificates(l, node, why) : err;
}
