/*
 * inventory.h - everything that the source has, and whether this cluster has it too.
 *
 * Operators delete the source on the word of a check. A check that looked only for differences would be silent about
 * all that it could not see. So the inventory starts from what the source has, and demands a proof for each item:
 *
 *   INVENTORY-1  An item is equal only if it was compared, or if the promotion cannot finish without copying it.
 *   INVENTORY-2  The list of each kind is an item too, of the kind `completeness`. It is unknown until a step has
 *                closed it, so a step that fails, or is forgotten, cannot pass for an empty list.
 *   INVENTORY-3  An item that is different or unknown is *unsettled* until the user accepts it. Nothing succeeds while
 *                there is one.
 *
 * CheckMirror, PromoteMirror and the manager all take the inventory with inventory_take(). Each item that is not equal
 * or excluded is also a *finding*. The other findings are about what goes on at the source, such as a running producer.
 */
#ifndef BROKER_MIRROR_CHECK_INVENTORY_H
#define BROKER_MIRROR_CHECK_INVENTORY_H

#include "broker/mirror/task.h"

/* For "%.*s", of text that comes from the source. */
#define SHOWN(text) ((text).len < 200 ? (text).len : 200), (text).p

#define ITEM_NAME_MAX 1024		/* bytes, as of a group id or a principal */

enum item_kind {			/* in the order in which they are shown */
	ITEM_COMPLETENESS,
	ITEM_TOPIC,
	ITEM_PARTITION,
	ITEM_SCHEMAS,
	ITEM_TOPIC_SETTING,
	ITEM_GROUP,
	ITEM_GROUP_SETTING,
	ITEM_BROKER_SETTING,
	ITEM_ACL,
	ITEM_QUOTA,
	ITEM_USER,
	ITEM_PASSWORD,
	ITEM_TOKEN,
	ITEM_CLIENT_METRICS,
	ITEM_KINDS,

	/* Findings that are about no item. */
	FINDING_PRODUCER = ITEM_KINDS,
	FINDING_TRANSACTION,
	FINDING_LAG,
	FINDING_SOURCE,
	FINDING_RECENT_RECORD,
	FINDING_LOST_OFFSETS,
	FINDING_OLDER_RECORDS,
	FINDING_MEMBERS,
	FINDING_KINDS,
};

enum item_state {
	ITEM_UNKNOWN,
	ITEM_DIFFERENT,
	ITEM_EXCLUDED,			/* by the user's choice */
	ITEM_EQUAL,
	ITEM_PENDING,			/* equal if the mirror still follows its source, and otherwise different */
};

enum finding_severity {			/* in the order in which they are shown */
	SEVERITY_LOSS,			/* of records; it refuses a promotion */
	SEVERITY_OBSTACLE,		/* a promotion waits for it */
	SEVERITY_DIFFERENT,
	SEVERITY_UNKNOWN,
	SEVERITY_ACCEPTED,
	SEVERITY_WARNING,
	SEVERITIES,
};

/* ---- steps.c ---- */

/* A step that takes the whole inventory. The topics must be loaded, and t->check filled in. */
void inventory_take(struct task *t);

/* ---- inventory.c. Outside a check, what adds to the inventory does nothing. ---- */

/* The text of an item that is different or unknown says what to do. */
void inventory_add(struct task *t, enum item_kind kind, enum item_state state, struct str name, const char *format, ...)
	__attribute__((format(printf, 5, 6)));
/* A partition that is still copied cannot be accepted, and the promotion waits for it. */
void inventory_add_partition(struct task *t, const struct task_topic *topic, enum item_state state, const char *format,
			     ...) __attribute__((format(printf, 4, 5)));
