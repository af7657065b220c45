/* protobuf_missing.c - takes the place of protobuf.cc where libprotobuf was not found. */
#include "schema/helper/compat.h"

static void *refuse_schema(json_t *definition, struct conversion *c)
{
	(void)definition;
	format_fail(c, SCHEMA_NO_PROTOBUF);
	return NULL;
}

static bool refuse_to_store(json_t *definition, const struct stored_form *form, struct conversion *c)
{
	(void)form;
	return refuse_schema(definition, c) != NULL;
}

static bool refuse_to_compare(json_t *reader, json_t *writer, struct compat *k, bool *ret_is_compatible)
{
	(void)writer;
	*ret_is_compatible = false;
	return refuse_schema(reader, k->c) != NULL;
}

const struct format protobuf_format = { .name = "PROTOBUF", .load = refuse_schema, .store = refuse_to_store,
					.compare = refuse_to_compare };
