/* api.h - requests to the Kubernetes API server, for the objects of one namespace. */
#ifndef CONTROL_KUBERNETES_API_H
#define CONTROL_KUBERNETES_API_H

#include <jansson.h>
#include <stdbool.h>

#include "os/http/http_client_os.h"

enum kube_kind {
	KUBE_POD,
	KUBE_STATEFUL_SET,
	KUBE_SERVICE,
	KUBE_CLAIM,
	KUBE_SECRET,
	KUBE_BUDGET,
	KUBE_KINDS_N,			/* of those that are cached */
	KUBE_EVENT = KUBE_KINDS_N,
	KUBE_MACHINE,			/* these two are in no namespace, and few installations may read them */
	KUBE_VOLUME,
};

/* In a query: the server refuses members that it does not know, instead of dropping them. */
#define KUBE_STRICT "fieldValidation=Strict"

struct kube_kind_info {
	const char *name, *api_version, *plural;
};

extern const struct kube_kind_info kube_kinds[KUBE_VOLUME + 1];

struct kube_api {
	struct transfer_pool *http;
	json_t *access;			/* kubeconfig.h */
	const char *namespace;
	uint64_t throttled_until_ms;	/* no request should be sent before */
};

struct kube_request {
	const char *method;
	enum kube_kind kind;
	const char *suffix;		/* of the collection's URL: "/name", "?query" or "" */
	const json_t *body;		/* may be NULL; that of a PATCH is a strategic merge patch */
	uint32_t timeout_s;
	/* For a watch. It must not send a request. */
	void (*on_event)(void *ctx, json_t *event);
	/* status 0: no response. The body may be NULL. Unless status is 2xx, error says what went wrong. */
	void (*on_done)(void *ctx, int status, json_t *body, const char *error);
	void *ctx;
};

void kube_api_send(struct kube_api *api, const struct kube_request *request);
/* Whether the same request may succeed later without anybody's intervention. */
bool kube_status_is_transient(int status);
/* Whether this body of a response says that a disruption budget has refused an eviction. */
bool kube_is_refused_by_budget(const json_t *body);
/* Whether it says that no eviction is possible, because several budgets select the pod. Its status is 500. */
bool kube_has_second_budget(const json_t *body);
/* The delay before the next attempt. */
uint64_t kube_backoff_ms(int failures);

#endif
