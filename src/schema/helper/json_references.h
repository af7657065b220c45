/* json_references.h - the documents of a JSON Schema, and what each "$ref" in them stands for. */
#ifndef SCHEMA_HELPER_JSON_REFERENCES_H
#define SCHEMA_HELPER_JSON_REFERENCES_H

#include "schema/helper/format.h"

/* A new object that has the schemas by their URIs, or NULL. The definition's own schema is "". */
json_t *json_references_load(json_t *definition, struct conversion *c);
/* What the "$ref" of this schema names, or NULL. */
json_t *json_references_follow(json_t *documents, const json_t *schema);
/* Whether the schema has a "$ref" beside which no other keyword counts, as up to draft 7. */
bool json_references_hides_keywords(const json_t *schema);
/* Whether loading has added this keyword. */
bool json_references_is_note(const char *keyword);

#endif
