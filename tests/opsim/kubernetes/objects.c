/* objects.c - the world's pods and volumes as Kubernetes' objects, and what the launcher's requests do to them. */
#include <stdio.h>
#include <stdlib.h>

#include "control/catalog.h"
#include "kubernetes.h"

#define NAME_BYTES (MANIFEST_NAME_BYTES + 32)

static struct published {
	char set_name[MANIFEST_NAME_BYTES];
	json_t *labels;
	uint64_t pod, placeholder, claims[VOLUMES_MAX];	/* the stamps of what the API shows; 0: there is no object */
} published[MACHINES];

static struct published *published_of(const struct machine *m)
{
	return &published[m - w.machines];
}

static int parse_last_number(const char *name)
{
	return (int)strtol(strrchr(name, '-') + 1, NULL, 10);
}

int objects_mounted_volume(const json_t *template)
{
	const json_t *volume = json_array_get(record_get(template, "spec.volumes"), 0);

	return parse_last_number(record_text(volume, "persistentVolumeClaim.claimName"));
}

/* ---- from the world to the API ---- */

/* Whether the values differ from those of the last call. The first one is 0 if the object does not exist. */
static bool update_stamp(uint64_t *stamp, const int64_t *values, size_t n)
{
	uint64_t before = *stamp;

	*stamp = 0;
	for (size_t i = 0; i < n && values[0]; i++)
		*stamp = *stamp * 1000003 + (uint64_t)values[i];
	return *stamp != before;
}

static json_t *render_container(const struct pod *pod)
{
	json_t *status = json_pack("{s:s, s:o}", "name", CONTAINER_NAME, "containerID",
				   json_sprintf("%d-%d", pod->uid, pod->run));

	if (pod->run == 0)
		json_object_set_new(status, "state", json_pack("{s:{s:s}}", "waiting", "reason", "ContainerCreating"));
	if (pod->running)
		json_object_set_new(status, "state", json_pack("{s:{}}", "running"));
	if (pod->run > (pod->running ? 1 : 0))
		json_object_set_new(status, pod->running ? "lastState" : "state",
				    json_pack("{s:{s:i, s:s}}", "terminated", "exitCode", pod->failed ? 1 : 137,
					      "reason", pod->ran_out_of_memory ? "OOMKilled" : "Error"));
	return status;
}

static json_t *render_pod(const struct pod *pod, const char *message)
{
	json_t *metadata = json_copy(record_get(pod->manifest, "metadata"));
	json_t *spec = json_copy(record_get(pod->manifest, "spec"));
	json_t *conditions = json_pack("[{s:s, s:s}, {s:s, s:s, s:s}]", "type", "Ready", "status",
				       pod->ready ? "True" : "False", "type", "PodScheduled", "status",
				       pod->host ? "True" : "False", "message", message);

	json_object_set_new(metadata, "uid", json_sprintf("%d", pod->uid));
	if (pod->deleting)
		json_object_update_new(metadata, json_pack("{s:s, s:i}", "deletionTimestamp", "now",
							   "deletionGracePeriodSeconds", pod->grace_s));
	if (pod->host)
		json_object_set_new(spec, "nodeName", json_sprintf("host-%d", pod->host));
	return json_pack("{s:o, s:o, s:{s:o, s:[o]}}", "metadata", metadata, "spec", spec, "status", "conditions",
			 conditions, "containerStatuses", render_container(pod));
}

static void publish_pod(const struct machine *m, const struct pod *pod, const char *suffix, uint64_t *stamp)
{
	const char *message = pod->uid && !pod->host ? hosts_explain(m, pod) : "";
	const int64_t values[] = { pod->uid, pod->host, pod->run, pod->running, pod->ready, pod->grace_s,
				   (int64_t)strlen(message) };
	char name[NAME_BYTES];

	if (!update_stamp(stamp, values, sizeof values / sizeof values[0]))
		return;
	snprintf(name, sizeof name, "%s%s-0", published_of(m)->set_name, suffix);
	api_publish(KUBE_POD, name, pod->uid ? render_pod(pod, message) : NULL);
}

