/* groups.h - what the files of kafka-consumer-groups share. */
#ifndef TOOLS_KAFKA_GROUPS_H
#define TOOLS_KAFKA_GROUPS_H

#include "arguments.h"
#include "tools/admin/groups.h"

#define GROUP_COLUMN_MIN 15		/* the least width of a column of names */

struct group_names {
	char **v;			/* sorted */
	uint32_t n;
};

struct assigned_partition {
	struct str topic;
	int32_t partition;
};

struct assigned_partitions {
	struct assigned_partition *v;	/* sorted */
	int32_t n;
};

struct group_member {
	struct str id, instance_id, host, client_id;
	struct assigned_partitions current, target;
	int32_t epoch;			/* -1: of a classic group */
	int8_t type;			/* in a consumer group, 0: classic; 1: consumer; else unknown */
};

/* A classic or a consumer group. All of it is in the client's arena. */
struct group_view {
	struct kafka_route route;
	bool exists;
	struct str state, assignor;
	int32_t epoch, target_epoch;	/* -1: a classic group has none */
	struct group_member *members;
	int32_t members_n;
};

/* Prints "Error: ..." to the standard output, as Kafka's tool does. */
void kafka_groups_print_error(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* These return an exit code. */
int kafka_groups_load(struct kc *k, const char *name, struct group_view *ret);
int kafka_groups_describe(struct kc *k, const struct cli *c, const struct group_names *groups);
int kafka_groups_reset(struct kc *k, const struct cli *c, const struct group_names *groups);
int kafka_groups_delete_offsets(struct kc *k, const struct cli *c);

#endif
