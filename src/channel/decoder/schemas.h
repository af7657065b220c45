/* schemas.h - the schemas of a channel's values: where they come from, and those that are at hand. */
#ifndef CHANNEL_DECODER_SCHEMAS_H
#define CHANNEL_DECODER_SCHEMAS_H

#include "base/properties.h"
#include "channel/decoder/denials.h"
#include "channel/decoder/projection.h"
#include "schema/serde.h"

struct layout {				/* of one variant of a schema (schema/protocol.h) */
	uint32_t variant;
	json_t *fields;			/* NULL: see the defect */
	char *type;			/* the name of its record or message; NULL: see the defect */
	bool is_alternative;
	uint64_t table_version;		/* of the columns for which the rest holds; 0: none */
	struct projection *projection;	/* NULL: see the defect */
	char *defect;
};

struct known_schema {
	struct schema_id id;
	struct schema *schema;
	struct layout *layouts;
	size_t layouts_n;
};

struct schemas {			/* starts zeroed */
	struct registry *registry;	/* may be NULL */
	char *subject;
	char *message;			/* may be NULL */
	enum { FROM_RECORDS, FROM_SUBJECT, FROM_FILE } source;
	bool needs_subject;		/* keys have schemas only if the registry has the subject */
	bool has_subject;		/* as the registry has said, which holds until subject_known_until_ms */
	uint64_t subject_known_until_ms;
	struct converter converter;

	struct known_schema given;	/* of the file or the subject; its schema is NULL until it is known */
	uint64_t given_ms;		/* when the subject was read */
	struct known_schema named[SCHEMA_SLOTS];
	size_t named_n;
	struct known_schema *last_found;
	size_t bytes;			/* about those of their definitions and layouts */
	struct denials denials;
};

/* `why` has CHANNEL_WHY_BYTES everywhere. The caller releases the schemas also after a failure. */
bool schemas_configure(struct schemas *schemas, const struct properties *settings,
		       struct registry_tunnel *own_registry, bool is_key, char *why);
void schemas_release(struct schemas *schemas);

uint64_t schemas_now_ms(void);
/* Forgets all that can be fetched again, if it has grown too large. That ends pointers into the schemas. */
void schemas_limit_memory(struct schemas *schemas);
/*
 * Makes `given` the file's schema, or the subject's latest of a moment ago, or with must_ask that of now. OK; E_NOENT:
 * there is no such subject; E_AGAIN.
 */
int schemas_update_given(struct schemas *schemas, bool must_ask, char *why);
/* Whether the registry has the subject. One that fails, or that refuses the question, is taken to have none. */
bool schemas_find_subject(struct schemas *schemas);
/* NULL: it is not at hand. */
struct known_schema *schemas_find(struct schemas *schemas, struct schema_id id);
/* Asks the registry. OK; E_BAD: it has none for certain; E_NOENT: it has none so far; E_AGAIN. */
int schemas_fetch(struct schemas *schemas, struct schema_id id, struct known_schema **ret, char *why);
/* As converter_run(). OK; E_BAD: it is the fault of the schema or the input; E_AGAIN. */
int schemas_run(struct schemas *schemas, struct known_schema *known, enum schema_operation operation, struct bytes in,
		struct buf *out, char *why);
/* NULL: as E_AGAIN. The result is valid until the next call. */
struct layout *schemas_get_layout(struct schemas *schemas, struct known_schema *known, uint32_t variant, char *why);

#endif
