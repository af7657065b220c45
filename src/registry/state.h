/*
 * state.h - the subjects, versions and schemas of a registry, as the records of _schemas give them.
 *
 * Only registry_state_apply() changes them, and it takes any bytes, since other programs can write to the topic. A
 * compacted log gives the same state as the complete one.
 */
#ifndef REGISTRY_STATE_H
#define REGISTRY_STATE_H

#include <jansson.h>

#include "base/buf.h"
#include "base/str.h"
#include "group/smap.h"
#include "registry/digests.h"
#include "registry/ids.h"
#include "registry/skipped.h"

struct registry_reference {		/* from a schema to a version, which may not exist */
	struct registry_reference *next, **link;	/* among the subject's referrers */
	struct registry_schema *from;
	struct registry_subject *subject;
	int32_t version;
};

/* What makes two schemas the same. */
struct registry_content {
	const char *type;
	struct str text;
	json_t *references;		/* an array of { name, subject, version }; NULL: there are none */
	json_t *extras;			/* the metadata and ruleSet that another registry has stored, or NULL */
};

struct registry_fingerprint {		/* the hash of what SCHEMA_PARSE makes of a text for comparing */
	bool is_known;
	uint64_t hash;			/* 0: the text cannot be parsed */
	bool is_too_hard;		/* for lack of memory or time, so it may be the same as any other */
};

struct registry_schema {		/* it exists while a version has it */
	struct smap_node by_id, by_content, by_guid;
	int32_t id;
	struct uuid guid;		/* zero: it has none */
	bool is_in_guids;
	bool is_in_contents;		/* false: another id had the same content first */
	struct registry_content content;
	uint64_t text_hash;		/* by the state's seed */
	struct registry_reference *references;	/* in the order of content.references */
	struct registry_version *versions;
	/* Caches, which requests may set. */
	uint64_t visit;			/* of the last search that reached it */
	struct registry_fingerprint fingerprints[2];	/* without and with normalization */
	char key[];			/* of by_content, unless that is in the state's overflow */
};

struct registry_version {
	struct registry_version *next, **link;	/* among the schema's versions */
	struct registry_subject *subject;
	struct registry_schema *schema;
	int32_t number;
	bool is_deleted;
	json_t *earlier_keys;		/* other keys under which the log may still have it; may be NULL */
	char key[];			/* of its record, as it was written: compaction compares the bytes */
};

enum registry_setting_kind { REGISTRY_CONFIG, REGISTRY_MODE, REGISTRY_SETTING_KINDS };

struct registry_setting {
	json_t *value;			/* of its record; NULL: it is not set */
	char *key;
	json_t *earlier_keys;		/* as of a version */
};

struct registry_subject {		/* it exists while it has versions, settings or referrers */
	struct smap_node node;
	struct registry_version **versions;	/* ascending */
	int32_t versions_n, versions_capacity;
	struct registry_setting settings[REGISTRY_SETTING_KINDS];
	struct registry_reference *referrers;
	char name[];
};

/* False: this system does not allow MD5, and schemas have no GUIDs. */
typedef bool registry_md5_fn(const void *data, size_t len, uint8_t ret[16]);

/*
 * A broker may have less memory than the one that accepted the schemas, and must still serve them all. Their texts are
 * most of the state, so from `from_bytes` on they are kept where the kernel can drop them from memory.
 */
struct registry_overflow {
	uint64_t from_bytes;
	/* Returns a copy that is valid until drop(). NULL: there is no room, and the text stays in memory. */
	const char *(*put)(struct registry_overflow *overflow, struct str text);
	void (*drop)(struct registry_overflow *overflow, const char *copy);
};

struct registry_state {
	struct smap subjects, ids, contents, guids;
	registry_md5_fn *md5;
	struct registry_overflow *overflow;	/* may be set before the first record; NULL: there is none */
	struct registry_setting settings[REGISTRY_SETTING_KINDS];	/* the global ones */
	struct registry_ledger ledger;
	uint64_t bytes;			/* of schemas and versions, roughly, also in the overflow */
	uint64_t versions_n;
	struct registry_skips skips;
	uint64_t seed;
	int64_t end;			/* the offset after the last record */
	uint64_t visits;
	struct registry_digests digests;	/* a cache, by the state's seed */
};

/* The seed is a secret, because clients choose the names. */
struct registry_state *registry_state_new(uint64_t seed, registry_md5_fn *md5);
void registry_state_free(struct registry_state *state);
/* A null value is a tombstone. */
void registry_state_apply(struct registry_state *state, int64_t offset, struct bytes key, struct bytes value);

/* These return NULL if there is none. All but the last also find what is soft-deleted. */
struct registry_subject *registry_find_subject(const struct registry_state *state, const char *name);
struct registry_schema *registry_find_schema(const struct registry_state *state, int32_t id);
struct registry_schema *registry_find_content(const struct registry_state *state,
					      const struct registry_content *content);
struct registry_schema *registry_find_guid(const struct registry_state *state, const struct uuid *guid);
/* subject may be NULL. */
struct registry_version *registry_find_version(const struct registry_subject *subject, int32_t number);
struct registry_version *registry_find_latest(const struct registry_subject *subject);

/*
 * A skipped record that a client may mean by the schema's id, or NULL. `subject` is the one that the client has named,
 * or NULL.
 */
const struct registry_skipped *registry_find_doubt(const struct registry_state *state,
						   const struct registry_schema *schema, const char *subject);

/* Whether they have the same type and references. */
bool registry_differ_only_in_text(const struct registry_content *a, const struct registry_content *b);
/* What a schema with this content has or would get; zero: none. Serializers can send it in place of the id. */
struct uuid registry_guid_of(const struct registry_state *state, const struct registry_content *content);
/* A new array in the form of content.references. NULL: `given` is not an array of references. */
json_t *registry_copy_references(const json_t *given);
/* Confluent writes a subject of another context as ":.CONTEXT:NAME". */
bool registry_is_in_context(const char *subject);

#endif
