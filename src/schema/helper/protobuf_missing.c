/* protobuf_missing.c - takes the place of protobuf.cc where libprotobuf was not found. */
#include "schema/helper/format.h"

static void *refuse_schema(json_t *definition, struct conversion *c)
{
	(void)definition;
	format_fail(c, SCHEMA_NO_PROTOBUF);
	return NULL;
}

const struct format protobuf_format = { .name = "PROTOBUF", .load = refuse_schema };
