/*
 * spec.h - what the files of `moldau apply` declare. man/moldau-apply.5 describes the format.
 *
 * All of it is in the arena of `errors`. Texts have a final 0, except for the names in ACLs. After spec_finish(), every
 * array is sorted and has no duplicates.
 */
#ifndef TOOLS_APPLY_SPEC_H
#define TOOLS_APPLY_SPEC_H

#include "auth/records.h"
#include "tools/apply/yaml_tree.h"

#define SPEC_ACLS_MAX 1000000
#define SPEC_PARTITIONS_MAX 100000
#define SPEC_REPLICAS_MAX 1000

enum spec_section {
	SPEC_TOPICS = 1,
	SPEC_ACCESS = 2,		/* users and quotas, which are one section because a user owns its quotas */
	SPEC_SUBJECTS = 4,
	SPEC_ALL = 7,
};

struct spec_entry {
	struct str name;
	struct place place;
	bool is_absent;
};

struct spec_setting {
	struct str name, value;
	struct place place;
};

struct spec_topic {
	struct spec_entry entry;
	int32_t partitions, replication_factor;		/* 0: the broker's default, and whatever the topic has later */
	struct spec_setting *settings;
	int32_t settings_n;
};

struct spec_user {
	struct spec_entry entry;
	const char *password_variable, *password_file;	/* at most one; without either, the password is left alone */
	const char *password;		/* set by spec_files.h; NULL: there is none, or a dry run lacks it */
};

struct spec_acl {
	struct acl acl;
	struct place place;
};

struct spec_quota {
	struct auth_quota quota;
	struct place place;
};

struct spec_reference {
	const char *name, *subject;
	int32_t version;		/* 0: the latest */
};

struct spec_subject {
	struct spec_entry entry;
	const char *file;
	const char *schema;		/* the text, also that of `file`; NULL: versions are left alone */
	const char *type;		/* AVRO, PROTOBUF or JSON */
	const char *compatibility;	/* NULL: the registry's default */
	struct spec_reference *references;
	int32_t references_n;
};

struct spec {
	struct diagnostics errors;
	struct spec_topic *topics;
	struct spec_user *users;
	struct spec_acl *acls;		/* each of one of the users */
	struct spec_quota *quotas;
	struct spec_subject *subjects;
	int32_t topics_n, users_n, acls_n, quotas_n, subjects_n;
};

/* Adds the documents of one file, or errors. */
void spec_read(struct spec *spec, const char *file, const struct tree *documents);
/* Drops the sections that are not wanted, sorts the rest, and adds an error for what is declared twice. */
void spec_finish(struct spec *spec, unsigned sections);

/* The key of an ACL's resource type in a file: "transactional-id". */
const char *spec_resource_key(int resource);
/* The key of a user's list for a preset of auth/acl_preset.h: "groups" for "group". */
const char *spec_preset_key(const char *preset);
/* The key that selects the default entity: "client-defaults". */
const char *spec_defaults_key(enum quota_entity_type type);

#endif
