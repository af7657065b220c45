/* state.c - see state.h. */
#include "registry/state.h"

#include "auth/json.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/search.h"
#include "base/strings.h"
#include "base/utf8.h"
#include "base/vector.h"
#include "registry/access.h"
#include "schema/json_text.h"

#define SETTING_BYTES 1024
#define MALFORMED "it is malformed"
#define OWN_MODE_KEY "{\"keytype\":\"MODE\",\"magic\":0}"

/* ---- lookups ---- */

struct registry_subject *registry_find_subject(const struct registry_state *state, const char *name)
{
	struct smap_node *node = smap_find(&state->subjects, str_of(name));

	return node ? SMAP_OF(node, struct registry_subject, node) : NULL;
}

static struct str key_of_id(const int32_t *id)
{
	return (struct str){ (const char *)id, sizeof *id };
}

struct registry_schema *registry_find_schema(const struct registry_state *state, int32_t id)
{
	struct smap_node *node = smap_find(&state->ids, key_of_id(&id));

	return node ? SMAP_OF(node, struct registry_schema, by_id) : NULL;
}

/* The type comes first and the text last, and a 0 ends each part. The caller releases the result. */
static struct buf encode_content(const struct registry_content *content)
{
	struct buf key;

	buf_init(&key, SIZE_MAX / 2);
	buf_put(&key, content->type, strlen(content->type) + 1);
	if (content->references)
		json_put(&key, content->references, JSON_COMPACT);
	if (content->extras)
		json_put(&key, content->extras, JSON_COMPACT | JSON_SORT_KEYS);
	buf_u8(&key, 0);
	buf_put_str(&key, content->text);
	buf_u8(&key, 0);
	return key;
}

struct registry_schema *registry_find_content(const struct registry_state *state,
					      const struct registry_content *content)
{
	struct buf key = encode_content(content);
	struct smap_node *node = smap_find(&state->contents, str_of_bytes(bytes_of_buf(&key)));

	buf_release(&key);
	return node ? SMAP_OF(node, struct registry_schema, by_content) : NULL;
}

bool registry_differ_only_in_text(const struct registry_content *a, const struct registry_content *b)
{
	if (strcmp(a->type, b->type) != 0)
		return false;
	if (!a->references || !b->references)
		return a->references == b->references;
	return json_equal(a->references, b->references);
}

static struct str key_of_guid(const struct uuid *guid)
{
	return (struct str){ (const char *)guid->b, sizeof guid->b };
}

struct registry_schema *registry_find_guid(const struct registry_state *state, const struct uuid *guid)
{
	struct smap_node *node = smap_find(&state->guids, key_of_guid(guid));

	return node ? SMAP_OF(node, struct registry_schema, by_guid) : NULL;
}

/* Confluent's hash, since records that were copied from there carry it. Its form for extras is not known here. */
struct uuid registry_guid_of(const struct registry_state *state, const struct registry_content *content)
{
	struct uuid guid, none = { 0 };
	struct buf hashed;

	if (content->extras || content->text.len == 0)
		return none;
	buf_init(&hashed, SIZE_MAX / 2);
	buf_put_str(&hashed, content->text);
	for (size_t i = 0; i < json_array_size(content->references); i++) {
		const json_t *reference = json_array_get(content->references, i);

		buf_put_str(&hashed, json_member_str(reference, "name"));
		buf_put_str(&hashed, json_member_str(reference, "subject"));
		buf_be32(&hashed, (uint32_t)json_integer_value(json_object_get(reference, "version")));
	}
	bool is_hashed = state->md5(hashed.p, hashed.len, guid.b);

	buf_release(&hashed);
	if (!is_hashed)
		return none;
	const struct registry_schema *holder = registry_find_guid(state, &guid);

	/* The hash leaves the type out, and MD5 has collisions. A GUID must not name two schemas either. */
	if (holder && !str_eq(holder->content.text, content->text))
		return none;
	if (holder && !registry_differ_only_in_text(&holder->content, content))
		return none;
	return guid;
}

static int32_t place_of_version(const struct registry_subject *subject, int32_t number)
{
	return lower_bound(i, subject->versions_n, subject->versions[i]->number < number);
}

struct registry_version *registry_find_version(const struct registry_subject *subject, int32_t number)
{
	if (!subject)
		return NULL;
	int32_t at = place_of_version(subject, number);

