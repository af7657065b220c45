/*
 * templates.h - what an operator adds to the objects of clusters (kubernetes-templates). Nothing here has an effect.
 *
 * `templates` is an object with these members, all optional, and may be NULL:
 *   labels, annotations               of every object and pod
 *   podTemplate                       merged into the template of each pod
 *   brokerTemplate, quorumTemplate, channelTemplate    merged in after that
 *   clusters                          by a cluster's name: the same members, which are applied last, and storageClass
 */
#ifndef CONTROL_KUBERNETES_TEMPLATES_H
#define CONTROL_KUBERNETES_TEMPLATES_H

#include "control/cluster.h"

/* Of a pod: the digest of all that the templates add to it. A pod to which they add nothing has none. */
#define ANNOTATION_CUSTOM "moldau/custom"

/* False: why (CONTROL_WHY_BYTES) says what is wrong. The other calls require templates that have passed. */
bool templates_check(const json_t *templates, char *why);

/*
 * As Kubernetes' strategic merge patch does for a pod: objects are merged, null removes a member, and the entries of
 * lists such as containers, env and volumes are matched by their name. Other lists are replaced.
 */
void templates_merge(json_t *object, const json_t *patch);
void templates_apply_to_pod(const json_t *templates, const struct node *node, json_t *pod_template);
void templates_apply_to_channel(const json_t *templates, const struct cluster *cluster, json_t *pod_template);
/* A new object that shares its members: the templates that apply to this cluster. */
json_t *templates_select(const json_t *templates, const struct cluster *cluster);
/* A new template that gives a node's pod what templates have added to this one. zone_label may be NULL. */
json_t *templates_extract(const json_t *pod_template, const char *zone_label);
/* A new string, the value of ANNOTATION_CUSTOM, or NULL. */
json_t *templates_digest(const json_t *templates, const struct node *node);

/*
 * Gives an object the labels and annotations of the cluster, which may be NULL. Those that the object has already
 * stay. The added keys are noted in the object, so that templates_remove_metadata() can take them away again.
 */
void templates_add_metadata(const json_t *templates, const struct cluster *cluster, json_t *object);
void templates_remove_metadata(json_t *object);

/* That of this cluster alone, or NULL. */
const char *templates_storage_class(const json_t *templates, const struct cluster *cluster);

#endif
