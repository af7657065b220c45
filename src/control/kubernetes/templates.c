/* templates.c - see templates.h. */
#include "control/kubernetes/templates.h"

#include <stdio.h>
#include <string.h>

#include "base/strings.h"
#include "control/kubernetes/manifests.h"
#include "control/store/record.h"

#define LAYERS 2			/* that of all clusters, and that of one */

/* The members of metadata, each with the annotation that lists the keys which were added to it. */
static const struct metadata_member {
	const char *name, *list;
} metadata_members[] = { { "labels", "moldau/custom-labels" }, { "annotations", "moldau/custom-annotations" } };

#define METADATA_MEMBERS_N (sizeof metadata_members / sizeof metadata_members[0])

static const char *const own_volumes[] = { "data", "run", "tls", "tiered-storage", NULL };

/* The list ends with NULL. */
static bool is_one_of(const char *text, const char *const *list)
{
	while (*list && strcmp(*list, text) != 0)
		list++;
	return *list != NULL;
}

/* ---- merging ---- */

/* The member by which the entries of this list are matched. NULL: the list is replaced. */
static const char *find_merge_key(const char *list)
{
	static const char *const by_name[] = { "containers", "initContainers", "env", "volumes", "imagePullSecrets",
					       NULL };

	if (strcmp(list, "volumeMounts") == 0)
		return "mountPath";
	return is_one_of(list, by_name) ? "name" : NULL;
}

static json_t *find_entry(const json_t *list, const char *key, const char *value)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (strcmp(record_text(json_array_get(list, i), key), value) == 0)
			return json_array_get(list, i);
	return NULL;
}

/* New entries come last: the launcher finds its container and its claim at the head of their lists. */
static void merge_list(json_t *list, const json_t *patch, const char *key)
{
	for (size_t i = 0; i < json_array_size(patch); i++) {
		const json_t *change = json_array_get(patch, i);
		json_t *entry = find_entry(list, key, record_text(change, key));

		if (!entry) {
			entry = json_object();
			json_array_append_new(list, entry);
		}
		templates_merge(entry, change);
	}
}

/* The member, which is first made empty if it is missing or has another type than the model. */
static json_t *ensure_member(json_t *object, const char *name, const json_t *model)
{
	json_t *member = json_object_get(object, name);

	if (member && json_typeof(member) == json_typeof(model))
		return member;
	member = json_is_array(model) ? json_array() : json_object();
	json_object_set_new(object, name, member);
	return member;
}

void templates_merge(json_t *object, const json_t *patch)
{
	const char *name;
	json_t *value;

	json_object_foreach((json_t *)patch, name, value) {
		if (json_is_null(value))
			json_object_del(object, name);
		else if (json_is_object(value))
			templates_merge(ensure_member(object, name, value), value);
		else if (json_is_array(value) && find_merge_key(name))
			merge_list(ensure_member(object, name, value), value, find_merge_key(name));
		else
			json_object_set_new(object, name, json_deep_copy(value));
	}
}

/* ---- applying ---- */

/* Layer 0 is for all clusters. May return NULL. */
static const json_t *find_layer(const json_t *templates, const struct cluster *cluster, int layer)
{
	if (layer == 0)
		return templates;
	return cluster ? json_object_get(json_object_get(templates, "clusters"), cluster->name) : NULL;
}

static void append_unless_empty(json_t *patches, json_t *patch)
{
	if (json_object_size(patch) > 0)
		json_array_append(patches, patch);
}

/* A new array of what is merged into a pod, in that order. own: the template for its kind. */
static json_t *list_pod_patches(const json_t *templates, const struct cluster *cluster, const char *own)
{
	json_t *patches = json_array();

	for (int i = 0; i < LAYERS; i++) {
		const json_t *layer = find_layer(templates, cluster, i);

		for (size_t m = 0; m < METADATA_MEMBERS_N; m++) {
			json_t *values = json_object_get(layer, metadata_members[m].name);

			if (json_object_size(values) > 0)
				json_array_append_new(patches, json_pack("{s:{s:O}}", "metadata",
									 metadata_members[m].name, values));
		}
		append_unless_empty(patches, json_object_get(layer, "podTemplate"));
		append_unless_empty(patches, json_object_get(layer, own));
	}
	return patches;
}

static json_t *list_node_patches(const json_t *templates, const struct node *node)
{
	return list_pod_patches(templates, node->cluster,
				node->kind == NODE_BROKER ? "brokerTemplate" : "quorumTemplate");
}

static json_t *digest_patches(const json_t *patches)
{
	char digest[MANIFEST_DIGEST_BYTES];

	manifest_digest(patches, digest);
	return json_array_size(patches) == 0 ? NULL : json_string(digest);
}

json_t *templates_digest(const json_t *templates, const struct node *node)
{
	json_t *patches = list_node_patches(templates, node), *digest = digest_patches(patches);

	json_decref(patches);
	return digest;
}

