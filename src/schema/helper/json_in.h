/* json_in.h - what the registry's files for JSON Schema share with the validator in json_schema.c. */
#ifndef SCHEMA_HELPER_JSON_IN_H
#define SCHEMA_HELPER_JSON_IN_H

#include "schema/helper/format.h"

enum verdict { VERDICT_NO, VERDICT_YES, VERDICT_UNDECIDED };

/* `documents` is that of json_references.h. */
enum verdict json_schema_validate(json_t *documents, json_t *schema, json_t *value);
enum verdict json_schema_match(const char *pattern, const char *text);
/* Dialects of regular expressions differ, so this refuses only what none of them accepts, such as an open bracket. */
bool json_schema_is_pattern(const char *pattern);

bool store_json(json_t *definition, const struct stored_form *form, struct conversion *c);
bool compare_json(json_t *reader, json_t *writer, struct compat *k, bool *ret);

#endif
