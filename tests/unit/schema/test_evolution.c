/* test_evolution.c - tables that grow with their schemas, and tables that someone else has made. */
#include "decoder_bed.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/rng.h"

#define SEEDS 60
#define VERSIONS 5
#define VALUES 40
#define FIELDS 5
#define RECORD(fields) "{'type':'record','name':'R','fields':[" fields "]}"
#define FIELD(name, type) "{'name':'" name "','type':'" type "'}"
#define COLUMN(name, type) "{'id':1,'name':'" name "','required':false,'type':'" type "'}"
#define MISFIT "! its schema does not fit the table: "
#define INEXACT "! a: the type of its column cannot hold this value exactly"

TestSuite(evolution, .init = bed_start, .fini = bed_stop);

static const char *decode_avro(const char *schema, struct bytes data)
{
	return bed_decode(bed_frame(bed_register("AVRO", schema), data));
}

static const char *decode_field(const char *type, struct bytes data)
{
	char schema[400];

	(void)snprintf(schema, sizeof schema, RECORD("{'name':'a','type':%s}"), type);
	return decode_avro(schema, data);
}

static bool is_unfit(int id, struct bytes data)
{
	struct decoding value = { bed_frame(id, data), .schema_header = BYTES_NULL };
	size_t n;

	return bed_decode_some(&value, 1, &n) == OK && value.row.len < 0 && value.is_unfit;
}

Test(evolution, a_field_of_another_type_gets_a_second_column)
{
	expect_text(decode_field("'int'", DATA("\2")), "{'a':1}");
	expect_text(decode_field("'double'", DATA("\0\0\0\0\0\0\xf8\x3f")), "{'a__double':1.5}");
	expect_text(decode_field("['null','int','string']", DATA("\4\2x")), "{'a__struct':{'string':'x'}}");
	expect_text(decode_field("{'type':'array','items':'long'}", DATA("\2\6\0")), "{'a__list_long':[3]}");
	expect_text(bed_decode(bed_frame(1, DATA("\4"))), "{'a':2}");
	expect_text(bed_print_columns(),
		    "a:int a__double:double a__struct:{int:int string:string} a__list_long:[long]");
}

#define DECIMAL(scale) "{'type':'bytes','logicalType':'decimal','precision':12,'scale':" #scale "}"

Test(evolution, a_value_that_its_column_does_not_hold_goes_to_a_second_one)
{
	expect_text(decode_field(DECIMAL(2), DATA("\2\x7d")), "{'a':125}");
	expect_text(decode_field(DECIMAL(4), DATA("\4\x30\xd4")), "{'a':125}");
	expect_text(bed_print_columns(), "a:decimal(12, 2)");
	expect_text(decode_field(DECIMAL(4), DATA("\4\x31\x1f")), "{'a__decimal_12_4':12575}");
	expect_text(decode_field(DECIMAL(4), DATA("\4\x30\xd4")), "{'a':125}");
}

Test(evolution, a_list_goes_to_the_second_column_whole)
{
	expect_text(decode_field("{'type':'array','items':'string'}", DATA("\2\2a\0")), "{'a':['a']}");
	expect_text(decode_field("{'type':'array','items':'bytes'}", DATA("\4\2a\2\xff\0")),
		    "{'a__list_binary':['0x61','0xff']}");
}

Test(evolution, a_good_value_without_a_column_is_told_from_a_bad_one)
{
	bed_set_table("[{'id':1,'name':'a','required':true,'type':'int'}]", true);
	int text = bed_register("AVRO", RECORD(FIELD("a", "string")));
	int optional = bed_register("AVRO", RECORD("{'name':'a','type':['null','long']}"));

	cr_expect(is_unfit(text, DATA("\2x")) && !is_unfit(text, DATA("\2")));
	expect_text(bed_print_columns(), "a:int");
	bed_set_table("[{'id':1,'name':'a','required':true,'type':'int'}]", false);
	cr_expect(is_unfit(optional, DATA("\2\x80\x80\x80\x80\x10")) && !is_unfit(optional, DATA("\0")));
}

#define DEBEZIUM(type, name) "{'type':'" type "','connect.name':'io.debezium.time." name "'}"