	return at < subject->versions_n && subject->versions[at]->number == number ? subject->versions[at] : NULL;
}

struct registry_version *registry_find_latest(const struct registry_subject *subject)
{
	for (int32_t i = subject ? subject->versions_n : 0; i-- > 0;)
		if (!subject->versions[i]->is_deleted)
			return subject->versions[i];
	return NULL;
}

static uint64_t hash_text(const struct registry_state *state, const struct registry_content *content)
{
	if (content->references || content->text.len < 0)
		return 0;
	return registry_hash(registry_hash(state->seed, str_of(content->type)), content->text);
}

/* Confluent's registry too looks for the pair of id and subject in the default context first. */
const struct registry_skipped *registry_find_doubt(const struct registry_state *state,
						   const struct registry_schema *schema, const char *subject)
{
	const struct registry_skipped *skipped;

	if (state->skips.versions_n == 0)
		return NULL;
	for (const struct registry_version *version = schema->versions; subject && version; version = version->next)
		if (strcmp(version->subject->name, subject) == 0)
			return NULL;
	skipped = registry_skips_find(&state->skips, schema->id);
	for (uint64_t text = skipped ? hash_text(state, &schema->content) : 0; skipped; skipped = skipped->next)
		if (text == 0 || skipped->skip.text != text)
			return skipped;
	skipped = subject ? registry_skips_find(&state->skips, REGISTRY_ID_UNREADABLE) : NULL;
	while (skipped && skipped->skip.subject != registry_hash(state->seed, str_of(subject)))
		skipped = skipped->next;
	return skipped;
}

bool registry_is_in_context(const char *subject)
{
	return str_has_prefix(str_of(subject), STR(":.")) || str_has_prefix(str_of(subject), STR(":*:"));
}

/* ---- subjects ---- */

static struct registry_subject *open_subject(struct registry_state *state, const char *name)
{
	struct registry_subject *subject = registry_find_subject(state, name);

	if (subject)
		return subject;
	subject = mem_alloc(sizeof *subject + strlen(name) + 1);
	memcpy(subject->name, name, strlen(name));
	smap_add(&state->subjects, &subject->node, str_of(subject->name));
	return subject;
}

static void drop_subject_if_unused(struct registry_state *state, struct registry_subject *subject)
{
	if (subject->versions_n > 0 || subject->referrers)
		return;
	if (subject->settings[REGISTRY_CONFIG].value || subject->settings[REGISTRY_MODE].value)
		return;
	smap_del(&state->subjects, &subject->node);
	mem_free((void *)subject->versions);
	mem_free(subject);
}

/* ---- schemas ---- */

/* -1: the member is missing, or no number from 0 to INT32_MAX. */
static int32_t get_number(const json_t *object, const char *name)
{
	const json_t *member = json_object_get(object, name);

	if (!json_is_integer(member) || json_integer_value(member) < 0 || json_integer_value(member) > INT32_MAX)
		return -1;
	return (int32_t)json_integer_value(member);
}

json_t *registry_copy_references(const json_t *given)
{
	json_t *copy = json_is_array(given) ? json_array() : NULL;

	for (size_t i = 0; copy && i < json_array_size(given); i++) {
		const char *name, *subject;
		json_int_t version;

		if (json_unpack(json_array_get(given, i), "{ss ss sI}", "name", &name, "subject", &subject, "version",
				&version) != 0 ||
		    version < -1 || version > INT32_MAX) {
			json_decref(copy);
			return NULL;
		}
		subject = registry_without_default_context(subject);
		json_array_append_new(copy, json_pack("{ss ss sI}", "name", name, "subject", subject, "version",
						      version));
	}
	return copy;
}

static void link_references(struct registry_state *state, struct registry_schema *schema)
{
	size_t n = json_array_size(schema->content.references);

	if (n > 0)
		vector_resize(schema->references, n);
	for (size_t i = 0; i < n; i++) {
		const json_t *given = json_array_get(schema->content.references, i);
		struct registry_subject *subject = open_subject(state, json_member_str(given, "subject").p);
		struct registry_reference *reference = &schema->references[i];

		*reference = (struct registry_reference){ subject->referrers, &subject->referrers, schema, subject,
							  get_number(given, "version") };
		if (reference->next)
			reference->next->link = &reference->next;
		subject->referrers = reference;
	}
}

