/* test_registry.c - the registry's ids and state, by example and under random requests, compactions and recoveries. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "auth/json.h"
#include "base/rng.h"
#include "base/strings.h"
#include "base/text.h"
#include "registry_bed.h"

#define SEEDS 300
#define STEPS 150

/* ---- ids ---- */

static const struct registry_ledger ledger = { .next_id = 8, .offset = 20, .history = "first" };
static const struct registry_history history = { .name = "first", .seen_next_id = 8, .now_ms = INT64_C(1767225600000) };

Test(registry, ids_continue_only_in_a_complete_log)
{
	struct registry_history changed[5] = { history, history, history, history, history };
	struct registry_ledger foreign = ledger;

	cr_assert_eq(registry_next_id(&ledger, &history), 8);
	changed[0].offset_floor = 20;		/* of a recovery before the ledger */
	cr_assert_eq(registry_next_id(&ledger, &changed[0]), 8);
	changed[1].offset_floor = 21;
	changed[2].name[0] = 'F';
	changed[3].promotion = 7;
	changed[4].seen_next_id = 9;
	for (int i = 1; i < 5; i++)
		cr_assert_geq(registry_next_id(&ledger, &changed[i]), 8 + REGISTRY_ID_MARGIN, "%d", i);
	foreign.has_foreign_tail = true;
	cr_assert_eq(registry_next_id(&foreign, &history), 2 * REGISTRY_ID_MARGIN);
}

Test(registry, an_empty_log_begins_at_one_unless_it_replaces_another)
{
	cr_assert_eq(registry_next_id(&REGISTRY_EMPTY_LEDGER, &(struct registry_history){ 0 }), 1);
	cr_assert_gt(registry_next_id(&REGISTRY_EMPTY_LEDGER, &(struct registry_history){ .has_predecessor = true }),
		     REGISTRY_ID_MARGIN);
}

/* The first of them has jumped too, so the ledger is not behind the clock. */
Test(registry, two_recoveries_from_one_point_differ_also_soon_after_a_third)
{
	struct registry_history recovered = { .name = "second", .now_ms = history.now_ms + INT64_C(40000000000) };
	struct registry_ledger jumped = ledger;

	jumped.next_id = registry_next_id(&ledger, &recovered);
	recovered.now_ms += 3600000;
	int64_t first = registry_next_id(&jumped, &recovered);

	recovered.now_ms += 600000;
	cr_assert_geq(first, jumped.next_id + REGISTRY_ID_MARGIN);
	cr_assert_eq(registry_next_id(&jumped, &recovered), first + 600);
}

Test(registry, a_clock_that_is_far_ahead_leaves_ids)
{
	struct registry_history late = { .has_predecessor = true, .now_ms = INT64_MAX, .offset_floor = INT64_MAX };

	cr_assert_lt(registry_next_id(&ledger, &late), INT32_MAX - 1000 * REGISTRY_ID_MARGIN);
}

Test(registry, a_subject_belongs_to_the_topic_before_its_last_dash)
{
	cr_assert(str_is(registry_topic_of("orders-eu-value"), "orders-eu"));
	cr_assert(str_is(registry_topic_of("orders-com.example.Order"), "orders"));
	cr_assert(str_is(registry_topic_of("com.example.Order"), "com.example.Order"));
	cr_assert(str_is(registry_topic_of("-value"), "-value"));
	cr_assert(str_is(registry_topic_of(NULL), "_schemas"));
}

Test(registry, the_text_in_a_record_is_what_jansson_reads)
{
	static const char *const pieces[] = { "a", "\"", "\\", "\n", "\x01", "/", "é",
					      "\xf0\x9f\x98\x80", "}", "\\u0041" };
	const struct str key = STR("{\"keytype\":\"SCHEMA\",\"subject\":\"s\",\"version\":1}");
	struct registry_bed bed;
	struct rng rng;

	bed_init(&bed);
	for (uint64_t seed = 0; seed < 10 * SEEDS; seed++) {
		char room[128];
		struct text text = text_open(room, sizeof room);
		struct buf value;

		rng_init(&rng, seed);
		for (uint32_t n = rng_below(&rng, 12); n > 0; n--)
			text_add(&text, pieces[rng_below(&rng, sizeof pieces / sizeof *pieces)]);
		json_t *object = json_pack("{s{ss} ss si}", "other", "schema", "inner", "schema", room, "id", 1);

		buf_init(&value, 1024);
		json_put(&value, object,
			 (seed & 1 ? JSON_ENSURE_ASCII | JSON_ESCAPE_SLASH : 0) | JSON_INDENT(seed % 3));
		bed_append(&bed, bytes_of_str(key), bytes_of_buf(&value));
		cr_assert_str_eq(registry_find_schema(bed.view.state, 1)->content.text.p, room, "seed %lu", seed);
		buf_release(&value);
		json_decref(object);
	}
	bed_release(&bed);
}

