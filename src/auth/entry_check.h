/*
 * entry_check.h - finds ACLs, user names and quota entities that cannot do what their author means.
 *
 * Kafka stores nearly any text, and compares it literally. A Deny for the topic "pii-*", for "user:bob" or from a host
 * name is therefore listed like any other, and protects nothing. Brokers keep accepting such entries, as Kafka does.
 * The `moldau` command and the console check new ones here, and never check a removal.
 *
 * Each check returns NULL, or the reason as a constant phrase that does not repeat the entry.
 */
#ifndef AUTH_ENTRY_CHECK_H
#define AUTH_ENTRY_CHECK_H

#include "auth/records.h"

/* Makes a prefix of a name that ends in *. The name * itself becomes the literal that matches every resource. */
void entry_expand_star(struct acl *acl);

/* For an ACL as it is stored, so call entry_expand_star() first on what a person has written. */
const char *entry_check_acl(const struct acl *acl);
/* The name is without "User:". */
const char *entry_check_user(struct str name);
/* `name` is null for the default entity. */
const char *entry_check_quota_name(enum quota_entity_type type, struct str name);

/*
 * Does all that for a decoded CreateAcls, AlterUserScramCredentials or AlterClientQuotas request, whose ACLs it may
 * change. Any other request passes.
 */
const char *entry_check_request(int16_t key, void *request);

#endif
