/* api.c - see api.h. */
#include "control/kubernetes/api.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "control/control.h"
#include "control/store/record.h"
#include "os/disk/file_os.h"

#define RESPONSE_BYTES_MAX (64u << 20)
#define RETRY_AFTER_MAX_S 60
#define BACKOFF_MIN_MS UINT64_C(200)
#define BACKOFF_DOUBLINGS_MAX 5

const struct kube_kind_info kube_kinds[KUBE_VOLUME + 1] = {
	[KUBE_POD] = { "Pod", "v1", "pods" },
	[KUBE_STATEFUL_SET] = { "StatefulSet", "apps/v1", "statefulsets" },
	[KUBE_SERVICE] = { "Service", "v1", "services" },
	[KUBE_CLAIM] = { "PersistentVolumeClaim", "v1", "persistentvolumeclaims" },
	[KUBE_SECRET] = { "Secret", "v1", "secrets" },
	[KUBE_BUDGET] = { "PodDisruptionBudget", "policy/v1", "poddisruptionbudgets" },
	[KUBE_EVENT] = { "Event", "v1", "events" },
	[KUBE_MACHINE] = { "Node", "v1", "nodes" },
	[KUBE_VOLUME] = { "PersistentVolume", "v1", "persistentvolumes" },
};

struct exchange {
	struct kube_api *api;
	struct kube_request request;	/* only the callbacks stay valid */
};

static void on_line(void *ctx, const char *line, size_t len)
{
	struct exchange *exchange = ctx;
	json_t *event = json_loadb(line, len, JSON_ALLOW_NUL, NULL);

	exchange->request.on_event(exchange->request.ctx, event);
	json_decref(event);
}

bool kube_is_refused_by_budget(const json_t *body)
{
	const json_t *cause = json_array_get(record_get(body, "details.causes"), 0);

	return strcmp(record_text(cause, "reason"), "DisruptionBudget") == 0;
}

bool kube_has_second_budget(const json_t *body)
{
	return strstr(record_text(body, "message"), "more than one PodDisruptionBudget") != NULL;
}

static void on_response(void *ctx, const struct http_client_result *response)
{
	struct exchange *exchange = ctx;
	json_t *body = json_loadb(response->body, response->body_len, JSON_ALLOW_NUL, NULL);
	uint64_t pause_s = min(response->retry_after_s, RETRY_AFTER_MAX_S);
	char error[CONTROL_WHY_BYTES];

	/* A budget refuses with 429 too, but that is no reason to hold back other requests. */
	if ((response->status == 429 || pause_s > 0) && !kube_is_refused_by_budget(body))
		exchange->api->throttled_until_ms = control_now_ms() + 1000 * (pause_s > 0 ? pause_s : 1);
	if (response->status < 0)
		snprintf(error, sizeof error, "the Kubernetes API server is unreachable: %s", response->why);
	else
		snprintf(error, sizeof error, "the Kubernetes API server responded %d: %s", response->status,
			 record_text(body, "message"));
	exchange->request.on_done(exchange->request.ctx, max(response->status, 0), body, error);
	json_decref(body);
	mem_free(exchange);
}

/* Text for mem_free(), or NULL. Without a credential that cannot be read, the request fails and is retried. */
static char *read_credential(const struct kube_api *api, const char *member)
{
	const char *text = record_text(api->access, member);
	char key[32];

	snprintf(key, sizeof key, "%sFile", member);
	if (record_get(api->access, key))
		return file_read_text(record_text(api->access, key), NULL);
	return mem_strdup(text, strlen(text));
}

static const char *null_if_empty(const char *text)
{
	return text && text[0] ? text : NULL;
}

static json_t *format_target(const struct kube_api *api, const struct kube_request *request)
{
	const struct kube_kind_info *kind = &kube_kinds[request->kind];

	if (request->kind == KUBE_MACHINE || request->kind == KUBE_VOLUME)
		return json_sprintf("/api/%s/%s%s", kind->api_version, kind->plural, request->suffix);
	return json_sprintf("/%s/%s/namespaces/%s/%s%s", strchr(kind->api_version, '/') ? "apis" : "api",
			    kind->api_version, api->namespace, kind->plural, request->suffix);
}

void kube_api_send(struct kube_api *api, const struct kube_request *request)
{
	struct exchange *exchange = mem_alloc(sizeof *exchange);
	json_t *target = format_target(api, request);
	char *body = request->body ? json_dumps(request->body, JSON_COMPACT) : NULL;
	char *token = read_credential(api, "token"), *ca = read_credential(api, "ca");
	char *certificate = read_credential(api, "certificate"), *key = read_credential(api, "key");
	bool is_patch = strcmp(request->method, "PATCH") == 0;
	json_t *bearer = json_sprintf("Bearer %.*s", token ? (int)strcspn(token, " \r\n") : 0, token ? token : "");
	const struct http_header headers[] = {
		{ "Content-Type", is_patch ? "application/strategic-merge-patch+json" : "application/json" },
		{ "Authorization", json_string_value(bearer) },
	};
	const struct http_request http = {
		.method = request->method,
		.target = json_string_value(target),
		.headers = headers,
		.headers_n = json_string_length(bearer) > strlen("Bearer ") ? 2 : 1,
		.body = body,
		.body_len = body ? strlen(body) : 0,
	};

	*exchange = (struct exchange){ api, *request };
	http_client_start(api->http, &(struct http_client_options){
		.base_url = record_text(api->access, "server"), .request = &http, .keeps_connection = true,
		.tls = { .ca_pem = null_if_empty(ca), .certificate_pem = null_if_empty(certificate),
			 .key_pem = null_if_empty(key) },
		.timeout_s = request->timeout_s, .body_bytes_max = RESPONSE_BYTES_MAX,
		.on_line = request->on_event ? on_line : NULL, .on_done = on_response, .ctx = exchange });
	json_decref(bearer);
	mem_free(token);
	mem_free(ca);
	mem_free(certificate);
	mem_free(key);
	free(body);
	json_decref(target);
}

/* 401: a token is being rotated. 404 and 409: the cache is behind. */
bool kube_status_is_transient(int status)
{
	return status == 0 || status == 401 || status == 404 || status == 408 || status == 409 || status == 429 ||
	       status >= 500;
}

uint64_t kube_backoff_ms(int failures)
{
	return BACKOFF_MIN_MS << (failures > BACKOFF_DOUBLINGS_MAX ? BACKOFF_DOUBLINGS_MAX : failures - 1);
}