/* NULL: it belongs in memory. */
static const char *put_into_overflow(struct registry_state *state, const struct buf *key)
{
	if (!state->overflow || state->bytes < state->overflow->from_bytes)
		return NULL;
	return state->overflow->put(state->overflow, str_of_bytes(bytes_of_buf(key)));
}

static struct registry_schema *add_schema(struct registry_state *state, int32_t id,
					  const struct registry_content *content, const struct buf *key)
{
	struct str own_key = { put_into_overflow(state, key), (int32_t)key->len };
	struct registry_schema *schema = mem_alloc(sizeof *schema + (own_key.p ? 0 : key->len));

	if (!own_key.p)
		own_key.p = memcpy(schema->key, key->p, key->len);
	schema->id = id;
	schema->text_hash = registry_hash(state->seed, content->text);
	schema->content = (struct registry_content){
		.type = own_key.p,
		.text = { own_key.p + key->len - 1 - content->text.len, content->text.len },
		.references = json_incref(content->references),
		.extras = json_incref(content->extras),
	};
	smap_add(&state->ids, &schema->by_id, key_of_id(&schema->id));
	schema->is_in_contents = !smap_find(&state->contents, own_key);
	schema->by_content.key = own_key;
	if (schema->is_in_contents)
		smap_add(&state->contents, &schema->by_content, own_key);
	schema->guid = registry_guid_of(state, content);
	schema->is_in_guids = !uuid_is_zero(&schema->guid) && !registry_find_guid(state, &schema->guid);
	if (schema->is_in_guids)
		smap_add(&state->guids, &schema->by_guid, key_of_guid(&schema->guid));
	link_references(state, schema);
	state->bytes += sizeof *schema + key->len;
	return schema;
}

static void remove_schema(struct registry_state *state, struct registry_schema *schema)
{
	for (size_t i = 0; i < json_array_size(schema->content.references); i++) {
		struct registry_reference *reference = &schema->references[i];

		*reference->link = reference->next;
		if (reference->next)
			reference->next->link = reference->link;
		drop_subject_if_unused(state, reference->subject);
	}
	state->bytes -= sizeof *schema + (uint64_t)schema->by_content.key.len;
	smap_del(&state->ids, &schema->by_id);
	if (schema->is_in_contents)
		smap_del(&state->contents, &schema->by_content);
	if (schema->is_in_guids)
		smap_del(&state->guids, &schema->by_guid);
	json_decref(schema->content.references);
	json_decref(schema->content.extras);
	if (schema->by_content.key.p != schema->key)
		state->overflow->drop(state->overflow, schema->by_content.key.p);
	mem_free(schema->references);
	mem_free(schema);
}

/* ---- versions ---- */

static struct registry_version *add_version(struct registry_state *state, struct registry_subject *subject,
					    int32_t number, struct registry_schema *schema, struct bytes key)
{
	struct registry_version *version = mem_alloc(sizeof *version + (size_t)key.len + 1);
	int32_t at = place_of_version(subject, number);

	*version = (struct registry_version){ schema->versions, &schema->versions, subject, schema, .number = number };
	memcpy(version->key, key.p, (size_t)key.len);
	if (version->next)
		version->next->link = &version->next;
	schema->versions = version;
	vector_make_room(subject->versions, subject->versions_n, subject->versions_capacity);
	memmove((void *)(subject->versions + at + 1), (void *)(subject->versions + at),
		(size_t)(subject->versions_n - at) * sizeof *subject->versions);
	subject->versions[at] = version;
	subject->versions_n++;
	state->versions_n++;
	state->bytes += sizeof *version + sizeof *subject + (uint64_t)key.len;
	return version;
}

/* It may free the subject and the schema too. */
static void remove_version(struct registry_state *state, struct registry_version *version)
{
	struct registry_subject *subject = version->subject;
	int32_t at = place_of_version(subject, version->number);

	*version->link = version->next;
	if (version->next)
		version->next->link = version->link;
	/* While the subject still has the version, since the schema may refer to that subject. */
	if (!version->schema->versions)
		remove_schema(state, version->schema);
	subject->versions_n--;
	memmove((void *)(subject->versions + at), (void *)(subject->versions + at + 1),
		(size_t)(subject->versions_n - at) * sizeof *subject->versions);
	state->versions_n--;
	state->bytes -= sizeof *version + sizeof *subject + strlen(version->key);
	json_decref(version->earlier_keys);
	mem_free(version);
	drop_subject_if_unused(state, subject);
}

