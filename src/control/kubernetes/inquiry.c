/* inquiry.c - see inquiry.h. */
#include "control/kubernetes/inquiry.h"

#include "base/mem.h"

#define TIMEOUT_S 30
#define ASK_INTERVAL_MS 2000

void inquiry_abandon(struct kube_inquiry *inquiry)
{
	inquiry->is_abandoned = true;
	if (inquiry->in_flight)
		return;
	json_decref(inquiry->object);
	mem_free(inquiry);
}

bool inquiry_is_due(const struct kube_objects *objects, const struct kube_inquiry *inquiry)
{
	return !inquiry->in_flight && control_now_ms() >= inquiry->due_ms &&
	       control_now_ms() >= objects->api.throttled_until_ms;
}

void inquiry_send(struct kube_objects *objects, struct kube_inquiry *inquiry, struct kube_request request)
{
	inquiry->in_flight = true;
	request.timeout_s = TIMEOUT_S;
	request.ctx = inquiry;
	kube_api_send(&objects->api, &request);
}

bool inquiry_end(struct kube_inquiry *inquiry)
{
	inquiry->in_flight = false;
	inquiry->due_ms = control_now_ms() + ASK_INTERVAL_MS;
	if (!inquiry->is_abandoned)
		return true;
	inquiry_abandon(inquiry);
	return false;
}
