/* acls.h - how the command shows an ACL. */
#ifndef TOOLS_ACLS_H
#define TOOLS_ACLS_H

#include <jansson.h>

#include "auth/records.h"

struct describe_acls_response;

/* Appends an object to the array. */
void acls_add_row(json_t *rows, const struct acl *acl);
/* Appends one for each ACL of the response. */
void acls_add_described(json_t *rows, const struct describe_acls_response *r);

#endif