Test(evolution, the_times_of_debezium_are_times)
{
	static const char *const cases[][4] = {
		{ DEBEZIUM("int", "Date"), "\6", "a:date", "{'a':3}" },
		{ DEBEZIUM("int", "Time"), "\6", "a:time", "{'a':3000}" },
		{ DEBEZIUM("long", "MicroTime"), "\6", "a:time", "{'a':3}" },
		{ DEBEZIUM("long", "Timestamp"), "\5", "a:timestamp", "{'a':-3000}" },
		{ DEBEZIUM("long", "MicroTimestamp"), "\6", "a:timestamp", "{'a':3}" },
		{ DEBEZIUM("long", "NanoTimestamp"), "\6", "a:long", "{'a':3}" },
		{ DEBEZIUM("string", "ZonedTimestamp"), "\x36"
							"1970-01-01T01:00:00.5+01:00",
		  "a:timestamptz", "{'a':500000}" },
		/* PostgreSQL's infinity, and a time of MySQL that is longer than a day. */
		{ DEBEZIUM("string", "ZonedTimestamp"), "\x10infinity", "a:timestamptz a__string:string",
		  "{'a__string':'infinity'}" },
		{ DEBEZIUM("long", "MicroTime"), "\x80\x80\x80\x80\x80\x08", "a:time a__long:long",
		  "{'a__long':137438953472}" },
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		bed_set_table("[]", true);
		expect_text(decode_field(cases[i][0], bytes_of_str(str_of(cases[i][1]))), cases[i][3]);
		expect_text(bed_print_columns(), cases[i][2]);
	}
	bed_set_table("[]", true);
	int id = bed_register("JSON", "{'properties':{'a':{'type':'integer','title':'io.debezium.time.Timestamp'}}}");

	expect_text(bed_decode(bed_frame_text(id, "{'a':3}")), "{'a':3000}");
}

Test(evolution, a_column_that_has_the_numbers_of_such_times_keeps_getting_them)
{
	bed_set_table("[" COLUMN("a", "long") "]", true);
	expect_text(decode_field(DEBEZIUM("long", "Timestamp"), DATA("\6")), "{'a':3}");
	expect_text(bed_print_columns(), "a:long");
}

Test(evolution, no_column_has_a_name_that_iceberg_reserves)
{
	(void)decode_avro(RECORD(FIELD("_deleted", "int") "," FIELD("_FILE", "int") "," FIELD("_id", "int")),
			  DATA("\0\0\0"));
	cr_expect(!strstr(bed_print_columns(), "_deleted:") && !strstr(bed_print_columns(), "_FILE:"));
	cr_expect(json_array_size(bed.table.fields) == 3 && strstr(bed_print_columns(), " _id:int"));
}

Test(evolution, a_column_that_the_schema_lacks_gets_its_write_default)
{
	static const char *const cases[][3] = {
		{ "boolean", "true", "true" },
		{ "long", "-7", "-7" },
		{ "double", "1.5", "1.5" },
		{ "string", "'x'", "'x'" },
		{ "binary", "'00ff'", "'0x00ff'" },
		{ "decimal(9, 2)", "'-14.20'", "-1420" },
		{ "date", "'1970-01-03'", "2" },
		{ "time", "'00:00:01.000002'", "1000002" },
		{ "timestamptz", "'1970-01-01T00:00:01.000000+00:00'", "1000000" },
	};
	char table[300], row[100];

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		(void)snprintf(table, sizeof table,
			       "[" COLUMN("a", "int") ",{'id':2,'name':'b','required':true,"
						      "'type':'%s','write-default':%s}]",
			       cases[i][0], cases[i][1]);
		(void)snprintf(row, sizeof row, "{'a':1,'b':%s}", cases[i][2]);
		bed_set_table(table, true);
		expect_text(decode_field("'int'", DATA("\2")), row);
	}
}

Test(evolution, a_field_keeps_its_column_among_names_that_differ_in_case)
{
	expect_text(decode_avro(RECORD(FIELD("id", "int")), DATA("\2")), "{'id':1}");
	expect_text(decode_avro(RECORD(FIELD("ID", "int")), DATA("\2")), "{'id':1}");
	expect_text(decode_avro(RECORD(FIELD("ID", "int") "," FIELD("id", "int")), DATA("\2\4")),
		    "{'id':2,'ID_60ba':1}");
	expect_text(decode_avro(RECORD(FIELD("ID", "int")), DATA("\2")), "{'ID_60ba':1}");
	cr_expect(bed.evolutions == 2);
}

Test(evolution, a_field_follows_its_renamed_column_unless_another_field_has_the_new_name)
{
	bed_set_table("[{'id':1,'name':'total','former-names':{'sum':true},'required':false,'type':'int'}]", true);
	expect_text(decode_avro(RECORD(FIELD("Sum", "int")), DATA("\2")), "{'total':1}");
	expect_text(decode_avro(RECORD(FIELD("sum", "int") "," FIELD("total", "int")), DATA("\2\4")),
		    "{'total':2,'sum':1}");
}

