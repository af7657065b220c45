/*
 * plan.h - decides what `moldau apply` changes, in which order, and what that endangers. It is pure.
 *
 * A file cannot say what it no longer contains, and several teams share a cluster. So ownership goes by name:
 *
 *   PLAN-OWNED      A declared topic owns its settings, and a declared user its ACLs and quotas. What they have beyond
 *                   the file is removed. In a file with "owns", ACLs go by their resource instead, and whatever else
 *                   has an owned name is reported as undeclared. Nothing else is touched.
 *   PLAN-SUBJECT    After the changes, the latest version of a declared subject is its declared text, and each of its
 *                   references means the declared text of that subject.
 *   PLAN-CONVERGES  The plan depends only on the file and the cluster's present state, and is empty once its changes
 *                   are made. The next run therefore finishes an interrupted one.
 *   PLAN-ORDER      After any prefix of the changes, ACLs allow all that they allow both before and after the plan, and
 *                   nothing that they refuse both times. (Where resources without ACLs are open, that holds only for
 *                   resources that have ACLs both times.)
 *   PLAN-HAZARD     Every harm (impact/impact.h) needs its option. A file declares a state, which may have been written
 *                   long before, so it never asks for a harm in so many words.
 *   PLAN-REVOKES    A plan that is refused grants nothing, and still takes access away from users who gain none.
 */
#ifndef TOOLS_APPLY_PLAN_H
#define TOOLS_APPLY_PLAN_H

#include "tools/apply/live.h"

/*
 * In the order in which they are made. Subjects come first, since a registry of another maker may still refuse what
 * was checked. A new topic gets its ACLs before it exists, and a deleted topic or user keeps them until it is gone.
 * Moving replicas can take hours, so no revocation waits for that.
 */
enum change_kind {
	CHANGE_COMPATIBILITY,
	CHANGE_REVERT_VERSION,		/* deletes it before new schemas are checked against it */
	CHANGE_SCHEMA,
	CHANGE_DELETE_VERSION,		/* that refers to an absent subject */
	CHANGE_DELETE_SUBJECT,
	CHANGE_FINAL_COMPATIBILITY,
	CHANGE_ADD_ACL,
	CHANGE_QUOTA,
	CHANGE_CREATE_TOPIC,
	CHANGE_SETTING,
	CHANGE_PARTITIONS,
	CHANGE_PASSWORD,
	CHANGE_DELETE_TOPIC,
	CHANGE_DELETE_USER,
	CHANGE_REMOVE_ACL,
	CHANGE_REPLICAS,
	CHANGE_SETTING_AFTER_MOVE,	/* min.insync.replicas needs the new replicas */
	CHANGE_KIND_N,
};

enum change_action { ACTION_ADD, ACTION_CHANGE, ACTION_REMOVE };
enum change_owner { OWNER_TOPIC, OWNER_USER, OWNER_QUOTA, OWNER_SUBJECT };

struct change {
	enum change_kind kind;
	int32_t rank;			/* orders the changes of one kind */
	int32_t sequence;		/* in which they were found */
	bool is_refresh;		/* it stores a password that could not be compared, and is no difference */
	bool is_hidden;			/* it is only a step of another change */

	/* For people. No text contains a password. */
	enum change_action action;
	enum change_owner owner;
	struct str name;		/* of the owner */
	const char *field;		/* "partitions", a setting, "acl"; NULL: the owner as a whole */
	const char *before, *after;	/* NULL: nothing, or the default */
	const char *default_value;	/* of a setting, if it is known */
	struct place place;

	/* For the requests. */
	union {
		const struct spec_topic *topic;
		const struct spec_user *user;
		const struct spec_schema *schema;
		const struct acl *acl;
		const struct auth_quota *quota;
	};
	struct str value;		/* of a setting; null resets it */
	enum quota_key quota_key;
	double limit;			/* 0 removes it */
	unsigned mechanisms;		/* of a user that is deleted */
	int32_t version;		/* that is deleted */
};

struct plan {
	struct arena *arena;
	const struct spec *spec;
	const struct live *live;
	struct change *changes;
	int32_t changes_n;
	struct impact impact;
	int32_t differences;		/* changes that are neither a refresh nor hidden */
	struct change *undeclared;	/* the removals that --prune would add */
	int32_t undeclared_n;
	struct live_names faulty_users;	/* one of whose ACLs is refused; not sorted */
	struct diagnostics errors;	/* with any, no change may be made */
	struct diagnostics warnings;
};

/* The plan is in the state's arena, and points into both arguments. */
void plan_make(const struct spec *spec, const struct live *live, struct plan *ret);
/* PLAN-REVOKES: the part of a refused plan that is made all the same. It may be empty, and has its own harms. */
void plan_select_revocations(const struct plan *whole, struct plan *ret);
/* Whether the change takes access away. A password that could not be compared is not known to. */
bool plan_revokes(const struct change *change);
/* For --prune: declares the undeclared topics, subjects and users absent, and has the undeclared ACLs removed. */
void plan_prune(struct spec *spec, const struct live *live);
/* The versions from this number on are deleted, unless it is 0. The plan needs to know what refers to those. */
int32_t plan_find_first_deleted(const struct spec_subject *subject, const struct live *live);
/* Whether a service creates the topic itself. It is neither exported nor reported as undeclared. */
bool plan_is_services_topic(struct str name);
/* Whether reassignments and restores set it. It is neither reset nor exported, but a file may still declare it. */
bool plan_is_operational_setting(struct str name);

/* ---- for the planner's files ---- */

void plan_add(struct plan *plan, struct change change);
/* Reading a decimal number rounds it, and Java, the broker and this command do not all round alike. */
bool plan_is_same_number(double a, double b);
void plan_topics(struct plan *plan);
void plan_access(struct plan *plan);
void plan_subjects(struct plan *plan);
/* For the plan's ACL changes, in the order in which they were found. */
void plan_find_acl_harms(struct plan *plan, bool changes_topics);
/* Adds the harm of replacing the password with which the command has logged in. */
void plan_check_callers_password(struct plan *plan, const struct spec_user *user);

enum acl_claim { ACL_FOREIGN, ACL_UNDECLARED, ACL_REVOKED };

/* For an ACL of the cluster that the files lack. *ret_place is where they claim it. */
enum acl_claim plan_claim_acl(struct plan *plan, const struct acl *acl, struct place *ret_place);
/* For a change of an ACL that revokes access. True: the copy needs the same change, of the ACL *ret. */
bool plan_repeat_on_copy(const struct plan *plan, const struct change *change, const struct live_copy *copy,
			 struct acl *ret);
void plan_undeclared(struct plan *plan);
/* Whether an undeclared subject could exist behind this Deny on an owned name, if the Deny is for the caller. */
bool plan_may_hide_subjects(const struct spec *spec, const struct live *live, const struct acl *deny);
/* Adds an error for each Deny behind which an undeclared topic or subject could exist. */
void plan_check_hidden(struct plan *plan);

#endif
