/*
 * inventory.h - all that the source's API shows, and what a move makes of each item.
 *
 * A check that reported only on what the mirror tries to copy would be silent about all that the mirror does not know.
 * So the steps here begin from what the source lists. An item that is not carried over is also a finding. A promotion
 * needs a confirmation only where records, positions or rights would come to harm, since a failover must not stop over
 * a setting.
 */
#ifndef BROKER_MIRROR_CHECK_INVENTORY_H
#define BROKER_MIRROR_CHECK_INVENTORY_H

#include "broker/mirror/task.h"

/* For "%.*s", of text that comes from the source. */
#define SHOWN(text) ((text).len < 200 ? (text).len : 200), (text).p

enum item_kind {
	ITEM_TOPIC,
	ITEM_TOPIC_SETTING,
	ITEM_GROUP,
	ITEM_GROUP_SETTING,
	ITEM_BROKER_SETTING,
	ITEM_ACL,
	ITEM_QUOTA,
	ITEM_USER,
	ITEM_TOKEN,
	ITEM_CLIENT_METRICS,
	ITEM_KINDS,
};

/* ---- inventory.c. Outside a check, the first four do nothing. ---- */

/* It is here, or will be with the promotion. */
void inventory_add_copied(struct task *t, enum item_kind kind, struct str name, struct str detail);
/* By the user's choice. */
void inventory_add_left_out(struct task *t, enum item_kind kind, struct str name, struct str why);
/* The text says what to do. */
void inventory_add_not_carried(struct task *t, enum item_kind kind, struct str name, const char *format, ...)
	__attribute__((format(printf, 4, 5)));
/* For the item that was just added as not carried over. That of a topic or a group is noted already. */
void inventory_note_harm(struct task *t);
int32_t inventory_count_harmful(struct task *t);
void inventory_describe(struct task *t, bool with_items, struct check_mirror_response *ret);

/* ---- settings.c: steps, in this order ---- */

void inventory_read_broker_settings(struct task *t);
void inventory_compare_broker_settings(struct task *t);
void inventory_compare_topic_settings(struct task *t);

/* ---- uncopied.c: a step for the kinds that no mirror copies ---- */

void inventory_list_uncopied(struct task *t);

/* ---- broker_settings.c ---- */

typedef struct describe_configs_response_describe_configs_result described_resource;
typedef struct describe_configs_response_describe_configs_resource_result described_setting;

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