/* ---- records ---- */

struct record {
	int64_t offset;
	struct bytes raw_key;
	const json_t *key;
	const json_t *value;		/* NULL: it is a tombstone */
	const char *subject;		/* NULL: the key has none */
	struct str text;		/* the value's schema, or null */
};

/* The string that is the object's member "schema", with its quotation marks. Empty if there is none. */
static struct str find_text_token(struct str object)
{
	for (struct str mark = json_text_take_token(&object); str_is(mark, "{") || str_is(mark, ",");
	     mark = json_text_take_token(&object)) {
		struct str name = json_text_take_token(&object);

		(void)json_text_take_token(&object);
		struct str value = json_text_take_value(&object);

		if (str_is(name, "\"schema\""))
			return value.len >= 2 && value.p[0] == '"' && object.len > 0 ? value : STR("");
	}
	return STR("");
}

/* Most of a log is the texts of schemas, on which jansson would spend half of a start. So it gets only the rest. */
static json_t *parse_value(struct str value, struct buf *scratch, struct str *ret_text)
{
	const struct str token = find_text_token(value);
	struct buf rest;

	*ret_text = STR_NULL;
	if (token.len == 0)
		return json_parse_object(value, NULL);
	struct str text = json_text_unquote(token, scratch);

	if (utf8_is_valid(text) && !memchr(text.p, 0, (size_t)text.len))
		*ret_text = text;
	buf_init(&rest, (size_t)value.len);
	buf_put(&rest, value.p, (size_t)(token.p - value.p));
	buf_u8(&rest, '0');
	buf_put(&rest, token.p + token.len, (size_t)(value.p + value.len - (token.p + token.len)));
	json_t *parsed = json_parse_object(str_of_bytes(bytes_of_buf(&rest)), NULL);

	buf_release(&rest);
	return parsed;
}

/* The caller releases the references and the extras, also if the result is false. */
static bool read_content(const json_t *value, struct str text, struct registry_content *ret)
{
	static const char *const extras[] = { "metadata", "ruleSet" };
	const json_t *references = json_object_get(value, "references");
	struct str type = json_member_str(value, "schemaType");

	*ret = (struct registry_content){ .type = type.len > 0 ? type.p : "AVRO", .text = text };
	for (size_t i = 0; i < sizeof extras / sizeof *extras; i++) {
		json_t *extra = json_object_get(value, extras[i]);

		if (json_object_size(extra) == 0)
			continue;
		if (!ret->extras)
			ret->extras = json_object();
		json_object_set(ret->extras, extras[i], extra);
	}
	if (json_array_size(references) > 0 && !(ret->references = registry_copy_references(references)))
		return false;
	return ret->text.len >= 0;
}

/* The first schema keeps an id, as in Confluent's registry. A record that replaces the id's only version is no second
 * schema, because compaction will leave only that record. */
static bool is_id_taken(const struct registry_schema *schema, const struct buf *key,
			const struct registry_version *replaced)
{
	if (!schema || str_eq(schema->by_content.key, str_of_bytes(bytes_of_buf(key))))
		return false;
	return schema->versions != replaced || replaced->next;
}

/*
 * Redpanda puts the offset into each key, so compaction keeps all records of a version or a setting. A deletion needs a
 * tombstone for each of them. Returns a new reference, or NULL.
 */
static json_t *collect_keys(json_t *earlier_keys, const char *replaced_key, struct bytes key)
{
	if (str_is(str_of_bytes(key), replaced_key))
		return json_incref(earlier_keys);
	json_t *keys = earlier_keys ? json_incref(earlier_keys) : json_object();

	json_object_set_new(keys, replaced_key, json_true());
	return keys;
}

static bool put_version(struct registry_state *state, const struct record *r, int32_t number, int32_t id,
			const struct registry_content *content)
{
	struct registry_version *replaced = registry_find_version(registry_find_subject(state, r->subject), number);
	struct buf key = encode_content(content);
	bool is_taken = is_id_taken(registry_find_schema(state, id), &key, replaced);
	json_t *earlier_keys = replaced ? collect_keys(replaced->earlier_keys, replaced->key, r->raw_key) : NULL;

	if (replaced)
		remove_version(state, replaced);
	if (!is_taken) {
		struct registry_schema *schema = registry_find_schema(state, id);

		if (!schema)
			schema = add_schema(state, id, content, &key);
		struct registry_version *version =
			add_version(state, open_subject(state, r->subject), number, schema, r->raw_key);

		version->is_deleted = json_is_true(json_object_get(r->value, "deleted"));
		version->earlier_keys = json_incref(earlier_keys);
	}
	json_decref(earlier_keys);
	buf_release(&key);
	return !is_taken;
}

