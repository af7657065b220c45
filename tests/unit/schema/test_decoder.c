/* test_decoder.c - where a channel's decoder finds schemas, and which failures are a record's fault (CHANNEL-6). */
#include "decoder_bed.h"

#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/rng.h"
#include "channel/decoder/denials.h"

#define ORDER "{'type':'record','name':'R','fields':[{'name':'id','type':'long'}]}"
#define ORDER_WITH_NOTE \
	"{'type':'record','name':'R','fields':[{'name':'id','type':'long'},{'name':'note','type':'string'}]}"
#define GLUE_FRAME "\3\0" "0123456789abcdef"
#define BATCH 1000

TestSuite(decoder, .init = bed_start, .fini = bed_stop);

static const char *decode_with_header(struct bytes header, struct bytes value)
{
	struct decoding one = { value, .schema_header = header };
	size_t n;

	return bed_decode_some(&one, 1, &n) == OK ? bed_print(&one) : "?";
}

static int read_first_columns(void)
{
	struct table_columns first;
	int error = bed.decoder->calls->first_columns(bed.decoder, &first, bed.why);

	if (error == OK) {
		json_decref(bed.table.fields);
		bed.table = first;
		bed.decoder->calls->set_columns(bed.decoder, &first, true);
	}
	return error;
}

static void open_with_file(const char *type, const char *schema)
{
	char path[] = "/tmp/moldau-test-schema-XXXXXX", settings[200];
	int fd = mkstemp(path);

	cr_assert(write(fd, schema, strlen(schema)) == (ssize_t)strlen(schema));
	close(fd);
	(void)snprintf(settings, sizeof settings, "value.schema.file=%s\nvalue.schema.type=%s", path, type);
	bed_open(settings);
	unlink(path);
}

static int find_child(void)
{
	int child = 0;
	glob_t found;

	cr_assert(glob("/proc/[0-9]*", 0, NULL, &found) == 0);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		int pid = (int)strtol(found.gl_pathv[i] + strlen("/proc/"), NULL, 10);
		siginfo_t info;

		if (waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0)
			child = pid;
	}
	globfree(&found);
	cr_assert(child > 0);
	return child;
}

Test(decoder, wrong_settings_are_named)
{
	static const char *const cases[][2] = {
		{ "topic=t", "schema.registry.url: " },
		{ "topic=t\nschema.registry.url=registry", "schema.registry.url: " },
		{ "value.schema.file=/nonexistent.avsc", "value.schema.file: /nonexistent.avsc: No such" },
		{ "value.schema.file=a.txt", "value.schema.type: " },
		{ "value.schema.file=a.avsc\nvalue.schema.type=xml", "value.schema.type: " },
		{ "value.schema.file=a.avsc\nvalue.schema.subject=s", "value.schema.file: give either" },
		{ "value.schema.file=a.avsc\nvalue.schema.message=M", "value.schema.message: " },
		{ "topic=t\nschema.registry.url=http://127.0.0.1:1\nschema.registry.ssl.ca.location=/nonexistent",
		  "schema.registry.ssl.ca.location: " },
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct properties list = { 0 };

		cr_assert(properties_parse(&list, "f", cases[i][0], strlen(cases[i][0]), bed.why,
					   sizeof bed.why) == OK);
		cr_expect(!decoder_open(&list, NULL, bed.why) && strstr(bed.why, cases[i][1]) == bed.why, "%s",
			  bed.why);
		properties_release(&list);
	}
	cr_expect(decoder_knows_setting("bearer.auth.token") && !decoder_knows_setting("value.schema"));
}

Test(decoder, the_first_columns_are_those_of_the_latest_version)
{
	cr_expect(read_first_columns() == OK && json_array_size(bed.table.fields) == 0);
	bed_register("AVRO", ORDER);
	bed_register("AVRO", ORDER_WITH_NOTE);
	cr_expect(read_first_columns() == OK && bed.table.last_id == 2);
	expect_text(bed_print_columns(), "id:long note:string");
	expect_text(bed_decode(bed_frame(1, DATA("\2"))), "{'id':1}");
	expect_text(decode_with_header(DATA("\0\0\0\0\1"), DATA("\4")), "{'id':2}");
	expect_text(bed_decode(DATA("")), "! it has no schema id, either before its data or in a header");
	bed_register("AVRO", "{");
	cr_expect(read_first_columns() == E_BAD);
}

