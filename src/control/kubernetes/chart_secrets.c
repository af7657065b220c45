/* chart_secrets.c - see chart_secrets.h. The keys of the two CAs are not kept. */
#include "control/kubernetes/chart_secrets.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/kubernetes/api.h"
#include "control/kubernetes/kubeconfig.h"
#include "control/kubernetes/manifests.h"
#include "control/store/record.h"
#include "os/crypto/cert_os.h"

#define LIFETIME_S (3650 * INT64_C(86400))
#define HOSTS_MAX 64
#define TIMEOUT_S 30
#define ATTEMPTS_MAX 8

struct creation {
	struct kube_api api;
	struct loop *loop;
	struct loop_timer timer;
	json_t *secrets;		/* those that are yet to be created */
	int failures;
	bool exists;			/* the first of them does, and only lacks the annotations */
	char *why;
};

/* For mem_free(). hosts may be NULL. NULL: they do not fit into a certificate. */
static char *issue(const char *authority, const char *name, const json_t *hosts)
{
	const char *names[HOSTS_MAX];
	struct cert_wish subject = { .name = name, .unit = "moldau", .hosts = names,
				  .nhosts = (int)json_array_size(hosts) };

	if (subject.nhosts > HOSTS_MAX)
		return NULL;
	for (int i = 0; i < subject.nhosts; i++) {
		names[i] = json_string_value(json_array_get(hosts, (size_t)i));
		if (!names[i])
			return NULL;
	}
	return cert_os_sign(authority, &subject, LIFETIME_S);
}

/* Takes over the text. False: it is NULL. */
static bool put_value(json_t *data, const char *key, char *text)
{
	if (!text)
		return false;
	json_object_set_new(data, key, json_string(text));
	mem_free(text);
	return true;
}

/* Whoever may read tls.crt must not get the key with it. */
static bool put_api_identity(json_t *data, const char *authority, const json_t *hosts)
{
	char *identity = issue(authority, "moldau-api", hosts);
	char *certificate = identity ? cert_os_extract_root(identity) : NULL;

	return put_value(data, "tls.key", identity) && put_value(data, "tls.crt", certificate);
}

/* The store admits its peers and the control plane by these subjects. */
static bool put_store_identities(json_t *data, const char *authority, const json_t *hosts)
{
	return put_value(data, "store.pem", issue(authority, "moldau-store", hosts)) &&
	       put_value(data, "control.pem", issue(authority, "moldau-control", NULL));
}

static bool add_secret(json_t *secrets, const json_t *request, const char *kind)
{
	const json_t *spec = json_object_get(request, kind), *hosts = record_get(spec, "hosts");
	bool is_for_api = strcmp(kind, "api") == 0;

	if (!spec)
		return true;
	char *authority = cert_os_create_authority(is_for_api ? "Moldau API CA" : "Moldau store CA");
	json_t *data = json_object();
	bool valid = authority && json_array_size(hosts) > 0 && json_is_object(record_get(spec, "metadata")) &&
		     put_value(data, "ca.crt", cert_os_extract_authority(authority));

	if (valid && is_for_api)
		valid = put_api_identity(data, authority, hosts);
	else if (valid)
		valid = put_store_identities(data, authority, hosts);
	if (valid)
		json_array_append_new(secrets, json_pack("{s:s, s:s, s:O, s:O}", "apiVersion", "v1", "kind", "Secret",
							 "metadata", record_get(spec, "metadata"), "stringData", data));
	json_decref(data);
	mem_free(authority);
	return valid;
}

static void on_created(void *ctx, int status, json_t *body, const char *error)
{
	struct creation *c = ctx;
	const char *name = record_text(json_array_get(c->secrets, 0), "metadata.name");
	bool exists = strcmp(record_text(body, "reason"), "AlreadyExists") == 0;

	if (exists && record_get(json_array_get(c->secrets, 0), "metadata.annotations")) {
		c->exists = true;
		c->loop->calls->timer_set(c->loop, &c->timer, 0);
	} else if (status / 100 == 2 || exists) {
		printf("Secret %s %s\n", name, exists || c->exists ? "exists already" : "is created");
		c->exists = false;
		json_array_remove(c->secrets, 0);
		c->loop->calls->timer_set(c->loop, &c->timer, 0);
	} else if (kube_status_is_transient(status) && ++c->failures < ATTEMPTS_MAX) {
		c->loop->calls->timer_set(c->loop, &c->timer, 1000 * kube_backoff_ms(c->failures));
	} else {
		snprintf(c->why, CONTROL_WHY_BYTES, "Secret %.100s: %.380s", name, error);
		c->loop->calls->stop(c->loop, 1);
	}
}

/* They keep Helm and Argo CD from deleting it, and an earlier release has made it without them. */
static void annotate_secret(struct creation *c, const json_t *secret)
{
	json_t *suffix = json_sprintf("/%s", record_text(secret, "metadata.name"));
	json_t *patch = json_pack("{s:{s:O}}", "metadata", "annotations", record_get(secret, "metadata.annotations"));

	kube_api_send(&c->api, &(struct kube_request){ "PATCH", KUBE_SECRET, json_string_value(suffix), patch,
						       TIMEOUT_S, .on_done = on_created, .ctx = c });
	json_decref(patch);
	json_decref(suffix);
}

static void create_next(struct loop_timer *timer)
{
	struct creation *c = timer->user;

	if (json_array_size(c->secrets) == 0) {
		c->loop->calls->stop(c->loop, 0);
		return;
	}
	if (c->exists) {
		annotate_secret(c, json_array_get(c->secrets, 0));
		return;
	}
	kube_api_send(&c->api, &(struct kube_request){ "POST", KUBE_SECRET, "", json_array_get(c->secrets, 0),
						       TIMEOUT_S, .on_done = on_created, .ctx = c });
}

/* Its connections live as long as the process. */
static bool send_secrets(const char *kubeconfig, json_t *secrets, char *why)
{
	static struct creation c;
	json_t *access = kubeconfig_load(kubeconfig, why);

	if (!access)
		return false;
	struct loop_os *loop = loop_os_new();
	const char *namespace = record_text(access, "namespace");

	c = (struct creation){
		.api = { .http = http_client_pool_new(loop), .access = access,
			 .namespace = namespace[0] ? namespace : "default" },
		.loop = loop_os_port(loop),
		.timer = { .fire = create_next, .user = &c },
		.secrets = secrets,
		.why = why,
	};
	c.loop->calls->timer_set(c.loop, &c.timer, 0);
	return loop_os_run(loop) == 0;
}

bool chart_secrets_create(const char *kubeconfig, const char *request, char *why)
{
	json_t *parsed = json_loads(request, 0, NULL), *secrets = json_array();
	bool done = json_is_object(parsed) && add_secret(secrets, parsed, "api") &&
		    add_secret(secrets, parsed, "store");

	if (done)
		done = send_secrets(kubeconfig, secrets, why);
	else
		snprintf(why, CONTROL_WHY_BYTES, "each Secret needs metadata and 1 to %d hosts",
			 HOSTS_MAX);
	json_decref(parsed);
	json_decref(secrets);
	return done;
}