/* ---- Redpanda's records ---- */

/* version 0: the key has none. */
static void append_sequenced(struct registry_bed *bed, const char *type, int version, int seq, const char *value)
{
	char key[128], number[24] = "";

	if (version > 0)
		(void)snprintf(number, sizeof number, "\"version\":%d,", version);
	(void)snprintf(key, sizeof key, "{\"keytype\":\"%s\",\"subject\":\"s\",%s\"seq\":%d,\"node\":0}", type, number,
		       seq);
	bed_append(bed, bytes_of_str(str_of(key)), bytes_of_str(str_of(value)));
}

static void expect_response(struct registry_bed *bed, const char *method, const char *target, const char *body,
			    const char *wanted)
{
	struct registry_call *call = bed_call(bed, method, target, str_of(body));

	cr_assert(memmem(call->response.p, call->response.len, wanted, strlen(wanted)), "%s %s: %.*s", method, target,
		  (int)call->response.len, call->response.p);
	registry_call_free(call);
}

static void compact_and_reload(struct registry_bed *bed)
{
	bed_compact(bed, false);
	bed_reload(bed);
}

Test(registry, the_loser_of_a_race_in_redpanda_is_void_and_deletions_survive_compaction)
{
	struct registry_bed bed;

	bed_init(&bed);
	append_sequenced(&bed, "CONFIG", 0, 0, "{\"compatibilityLevel\":\"FULL\"}");
	append_sequenced(&bed, "SCHEMA", 1, 1, "{\"id\":1,\"schema\":\"winner\"}");
	append_sequenced(&bed, "SCHEMA", 1, 0, "{\"id\":1,\"schema\":\"loser\"}");
	append_sequenced(&bed, "CONFIG", 0, 2, "{\"compatibilityLevel\":\"NONE\"}");
	append_sequenced(&bed, "SCHEMA", 2, 4, "{\"id\":2,\"schema\":\"second\"}");
	append_sequenced(&bed, "SCHEMA", 2, 5, "{\"id\":2,\"schema\":\"second\",\"deleted\":true}");
	expect_response(&bed, "GET", "/schemas/ids/1", "", "winner");
	expect_response(&bed, "GET", "/config/s", "", "FULL");
	cr_assert_eq(bed.view.state->skips.records.n, 0);
	expect_response(&bed, "PUT", "/mode?force=true", "{\"mode\":\"READWRITE\"}", "READWRITE");
	expect_response(&bed, "PUT", "/config/s", "{\"compatibility\":\"FORWARD\"}", "FORWARD");
	expect_response(&bed, "DELETE", "/subjects/s/versions/1", "", "1");
	expect_response(&bed, "PUT", "/mode", "{\"mode\":\"READWRITE\"}", "READWRITE");
	compact_and_reload(&bed);
	expect_response(&bed, "GET", "/config/s", "", "FORWARD");
	expect_response(&bed, "GET", "/subjects", "", "[]");
	expect_response(&bed, "DELETE", "/subjects/s?permanent=true", "", "[1,2]");
	compact_and_reload(&bed);
	cr_assert_eq(bed.view.state->subjects.n, 0);
	bed_release(&bed);
}

Test(registry, redpanda_deletes_all_versions_of_a_subject_and_its_records_cannot_move)
{
	struct registry_bed bed;

	bed_init(&bed);
	append_sequenced(&bed, "SCHEMA", 1, 0, "{\"id\":1,\"schema\":\"first\"}");
	append_sequenced(&bed, "DELETE_SUBJECT", 0, 1, "{\"subject\":\"s\"}");
	expect_response(&bed, "GET", "/subjects", "", "[]");
	append_sequenced(&bed, "SCHEMA", 2, 9, "{\"id\":2,\"schema\":\"moved\"}");
	expect_response(&bed, "GET", "/takeover", "", "original offsets");
	bed_release(&bed);
}

