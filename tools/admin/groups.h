/* groups.h - what the files of `moldau groups` share. */
#ifndef TOOLS_GROUPS_H
#define TOOLS_GROUPS_H

#include <jansson.h>

#include "tools/route.h"
#include "wire/health_gen.h"

struct progress {			/* of a group in one partition */
	char topic[250], *member;	/* who has it; NULL: nobody */
	int32_t partition, leader;
	int32_t leader_epoch;		/* of the committed offset; -1: none */
	int64_t offset, end;		/* committed, and the log's; -1: none, not known */
	int64_t lag;			/* of a share group, or without an offset; else -1 */
	bool is_unread;			/* the group reads only other partitions of the topic */
};

/* That of the partition among the *n in *v, made when there is none. *v is mem_alloc'd. */
struct progress *groups_progress(struct progress **v, uint32_t *n, struct str topic, int32_t partition);
/* What the group has committed is added. An exit status, printed: a failure does not mean "nothing". */
int groups_committed(struct kc *k, struct kafka_route *group, struct progress **v, uint32_t *n) MUST_CHECK;
void groups_sort(struct progress *v, uint32_t n);
/* Sorts them, and finds who leads each. */
void groups_leaders(struct kc *k, struct progress *v, uint32_t n);

#define RESENT_SUFFIX ".resent"		/* of the group whose offsets say which dead letters were sent again */

struct groups_who {			/* "" and -1: no member */
	const char *member;
	int32_t generation;
	bool never_expires;		/* what it commits */
};
/* One offset. Errors of route_call(), E_BAD; *ret_code: Kafka's. */
int groups_commit(struct kc *k, struct kafka_route *group, const struct groups_who *who, const char *topic,
		  int32_t partition, int64_t offset, int16_t *ret_code) MUST_CHECK;

enum reset_way {
	RESET_TO_EARLIEST,
	RESET_TO_LATEST,
	RESET_TO_OFFSET,
	RESET_TO_DATETIME,
	RESET_SHIFT_BY,
	RESET_WAYS
};

struct offset_reset {
	enum reset_way way;
	int64_t number;			/* offset, milliseconds since 1970, or records */
};

/* If --topic is given, its partitions replace those of *v, with the offsets that they had there. An exit status. */
int groups_choose_partitions(struct kc *k, const struct cli *c, struct progress **v, uint32_t *n);
/* The new offset, within what the log has, as Kafka's tool does it. < 0: an exit status, printed. */
int64_t groups_find_target(struct kc *k, const struct offset_reset *how, const struct progress *p);
/* Commits it for a group without members. An exit status, printed. */
int groups_commit_reset(struct kc *k, struct kafka_route *group, const struct progress *p, int64_t offset);

struct listed_group {
	char *group, *state, *protocol, *type;
};

/* The groups of all brokers, by name. Returns an exit status; free the list in any case. */
int groups_list(struct kc *k, struct listed_group **v, uint32_t *n);
void groups_list_free(struct listed_group *v, uint32_t n);

struct group_page {			/* groups that share a request */
	struct kafka_route *route;	/* to their coordinator */
	enum kc_retry retry;
	struct str *ids;
	int32_t n;
};

/* These have the results of kc_route(). */
int groups_delete(struct kc *k, const char *group, int16_t *ret_code) MUST_CHECK;
int groups_request_classic(struct kc *k, const struct group_page *page, struct describe_groups_response *ret,
			   int16_t *ret_code) MUST_CHECK;
int groups_request_consumer(struct kc *k, const struct group_page *page, struct consumer_group_describe_response *ret,
			    int16_t *ret_code) MUST_CHECK;
int groups_request_health(struct kc *k, const struct group_page *page, bool with_details,
			  struct describe_group_health_response *ret, int16_t *ret_code) MUST_CHECK;
/* That of a member of a classic consumer group. False: it has none. */
bool groups_decode_assignment(struct kc *k, struct bytes b, struct consumer_protocol_assignment *ret);

/* A new array with the names of the groups, as far as they can be listed. */
json_t *groups_list_names(struct kc *k);
/* `moldau topics groups` */
int groups_of_topic(struct kc *k, const struct cli *c);
int groups_reset(struct kc *k, const struct cli *c);
int groups_import(struct kc *k, const struct cli *c);
int groups_export(struct kc *k, const struct cli *c);
/* Adds the offsets that a file, or "-", has for the group. Returns false after an error message. */
bool groups_read_offsets(const char *path, const char *group, struct progress **v, uint32_t *n);

enum group_kind {			/* in the order in which a coordinator is asked for them */
	GROUP_CLASSIC,
	GROUP_CONSUMER,
	GROUP_SHARE,
	GROUP_STREAMS,
	GROUP_NOT_FOUND,
};

struct loaded_group {
	struct kafka_route route;	/* its key is the group's name */
	int status;			/* an exit code; the error was printed */
	enum group_kind kind;
	json_t *state;			/* NULL: the group could not be described */
	json_t *members;		/* objects with member and host */
	json_t *tasks;			/* NULL unless it is a streams group */
	json_t *health;			/* see groups_load_health(); may be NULL */
	struct progress *v;		/* the partitions that are assigned or have an offset */
	uint32_t n;
	json_t *positions;		/* of groups_progress_of(), which must not be called once v is reordered */
};

/* As groups_progress(), by a hash table: a group may read tens of thousands of partitions. */
struct progress *groups_progress_of(struct loaded_group *group, struct str topic, int32_t partition);

/*
 * groups_load.c: fills groups that have only their route. The requests grow with the coordinators, and with pages of
 * groups. Returns an exit code.
 */
int groups_load(struct kc *k, struct loaded_group *groups, size_t n, bool with_health);
void groups_release(struct loaded_group *group);
/* As groups_committed(), for the start offsets and lags of a share group. */
int groups_share_offsets(struct kc *k, struct kafka_route *group, struct progress **v, uint32_t *n) MUST_CHECK;

/*
 * groups_health.c: an object with findings, rebalances, watched_ms, and the statuses of partitions. NULL, without a
 * message: the coordinator does not tell, as Apache Kafka does not.
 */
json_t *groups_load_health(struct kc *k, struct kafka_route *group, bool with_details);
json_t *groups_health_to_json(const struct describe_group_health_response_group *g);
/* Adds the partitions in which the group has no offset and records wait, with their lag. */
void groups_add_uncommitted(struct loaded_group *group);
/* A new reference to an object with status, lag_ms and catch_up_ms. health may be NULL. */
json_t *groups_partition_status(const json_t *health, const char *topic, int32_t partition);
void groups_duration_cell(struct cli_table *table, const json_t *ms);
/* Its sentence, on one line. */
void groups_print_finding(const char *prefix, const json_t *finding);
/* The command that sets the limit which ends the finding. Returns false if there is none. */
bool groups_print_limit(const char *group, const json_t *finding);
/* Both take an element of the JSON of `moldau groups describe`. */
void groups_print_findings(const json_t *group);
void groups_print_rebalances(const json_t *group);

#endif
