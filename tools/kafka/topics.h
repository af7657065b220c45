/* topics.h - what the files of kafka-topics share. */
#ifndef TOOLS_KAFKA_TOPICS_H
#define TOOLS_KAFKA_TOPICS_H

#include "topic_pattern.h"

/* Prints an error to the standard output, as Kafka's tool does. Returns CLI_FAILED. */
int kafka_topics_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Describes the topics of the list. Returns an exit code. */
int kafka_topics_describe(struct kc *k, const struct cli *c, const struct metadata_response *list);

#endif