Test(registry, the_changes_that_0_11_stored_under_redpandas_keys_hold)
{
	struct registry_bed bed;

	bed_init(&bed);
	append_sequenced(&bed, "CONFIG", 0, 0, "{\"compatibilityLevel\":\"NONE\"}");
	append_sequenced(&bed, "SCHEMA", 1, 1, "{\"id\":1,\"schema\":\"first\"}");
	expect_response(&bed, "PUT", "/mode?force=true", "{\"mode\":\"READWRITE\"}", "READWRITE");
	append_sequenced(&bed, "CONFIG", 0, 0, "{\"compatibilityLevel\":\"FULL\"}");
	append_sequenced(&bed, "SCHEMA", 1, 1, "{\"id\":1,\"schema\":\"first\",\"deleted\":true}");
	compact_and_reload(&bed);
	expect_response(&bed, "GET", "/config/s", "", "FULL");
	expect_response(&bed, "GET", "/subjects?deletedOnly=true", "", "[\"s\"]");
	bed_release(&bed);
}

/* ---- schemas that are sent again ---- */

#define SPELLED "{\"schema\":\"a b\"}"
#define REFERRING "{\"schema\":\"a b\",\"references\":[{\"name\":\"r\",\"subject\":\"r\",\"version\":1}]}"

/* Registers the schema in the subject s. Returns how often moldau-schema was asked. */
static int count_questions(struct registry_bed *bed, const char *body, const char *wanted)
{
	expect_response(bed, "POST", "/subjects/s/versions", body, wanted);
	return bed->questions;
}

Test(registry, a_known_schema_is_parsed_once_and_follows_deletions_and_settings)
{
	struct registry_bed bed;

	bed_init(&bed);
	cr_assert_eq(count_questions(&bed, SPELLED, "\"id\":1,"), 1);
	cr_assert_eq(count_questions(&bed, SPELLED, "\"id\":1,"), 0);
	cr_assert_gt(count_questions(&bed, "{\"schema\":\"a b\",\"schemaType\":\"JSON\"}", "\"id\":2}"), 0);
	expect_response(&bed, "PUT", "/config/s", "{\"normalize\":true}", "true");
	cr_assert_eq(count_questions(&bed, SPELLED, "\"id\":1,"), 1);
	expect_response(&bed, "DELETE", "/subjects/s/versions/1", "", "1");
	expect_response(&bed, "POST", "/subjects/s", SPELLED, "40403");
	expect_response(&bed, "POST", "/subjects/s?deleted=true", SPELLED, "\"version\":1,");
	expect_response(&bed, "DELETE", "/subjects/s/versions/1?permanent=true", "", "1");
	expect_response(&bed, "PUT", "/mode/s", "{\"mode\":\"READONLY\"}", "READONLY");
	(void)count_questions(&bed, SPELLED, "42205");
	expect_response(&bed, "DELETE", "/mode/s", "", "READONLY");
	cr_assert_gt(count_questions(&bed, SPELLED, "\"id\":3,"), 0);
	bed_reload(&bed);
	cr_assert_eq(count_questions(&bed, SPELLED, "\"id\":3,"), 1);
	bed_release(&bed);
}

/* As another registry would, in a spelling that this one does not store. */
static void append_first_version(struct registry_bed *bed, const char *subject, const char *value)
{
	char key[96];

	(void)snprintf(key, sizeof key, "{\"keytype\":\"SCHEMA\",\"subject\":\"%s\",\"version\":1}", subject);
	bed_append(bed, bytes_of_str(str_of(key)), bytes_of_str(str_of(value)));
}

Test(registry, a_known_schema_is_parsed_again_if_a_reference_gets_another_text_under_its_id)
{
	struct registry_bed bed;

	bed_init(&bed);
	append_first_version(&bed, "r", "{\"id\":1,\"schema\":\"old\"}");
	append_first_version(&bed, "s",
			     "{\"id\":2,\"schema\":\" ab\","
			     "\"references\":[{\"name\":\"r\",\"subject\":\"r\",\"version\":1}]}");
	cr_assert_eq(count_questions(&bed, REFERRING, "\"id\":2,"), 3);
	cr_assert_eq(count_questions(&bed, REFERRING, "\"id\":2,"), 0);
	append_first_version(&bed, "r", "{\"id\":1,\"schema\":\"new\"}");
	cr_assert_geq(count_questions(&bed, REFERRING, "\"id\":2,"), 2);
	append_first_version(&bed, "r", NULL);
	(void)count_questions(&bed, REFERRING, "does not exist");
	bed_release(&bed);
}