/* Takes over the patches. */
static void apply_patches(json_t *patches, json_t *pod_template)
{
	for (size_t i = 0; i < json_array_size(patches); i++)
		templates_merge(pod_template, json_array_get(patches, i));
	if (json_array_size(patches) > 0)
		json_object_set_new(record_get(pod_template, "metadata.annotations"), ANNOTATION_CUSTOM,
				    digest_patches(patches));
	json_decref(patches);
}

void templates_apply_to_pod(const json_t *templates, const struct node *node, json_t *pod_template)
{
	apply_patches(list_node_patches(templates, node), pod_template);
}

void templates_apply_to_channel(const json_t *templates, const struct cluster *cluster, json_t *pod_template)
{
	apply_patches(list_pod_patches(templates, cluster, "channelTemplate"), pod_template);
}

static void add_metadata_member(json_t *metadata, const struct metadata_member *member, json_t *wanted)
{
	json_t *keys = NULL, *value;
	const char *key;

	json_object_foreach(wanted, key, value) {
		json_t *values = ensure_member(metadata, member->name, wanted);

		if (json_object_get(values, key))
			continue;
		json_object_set(values, key, value);
		json_t *longer = keys ? json_sprintf("%s %s", json_string_value(keys), key) : json_string(key);

		json_decref(keys);
		keys = longer;
	}
	if (keys)
		json_object_set_new(ensure_member(metadata, "annotations", wanted), member->list, keys);
}

void templates_add_metadata(const json_t *templates, const struct cluster *cluster, json_t *object)
{
	for (size_t m = 0; m < METADATA_MEMBERS_N; m++) {
		json_t *wanted = json_object();

		for (int i = 0; i < LAYERS; i++)
			templates_merge(wanted, json_object_get(find_layer(templates, cluster, i),
								metadata_members[m].name));
		add_metadata_member(record_get(object, "metadata"), &metadata_members[m], wanted);
		json_decref(wanted);
	}
}

void templates_remove_metadata(json_t *object)
{
	json_t *metadata = record_get(object, "metadata"), *annotations = json_object_get(metadata, "annotations");

	for (size_t m = 0; m < METADATA_MEMBERS_N; m++) {
		json_t *list = json_incref(json_object_get(annotations, metadata_members[m].list));
		struct str keys = str_of(list ? json_string_value(list) : "");

		while (keys.len > 0) {
			struct str key = str_next_field(&keys, ' ');

			json_object_deln(json_object_get(metadata, metadata_members[m].name), key.p, (size_t)key.len);
		}
		json_object_del(annotations, metadata_members[m].list);
		json_decref(list);
	}
}

const char *templates_storage_class(const json_t *templates, const struct cluster *cluster)
{
	const char *name = record_text(find_layer(templates, cluster, 1), "storageClass");

	return name[0] ? name : NULL;
}

json_t *templates_select(const json_t *templates, const struct cluster *cluster)
{
	json_t *selected = templates ? json_copy((json_t *)templates) : json_object();
	const json_t *own = find_layer(templates, cluster, 1);

	json_object_del(selected, "clusters");
	if (own)
		json_object_set_new(selected, "clusters", json_pack("{s:O}", cluster->name, own));
	return selected;
}

static void remove_own_keys(json_t *values)
{
	const char *key;
	json_t *value;
	void *next;

	json_object_foreach_safe(values, next, key, value)
		if (strncmp(key, "moldau/", strlen("moldau/")) == 0)
			json_object_del(values, key);
}

/* What differs between the nodes of a kind is left out. The rest of Moldau's own does no harm when it is merged. */
json_t *templates_extract(const json_t *pod_template, const char *zone_label)
{
	if (!record_get(pod_template, "metadata.annotations." ANNOTATION_CUSTOM))
		return json_object();
	json_t *template = json_deep_copy(pod_template), *spec = record_get(template, "spec");
	json_t *container = json_array_get(record_get(spec, "containers"), 0), *volumes = record_get(spec, "volumes");

	remove_own_keys(record_get(template, "metadata.labels"));
	remove_own_keys(record_get(template, "metadata.annotations"));
	json_object_del(container, "image");
	json_object_del(container, "args");
	if (zone_label)
		json_object_del(record_get(spec, "nodeSelector"), zone_label);
	for (size_t i = json_array_size(volumes); i-- > 0;)
		if (is_one_of(record_text(json_array_get(volumes, i), "name"), own_volumes))
			json_array_remove(volumes, i);
	return template;
}

/* ---- checking: each function returns what is wrong with its argument, or NULL ---- */

/* The launcher finds its objects by these labels, and compares them by these annotations. */
static bool is_reserved_key(const char *key)
{
	return strncmp(key, "moldau/", strlen("moldau/")) == 0 || strcmp(key, LABEL_MANAGER) == 0 ||
	       strcmp(key, "app.kubernetes.io/name") == 0;
}