static json_t *render_claim(const struct machine *m, const struct volume *volume)
{
	json_t *claim = json_pack("{s:{s:O, s:{}, s:[s*], s:s*}, s:{s:{s:{s:o}}}}", "metadata", "labels",
				  published_of(m)->labels, "annotations", "finalizers",
				  volume->has_finalizer ? FINALIZER_STOPPED : NULL, "deletionTimestamp",
				  volume->terminating ? "now" : NULL, "spec", "resources", "requests", "storage",
				  json_sprintf("%lldGi", (long long)volume->asked_gib));

	if (cloud.has_network_volumes)
		json_object_set_new(record_get(claim, "metadata.annotations"), PROVISIONER, json_string("network"));
	if (volume->host) {
		json_object_set_new(record_get(claim, "spec"), "volumeName", json_sprintf("disk-%d", volume->host));
		json_object_set_new(claim, "status", json_pack("{s:{s:o}}", "capacity", "storage",
							       json_sprintf("%lldGi", (long long)volume->mounted_gib)));
	}
	return volume->is_reserved ? manifest_reserve_claim(claim) : claim;
}

static void publish_claim(const struct machine *m, int number)
{
	const struct volume *v = &m->volumes[number];
	const int64_t values[] = { v->serial, v->host, v->terminating, v->has_finalizer, v->is_reserved, v->asked_gib,
				   v->mounted_gib };
	char name[NAME_BYTES];

	if (!update_stamp(&published_of(m)->claims[number], values, sizeof values / sizeof values[0]))
		return;
	snprintf(name, sizeof name, "%s-data-%d", published_of(m)->set_name, number);
	api_publish(KUBE_CLAIM, name, v->serial ? render_claim(m, v) : NULL);
}

void objects_publish(void)
{
	for (const struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
		publish_pod(m, &m->pod, "", &published_of(m)->pod);
		publish_pod(m, &m->placeholder, PLACEHOLDER_SUFFIX, &published_of(m)->placeholder);
		for (int number = 1; number <= m->last_made; number++)
			publish_claim(m, number);
	}
}

/* ---- StatefulSets and pods ---- */

static json_t *find_container(const json_t *template)
{
	return json_array_get(record_get(template, "spec.containers"), 0);
}

static json_t *parse_settings(const json_t *template)
{
	const json_t *arguments = record_get(find_container(template), "args");
	json_t *settings = json_pack("{s:O, s:i}", "image", record_get(find_container(template), "image"), "template",
				     parse_last_number(record_text(template, "metadata.labels.template")));

	for (size_t i = 1; i + 1 < json_array_size(arguments); i += 2) {
		const char *option = json_string_value(json_array_get(arguments, i));
		const char *value = json_string_value(json_array_get(arguments, i + 1));

		if (strcmp(option, "--set") == 0)
			json_object_setn_new(settings, value, strcspn(value, "="), json_string(strchr(value, '=') + 1));
		else
			json_object_set_new(settings, option + 2, json_string(value));
	}
	const char *memory = json_string_value(json_object_get(settings, "memory.bytes"));

	if (memory && strtoll(memory, NULL, 10) >> 30 == catalog_instance_memory_gib(UNSCHEDULABLE_TYPE))
		json_object_set_new(settings, "instanceType", json_string(UNSCHEDULABLE_TYPE));
	return settings;
}

void objects_remove_setting(struct machine *m, const char *name)
{
	json_t *arguments = record_get(find_container(m->manifest), "args");

	for (size_t i = 2; i < json_array_size(arguments); i += 2) {
		if (strncmp(json_string_value(json_array_get(arguments, i)), name, strlen(name)) != 0)
			continue;
		json_array_remove(arguments, i);
		json_array_remove(arguments, i - 1);
	}
	json_object_set_new(record_get(m->manifest, "metadata.annotations"), ANNOTATION_TEMPLATE, json_string("old"));
	json_object_set_new(record_get(api_find(KUBE_STATEFUL_SET, published_of(m)->set_name), "metadata.annotations"),
			    "moldau/manifest", json_string("old"));
}

/* A claim that is deleted later is judged when it goes. */
static void note_end_of_pod(struct machine *m)
{
	struct volume *volume = &m->volumes[m->pod.volume];

	if (m->pod.run == 0 || m->pod.deleting)
		return;
	if (m->process.stop_asked && m->process.awaits_budget)
		check_planned_stop(m);
	m->process.awaits_budget = false;
	m->process.stop_asked = true;
	volume->is_exposed = !volume->terminating;
	if (volume->terminating && !volume->has_finalizer)
		check_give_up(m, m->pod.volume);
}