Test(registry, a_failure_is_not_remembered)
{
	struct registry_bed bed;

	bed_init(&bed);
	for (int i = 0; i < 2; i++)
		cr_assert_eq(count_questions(&bed, "{\"schema\":\"?\"}", "42201"), 2);
	bed_release(&bed);
}

Test(registry, a_digest_in_use_outlasts_any_number_of_others)
{
	const uint64_t capacity = (uint64_t)REGISTRY_DIGEST_SETS * REGISTRY_DIGESTS_A_SET;
	struct registry_digests digests = { 0 };
	uint64_t kept = 0;

	registry_digests_put(&digests, 1, 7);
	for (uint64_t i = 1; i <= 3 * capacity; i++) {
		registry_digests_put(&digests, i << 32, i);
		cr_assert(i % 1000 != 0 || registry_digests_find(&digests, 1) == 7);
	}
	for (uint64_t i = 1; i <= 3 * capacity; i++) {
		uint64_t found = registry_digests_find(&digests, i << 32);

		cr_assert(found == 0 || found == i);
		kept += found != 0;
	}
	cr_assert_eq(kept, capacity - 1);
	registry_digests_release(&digests);
}

/* ---- random histories ---- */

struct trial {
	struct registry_bed bed, point;	/* of the second, only the records and the end */
	struct rng rng;
	uint64_t seed;
	json_t *meanings;		/* by id: what a client was told that it names */
	int registered, referring, deleted;
};

/* With the meaning of what it refers to, since a reference names a version and not an id. */
static json_t *find_meaning(const struct registry_state *state, const struct registry_schema *schema)
{
	json_t *meaning = json_pack("[s]", schema->content.text.p);

	for (size_t i = 0; i < json_array_size(schema->content.references); i++) {
		const struct registry_version *target =
			registry_find_version(schema->references[i].subject, schema->references[i].version);

		cr_assert(target, "schema %d has lost a reference", schema->id);
		json_array_append_new(meaning, find_meaning(state, target->schema));
	}
	return meaning;
}

/* REGISTRY-2 */
static void check_meanings(struct trial *t)
{
	const struct registry_state *state = t->bed.view.state;
	char id[16];

	for (struct smap_node *node = smap_each(&state->ids, NULL); node; node = smap_each(&state->ids, node)) {
		const struct registry_schema *schema = SMAP_OF(node, struct registry_schema, by_id);
		json_t *meaning = find_meaning(state, schema);

		(void)snprintf(id, sizeof id, "%d", schema->id);
		cr_assert(!json_object_get(t->meanings, id) || json_equal(json_object_get(t->meanings, id), meaning),
			  "seed %lu: id %s names a second schema", t->seed, id);
		cr_assert_eq(registry_find_content(state, &schema->content), schema, "seed %lu", t->seed);
		json_object_set_new(t->meanings, id, meaning);
	}
	cr_assert_eq(state->skips.records.n, 0, "seed %lu", t->seed);
}

static int request(struct trial *t, const char *method, const char *target, const char *body)
{
	struct registry_call *call = bed_call(&t->bed, method, target, str_of(body));
	int error = call->error;

	cr_assert_lt(registry_call_status(call), 500, "seed %lu", t->seed);
	registry_call_free(call);
	return error;
}

/* A broker that has just started gives the same response as one that has seen all earlier requests. */
static void look_up_without_digests(struct trial *t, const char *subject, const char *body)
{
	struct registry_state *state = t->bed.view.state;
	char target[64];

	(void)snprintf(target, sizeof target, "/subjects/%s", subject);
	struct registry_call *warm = bed_call(&t->bed, "POST", target, str_of(body));
	const struct registry_digests kept = state->digests;

	state->digests = (struct registry_digests){ 0 };
	struct registry_call *cold = bed_call(&t->bed, "POST", target, str_of(body));

	registry_digests_release(&state->digests);
	state->digests = kept;
	cr_assert(str_eq(str_of_bytes(bytes_of_buf(&warm->response)), str_of_bytes(bytes_of_buf(&cold->response))),
		  "seed %lu", t->seed);
	registry_call_free(warm);
	registry_call_free(cold);
}

