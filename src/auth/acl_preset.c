/* acl_preset.c - see acl_preset.h. */
#include "auth/acl_preset.h"

#include "auth/entry_check.h"
#include "base/assert.h"
#include "base/strings.h"
#include "base/text.h"

/* The first four have the operations of Kafka's --producer and --consumer. */
const struct acl_preset acl_presets[] = {
	{ "produce", ACL_TOPIC, { ACL_WRITE, ACL_DESCRIBE, ACL_CREATE }, NULL },
	{ "consume", ACL_TOPIC, { ACL_READ, ACL_DESCRIBE }, NULL },
	{ "group", ACL_GROUP, { ACL_READ }, NULL },
	{ "transactional-id", ACL_TRANSACTIONAL_ID, { ACL_WRITE, ACL_DESCRIBE }, NULL },
	{ "streams", ACL_GROUP, { ACL_READ, ACL_DESCRIBE }, "%" },
	{ "streams", ACL_TOPIC, { ACL_CREATE, ACL_READ, ACL_WRITE, ACL_DELETE, ACL_DESCRIBE_CONFIGS }, "%-*" },
	{ "streams", ACL_TRANSACTIONAL_ID, { ACL_WRITE, ACL_DESCRIBE }, "%-*" },
	{ "connect", ACL_GROUP, { ACL_READ, ACL_DESCRIBE }, "%" },
	{ "connect", ACL_TOPIC, { ACL_CREATE, ACL_READ, ACL_WRITE, ACL_DESCRIBE_CONFIGS }, "%-*" },
	{ "connect", ACL_TRANSACTIONAL_ID, { ACL_WRITE, ACL_DESCRIBE }, "%-*" },
	{ "connect", ACL_TRANSACTIONAL_ID, { ACL_WRITE, ACL_DESCRIBE }, "connect-cluster-%" },
};
const size_t acl_presets_n = sizeof acl_presets / sizeof *acl_presets;

static struct str fill_pattern(const char *pattern, struct str id, struct arena *arena)
{
	size_t cap = strlen(pattern) + (size_t)id.len;
	char *name = arena_alloc(arena, cap);
	const char *mark = strchr(pattern, '%');

	must(name != NULL);
	struct text t = text_open(name, cap);

	text_put(&t, pattern, (size_t)(mark - pattern));
	text_str(&t, id);
	text_add(&t, mark + 1);
	return (struct str){ name, (int32_t)t.len };
}

int acl_preset_expand(const struct acl_preset *row, struct str principal, struct str value, struct arena *arena,
		      struct acl ret[ACL_PRESET_OPERATIONS_MAX])
{
	struct acl acl = { row->resource, ACL_LITERAL, 0, ACL_ALLOW, value, principal, .host = STR("*") };
	int n = 0;

	if (row->pattern) {
		if (value.len <= 0 || memchr(value.p, '*', (size_t)value.len))
			return 0;
		acl.name = fill_pattern(row->pattern, value, arena);
	}
	entry_expand_star(&acl);
	for (; n < ACL_PRESET_OPERATIONS_MAX && row->operations[n]; n++) {
		acl.operation = row->operations[n];
		ret[n] = acl;
	}
	return n;
}

int acl_parse_operation(struct str text)
{
	char plain[32];
	int32_t n = 0;

	for (int32_t i = 0; i < text.len && n < (int32_t)sizeof plain; i++)
		if (text.p[i] != '_' && text.p[i] != '-')
			plain[n++] = text.p[i];
	for (int operation = ACL_ALL; operation <= ACL_TWO_PHASE_COMMIT; operation++)
		if (str_is_nocase((struct str){ plain, n }, acl_operation_name(operation)))
			return operation;
	return 0;
}