/* set is NULL if it is deleted. */
static void apply_set(const char *name, const json_t *set)
{
	struct machine *m = machine_find_by_name(name);
	json_t *template = json_incref(record_get(set, "spec.template"));

	if (strstr(name, PLACEHOLDER_SUFFIX)) {
		m->placeholder_manifest = template;
		return;
	}
	json_t *settings = set ? parse_settings(template) : NULL;

	if (m->replicas > 0 && record_int(set, "spec.replicas") == 0)
		note_end_of_pod(m);
	if (!json_equal(settings, m->template))
		m->template = json_incref(settings);
	json_decref(settings);
	m->manifest = template;
	m->replicas = (int)record_int(set, "spec.replicas");
	m->volume = set ? objects_mounted_volume(template) : 0;
	note("the StatefulSet of %s has %d replicas, volume %d, template %d and image %s", m->name, m->replicas,
	     m->volume, (int)record_int(m->template, "template"), record_text(m->template, "image"));
}

static void delete_pod(const char *name, const json_t *grace_s)
{
	struct machine *m = machine_find_by_name(name);

	if (strstr(name, PLACEHOLDER_SUFFIX)) {
		m->placeholder = (struct pod){ 0 };
		return;
	}
	note_end_of_pod(m);
	if (!grace_s || json_integer_value(grace_s) > 0) {
		pod_delete(m, grace_s ? (uint64_t)json_integer_value(grace_s) * SECOND : MINUTE);
		return;
	}
	if (m->process.state != PROCESS_NONE && !machine_is_down(m))
		violate("ONE-PROCESS", "the pod of %s is removed while its kubelet is still ending it", m->name);
	pod_remove(m);
}

int objects_evict(const char *name)
{
	struct machine *m = machine_find_by_name(name);

	if (m->pod.deleting)
		return 201;
	if (!policies_allow_eviction(m))
		return 429;
	count(C_EVICTION);
	delete_pod(name, NULL);
	return 201;
}

/* ---- claims ---- */

static void set_finalizer(struct machine *m, int number, bool value)
{
	struct volume *volume = &m->volumes[number];

	if (volume->has_finalizer == value)
		return;
	note("%s: the finalizer is %s", m->name, value ? "added" : "removed");
	if (!value && volume->terminating && !(m->pod.run > 0 && !m->pod.deleting)) {
		count(C_CLAIM_RETAINED);
		check_give_up(m, number);
	}
	volume->has_finalizer = value;
	volume->is_exposed = false;
}

static int write_claim(const char *name, const json_t *claim)
{
	struct machine *m = machine_find_by_name(name);
	int64_t gib = strtoll(record_text(claim, "spec.resources.requests.storage"), NULL, 10);
	int number = parse_last_number(name);

	if (!api_find(KUBE_CLAIM, name)) {
		snprintf(published_of(m)->set_name, MANIFEST_NAME_BYTES, "%.*s",
			 (int)(strstr(name, "-data-") - name), name);
		published_of(m)->labels = json_deep_copy(record_get(claim, "metadata.labels"));
		machine_make_volume(m, number, gib);
	}
	if (gib > m->volumes[number].asked_gib && !volumes_ask(m, &m->volumes[number], gib))
		return 403;
	m->volumes[number].is_reserved = manifest_is_reserved_claim(claim);
	set_finalizer(m, number, kube_has_finalizer(claim, FINALIZER_STOPPED));
	return 200;
}

static void delete_claim(struct machine *m, int number)
{
	struct volume *volume = &m->volumes[number];

	if (!m->template)
		check_give_up(m, number);
	else if (number <= m->volume || volume->formatted)
		check_old_claim(m, number);
	else
		count(C_PLACE_RELEASED);
	volume->terminating = true;
	volume->is_exposed = false;
}

/* ---- requests ---- */

int objects_write(enum kube_kind kind, const char *name, const json_t *body)
{
	if (kind == KUBE_CLAIM)
		return write_claim(name, body);
	json_t *object = json_deep_copy(body);

	if (kind == KUBE_STATEFUL_SET)
		apply_set(name, object);
	else if (kind == KUBE_BUDGET)
		policies_set_budget(strstr(name, "broker") != NULL, (int)record_int(body, "spec.minAvailable"));
	api_publish((int)kind, name, object);
	return 200;
}

int objects_delete(enum kube_kind kind, const char *name, const json_t *body)
{
	if (kind == KUBE_STATEFUL_SET)
		apply_set(name, NULL);
	if (kind == KUBE_POD)
		delete_pod(name, record_get(body, "gracePeriodSeconds"));
	else if (kind == KUBE_CLAIM)
		delete_claim(machine_find_by_name(name), parse_last_number(name));
	else
		api_publish((int)kind, name, NULL);
	return 200;
}
