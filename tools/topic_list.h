/* topic_list.h - the Metadata of many topics, sorted, and kept while further requests are made. */
#ifndef TOOLS_TOPIC_LIST_H
#define TOOLS_TOPIC_LIST_H

#include "kclient.h"

typedef struct metadata_response_metadata_response_topic listed_topic;
typedef struct metadata_response_metadata_response_partition listed_partition;

/*
 * Metadata of the named topics, or of all if n is 0, with their ids. Topics and partitions are sorted. The topics'
 * names end with a NUL, and last until the client's arena is reset. Returns an exit code.
 */
int topic_list_load(struct kc *k, const char *const *names, int32_t n, struct metadata_response *ret);
/* NULL if the list lacks it. */
const listed_topic *topic_list_find(const struct metadata_response *list, struct str name);
/* KC_ANY if the list lacks the partition, or it has no leader. */
int32_t topic_list_leader(const struct metadata_response *list, struct str name, int32_t partition);
/* A copy in the client's arena, since the strings of a response last only until the next call. It ends with a NUL. */
struct str topic_list_keep(struct kc *k, struct str text);

#endif