/* This and the other functions that apply a record return NULL, or why it is skipped. */
static const char *apply_schema(struct registry_state *state, const struct record *r)
{
	int32_t number = get_number(r->key, "version"), id = get_number(r->value, "id");
	struct registry_content content;
	const char *reason = NULL;

	if (!r->subject || number <= 0)
		return MALFORMED;
	if (!r->value) {
		struct registry_version *version =
			registry_find_version(registry_find_subject(state, r->subject), number);

		if (version)
			remove_version(state, version);
		return NULL;
	}
	if (id < 0)
		return MALFORMED;
	state->ledger.next_id = max(state->ledger.next_id, (int64_t)id + 1);
	if (!read_content(r->value, r->text, &content))
		reason = MALFORMED;
	else if (!put_version(state, r, number, id, &content))
		reason = "another schema has its id";
	json_decref(content.references);
	json_decref(content.extras);
	return reason;
}

static void clear_setting(struct registry_state *state, struct registry_setting *setting)
{
	if (setting->value)
		state->bytes -= SETTING_BYTES;
	json_decref(setting->value);
	json_decref(setting->earlier_keys);
	mem_free(setting->key);
	*setting = (struct registry_setting){ 0 };
}

static const char *apply_setting(struct registry_state *state, const struct record *r, enum registry_setting_kind kind)
{
	struct registry_subject *subject = r->subject ? open_subject(state, r->subject) : NULL;
	struct registry_setting *setting = subject ? &subject->settings[kind] : &state->settings[kind];
	json_t *earlier_keys = setting->key ? collect_keys(setting->earlier_keys, setting->key, r->raw_key) : NULL;

	clear_setting(state, setting);
	if (r->value) {
		setting->value = json_deep_copy(r->value);
		setting->key = mem_strdup((const char *)r->raw_key.p, (size_t)r->raw_key.len);
		setting->earlier_keys = json_incref(earlier_keys);
		state->bytes += SETTING_BYTES;
	}
	json_decref(earlier_keys);
	if (subject)
		drop_subject_if_unused(state, subject);
	return NULL;
}

/* Redpanda's record names no version, and deletes all. */
static const char *apply_subject_deletion(struct registry_state *state, const struct record *r)
{
	const struct registry_subject *subject = r->subject ? registry_find_subject(state, r->subject) : NULL;
	int32_t last = json_object_get(r->value, "version") ? get_number(r->value, "version") : INT32_MAX;

	if (!r->value)
		return NULL;
	for (int32_t i = 0; subject && i < subject->versions_n && subject->versions[i]->number <= last; i++)
		subject->versions[i]->is_deleted = true;
	return last < 0 ? MALFORMED : NULL;
}

/* Release 0.11.0 stored settings and soft deletions under Redpanda's keys, after it had stored a mode to take over. */
static bool is_own_update(const struct registry_state *state, const struct record *r, struct str type)
{
	if (!str_is(str_of(state->settings[REGISTRY_MODE].key), OWN_MODE_KEY))
		return false;
	return str_is(type, "CONFIG") || str_is(type, "MODE") || json_is_true(json_object_get(r->value, "deleted"));
}

static const char *apply_record(struct registry_state *state, const struct record *r)
{
	struct str type = json_member_str(r->key, "keytype");
	const json_t *seq = r->value ? json_object_get(r->key, "seq") : NULL;

	/* CLEAR_SUBJECT drops only versions that are deleted already, and comes after their tombstones. */
	if (str_is(type, "NOOP") || str_is(type, "CLEAR_SUBJECT") || str_is(type, "CONTEXT"))
		return NULL;
	/* Redpanda's writers say which offset they expect. A record that came later has lost a race, and is void. */
	if (json_is_integer(seq) && json_integer_value(seq) < r->offset && !is_own_update(state, r, type))
		return NULL;
	if (json_is_integer(seq) && json_integer_value(seq) > r->offset)
		return "Redpanda's records are valid only at their original offsets";
	if (r->subject && registry_is_in_context(r->subject))
		return str_is(type, "DELETE_SUBJECT") ? NULL : "it belongs to a context";
	if (str_is(type, "SCHEMA"))
		return apply_schema(state, r);
	if (str_is(type, "CONFIG"))
		return apply_setting(state, r, REGISTRY_CONFIG);
	if (str_is(type, "MODE"))
		return apply_setting(state, r, REGISTRY_MODE);
	if (str_is(type, "DELETE_SUBJECT"))
		return apply_subject_deletion(state, r);
	return "its keytype is not known";
}

