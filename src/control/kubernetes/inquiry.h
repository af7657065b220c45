/* inquiry.h - a request that changes nothing, and that a node repeats now and then. It may outlive the node. */
#ifndef CONTROL_KUBERNETES_INQUIRY_H
#define CONTROL_KUBERNETES_INQUIRY_H

#include "control/kubernetes/objects.h"

struct kube_inquiry {			/* from mem_alloc() */
	bool in_flight;
	bool is_abandoned;		/* its node is gone, and the response frees it */
	uint64_t due_ms;

	/* For the caller's results. */
	bool is_accepted;
	char refusal[CONTROL_WHY_BYTES];
	json_t *object;			/* owned; may be NULL */
};

bool inquiry_is_due(const struct kube_objects *objects, const struct kube_inquiry *inquiry);
/* The request's on_done gets the inquiry as ctx, and calls inquiry_end() first. */
void inquiry_send(struct kube_objects *objects, struct kube_inquiry *inquiry, struct kube_request request);
/* False: it has been freed. */
bool inquiry_end(struct kube_inquiry *inquiry);
void inquiry_abandon(struct kube_inquiry *inquiry);

#endif
