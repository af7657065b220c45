/* registry_bed.c - see registry_bed.h. */
#include "registry_bed.h"

#include "auth/json.h"
#include "base/assert.h"
#include "base/crc32c.h"
#include "base/strings.h"
#include "base/vector.h"

#define QUESTIONS_MAX 10000

static bool fake_md5(const void *data, size_t len, uint8_t ret[16])
{
	const uint32_t words[4] = { crc32c(0, data, len), 1, 2, (uint32_t)len };

	memcpy(ret, words, sizeof words);
	return true;
}

static bool allow_all(void *ctx, enum acl_operation operation, struct str topic)
{
	(void)ctx, (void)operation, (void)topic;
	return true;
}

void bed_reload(struct registry_bed *bed)
{
	registry_state_free(bed->view.state);
	bed->view.state = registry_state_new((uint64_t)bed->end, fake_md5);
	for (size_t i = 0; i < bed->records_n; i++)
		registry_state_apply(bed->view.state, bed->records[i].offset, bed->records[i].key,
				     bed->records[i].value);
}

void bed_init(struct registry_bed *bed)
{
	*bed = (struct registry_bed){ .view.history = { .name = "first", .now_ms = INT64_C(1800000000000) } };
	bed->view.bytes_max = UINT64_MAX;
	bed_reload(bed);
}

static struct bytes copy_bytes(struct bytes b)
{
	if (b.len < 0)
		return b;
	return (struct bytes){ (const uint8_t *)mem_strdup(b.len > 0 ? (const char *)b.p : "", (size_t)b.len), b.len };
}

static void free_record(struct bed_record *record)
{
	mem_free((void *)(uintptr_t)record->key.p);
	mem_free((void *)(uintptr_t)record->value.p);
}

void bed_release(struct registry_bed *bed)
{
	registry_state_free(bed->view.state);
	for (size_t i = 0; i < bed->records_n; i++)
		free_record(&bed->records[i]);
	mem_free(bed->records);
}

void bed_append(struct registry_bed *bed, struct bytes key, struct bytes value)
{
	vector_push(bed->records, bed->records_n, bed->records_capacity,
		    (struct bed_record){ bed->end, copy_bytes(key), copy_bytes(value) });
	registry_state_apply(bed->view.state, bed->end++, key, value);
}

static bool is_replaced(const struct registry_bed *bed, size_t index)
{
	for (size_t later = index + 1; later < bed->records_n; later++)
		if (str_eq(str_of_bytes(bed->records[later].key), str_of_bytes(bed->records[index].key)))
			return true;
	return false;
}

void bed_compact(struct registry_bed *bed, bool tombstones)
{
	size_t kept = 0;

	for (size_t i = 0; i < bed->records_n; i++) {
		if (is_replaced(bed, i) || (!tombstones && bed->records[i].value.len < 0))
			free_record(&bed->records[i]);
		else
			bed->records[kept++] = bed->records[i];
	}
	bed->records_n = kept;
}

static void answer(struct registry_call *call)
{
	json_t *question = json_parse_object(str_of_bytes(bytes_of_buf(&call->payload)), NULL);
	bool is_check = call->question == SCHEMA_CHECK;
	const char *text = json_member_str(is_check ? json_object_get(question, "new") : question, "schema").p;
	struct buf parsed;

	must(text != NULL);
	buf_init(&parsed, SCHEMA_PAYLOAD_BYTES_MAX);
	buf_u8(&parsed, '=');
	for (const char *at = text + (text[0] == '='); *at; at++)
		if (*at != ' ')
			buf_u8(&parsed, (uint8_t)*at);
	if (is_check)
		registry_call_take_result(call, true, strchr(text, '!') ? STR("[\"no\"]") : STR("[]"));
	else
		registry_call_take_result(call, !strchr(text, '?'), str_of_bytes(bytes_of_buf(&parsed)));
	buf_release(&parsed);
	json_decref(question);
}

static void commit(struct registry_bed *bed, struct registry_call *call)
{
	struct batch_records records;
	struct batch_record record;
	struct batch_head head;
	const uint8_t *batch;
	size_t len;

	must(batch_builder_finish(&call->records, &BATCH_STAMP, NULL, &batch, &len) == OK);
	must(batch_parse(batch, len, &head) == OK);
	batch_records_init(&records, &head, batch + BATCH_HEAD, len - BATCH_HEAD);
	while (batch_records_next(&records, &record) == OK)
		bed_append(bed, record.key, record.value);
	must(!bed->view.state->ledger.has_foreign_tail && bed->view.state->ledger.token == call->token);
}

struct registry_call *bed_call(struct registry_bed *bed, const char *method, const char *target, struct str body)
{
	struct registry_call *call =
		registry_call_new(method, target, body, (struct registry_caller){ .allows = allow_all }, bed->end + 1);

	if (registry_call_is_malformed(call))
		return call;
	registry_call_run(call, &bed->view);
	for (bed->questions = 0; call->outcome == REGISTRY_ASKS; bed->questions++) {
		must(bed->questions < QUESTIONS_MAX);
		answer(call);
		registry_call_run(call, &bed->view);
	}
	if (call->outcome == REGISTRY_WRITES)
		commit(bed, call);
	return call;
}

static json_t *describe_settings(const struct registry_setting *settings)
{
	return json_pack("[O? O?]", settings[REGISTRY_CONFIG].value, settings[REGISTRY_MODE].value);
}

char *bed_describe(struct registry_bed *bed)
{
	const struct registry_state *state = bed->view.state;
	struct registry_call *all = bed_call(bed, "GET", "/schemas?deleted=true", STR(""));
	json_t *settings = json_pack("{so sI}", "", describe_settings(state->settings), " ",
				     (json_int_t)state->ledger.next_id);
	struct buf text;
	size_t len;

	for (struct smap_node *node = smap_each(&state->subjects, NULL); node; node = smap_each(&state->subjects, node))
		json_object_set_new(settings, node->key.p,
				    describe_settings(registry_find_subject(state, node->key.p)->settings));
	buf_init(&text, SIZE_MAX / 2);
	buf_put(&text, all->response.p, all->response.len);
	json_put(&text, settings, JSON_SORT_KEYS);
	buf_u8(&text, 0);
	json_decref(settings);
	registry_call_free(all);
	return (char *)buf_steal(&text, &len);
}