Test(decoder, a_file_is_for_any_frame)
{
	open_with_file("avro", "\"string\"");
	expect_text(bed_decode(DATA("\2a")), "{'value':'a'}");
	expect_text(bed_decode(bed_frame(77, DATA("\2b"))), "{'value':'b'}");
	expect_text(bed_decode(DATA(GLUE_FRAME "\2c")), "{'value':'c'}");
	expect_text(bed_decode(DATA("\3\5"
				    "0123456789abcdef\x78\x9c\x63\x4a\x01\x00\x00\x6a\x00\x67")),
		    "{'value':'d'}");
	expect_text(decode_with_header(DATA("\0\0\0\0\7"), DATA("\2e")), "{'value':'e'}");
	cr_expect(bed.requests == 0);
}

Test(decoder, a_file_that_is_no_schema_is_not_the_fault_of_records)
{
	open_with_file("avro", "{}");
	cr_expect(read_first_columns() == E_BAD);
	expect_text(bed_decode(DATA("\2a")), "? the schema cannot be used: a type is missing");
}

Test(decoder, a_subject_is_read_again_before_a_record_is_refused)
{
	bed_open("value.schema.subject=t-value");
	cr_expect(bed_decode(DATA("\2"))[0] == '?');
	bed_register("AVRO", ORDER);
	expect_text(bed_decode(DATA("\2")), "{'id':1}");
	bed_register("AVRO", ORDER_WITH_NOTE);
	expect_text(bed_decode(DATA("\2\2a")), "{'id':1,'note':'a'}");
}

#define PAYMENT(name) \
	"{'type':'record','name':'P','fields':[{'name':'id','type':'long'},{'name':'" name "','type':'long'}]}"

Test(decoder, with_a_subject_a_record_is_decoded_by_the_schema_that_it_names)
{
	bed_open("value.schema.subject=t-value");
	int fee = bed_register("AVRO", PAYMENT("fee")), refund = bed_register("AVRO", PAYMENT("refund"));
	const char *unknown;

	expect_text(bed_decode(bed_frame(fee, DATA("\2\4"))), "{'id':1,'fee':2}");
	expect_text(bed_decode(bed_frame(refund, DATA("\2\4"))), "{'id':1,'refund':2}");
	expect_text(decode_with_header(DATA("\0\0\0\0\1"), DATA("\2\4")), "{'id':1,'fee':2}");
	expect_text(bed_decode(DATA("\2\4")), "{'id':1,'refund':2}");
	/* A version that is newer than the last look at the subject, and one of another subject. */
	expect_text(bed_decode(bed_frame(bed_register("AVRO", PAYMENT("tip")), DATA("\2\4"))), "{'id':1,'tip':2}");
	int other = bed_register("AVRO", PAYMENT("tax"));

	bed.latest = other - 1;
	expect_text(bed_decode(bed_frame(other, DATA("\2\4"))), "{'id':1,'tax':2}");
	while ((unknown = bed_decode(bed_frame(99, DATA("\2\4"))))[0] == '?')
		usleep(100000);
	expect_text(unknown, "! the registry lacks schema 99, or one of its references");
}

Test(decoder, with_a_subject_avro_may_only_look_as_if_it_had_a_frame)
{
	bed_open("value.schema.subject=t-value");
	bed_register("AVRO", "{'type':'fixed','name':'F','size':6}");
	expect_text(bed_decode(DATA("\0\0\0\0\1\2")), "{'value':'0x000000000102'}");
	expect_text(bed_decode(DATA("\0\1\2\3\4\5")), "{'value':'0x000102030405'}");
}

static const char *name_type(int id, struct bytes data)
{
	static char text[200];
	struct decoding one = { bed_frame(id, data), .schema_header = BYTES_NULL };
	size_t n;

	cr_assert(bed_decode_some(&one, 1, &n) == OK && one.row.len >= 0);
	(void)snprintf(text, sizeof text, "%s%s", one.type, one.is_alternative ? " among others" : "");
	return text;
}