static const char *check_metadata_member(json_t *values)
{
	const char *key;
	json_t *value;

	if (!json_is_object(values))
		return "labels and annotations must be objects";
	json_object_foreach(values, key, value) {
		if (!json_is_string(value) && !json_is_null(value))
			return "the values of labels and annotations must be strings";
		if (!key[0] || strchr(key, ' '))
			return "the key of a label or annotation must be one word";
		if (is_reserved_key(key))
			return "the keys moldau/*, app.kubernetes.io/name and " LABEL_MANAGER " are Moldau's own";
	}
	return NULL;
}

static const char *check_metadata(json_t *metadata)
{
	const char *name, *problem = NULL;
	json_t *values;

	json_object_foreach(metadata, name, values) {
		if (strcmp(name, "labels") != 0 && strcmp(name, "annotations") != 0)
			return "metadata can have only labels and annotations";
		if (!problem)
			problem = check_metadata_member(values);
	}
	return problem;
}

static bool has_keyed_lists(const char *name, json_t *value)
{
	const char *key = json_is_array(value) ? find_merge_key(name) : NULL, *inner;
	bool valid = true;
	json_t *member;

	for (size_t i = 0; i < json_array_size(value); i++) {
		valid &= !key || record_text(json_array_get(value, i), key)[0] != 0;
		valid &= has_keyed_lists("", json_array_get(value, i));
	}
	json_object_foreach(value, inner, member)
		valid &= has_keyed_lists(inner, member);
	return valid;
}

static bool is_missing_or_list(const json_t *value)
{
	return !value || json_is_array(value);
}

/* Another image would bypass KUBE-3, and another data volume would leave the node's records behind. */
static const char *check_pod_spec(json_t *spec)
{
	const json_t *container = find_entry(record_get(spec, "containers"), "name", CONTAINER_NAME);

	if (!is_missing_or_list(record_get(spec, "containers")) || !is_missing_or_list(record_get(spec, "volumes")) ||
	    !is_missing_or_list(record_get(container, "volumeMounts")))
		return "containers, volumes and volumeMounts must be lists";
	if (!has_keyed_lists("", spec))
		return "each container, variable, volume and pull secret needs a name, and each mount a mountPath";
	if (record_get(container, "image") || record_get(container, "command") || record_get(container, "args"))
		return "the image, command and args of the container " CONTAINER_NAME " cannot be changed";
	if (find_entry(record_get(container, "volumeMounts"), "mountPath", POD_VOLUME_PATH))
		return "the mount at " POD_VOLUME_PATH " cannot be changed";
	for (const char *const *name = own_volumes; *name; name++)
		if (find_entry(record_get(spec, "volumes"), "name", *name))
			return "the volumes data, run, tls and tiered-storage are Moldau's own";
	return NULL;
}

static const char *check_pod_template(json_t *template)
{
	json_t *metadata = record_get(template, "metadata"), *spec = record_get(template, "spec");
	size_t objects = (size_t)json_is_object(metadata) + (size_t)json_is_object(spec);

	if (!json_is_object(template) || json_object_size(template) != objects)
		return "a template can have only the objects metadata and spec";
	const char *problem = check_metadata(metadata);

	return problem ? problem : check_pod_spec(spec);
}

static const char *check_member(const char *name, json_t *value, bool is_of_cluster)
{
	static const char *const pod_templates[] = { "podTemplate", "brokerTemplate", "quorumTemplate",
						     "channelTemplate", NULL };

	if (strcmp(name, "labels") == 0 || strcmp(name, "annotations") == 0)
		return check_metadata_member(value);
	if (is_one_of(name, pod_templates))
		return check_pod_template(value);
	if (is_of_cluster && strcmp(name, "storageClass") == 0)
		return json_is_string(value) ? NULL : "it must be a name";
	if (!is_of_cluster && strcmp(name, "clusters") == 0)
		return json_is_object(value) ? NULL : "it must be an object";
	return "there is no such field";
}

/* cluster is NULL for the layer of all clusters. */
static bool check_layer(const json_t *layer, const char *cluster, char *why)
{
	const char *name;
	json_t *value;

	if (!json_is_object(layer)) {
		snprintf(why, CONTROL_WHY_BYTES, "kubernetes-templates and each of its clusters must be JSON objects");
		return false;
	}
	json_object_foreach((json_t *)layer, name, value) {
		const char *problem = check_member(name, value, cluster != NULL);

		if (!problem)
			continue;
		snprintf(why, CONTROL_WHY_BYTES, "kubernetes-templates: %.100s%s%.100s: %s", name,
			 cluster ? " of cluster " : "", cluster ? cluster : "", problem);
		return false;
	}
	return true;
}

bool templates_check(const json_t *templates, char *why)
{
	const char *cluster;
	json_t *layer;

	if (!check_layer(templates, NULL, why))
		return false;
	json_object_foreach(json_object_get(templates, "clusters"), cluster, layer)
		if (!check_layer(layer, cluster, why))
			return false;
	return true;
}