static void register_randomly(struct trial *t, const char *subject)
{
	bool refers = rng_below(&t->rng, 3) == 0;
	char target[64], references[96] = "", body[192];

	if (refers)
		(void)snprintf(references, sizeof references, "{\"name\":\"r\",\"subject\":\"s%u\",\"version\":%u}",
			       rng_below(&t->rng, 4), 1 + rng_below(&t->rng, 2));
	(void)snprintf(body, sizeof body, "{\"schema\":\"text%c%u\",\"references\":[%s]}",
		       "__ !?"[rng_below(&t->rng, 5)], rng_below(&t->rng, 6), references);
	(void)snprintf(target, sizeof target, "/subjects/%s/versions", subject);
	look_up_without_digests(t, subject, body);
	if (request(t, "POST", target, body) != 0)
		return;
	int64_t end = t->bed.end;

	cr_assert_eq(request(t, "POST", target, body), 0, "seed %lu", t->seed);
	cr_assert_eq(t->bed.end, end, "seed %lu: a repeated registration has written", t->seed);
	t->registered++;
	t->referring += refers;
}

static void request_randomly(struct trial *t)
{
	static const char *const levels[] = { "{\"compatibility\":\"NONE\"}",
					      "{\"compatibility\":\"FULL_TRANSITIVE\"}" };
	const char *permanent = rng_below(&t->rng, 2) ? "?permanent=true" : "";
	char subject[8], target[64];
	uint32_t kind = rng_below(&t->rng, 10);

	(void)snprintf(subject, sizeof subject, "s%u", rng_below(&t->rng, 4));
	if (kind < 4) {
		register_randomly(t, subject);
	} else if (kind < 9) {
		if (kind < 7)
			(void)snprintf(target, sizeof target, "/subjects/%s/versions/%u%s", subject,
				       1 + rng_below(&t->rng, 3), permanent);
		else
			(void)snprintf(target, sizeof target, "/subjects/%s%s", subject, permanent);
		t->deleted += request(t, "DELETE", target, "") == 0 && permanent[0];
	} else {
		(void)snprintf(target, sizeof target, "/config/%s", rng_below(&t->rng, 2) ? subject : "");
		(void)request(t, rng_below(&t->rng, 3) ? "PUT" : "DELETE", target, levels[rng_below(&t->rng, 2)]);
	}
}

static void check_compaction(struct trial *t)
{
	char *before = bed_describe(&t->bed);

	bed_compact(&t->bed, rng_below(&t->rng, 2));
	bed_reload(&t->bed);
	char *after = bed_describe(&t->bed);

	cr_assert_str_eq(before, after, "seed %lu:\n%s\n%s", t->seed, before, after);
	mem_free(before);
	mem_free(after);
}

static void copy_log(const struct registry_bed *from, struct registry_bed *to)
{
	struct registry_history kept = to->view.history;

	bed_release(to);
	bed_init(to);
	to->view.history = kept;
	for (size_t i = 0; i < from->records_n; i++) {
		to->end = from->records[i].offset;
		bed_append(to, from->records[i].key, from->records[i].value);
	}
	to->end = from->end;
}

/* A take-back: the clock may stand still, the processes have forgotten all, and the floor is the former end. */
static void restore(struct trial *t)
{
	struct registry_history *now = &t->bed.view.history;

	now->offset_floor = t->bed.end;
	now->has_predecessor = true;
	now->now_ms += rng_below(&t->rng, 2) * 1000;
	(void)snprintf(now->name, sizeof now->name, "%x", (uint32_t)rng_next(&t->rng));
	copy_log(&t->point, &t->bed);
	t->bed.end = now->offset_floor;
}

Test(registry, no_id_names_two_schemas_and_compaction_changes_nothing)
{
	uint64_t blocks = mem_live();
	struct trial t = { 0 };

	for (t.seed = 0; t.seed < SEEDS; t.seed++) {
		rng_init(&t.rng, t.seed);
		bed_init(&t.bed);
		bed_init(&t.point);
		t.meanings = json_object();
		for (int step = 0; step < STEPS; step++) {
			uint32_t event = rng_below(&t.rng, 50);

			if (event < 3)
				check_compaction(&t);
			else if (event == 3)
				copy_log(&t.bed, &t.point);
			else if (event == 4)
				restore(&t);
			else
				request_randomly(&t);
			check_meanings(&t);
		}
		json_decref(t.meanings);
		bed_release(&t.bed);
		bed_release(&t.point);
	}
	cr_assert(t.registered > SEEDS && t.referring > SEEDS && t.deleted > SEEDS);
	cr_assert_eq(mem_live(), blocks);
}