Test(decoder, a_row_has_the_name_of_its_type)
{
	int choice = bed_register("AVRO", "[" ORDER "," PAYMENT("fee") "]");
	int one_of = bed_register("JSON", "{'oneOf':[{'title':'A','required':['a']},{'title':'B','required':['b']}]}");

	expect_text(name_type(bed_register("AVRO", ORDER), DATA("\2")), "R");
	expect_text(name_type(choice, DATA("\0\2")), "R among others");
	expect_text(name_type(choice, DATA("\2\2\2")), "P among others");
	expect_text(name_type(one_of, DATA("{\"b\":1}")), "B among others");
}

Test(decoder, bad_values_do_not_end_a_batch)
{
	static struct decoding values[BATCH];
	size_t n;

	bed_register("AVRO", ORDER);
	for (size_t i = 0; i < BATCH; i++) {
		const struct bytes kinds[] = { DATA("\0\0\0\0\1\2"), DATA("garbage"), DATA("\0\0\0\0\1\x80") };

		values[i] = (struct decoding){ kinds[i % 3], .schema_header = BYTES_NULL };
	}
	cr_assert(bed_decode_some(values, BATCH, &n) == OK && n == BATCH && bed.requests == 1);
	for (size_t i = 0; i < BATCH; i++)
		cr_assert((values[i].reason == NULL) == (i % 3 == 0));
	expect_text(bed_print(&values[BATCH - 1]), "{'id':1}");
	expect_text(bed_print(&values[BATCH - 2]), "! id: it does not match the schema: it ends too early");
}

Test(decoder, large_rows_end_a_call)
{
	static struct decoding values[BATCH];
	size_t n;

	bed_register("AVRO", "{'type':'array','items':'null'}");
	for (size_t i = 0; i < BATCH; i++)
		values[i] = (struct decoding){ DATA("\0\0\0\0\1\xc0\x9a\x0c\0"), .schema_header = BYTES_NULL };
	cr_assert(bed_decode_some(values, BATCH, &n) == OK && n < 20);
	cr_expect(values[n - 1].row.len == 100005);
}

Test(decoder, a_failing_registry_gives_no_reason)
{
	static const struct {
		int status;
		const char *body;
	} failures[] = {
		{ 500, "{\"error_code\":50001,\"message\":\"x\"}" }, { 401, "" }, { 429, "" }, { 200, "<html>" },
		{ 403, "{\"error_code\":40301,\"message\":\"x\"}" }, { 200, "{}" }, { 404, "<html>" },
		{ 404, "{\"error_code\":404,\"message\":\"HTTP 404 Not Found\"}" },
	};

	for (size_t i = 0; i < sizeof failures / sizeof failures[0]; i++) {
		bed_open("");
		bed.body = failures[i].body;
		bed.status = failures[i].status;
		cr_expect(bed_decode(bed_frame(1, DATA("\2")))[0] == '?', "%zu", i);
		cr_expect(!strstr(bed.why, "lacks schema 1"), "%zu is taken for a denial", i);
		cr_expect(read_first_columns() == E_AGAIN, "%zu", i);
	}
}

Test(decoder, a_denied_id_is_a_reason_only_after_a_while)
{
	const struct bytes guid = DATA("\1" "0123456789abcdef");

	expect_text(bed_decode(bed_frame(1, DATA("\2"))), "? the registry lacks schema 1, or one of its references");
	bed_register("AVRO", ORDER);
	expect_text(bed_decode(bed_frame(1, DATA("\2"))), "{'id':1}");
	expect_text(decode_with_header(guid, DATA("\2")), "?");
	while (bed_decode(bed_frame(2, DATA("\2")))[0] == '?')
		usleep(100000);
	expect_text(bed_decode(bed_frame(2, DATA(""))), "! the registry lacks schema 2, or one of its references");
	cr_expect(bed_decode(bed_frame(2000000000, DATA("")))[0] == '!');
	cr_expect(decode_with_header(guid, DATA("\2"))[0] == '!');
}

