/* cache.c - see cache.h. */
#include "control/kubernetes/cache.h"

#include <stdio.h>
#include <string.h>

#include "control/store/record.h"
#include "os/log_os.h"

#define LIST_TIMEOUT_S 60
#define WATCH_S 300			/* after which the server ends a watch */
#define SHORT_WATCH_MS 1000		/* one that ends sooner is repeated with a growing delay */

static void schedule_request(struct kube_cache *cache, uint64_t delay_ms)
{
	cache->loop->calls->timer_set(cache->loop, &cache->timer, delay_ms * 1000);
}

static void retry_after_error(struct kube_cache *cache, const char *error)
{
	char detail[CONTROL_WHY_BYTES + 64];

	snprintf(detail, sizeof detail, "%s: %s", kube_kinds[cache->kind].plural, error);
	if (!cache->error[0])
		log_os("control", LOG_OS_WARN, "cannot watch Kubernetes objects; retrying", detail,
		       "Clusters keep serving clients in the meantime, but operations have to wait.");
	snprintf(cache->error, sizeof cache->error, "%s", error);
	cache->version[0] = 0;		/* a successful list shows that the server is back */
	schedule_request(cache, kube_backoff_ms(++cache->failures));
}

static void remember_version(struct kube_cache *cache, const json_t *object)
{
	snprintf(cache->version, sizeof cache->version, "%s", record_text(object, "metadata.resourceVersion"));
}

static void store_object(struct kube_cache *cache, json_t *object)
{
	json_object_del(record_get(object, "metadata"), "managedFields");
	json_object_set(cache->objects, record_text(object, "metadata.name"), object);
}

void kube_cache_apply_event(struct kube_cache *cache, json_t *event)
{
	const char *type = record_text(event, "type");
	json_t *object = record_get(event, "object");

	if (!cache->version[0])		/* an event was lost */
		return;
	remember_version(cache, object);
	if (strcmp(type, "ADDED") == 0 || strcmp(type, "MODIFIED") == 0)
		store_object(cache, object);
	else if (strcmp(type, "DELETED") == 0)
		json_object_del(cache->objects, record_text(object, "metadata.name"));
	else if (strcmp(type, "BOOKMARK") != 0)	/* ERROR: above all 410, the version has expired */
		cache->version[0] = 0;
}

static void on_event(void *ctx, json_t *event)
{
	kube_cache_apply_event(ctx, event);
}

static void on_watch_ended(void *ctx, int status, json_t *body, const char *error)
{
	struct kube_cache *cache = ctx;
	bool was_short = control_now_ms() - cache->sent_ms < SHORT_WATCH_MS;

	(void)body;
	if (!was_short)
		cache->failures = 0;
	if (status != 200 && status != 410) {
		retry_after_error(cache, error);
		return;
	}
	if (status == 410)
		cache->version[0] = 0;
	schedule_request(cache, was_short ? kube_backoff_ms(++cache->failures) : 0);
}

static void on_listed(void *ctx, int status, json_t *body, const char *error)
{
	struct kube_cache *cache = ctx;
	const json_t *items = record_get(body, "items");

	if (status != 200 || !record_text(body, "metadata.resourceVersion")[0]) {
		retry_after_error(cache, error);
		return;
	}
	if (cache->error[0])
		log_os("control", LOG_OS_INFO, "watching Kubernetes objects again", kube_kinds[cache->kind].plural,
		       NULL);
	cache->error[0] = 0;
	json_decref(cache->objects);
	cache->objects = json_object();
	for (size_t i = 0; i < json_array_size(items); i++)
		store_object(cache, json_array_get(items, i));
	remember_version(cache, body);
	schedule_request(cache, 0);
}

static void send_request(struct loop_timer *timer)
{
	struct kube_cache *cache = timer->user;
	char query[512];
	struct kube_request request = { "GET", cache->kind, query, .timeout_s = LIST_TIMEOUT_S, .on_done = on_listed,
					.ctx = cache };

	cache->sent_ms = control_now_ms();
	if (cache->sent_ms < cache->api->throttled_until_ms) {
		schedule_request(cache, cache->api->throttled_until_ms - cache->sent_ms);
		return;
	}
	int len = snprintf(query, sizeof query, "?labelSelector=%.300s", cache->selector);

	if (cache->version[0]) {
		snprintf(query + len, sizeof query - (size_t)len,
			 "&watch=true&allowWatchBookmarks=true&timeoutSeconds=%d&resourceVersion=%s", WATCH_S,
			 cache->version);
		request.timeout_s += WATCH_S;
		request.on_event = on_event;
		request.on_done = on_watch_ended;
	}
	kube_api_send(cache->api, &request);
}

void kube_cache_start(struct kube_cache *cache, struct kube_api *api, struct loop *loop, enum kube_kind kind,
		      const char *selector)
{
	*cache = (struct kube_cache){ .api = api, .loop = loop, .kind = kind, .selector = selector,
				      .timer = { .fire = send_request, .user = cache } };
	schedule_request(cache, 0);
}
