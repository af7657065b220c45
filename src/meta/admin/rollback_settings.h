/*
 * rollback_settings.h - which settings a topic has after a rollback.
 *
 * A setting may have changed since the restore point, and the cluster cannot know why. If the change was intended,
 * the earlier value would delete records that the user means to keep. If it was the mistake that the rollback undoes,
 * the present value would delete the restored records again.
 *
 *   BACKUP-22  The restored topic has the settings of the restore point, except where the present value is safer for
 *              its records. impact/settings.h decides what is safer.
 *
 * A cleanup policy lists the ways in which records are deleted, so the safer policy has only the ways that both allow.
 * For `delete` and `compact` that leaves none. The topic would grow without limit, so the rollback has to be forced.
 *
 * The settings of tiered storage are valid only together. A tiered topic therefore keeps them all.
 */
#ifndef META_ADMIN_ROLLBACK_SETTINGS_H
#define META_ADMIN_ROLLBACK_SETTINGS_H

#include "meta/admin/admin.h"

enum rollback_choice {
	ROLLBACK_SAME,			/* the two values are equal */
	ROLLBACK_REVERTS,
	ROLLBACK_KEEPS,
	ROLLBACK_NO_POLICY,		/* cleanup.policy becomes empty */
};

struct rollback_setting {
	struct str name;
	struct str now, then;		/* the values in force; empty if there is none */
	bool is_tiered_now;		/* the topic */
};

enum rollback_choice rollback_choose(struct rollback_setting setting);
/* The value of cleanup.policy for the bits that a restore point stores. */
struct str rollback_name_policy(int8_t cleanup);

struct own_settings {
	struct str *kv;
	uint32_t pairs;
};

/* Returns the restored topic's own settings, changed by BACKUP-22. */
struct own_settings rollback_merge_settings(struct control *x, const struct meta_topic *present,
					    struct own_settings restored);

#endif
