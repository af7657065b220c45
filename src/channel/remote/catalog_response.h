/* catalog_response.h - what a REST catalog responds: parsers of untrusted JSON, which may be NULL. No system calls. */
#ifndef CHANNEL_REMOTE_CATALOG_RESPONSE_H
#define CHANNEL_REMOTE_CATALOG_RESPONSE_H

#include "channel/remote/storage.h"

struct catalog_refusal {
	int err;			/* as in channel/ports.h; E_NOENT also for a namespace */
	char text[360];			/* "404 NoSuchTableException: Table does not exist" */
};

void catalog_parse_refusal(int status, const json_t *body, struct catalog_refusal *ret);
/* A property in the response to GET /v1/config; NULL: it has none. */
const char *catalog_config_property(const json_t *config, const char *name);
/* From that response and a LoadTableResult. What is malformed counts as missing. */
void catalog_parse_vended(const json_t *config, const json_t *result, struct vended *ret);

#endif