Test(evolution, a_time_goes_to_either_kind_of_timestamp)
{
	bed_set_table("[" COLUMN("a", "timestamp") "]", false);
	expect_text(decode_field("{'type':'long','logicalType':'timestamp-millis'}", DATA("\6")), "{'a':3000}");
	bed_set_table("[" COLUMN("a", "timestamptz") "]", false);
	expect_text(decode_field(DEBEZIUM("long", "Timestamp"), DATA("\6")), "{'a':3000}");
}

Test(evolution, no_column_has_the_name_of_a_partition_field)
{
	(void)decode_avro(RECORD(FIELD("t_day", "int") "," FIELD("t_day_day", "int") ","
				 "{'name':'t','type':{'type':'long','logicalType':'timestamp-millis'}}"),
			  DATA("\0\0\0"));
	(void)decode_avro(RECORD(FIELD("t_hour", "int")), DATA("\0"));
	expect_text(bed_print_columns(), "t_day_ae3e:int t_day_day:int t:timestamptz t_hour_3830:int");
}

Test(evolution, an_empty_record_may_get_fields)
{
	expect_text(decode_avro(RECORD("{'name':'e','type':{'type':'record','name':'E','fields':[]}}"), DATA("")),
		    "{'e':{'_empty':true}}");
	expect_text(decode_avro(RECORD("{'name':'e','type':{'type':'record','name':'E','fields':["
				       FIELD("a", "int") "]}}"),
				DATA("\2")), "{'e':{'a':1}}");
}

Test(evolution, a_value_is_converted_only_exactly)
{
	static const struct {
		const char *table, *schema;
		struct bytes data;
		const char *row;
	} cases[] = {
#define CASE(column, field, data, row) \
	{ "[" COLUMN("a", column) "]", RECORD(FIELD("a", field)), { (const uint8_t *)(data), sizeof(data) - 1 }, row }
		CASE("int", "long", "\3", "{'a':-2}"),
		CASE("int", "long", "\x80\x80\x80\x80\x10", INEXACT),
		CASE("decimal(3,1)", "int", "\3", "{'a':-20}"),
		CASE("decimal(3,1)", "int", "\xc8\1", INEXACT),
		CASE("float", "double", "\0\0\0\0\0\0\xf8\x3f", "{'a':1.5}"),
		CASE("float", "double", "\1\0\0\0\0\0\xf8\x3f", INEXACT),
		CASE("double", "long", "\6", "{'a':3.0}"),
		CASE("double", "long", "\xfe\xff\xff\xff\xff\xff\xff\xff\xff\1", INEXACT),
		CASE("decimal(5,2)", "double", "\x9a\x99\x99\x99\x99\x99\x28\xc0", "{'a':-1230}"),
		CASE("decimal(5,2)", "double", "\x9b\x99\x99\x99\x99\x99\x28\x40", INEXACT),
		CASE("decimal(5,0)", "double", "\0\0\0\0\0\0\xf8\x3f", INEXACT),
		CASE("decimal(5,2)", "double", "\0\0\0\0\0\0\xf8\x7f", INEXACT),
		CASE("binary", "string", "\2a", "{'a':'0x61'}"),
		CASE("string", "bytes", "\2a", "{'a':'a'}"),
		CASE("string", "bytes", "\2\xff", INEXACT),
		CASE("uuid", "string", "\x48"
				       "00000000-0000-0000-0000-000000000001",
		     "{'a':'0x00000000000000000000000000000001'}"),
		CASE("uuid", "string", "\2a", INEXACT),
		CASE("variant", "string", "\0", MISFIT "a: the schema has string, but the column is variant"),
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		bed_set_table(cases[i].table, false);
		expect_text(decode_avro(cases[i].schema, cases[i].data), cases[i].row);
	}
}

Test(evolution, required_columns_need_values)
{
	bed_set_table("[{'id':1,'name':'a','required':true,'type':'int'}]", true);
	expect_text(decode_avro(RECORD("{'name':'a','type':['null','int']}"), DATA("\2\2")), "{'a':1}");
	expect_text(bed_decode(bed_frame(1, DATA("\0"))), "! a: it is null, but the table requires a value");
	expect_text(decode_avro(RECORD(FIELD("b", "int")), DATA("\2")),
		    MISFIT "the table requires the column a, which the schema lacks");
}