Test(decoder, a_process_that_is_killed_or_cannot_start_gives_no_reason)
{
	static const int signals[] = { SIGKILL, SIGTERM, SIGSEGV, SIGPROF };
	struct rlimit files;

	bed_register("AVRO", ORDER);
	for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++) {
		expect_text(bed_decode(bed_frame(1, DATA("\2"))), "{'id':1}");
		kill(find_child(), signals[i]);
	}
	cr_assert(getrlimit(RLIMIT_NOFILE, &files) == 0);
	cr_assert(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 3, files.rlim_max }) == 0);
	const char *result = bed_decode(bed_frame(1, DATA("\2")));

	cr_assert(setrlimit(RLIMIT_NOFILE, &files) == 0);
	expect_text(result, "? cannot start moldau-schema: Too many open files");
	expect_text(bed_decode(bed_frame(1, DATA("\2"))), "{'id':1}");
}

/* Fields of the type null take neither input nor output. */
Test(decoder, a_value_that_takes_too_long_is_a_reason)
{
	struct decoding values[3];
	struct buf schema;
	char field[50];

	buf_init(&schema, 1 << 20);
	buf_put_str(&schema, STR("{'type':'array','items':{'type':'record','name':'R','fields':["));
	for (int i = 0; i < 2000; i++)
		buf_put(&schema, field, snprintf(field, sizeof field, "{'name':'f%d','type':'null'},", i));
	buf_put(&schema, "{'name':'g','type':'null'}]}}", sizeof "{'name':'g','type':'null'}]}}");
	bed_register("AVRO", (const char *)schema.p);
	buf_release(&schema);
	for (size_t i = 0; i < 3; i++)
		values[i] = (struct decoding){ DATA("\0\0\0\0\1\0"), .schema_header = BYTES_NULL };
	values[1].value = DATA("\0\0\0\0\1\xfe\xff\xff\xff\xff\1\0");
	for (size_t i = 0, n; i < 3; i++) {
		cr_assert(bed_decode_some(values + i, 3 - i, &n) == OK && n == 1);
		expect_text(bed_print(&values[i]), i == 1 ? "! it takes more than 2 seconds" : "{'value':[]}");
	}
}

/* ---- denials, with a clock of their own ---- */

static struct schema_id id_of(int32_t number)
{
	return (struct schema_id){ .number = number };
}

Test(denials, a_replica_that_lags_is_never_believed)
{
	struct denials *denials = mem_alloc(sizeof *denials);
	struct rng rng;
	uint64_t now_ms = 1;

	rng_init(&rng, 1);
	denials_note_schema(denials, id_of(1));
	for (int32_t id = 2; id < 300; id++) {
		uint64_t learned_ms = now_ms + rng_below(&rng, DENIAL_LAG_MS);

		for (; now_ms < learned_ms; now_ms += rng_below(&rng, 200)) {
			(void)denials_note_denial(denials, id_of(1000 + rng_below(&rng, INT32_MAX - 1000)), now_ms);
			cr_assert(!denials_note_denial(denials, id_of(id), now_ms));
			cr_assert(!denials_is_final(denials, id_of(id), now_ms));
		}
		denials_note_schema(denials, id_of(id));
	}
	mem_free(denials);
}

Test(denials, garbage_shares_one_delay)
{
	struct denials *denials = mem_alloc(sizeof *denials);
	const uint64_t later_ms = 10 + DENIAL_LAG_MS;

	denials_note_schema(denials, id_of(1));
	cr_expect(!denials_note_denial(denials, id_of(5), 10));
	denials_note_record(denials, id_of(6), 10);
	cr_expect(denials_note_denial(denials, id_of(5), later_ms) && denials_is_final(denials, id_of(5), later_ms));
	cr_expect(denials_note_denial(denials, id_of(6), later_ms));
	cr_expect(denials_note_denial(denials, id_of(123456789), later_ms));
	cr_expect(!denials_is_final(denials, id_of(5), later_ms + DENIAL_KEPT_MS));
	cr_expect(!denials_note_denial(denials, id_of(6), later_ms + DENIAL_FORGOTTEN_MS + 1));
	denials_note_failure(denials);
	cr_expect(!denials_note_denial(denials, id_of(6), 2 * (uint64_t)DENIAL_FORGOTTEN_MS));
	mem_free(denials);
}
