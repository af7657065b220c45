/* kubernetes.h - what the files of the simulated Kubernetes share. world.h has what the rest of the world calls. */
#ifndef OPSIM_KUBERNETES_H
#define OPSIM_KUBERNETES_H

#include "../world.h"
#include "control/kubernetes/launcher_in.h"

/* A collection is an enum kube_kind, or one of these. */
enum { STORE_PODS = KUBE_KINDS_N, STORE_CLAIMS, STORE_SETS, COLLECTIONS };

#define STORE_NODES 3
#define ZONES 3				/* of a cloud; its hosts take turns in them */
#define ZONE_LABEL "zone"
#define PROVISIONER "volume.kubernetes.io/storage-provisioner"

/* cloud.c. All is false in other seeds. */
extern struct cloud {
	bool has_network_volumes, may_be_read;
	bool has_static_store;		/* each machine comes with one volume for the state store */
	bool ignores_preferences;	/* the scheduler puts a pod back where it was, if it may */
} cloud;

/* api_server.c */
json_t *api_find(int collection, const char *name);
/* Stores the next version of an object, which it takes over. NULL deletes it. */
void api_publish(int collection, const char *name, json_t *object);

/* objects.c */
/* The number of the claim in this template of a pod. */
int objects_mounted_volume(const json_t *template);
/* Publishes the pods and claims that have changed. */
void objects_publish(void);
/* What a request does once its preconditions hold. These return the status. The body of a deletion is its options. */
int objects_write(enum kube_kind kind, const char *name, const json_t *body);
int objects_delete(enum kube_kind kind, const char *name, const json_t *body);
int objects_evict(const char *name);

/* hosts.c */
/* Responds to a GET of a Node or a PersistentVolume. */
int hosts_get(enum kube_kind kind, const char *name, json_t **ret_body);
/* The scheduler's message for a pod without a host. */
const char *hosts_explain(const struct machine *m, const struct pod *pod);
int hosts_add(void);
int hosts_count(void);
bool hosts_is_away(int host);
void hosts_set_cordoned(int host, bool value);
void hosts_delete(int host);
bool hosts_is_deleted(int host);
/* Erases its volumes. They keep their claims, and never mount again. */
void hosts_reimage(int host);
/* For this long, no new pod starts there, as with a missing Secret or a broken network plugin. */
void hosts_block_pods(int host, uint64_t ms);
/* The only host on which a pod of this template may run, or 0. */
int hosts_find_pinned(const json_t *template);

/* state_store.c */
bool state_store_shares_host(void);
void state_store_step(void);
void state_store_delete(int collection, const char *name);
/* The host of that node's volume. */
int state_store_host(int index);
bool state_store_is_ready(int index);
/* For this long, no host can mount the network volume of that node. */
void state_store_lose_zone(int index, uint64_t ms);
void state_store_erase(int host);
void state_store_delete_pod_on(int host);
/* Evicts the host's pod if the budget allows that. True: it has none. */
bool state_store_drain(int host);

#endif