/* INVENTORY-2: all that the source has listed of this kind was added. */
void inventory_close(struct task *t, enum item_kind kind);
/* The source may have more of this kind. That outweighs inventory_close(), and the first reason counts. */
void inventory_doubt(struct task *t, enum item_kind kind, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* A step, which adds the items of INVENTORY-2. */
void inventory_finish(struct task *t);
enum item_kind inventory_topic_kind(struct str source_name);

/* Takes a request's KIND or KIND:NAME entries, which must last as long as the run. Another kind fails the task. */
void inventory_accept(struct task *t, const struct str *entries, int32_t n);
/* Whether the request or an earlier promotion names it. */
bool inventory_is_named(const struct task *t, enum item_kind kind, struct str name);
/* The entries for a definition: the earlier ones, the request's, and one for each item that accepts_all has covered. */
struct str *inventory_list_accepted(struct task *t, int32_t *ret_n);
int32_t inventory_count_unsettled(struct task *t);
void inventory_describe(struct task *t, struct check_mirror_response *ret);

/* ---- findings.c ---- */

const char *finding_kind_name(enum item_kind kind);
void finding_add(struct task *t, enum finding_severity severity, enum item_kind kind, struct str name,
		 const char *format, ...) __attribute__((format(printf, 5, 6)));
int32_t findings_count(struct task *t, enum finding_severity severity);
/* The most severe first. Only the first ones of each kind are kept, and one more tells the number of the others. */
finding *findings_list(struct task *t, int32_t *ret_n);
/* Only those of items, without the warnings. */
finding *findings_list_differences(struct task *t, int32_t *ret_n);

/* ---- hidden.c: steps, in this order, that find the topics which the source does not list ---- */

void hidden_list_logs(struct task *t);
void hidden_confirm_topics(struct task *t);
void hidden_judge(struct task *t);

/* ---- partitions.c ---- */

/* Whether the promotion that is checked would stop copying it. */
bool check_covers(const struct task *t, const struct task_topic *topic);
bool check_covers_any(const struct task *t);
/* The offsets from `from` on that the source has, and that are older than the copy. */
int64_t partitions_count_older(const struct task_topic *topic, int32_t index, int64_t from);
/* Steps. The second needs the statuses. */
void partitions_read_ends(struct task *t);
void partitions_read_starts(struct task *t);
void partitions_list_transactions(struct task *t);
void partitions_judge(struct task *t);
/* A step for a forced promotion, which has only the statuses. */
void partitions_judge_alone(struct task *t);
/* The sum of the last lags that were known of the covered topics; -1: that of some partition never was. */
int64_t partitions_sum_last_lag(const struct task *t);

/* ---- promoted.c: whether the source has records beyond a promotion ---- */

/* A step, after the source's ends were read. */
void promoted_read_copied_ends(struct task *t);
void promoted_judge_topic(struct task *t, const struct task_topic *topic);
/* Whether the manager still looks for records that the last promotion has left behind. */
bool promoted_is_watched(const struct mirror_process *p, const struct definition *d);

/* ---- activity.c: producers ---- */

/* Steps, in this order. The first two set recent_record_ms, and the third lets check.watch_us pass. */
void activity_find_recent(struct task *t);
void activity_find_last(struct task *t);
void activity_watch(struct task *t);
void activity_judge_topic(struct task *t, const struct task_topic *topic);

/* ---- groups.c ---- */

struct group_comparison;

/* For at most so many offsets. on_done is called once after groups_compare(). */
struct group_comparison *groups_begin_comparison(struct task *t, struct task_group *group, size_t offsets,
						 void (*on_done)(struct task *t));
/* One that the source has. False: it is none, or not in a partition of the source. */
bool groups_add_offset(struct group_comparison *c, const struct task_topic *topic, int32_t partition, int64_t offset);
/* Compares them with the group's offsets here. Outside a check, a difference that is not accepted is a refusal. */
void groups_compare(struct task *t, struct group_comparison *c);
/* Steps, before and after offsets_copy(). */
void groups_take_report(struct task *t);
void groups_judge(struct task *t);

/* ---- last_offsets.c: the groups' offsets at the source when a topic was promoted ---- */

/* For each offset that is copied, as the source has it. Only those of the last copy before a promotion count. */
void last_offsets_add(struct task *t, struct task_topic *topic, const struct task_group *group, int32_t partition,
		      int64_t offset);
/* A step, before promotion_stop_topics(). */
void last_offsets_store(struct task *t);
/* For an offset at the source in a promoted topic. False: the group was there at the promotion, or is at the end. */
bool last_offsets_may_be_rewound(const struct task_topic *topic, const struct task_group *group, int32_t partition,
				 int64_t offset);

/* ---- settings.c: steps, in this order ---- */

void inventory_read_broker_settings(struct task *t);
void inventory_compare_broker_settings(struct task *t);
void inventory_compare_topic_settings(struct task *t);

/* ---- uncopied.c: a step for the kinds that no mirror copies, after the brokers' settings were read ---- */

void inventory_list_uncopied(struct task *t);

/* ---- permissions.c: for access_check(), after the brokers' settings were read ---- */

/* For two clusters that enforce ACLs. source_users may be NULL. */
void permissions_compare(struct task *t, const struct describe_acls_response *source,
			 const struct describe_user_scram_credentials_response *source_users,
			 const struct describe_acls_response *here);
/* For a source without an authorizer, if this cluster has one. */
void permissions_judge_open_source(struct task *t);
/* For a topic whose only ACL after the promotion would be the placeholder. */
void permissions_judge_placeholder(struct task *t, const struct task_topic *topic);

/* ---- users.c: for access_check() ---- */

/* here may be NULL. acls: the source's that concern the mirror. */
void users_compare(struct task *t, const struct describe_user_scram_credentials_response *source,
		   const struct describe_user_scram_credentials_response *here, const struct create_acls_request *acls);

/* ---- broker_settings.c ---- */

typedef struct describe_configs_response_describe_configs_result described_resource;
typedef struct describe_configs_response_describe_configs_resource_result described_setting;

struct broker_settings {
	const described_resource *source, *here;	/* NULL: it does not tell */
};

enum setting_verdict {
	SETTING_IRRELEVANT,		/* applications cannot notice it, or it is not known */
	SETTING_SAME,			/* or more generous here */
	SETTING_DIFFERS,
	SETTING_UNSUPPORTED,
};

/* NULL: the resource does not have it, or hides its value. */
const described_setting *described_setting_find(const described_resource *resource, struct str name);
bool setting_values_equal(struct str a, struct str b);
enum setting_verdict broker_setting_judge(const described_resource *source, const described_resource *here,
					  const described_setting *setting);

#endif
