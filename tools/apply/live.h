/*
 * live.h - what a cluster has now, as far as a plan or an export needs it.
 *
 * All of it is in one arena, and texts have a final 0. Arrays are sorted as those of spec.h are, unless they say
 * otherwise.
 */
#ifndef TOOLS_APPLY_LIVE_H
#define TOOLS_APPLY_LIVE_H

#include "impact/acls.h"
#include "tools/apply/spec.h"

struct live_setting {
	struct str name, value;		/* the value is null if the broker hides it */
};

struct live_topic {
	struct str name;
	int32_t partitions;
	int32_t replicas_min, replicas_max;	/* over its partitions, once their reassignments have ended */
	struct live_setting *settings;	/* those that the topic sets itself */
	int32_t settings_n;
};

/* No API returns a password, so it is compared by logging in. */
enum live_password {
	LIVE_PASSWORD_UNKNOWN,		/* the listener has no SCRAM */
	LIVE_PASSWORD_SAME,
	LIVE_PASSWORD_DIFFERS,
	LIVE_PASSWORD_UNTRIED,		/* the broker gave no verdict on the login */
};

struct live_user {			/* one that has a SCRAM credential */
	struct str name;
	unsigned mechanisms;		/* a bit for each enum scram_mechanism */
	enum live_password password;
};

struct live_subject {
	struct str name;
	int32_t *versions;		/* ascending, without the soft-deleted ones */
	int32_t versions_n;
	const char *compatibility;	/* NULL: it has no level of its own */
};

struct live_schema {			/* of a declared schema */
	int32_t version;		/* that has its text and its references; 0: none */
	const char *refusal;		/* why the registry could not look it up, or NULL */
};

struct live_version {
	struct str subject;
	int32_t number;
};

struct live_reference {
	struct live_version to, from;
};

struct live_copy {			/* a topic that has another one's records through a restore */
	struct str name, original;
	bool is_kept;			/* by a rollback; otherwise it was restored under this name */
};

struct live_names {
	struct str *v;
	int32_t n;
};

struct live {
	struct arena *arena;
	struct live_topic *topics;	/* for a plan, only the declared ones that exist */
	struct live_setting *defaults;	/* of topic settings; one that is missing is not known */
	struct acl *acls;
	struct live_user *users;
	struct auth_quota *quotas;
	int32_t topics_n, defaults_n, acls_n, users_n, quotas_n;
	struct live_subject *subjects;	/* the declared ones, and those that they refer to */
	struct live_schema *schemas;	/* one for each of the spec's */
	struct live_reference *references;	/* to the versions that the plan may delete; not sorted */
	struct live_copy *copies;	/* of the recent restores; not sorted */
	int32_t subjects_n, references_n, copies_n;
	struct live_names owned_topics, owned_subjects, owned_users;	/* all that exist under "owns"; not sorted */
	/* Denies on owned names: all that may be for the caller, and those that do hide topics or subjects from it. */
	struct impact_acls owned_denies, hiding_topics, hiding_subjects;
	bool are_subjects_unknown;	/* the registry could not be read */
	int32_t cluster_operations;	/* that the caller may use, as Metadata reports them */
	int32_t brokers_n;		/* that run; 0: not known */
	bool knows_ranges;		/* of settings: they are this release's, except for `ranges` */
	struct live_setting *ranges;	/* of the Kafka release that the cluster presents itself as; not sorted */
	int32_t ranges_n;
	bool refuses_deletions;		/* delete.topic.enable is false */
	bool lacks_authorizer;
	bool has_other_quotas;		/* of kinds that only Apache Kafka has */
	int32_t acls_max;		/* 0: no limit is known */

	struct impact_caller caller;
	bool is_open;			/* allow.everyone.if.no.acl.found is true, or may be */
	struct str super_users;		/* null: there are none, or the broker hides them */
};

#endif
