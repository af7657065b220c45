/* registry_requests.h - SCHEMA_PARSE and SCHEMA_CHECK of schema/protocol.h, with their limits. */
#ifndef SCHEMA_HELPER_REGISTRY_REQUESTS_H
#define SCHEMA_HELPER_REGISTRY_REQUESTS_H

#include "schema/helper/format.h"

/* It frees all that it allocates. After a failure, c->why is valid UTF-8. */
bool registry_requests_run(int operation, struct conversion *c);

#endif
