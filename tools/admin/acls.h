/* acls.h - how the command shows an ACL. */
#ifndef TOOLS_ACLS_H
#define TOOLS_ACLS_H

#include <jansson.h>

#include "auth/records.h"

/* Appends an object to the array. */
void acls_add_row(json_t *rows, const struct acl *acl);

#endif
