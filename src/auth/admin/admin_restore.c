/* admin_restore.c - adds users, ACLs or quotas of a backup. One that the cluster has already stays as it is. */
#include "auth/admin/admin.h"

#define VALUE_BYTES_MAX (64U << 10)

/* True: the record is valid and new, and was encoded again. */
static bool encode_new_record(struct admin *x, enum auth_directory directory, struct bytes stored, struct buf *value,
			      char *path)
{
	const struct auth_state *s = x->state;
	struct auth_quota quota;
	struct auth_user user;
	struct acl acl;

	if (directory == AUTH_USERS && auth_decode_user(stored, &user) && !auth_find_user(s, user.name)) {
		auth_encode_user(x->crypto, &user, value, path);
	} else if (directory == AUTH_QUOTAS && auth_decode_quota(stored, &quota) && !auth_find_quota(s, &quota)) {
		auth_encode_quota(x->crypto, &quota, value, path);
	} else if (directory == AUTH_ACLS && auth_decode_acl(stored, &acl)) {
		uint32_t at = auth_seek_acl(s, &acl);

		if (at == s->acls_n || auth_compare_acls(s->acls[at], &acl) != 0)
			auth_encode_acl(x->crypto, &acl, value, path);
	}
	return value->len > 0 && !value->bad;
}

void admin_restore_records(struct admin *x, enum auth_directory directory, const struct bytes *values, uint32_t n)
{
	char path[AUTH_PATH_MAX];
	struct buf value;

	admin_begin_batch(x, directory, n);
	for (uint32_t i = 0; i < n; i++) {
		buf_init(&value, VALUE_BYTES_MAX);
		if (encode_new_record(x, directory, values[i], &value, path))
			admin_put(x, path, &value, NULL);
		buf_release(&value);
	}
	if (x->writes_n == 1)
		x->writes_n = 0;
}
