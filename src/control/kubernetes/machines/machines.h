/* machines.h - what is known of a volume, and of the machine that last had it. */
#ifndef CONTROL_KUBERNETES_MACHINES_MACHINES_H
#define CONTROL_KUBERNETES_MACHINES_MACHINES_H

#include "control/kubernetes/inquiry.h"

struct followed_object {
	char name[256];			/* "": none */
	struct kube_inquiry *inquiry;	/* NULL until it is first asked for */
};

struct machine_watch {			/* begins zeroed */
	struct followed_object machine, volume;
};

enum volume_kind {
	VOLUME_KIND_UNKNOWN,		/* there is no response yet */
	VOLUME_KIND_DELETED,		/* its PersistentVolume no longer exists */
	VOLUME_KIND_LOCAL,		/* only one machine can mount it */
	VOLUME_KIND_NETWORK,
	VOLUME_KIND_EITHER,		/* it may not be read, and the names of its driver and class do not tell */
};

/* Call it again and again. machine is "" while the volume's pod has one, and volume while its claim is not bound. */
void machine_watch_update(struct machine_watch *watch, struct kube_objects *objects, const char *machine,
			  const char *volume);
void machine_watch_release(struct machine_watch *watch);
/* If PersistentVolumes may not be read, this is a guess from the claim. machine is the one that last had the volume. */
enum volume_kind machine_watch_classify_volume(const struct machine_watch *watch, const json_t *claim,
					       const char *machine);
/* A label of the watched machine. NULL: it has none, may not be read, or there is no response yet. */
const char *machine_watch_find_label(const struct machine_watch *watch, const char *label);
/* Whether the volume of this claim is bound to a machine that no longer exists. */
bool machine_watch_is_deleted(const struct machine_watch *watch, const json_t *claim);
/* Whether its volume was made for this claim. Any other is static, and may never be free again once it is released. */
bool claim_has_provisioner(const json_t *claim);
/* For a volume that may not be read. A static volume counts as local; any other goes by its driver and its class. */
enum volume_kind claim_guess_volume_kind(const json_t *claim);

#endif
