/* acls.h - how the command checks, sends and shows an ACL. */
#ifndef TOOLS_ACLS_H
#define TOOLS_ACLS_H

#include <jansson.h>

#include "auth/records.h"
#include "wire/kafka_gen.h"

/* Returns CLI_USAGE, and says why, if the ACL could never match. */
int acls_check_new(const struct acl *acl);
struct create_acls_request_acl_creation acls_make_creation(const struct acl *acl);
struct delete_acls_request_delete_acls_filter acls_make_deletion(const struct acl *filter);
struct describe_acls_request acls_make_filter(const struct acl *filter);
/* One ACL of a response, into which it points. */
struct acl acls_get_described(const struct describe_acls_response_describe_acls_resource *resource, int32_t index);

/* Appends an object to the array. If the ACL can never match, "problem" has the reason. */
void acls_add_row(json_t *rows, const struct acl *acl);
/* Appends one for each ACL of the response. */
void acls_add_described(json_t *rows, const struct describe_acls_response *r);

#endif