static void note_skipped(struct registry_state *state, const struct record *r, const char *reason)
{
	struct registry_skip skip = { r->offset, reason, .id = REGISTRY_ID_NONE };
	struct registry_content content;

	if (str_is(json_member_str(r->key, "keytype"), "SCHEMA")) {
		skip.id = get_number(r->value, "id");
		skip.id = skip.id >= 0 ? skip.id : REGISTRY_ID_UNREADABLE;
		skip.subject = registry_hash(state->seed, str_of(r->subject));
		skip.text = read_content(r->value, r->text, &content) ? hash_text(state, &content) : 0;
		json_decref(content.references);
		json_decref(content.extras);
	}
	registry_skips_add(&state->skips, r->raw_key, &skip);
}

void registry_state_apply(struct registry_state *state, int64_t offset, struct bytes key, struct bytes value)
{
	state->end = offset + 1;
	registry_skips_forget(&state->skips, key);
	if (registry_ledger_apply(&state->ledger, offset, key, value))
		return;
	const char *reason = "it is no record of a schema registry";
	struct str text = STR_NULL;
	struct buf scratch;

	buf_init(&scratch, SIZE_MAX / 2);
	json_t *parsed_key = json_parse_object(str_of_bytes(key), NULL);
	json_t *parsed_value = value.len >= 0 ? parse_value(str_of_bytes(value), &scratch, &text) : NULL;
	struct str subject = json_member_str(parsed_key, "subject");
	const struct record record = { offset, key, parsed_key, parsed_value, subject.len > 0 ? subject.p : NULL,
				       text };

	/* A stray record, such as a test message, is no sign of another registry. */
	if (json_member_str(parsed_key, "keytype").len > 0) {
		state->ledger.has_foreign_tail = true;
		reason = parsed_value || value.len < 0 ? apply_record(state, &record) : MALFORMED;
	}
	if (reason && value.len >= 0)
		note_skipped(state, &record, reason);
	json_decref(parsed_key);
	json_decref(parsed_value);
	buf_release(&scratch);
}

/* ---- life ---- */

struct registry_state *registry_state_new(uint64_t seed, registry_md5_fn *md5)
{
	struct registry_state *state = mem_alloc(sizeof *state);

	smap_init(&state->subjects, seed);
	smap_init(&state->ids, seed);
	smap_init(&state->contents, seed);
	smap_init(&state->guids, seed);
	registry_skips_init(&state->skips, seed);
	state->seed = seed;
	state->md5 = md5;
	state->ledger = REGISTRY_EMPTY_LEDGER;
	return state;
}

void registry_state_free(struct registry_state *state)
{
	struct smap_node *next;

	if (!state)
		return;
	for (struct smap_node *node = smap_each(&state->ids, NULL); node; node = next) {
		struct registry_schema *schema = SMAP_OF(node, struct registry_schema, by_id);

		next = smap_each(&state->ids, node);
		for (struct registry_version *version = schema->versions, *after; version; version = after) {
			after = version->next;
			remove_version(state, version);
		}
	}
	for (struct smap_node *node = smap_each(&state->subjects, NULL); node; node = next) {
		struct registry_subject *subject = SMAP_OF(node, struct registry_subject, node);

		next = smap_each(&state->subjects, node);
		clear_setting(state, &subject->settings[REGISTRY_CONFIG]);
		clear_setting(state, &subject->settings[REGISTRY_MODE]);
		drop_subject_if_unused(state, subject);
	}
	clear_setting(state, &state->settings[REGISTRY_CONFIG]);
	clear_setting(state, &state->settings[REGISTRY_MODE]);
	must(state->subjects.n == 0 && state->contents.n == 0 && state->bytes == 0);
	registry_skips_release(&state->skips);
	registry_digests_release(&state->digests);
	smap_release(&state->subjects);
	smap_release(&state->ids);
	smap_release(&state->contents);
	smap_release(&state->guids);
	mem_free(state);
}
