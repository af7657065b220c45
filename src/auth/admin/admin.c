/* admin.c - dispatch and the batch of writes; see admin.h. */
#include "auth/admin/admin.h"

#include "base/assert.h"
#include "base/strings.h"
#include "base/text.h"
#include "wire/kafka_error.h"

#define MESSAGE_MAX 400

/* The limits of admin.h keep a response far below the arena's. */
void *admin_alloc(struct admin *x, size_t n, size_t size)
{
	void *p = arena_array(x->arena, n + 1, size);

	must(p != NULL);
	return p;
}

struct str admin_copy(struct admin *x, struct str s)
{
	if (s.len <= 0)
		return s.len < 0 ? STR_NULL : STR("");
	return (struct str){ memcpy(admin_alloc(x, (size_t)s.len, 1), s.p, (size_t)s.len), s.len };
}

struct str admin_message(struct admin *x, const char *before, struct str what, const char *after)
{
	char room[MESSAGE_MAX];
	struct text t = text_open(room, sizeof room);

	text_add(&t, before);
	text_str(&t, what);
	text_add(&t, after);
	return admin_copy(x, (struct str){ room, (int32_t)t.len });
}

void admin_begin_batch(struct admin *x, enum auth_directory directory, uint32_t n)
{
	static const uint8_t empty[] = { 0x91, AUTH_FORMAT };
	int32_t version = x->state->directory_versions[directory];

	x->writes = admin_alloc(x, (size_t)n + 1, sizeof *x->writes);
	x->writes[0] = (struct admin_write){ .kind = version < 0 ? ADMIN_CREATE : ADMIN_SET,
					     .path = auth_directory_path(directory),
					     .value = { empty, sizeof empty },
					     .version = version };
	x->writes_n = 1;
}

void admin_put(struct admin *x, const char *path, struct buf *value, const struct auth_origin *existing)
{
	must(!value->bad);
	x->writes[x->writes_n++] = (struct admin_write){
		.kind = existing ? ADMIN_SET : ADMIN_CREATE,
		.path = admin_copy(x, existing ? existing->path : str_of(path)),
		.value = bytes_of_str(admin_copy(x, str_of_bytes(bytes_of_buf(value)))),
		.version = existing ? existing->version : -1,
	};
	buf_release(value);
}

void admin_delete(struct admin *x, const struct auth_origin *existing)
{
	x->writes[x->writes_n++] = (struct admin_write){ .kind = ADMIN_DELETE, .path = admin_copy(x, existing->path),
							 .version = existing->version };
}

static bool admin_is_read_only(int16_t key)
{
	return key == KAFKA_DESCRIBE_ACLS || key == KAFKA_DESCRIBE_USER_SCRAM_CREDENTIALS ||
	       key == KAFKA_DESCRIBE_CLIENT_QUOTAS;
}

bool admin_serves(int16_t key)
{
	return admin_is_read_only(key) || key == KAFKA_CREATE_ACLS || key == KAFKA_DELETE_ACLS ||
	       key == KAFKA_ALTER_USER_SCRAM_CREDENTIALS || key == KAFKA_ALTER_CLIENT_QUOTAS;
}

void admin_decide(struct admin *x, int16_t key, const void *request, void *response)
{
	switch (key) {
	case KAFKA_DESCRIBE_ACLS:
		admin_describe_acls(x, request, response);
		break;
	case KAFKA_CREATE_ACLS:
		admin_create_acls(x, request, response);
		break;
	case KAFKA_DELETE_ACLS:
		admin_delete_acls(x, request, response);
		break;
	case KAFKA_DESCRIBE_USER_SCRAM_CREDENTIALS:
		admin_describe_users(x, request, response);
		break;
	case KAFKA_ALTER_USER_SCRAM_CREDENTIALS:
		admin_alter_users(x, request, response);
		break;
	case KAFKA_DESCRIBE_CLIENT_QUOTAS:
		admin_describe_quotas(x, request, response);
		break;
	default:
		must(key == KAFKA_ALTER_CLIENT_QUOTAS);
		admin_alter_quotas(x, request, response);
	}
}

static void fail_result(int16_t *error_code, struct str *error_message, int16_t code, struct str message)
{
	if (*error_code != KAFKA_NONE)
		return;
	*error_code = code;
	*error_message = message;
}

void admin_fail(int16_t key, void *response, int16_t code, struct str message)
{
	struct create_acls_response *created = response;
	struct delete_acls_response *deleted = response;
	struct alter_user_scram_credentials_response *users = response;
	struct alter_client_quotas_response *quotas = response;

	for (int32_t i = 0; key == KAFKA_CREATE_ACLS && i < created->results_n; i++)
		fail_result(&created->results[i].error_code, &created->results[i].error_message, code, message);
	for (int32_t i = 0; key == KAFKA_DELETE_ACLS && i < deleted->filter_results_n; i++) {
		fail_result(&deleted->filter_results[i].error_code, &deleted->filter_results[i].error_message, code,
			    message);
		deleted->filter_results[i].matching_acls_n = 0;
	}
	for (int32_t i = 0; key == KAFKA_ALTER_USER_SCRAM_CREDENTIALS && i < users->results_n; i++)
		fail_result(&users->results[i].error_code, &users->results[i].error_message, code, message);
	for (int32_t i = 0; key == KAFKA_ALTER_CLIENT_QUOTAS && i < quotas->entries_n; i++)
		fail_result(&quotas->entries[i].error_code, &quotas->entries[i].error_message, code, message);
}