Test(evolution, without_it_fields_are_left_out_but_nothing_is_rounded)
{
	bed_set_table("[" COLUMN("a", "int") "," COLUMN("t", "timestamptz") "]", false);
	expect_text(decode_avro(RECORD(FIELD("b", "string") "," FIELD("a", "int")), DATA("\2x\4")), "{'a':2}");
	expect_text(decode_avro(RECORD(FIELD("b", "string")), DATA("\2x")),
		    MISFIT "none of its fields has a column, and evolution is off");
	int id = bed_register("JSON", "{'properties':{'t':{'type':'string','format':'date-time'}}}");

	expect_text(bed_decode(bed_frame_text(id, "{'t':'1970-01-01T00:00:00.0000001Z'}")),
		    "! t__nanos: a time is finer than a microsecond, and needs this column");
}

/* ---- random versions of random schemas ---- */

/* A type's `family` decides its kind and those of its parts. Its `version` decides which fields it has, and widths. */
struct generator {
	struct rng values;
	struct buf schema, data;
	int names;
};

static uint32_t pick(uint64_t seed, uint32_t n)
{
	struct rng rng;

	rng_init(&rng, seed);
	return rng_below(&rng, n);
}

static void put(struct generator *g, const char *text)
{
	buf_put_str(&g->schema, str_of(text));
}

/* NOLINTBEGIN(misc-no-recursion): `depth` counts down */

static json_t *generate(struct generator *g, uint64_t family, uint64_t version, int depth);

static json_t *generate_record(struct generator *g, uint64_t family, uint64_t version, int depth)
{
	json_t *object = json_object();
	uint32_t first = pick(family ^ version, FIELDS);
	char text[80];

	(void)snprintf(text, sizeof text, "{'type':'record','name':'R%d','fields':[", g->names++);
	put(g, text);
	for (uint32_t i = 0; i < FIELDS; i++) {
		uint32_t field = (first + i) % FIELDS;

		if (i > 0 && pick((family ^ version) + i, 3) == 0)
			continue;
		(void)snprintf(text, sizeof text, "%s{'name':'f%u','type':", i > 0 ? "," : "", field);
		put(g, text);
		json_t *value = generate(g, family * 31 + field, version, depth - 1);

		(void)snprintf(text, sizeof text, "f%u", field);
		if (!json_is_null(value))
			json_object_set_new(object, text, value);
		put(g, "}");
	}
	put(g, "]}");
	return object;
}

/* One element more is generated than is kept, and only its schema is. */
static json_t *generate_elements(struct generator *g, uint64_t family, uint64_t version, int depth, bool is_map)
{
	size_t schema_len = g->schema.len;
	json_t *array = json_array();
	int names = g->names;

	for (uint32_t left = rng_below(&g->values, 4); left > 0; left--) {
		const char key[] = { (char)('a' + left), 0 };

		bed_put_long(&g->data, 1);
		if (is_map) {
			buf_put(&g->data, (const char[]){ 2, key[0] }, 2);
			json_array_append_new(array, json_string(key));
		}
		json_array_append_new(array, generate(g, family * 31, version, depth - 1));
	}
	size_t data_len = g->data.len;

	g->schema.len = schema_len;
	g->names = names;
	put(g, is_map ? "{'type':'map','values':" : "{'type':'array','items':");
	json_decref(generate(g, family * 31, version, depth - 1));
	put(g, "}");
	g->data.len = data_len;
	bed_put_long(&g->data, 0);
	return array;
}

static json_t *generate_present(struct generator *g, uint64_t family, uint64_t version, int depth)
{
	bool is_wide = pick(family + version, 2);
	int64_t number = (int64_t)rng_next(&g->values) >> (is_wide ? 0 : 32);
	double real = (double)(number >> (is_wide ? 12 : 9)) / 64;
	uint32_t kind = pick(family, depth > 0 ? 8 : 4);

	switch (kind) {
	case 0:
		put(g, is_wide ? "'long'" : "'int'");
		bed_put_long(&g->data, number);
		return json_integer(number);
	case 1:
		put(g, is_wide ? "'double'" : "'float'");
		buf_put(&g->data, is_wide ? (void *)&real : (void *)&(float){ (float)real }, is_wide ? 8 : 4);
		return json_real(real);
	case 2:
		put(g, "{'type':'bytes','logicalType':'decimal','scale':3,'precision':");
		put(g, is_wide ? "19}" : "10}");
		bed_put_long(&g->data, 8);
		buf_be64(&g->data, (uint64_t)number);
		return json_integer(number);
	case 3:
		put(g, "'string'");
		bed_put_long(&g->data, number & 7);
		buf_put(&g->data, "abcdefg", number & 7);
		return json_stringn("abcdefg", number & 7);
	case 4:
	case 5:
		return generate_elements(g, family, version, depth, kind == 5);
	default:
		return generate_record(g, family, version, depth);
	}
}

