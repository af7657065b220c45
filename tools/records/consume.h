/* consume.h - the consumer of `moldau consume`, for topics that appear over time and for another output format. */
#ifndef TOOLS_RECORDS_CONSUME_H
#define TOOLS_RECORDS_CONSUME_H

#include "reader.h"

struct consumer;

struct consume_plan {
	const char *group;		/* NULL: none */
	bool commits;			/* the group's offsets */
	bool only_committed;
	int64_t start;			/* without a committed offset: ROUTE_EARLIEST, ROUTE_LATEST or an offset */
	bool resets_to_earliest;	/* from an offset past the end; otherwise reading goes on at the end */
	int64_t count;			/* records after which it ends; -1: no limit */
	int64_t idle_ms;		/* it ends when no record has come for this long; negative: never */
	/* Called at the start and from time to time, for consume_add_topic(). Returns an exit code. */
	int (*find_topics)(void *ctx, struct kc *k, struct consumer *consumer);
	/* Prints the record. False: it has failed after a message, and the record's offset is not committed. */
	bool (*on_record)(void *ctx, const struct fetched_record *fetched);
	void *ctx;
};

struct consume_end {
	bool was_idle;
	int signal;			/* SIGINT or SIGTERM; 0: none came */
};

/* Returns the exit status. */
int consume_records(struct kc *k, const struct consume_plan *plan, struct consume_end *ret);
/* `partitions` is borrowed, and as in topic_selection.h. Returns false after an error message. */
bool consume_add_topic(struct consumer *consumer, const char *topic, const char *partitions);

#endif
