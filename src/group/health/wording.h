/* wording.h - the parts of which sentences about groups are made. */
#ifndef GROUP_HEALTH_WORDING_H
#define GROUP_HEALTH_WORDING_H

#include "base/text.h"

#define WORDING_NAME_MAX 128		/* bytes that are shown of a name that a client chose */

/* "1 partition", "2 partitions" */
void wording_count(struct text *out, int64_t n, const char *noun);
/* "90 seconds", "11 minutes", "3 days", rounded down */
void wording_duration(struct text *out, int64_t ms);
/* The start of a name that a client chose, as valid UTF-8. */
void wording_name(struct text *out, struct str name);
/* "billing-1 on 10.0.0.7" */
void wording_client(struct text *out, struct str client_id, struct str client_host);

#endif