/* Appends a type and a value of it, and returns what the table must show. */
static json_t *generate(struct generator *g, uint64_t family, uint64_t version, int depth)
{
	if (pick(family - version, 2))
		return generate_present(g, family, version, depth);
	bool is_null = rng_below(&g->values, 4) == 0;

	bed_put_long(&g->data, !is_null);
	size_t data_len = g->data.len;

	put(g, "['null',");
	json_t *value = generate_present(g, family, version, depth);

	put(g, "]");
	if (!is_null)
		return value;
	g->data.len = data_len;
	json_decref(value);
	return json_null();
}

/* Every id and name of the old columns is still there, in its place. Notes the ids, none of which is used twice. */
static void check_growth(json_t *old, json_t *new, json_t *ids)
{
	const char *key;
	json_t *part;
	size_t i;

	if (json_is_integer(new)) {
		char text[24];

		(void)snprintf(text, sizeof text, "%d", (int)json_integer_value(new));
		cr_assert(!json_object_get(ids, text) && json_integer_value(new) <= bed.table.last_id);
		cr_assert(old ? json_equal(old, new) : json_integer_value(new) > 100);
		json_object_set_new(ids, text, json_true());
	}
	if (json_object_get(old, "name"))
		cr_assert(json_equal(json_object_get(old, "name"), json_object_get(new, "name")));
	if (json_array_size(new) < json_array_size(old) || json_is_true(new))
		cr_assert_fail("a column is gone, or required");
	json_array_foreach(new, i, part)
		check_growth(json_array_get(old, i), part, ids);
	json_object_foreach(new, key, part)
		check_growth(json_object_get(old, key), part, ids);
}

/* NOLINTEND(misc-no-recursion) */

static void check_values(uint64_t seed, struct decoding *values, json_t *const *expected)
{
	for (size_t at = 0, n; at < VALUES; at += n) {
		json_t *old = json_deep_copy(bed.table.fields), *ids = json_object();

		cr_assert(bed_decode_some(values + at, VALUES - at, &n) == OK, "seed %lu: %s", seed, bed.why);
		if (!json_equal(old, bed.table.fields))
			check_growth(old, bed.table.fields, ids);
		for (size_t i = at; i < at + n; i++) {
			json_t *row = values[i].reason ? NULL : bed_parse_row(values[i].row);

			if (!json_equal(row, expected[i]))
				cr_assert_fail("seed %lu, value %zu: %s", seed, i, bed_print(&values[i]));
			json_decref(row);
		}
		json_decref(old);
		json_decref(ids);
	}
}

/* All seeds together have more schemas than moldau-schema has slots. */
Test(evolution, compatible_versions_in_any_order_keep_their_values_and_reach_a_fixed_point)
{
	struct generator g;

	buf_init(&g.schema, 1 << 20);
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		struct decoding values[VALUES];
		json_t *expected[VALUES];
		uint8_t *records[VALUES];
		int ids[VERSIONS] = { 0 };

		rng_init(&g.values, seed);
		bed_set_table("[]", true);
		for (size_t i = 0, len; i < VALUES; i++) {
			uint32_t version = rng_below(&g.values, VERSIONS);

			buf_reset(&g.schema);
			buf_init(&g.data, 1 << 20);
			g.names = 0;
			expected[i] = generate_record(&g, seed, 977 * (uint64_t)(version + 1), 4);
			buf_u8(&g.schema, 0);
			if (ids[version] == 0)
				ids[version] = bed_register("AVRO", (const char *)g.schema.p);
			(void)bed_frame(ids[version], bytes_of_buf(&g.data));
			buf_release(&g.data);
			records[i] = buf_steal(&bed.record, &len);
			values[i] = (struct decoding){ { records[i], (int32_t)len }, .schema_header = BYTES_NULL };
		}
		check_values(seed, values, expected);
		int evolutions = bed.evolutions;

		check_values(seed, values, expected);
		cr_assert(bed.evolutions == evolutions && evolutions <= VERSIONS, "seed %lu", seed);
		for (size_t i = 0; i < VALUES; i++) {
			json_decref(expected[i]);
			mem_free(records[i]);
		}
	}
	cr_expect(bed.latest > 256);
	buf_release(&g.schema);
}
