/* topic_list.h - the cluster's topics, and the regular expressions by which Kafka's tools choose among them. */
#ifndef TOOLS_KAFKA_TOPIC_LIST_H
#define TOOLS_KAFKA_TOPIC_LIST_H

#include "tools/kclient.h"

typedef struct metadata_response_metadata_response_topic listed_topic;
typedef struct metadata_response_metadata_response_partition listed_partition;

struct topic_pattern;

/* It must match a whole name. One that is not valid ends the process. */
struct topic_pattern *topic_pattern_new(const struct cli *c, const char *expression);
/* For --topic, in which commas separate alternatives, and spaces and surrounding quotes are dropped. */
struct topic_pattern *topic_pattern_new_list(const struct cli *c, struct str list);
/* A pattern that is NULL matches every name. */
bool topic_pattern_matches(const struct topic_pattern *pattern, struct str name);
void topic_pattern_free(struct topic_pattern *pattern);

/*
 * Metadata of the topics that match, with their ids. Topics and partitions are sorted. The topics' names end with a
 * NUL, and last until the client's arena is reset. Returns an exit code.
 */
int topic_list_load(struct kc *k, const struct topic_pattern *pattern, bool with_internal,
		    struct metadata_response *ret);
/* NULL if the list lacks it. */
const listed_topic *topic_list_find(const struct metadata_response *list, struct str name);
/* A copy in the client's arena, since the strings of a response last only until the next call. It ends with a NUL. */
struct str topic_list_keep(struct kc *k, struct str text);

#endif
