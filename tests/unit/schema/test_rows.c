/*
 * test_rows.c - the columns and the values of each type of Avro, Protobuf and JSON Schema.
 * docs/reference/channel-columns.md
 */
#include "decoder_bed.h"

#include <stdio.h>

#include "lake/row.h"

#define RECORD(fields) "{'type':'record','name':'R','fields':[" fields "]}"
#define FIELD(name, type) "{'name':'" name "','type':" type "}"
#define LOGICAL(type, name) "{'type':'" type "','logicalType':'" name "'}"
#define DECIMAL(precision) "{'type':'bytes','logicalType':'decimal','precision':" #precision ",'scale':2}"
#define PROTO(text) \
	"syntax = 'proto3'; import 'google/protobuf/timestamp.proto'; import 'google/protobuf/wrappers.proto'; " \
	"import 'google/protobuf/struct.proto'; import 'confluent/type/decimal.proto'; " text
#define TEXT(text) { (const uint8_t *)(text), -1 }
#define BYTES(literal) { (const uint8_t *)(literal), sizeof(literal) - 1 }

struct example {
	const char *schema;		/* NULL: that of the one before, and its table */
	struct bytes data;
	const char *columns, *row;	/* the first may be NULL */
};

TestSuite(rows, .init = bed_start, .fini = bed_stop);

static void check_examples(const char *type, const struct example *examples, size_t n)
{
	for (const struct example *e = examples; e < examples + n; e++) {
		if (e->schema) {
			bed_register(type, e->schema);
			bed_set_table("[]", true);
		}
		expect_text(bed_decode(e->data.len < 0 ? bed_frame_text(bed.latest, (const char *)e->data.p) :
							 bed_frame(bed.latest, e->data)), e->row);
		if (e->columns)
			expect_text(bed_print_columns(), e->columns);
	}
}

Test(rows, avro_primitives)
{
	static const struct example examples[] = {
		{ "'boolean'", BYTES("\1"), "value:boolean", "{'value':true}" },
		{ NULL, BYTES("\2"), NULL, "! it does not match the schema: a boolean is 2" },
		{ NULL, BYTES("\1\1"), NULL, "! it does not match the schema: bytes are left over" },
		{ "'null'", BYTES(""), "", "{}" },
		{ "'int'", BYTES("\xff\xff\xff\xff\x0f"), "value:int", "{'value':-2147483648}" },
		{ NULL, BYTES("\x80\x80\x80\x80\x10"), NULL,
		  "! it does not match the schema: 2147483648 is too large for an int" },
		{ "'float'", BYTES("\0\0\xc0\x3f"), "value:float", "{'value':1.5}" },
		{ "'string'", BYTES("\6\xc3\xa9\0"), "value:string", "{'value':'\xc3\xa9\\u0000'}" },
		{ NULL, BYTES("\2\xff"), NULL, "! a string is not UTF-8" },
		{ "{'type':'fixed','name':'F','size':2}", BYTES("ab"), "value:fixed[2]", "{'value':'0x6162'}" },
		{ "{'type':'fixed','name':'F','size':0}", BYTES(""), "value:binary", "{'value':'0x'}" },
		{ "{'type':'enum','name':'E','symbols':['A','B']}", BYTES("\2"), "value:string", "{'value':'B'}" },
		{ LOGICAL("int", "date"), BYTES("\1"), "value:date", "{'value':-1}" },
		{ LOGICAL("int", "time-millis"), BYTES("\2"), "value:time", "{'value':1000}" },
		{ NULL, BYTES("\1"), NULL, "! a time is outside of the day" },
		{ LOGICAL("long", "timestamp-millis"), BYTES("\3"), "value:timestamptz", "{'value':-2000}" },
		{ NULL, BYTES("\xfe\xff\xff\xff\xff\xff\xff\xff\xff\1"), NULL,
		  "! a time is more than 292,000 years from 1970" },
		{ LOGICAL("long", "local-timestamp-micros"), BYTES("\2"), "value:timestamp", "{'value':1}" },
		{ LOGICAL("long", "timestamp-nanos"), BYTES("\2"), "value:long", "{'value':1}" },
		{ DECIMAL(4), BYTES("\4\xd8\xf1"), "value:decimal(4, 2)", "{'value':-9999}" },
		{ NULL, BYTES("\4\x27\x10"), NULL, "! a decimal has more than 4 digits" },
		{ NULL, BYTES("\x22\1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"), NULL, "! a decimal has more than 4 digits" },
		{ NULL, BYTES("\x22\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\7"), NULL, "{'value':7}" },
		{ DECIMAL(39), BYTES("\2\xff"), "value:string", "{'value':'-0.01'}" },
	};

	check_examples("AVRO", examples, sizeof examples / sizeof examples[0]);
}

Test(rows, avro_nested)
{
	static const struct example examples[] = {
		{ RECORD(FIELD("u", "['int','null',{'type':'fixed','name':'a.F','size':1}]") "," FIELD("n", "'null'")),
		  BYTES("\4x"), "u:{int:int F:fixed[1]}", "{'u':{'F':'0x78'}}" },
		{ NULL, BYTES("\2"), NULL, "{}" },
		{ NULL, BYTES("\6"), NULL, "! u: it does not match the schema: union has no branch 3" },
		{ "['null'," RECORD(FIELD("a", "'int'") "," FIELD("b", "'int'")) "]", BYTES("\0"), "a:int b:int",
		  "{}" },
		{ RECORD(FIELD("id", "'int'") "," FIELD("next", "['null','R']")), BYTES("\2\2\4\0"),
		  "id:int next:string", "{'id':1,'next':'{\\'id\\':2,\\'next\\':null}'}" },
		{ RECORD(FIELD("e", "{'type':'record','name':'E','fields':[]}")), BYTES(""), "e:{_empty:boolean}",
		  "{'e':{'_empty':true}}" },
		{ "{'type':'array','items':'null'}", BYTES("\4\0"), "value:[string]", "{'value':[null,null]}" },
		{ "{'type':'map','values':{'type':'array','items':'int'}}", BYTES("\6\2a\2\2\0\2b\0\2a\2\4\0\0"),
		  "value:<string,[int]>", "{'value':['b',[],'a',[2]]}" },
		{ RECORD(FIELD("id", "'int'") "," FIELD("ID", "'int'") "," FIELD("Kafka_Key", "'int'")),
		  BYTES("\2\4\6"), "id:int ID_60ba:int Kafka_Key_5299:int", "{'id':1,'ID_60ba':2,'Kafka_Key_5299':3}" },
		{ RECORD(FIELD("a", "'int'") "," FIELD("a", "'int'")), BYTES("\2\4"), "",
		  "! its schema does not fit the table: a: two fields of the schema would go to one column" },
		{ "{'type':'nothing'}", BYTES(""), "", "! the schema cannot be used: the type nothing is not defined" },
	};

	check_examples("AVRO", examples, sizeof examples / sizeof examples[0]);
}

/* Which of its two limits the decoder reaches first depends on the machine and the build. */
Test(rows, billions_of_nulls_in_seven_bytes_are_refused)
{
	bed_register("AVRO", "{'type':'array','items':'null'}");
	bed_set_table("[]", true);
	const char *result = bed_decode(bed_frame(bed.latest, (struct bytes)BYTES("\xfe\xff\xff\xff\xff\1\0")));

	if (strcmp(result, "! it takes more than 2 seconds") != 0)
		expect_text(result, "! the result is larger than 32 MiB");
}

Test(rows, protobuf)
{
	static const struct example examples[] = {
		{ PROTO("message M { uint32 a = 1; uint64 b = 2; optional int32 c = 3; E e = 4; enum E { Z = 0; } "
			"oneof o { string s = 5; bytes y = 6; } }"),
		  BYTES("\0"), "a:long b:decimal(20, 0) c:int e:string s:string y:binary", "{'a':0,'b':0,'e':'Z'}" },
		{ NULL, BYTES("\0\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\1\x18\0\x20\7\x2a\0\x78\1"), NULL,
		  "{'a':0,'b':'0x0000000000000000ffffffffffffffff','c':0,'e':'7','s':''}" },
		{ NULL, BYTES("\0\x2a\5"), NULL, "! it is not a valid M" },
		{ NULL, BYTES("\2\2"), NULL, "! its indexes name no message of the schema" },
		{ PROTO("message A { int32 a = 1; } message B { message C { bool c = 1; } }"), BYTES("\4\2\0\x08\1"),
		  "c:boolean", "{'c':true}" },
		{ NULL, BYTES("\0\x08\3"), "c:boolean a:int", "{'a':3}" },
		{ PROTO("message M { map<int32, string> m = 1; repeated M children = 2; }"),
		  BYTES("\0\x0a\5\x08\1\x12\1a\x0a\5\x08\1\x12\1b\x12\0"), "m:<int,string> children:[string]",
		  "{'m':[1,'b'],'children':['{\\'m\\':{},\\'children\\':[]}']}" },
		{ PROTO("message M { google.protobuf.Timestamp t = 1; }"), BYTES("\0\x0a\5\x08\1\x10\xe8\7"),
		  "t:timestamptz", "{'t':1000001}" },
		{ NULL, BYTES("\0\x0a\5\x08\1\x10\xe9\7"), "t:timestamptz t__nanos:int", "{'t':1000001,'t__nanos':1}" },
		{ NULL, BYTES("\0"), NULL, "{}" },
		{ PROTO("message M { repeated google.protobuf.Timestamp t = 1; }"), BYTES("\0\x0a\2\x10\1"), NULL,
		  "! t: a time in a list or a map is finer than a microsecond" },
		{ PROTO("message M { google.protobuf.Int64Value w = 1; google.protobuf.Value v = 2; "
			"confluent.type.Decimal d = 3; }"),
		  BYTES("\0\x0a\0\x12\2\x20\1\x1a\5\x0a\1\xfb\x18\3"), "w:long v:string d:string",
		  "{'w':0,'v':'true','d':'-0.005'}" },
		{ "syntax = 'proto2'; message M { optional string s = 1 [default = 'x']; }", BYTES("\0"), NULL, "{}" },
		{ NULL, BYTES("\0\x0a\1\xff"), NULL, "! s: a string is not UTF-8" },
	};

	bed_register("PROTOBUF", "message M {}");
	if (strstr(bed_decode(bed_frame(bed.latest, DATA("\0"))),
		   "? the schema cannot be used: Moldau was built without"))
		cr_skip_test("built without Protobuf");
	check_examples("PROTOBUF", examples, sizeof examples / sizeof examples[0]);
}

Test(rows, json_primitives)
{
	static const struct example examples[] = {
		{ "{'type':'integer'}", TEXT("-9223372036854775808"), "value:long", "{'value':-9223372036854775808}" },
		{ NULL, TEXT("1.50e2"), NULL, "{'value':150}" },
		{ NULL, TEXT("1.5"), NULL, "! 1.5 has more than 0 decimal places" },
		{ NULL, TEXT("9223372036854775808"), NULL, "! 9223372036854775808 is too large for a long" },
		{ NULL, TEXT("'1'"), NULL, "! expected a number, but it is a string" },
		{ NULL, TEXT("null"), NULL, "! the schema does not allow null" },
		{ "{'type':'integer','minimum':0,'maximum':9}", TEXT("3"), "value:int", "{'value':3}" },
		{ "{'type':'integer','maximum':1e30}", TEXT("3"), "value:decimal(38, 0)", "{'value':3}" },
		{ "{'type':['number','null']}", TEXT("0.25"), "value:double", "{'value':0.25}" },
		{ NULL, TEXT("9007199254740993"), NULL,
		  "! a double cannot hold 9007199254740993; the nearest is 9007199254740992" },
		{ "{'type':'number','multipleOf':0.05}", TEXT("-1.1"), "value:decimal(38, 2)", "{'value':-110}" },
		{ "{'enum':['a',null]}", TEXT("'a'"), "value:string", "{'value':'a'}" },
		{ "{'type':'string','format':'date'}", TEXT("'1969-12-31'"), "value:date", "{'value':-1}" },
		{ "{'type':'string','format':'time'}", TEXT("'00:00:01+01:00'"), "value:time",
		  "{'value':82801000000}" },
		{ "{'type':'string','format':'date-time'}", TEXT("'1969-12-31t23:59:59.5z'"), "value:timestamptz",
		  "{'value':-500000}" },
		{ NULL, TEXT("'1970-01-01T00:00:00.00000102Z'"), NULL, "{'value':1,'value__nanos':20}" },
		{ NULL, TEXT("'soon'"), NULL, "! 'soon' is not an RFC 3339 time with at most nanosecond precision" },
		{ "{'type':'string','format':'uuid'}", TEXT("'00000000-0000-0000-0000-0000000000ff'"), "value:uuid",
		  "{'value':'0x000000000000000000000000000000ff'}" },
		{ "{'type':'string','contentEncoding':'base64'}", TEXT("'YWI='"), "value:binary",
		  "{'value':'0x6162'}" },
		{ "{}", TEXT("[1.10, 1e400]"), "value:string", "{'value':'[1.10,1e400]'}" },
	};

	check_examples("JSON", examples, sizeof examples / sizeof examples[0]);
}

Test(rows, json_nested)
{
	static const struct example examples[] = {
		{ "{'type':'object','required':['a'],'properties':{'a':{'type':'boolean'},'b':{'type':'string'},"
		  "'m':{'additionalProperties':{'type':'integer'},'type':'object'},"
		  "'any':{'type':['string','integer']}}}",
		  TEXT("{'other':1,'m':{'k':2},'a':false,'b':null,'any':'x'}"),
		  "a:boolean b:string m:<string,long> any:string", "{'a':false,'m':['k',2],'any':'\\'x\\''}" },
		{ NULL, TEXT("{'b':'x'}"), NULL, "! the property a is missing" },
		{ NULL, TEXT("{'a':true,'m':{'k':[]}}"), NULL, "! m: expected a number, but it is an array" },
		{ "{'properties':{'kids':{'type':'array','items':{'oneOf':[{'type':'null'},{'$ref':'#'}]}}}}",
		  TEXT("{'kids':[{'kids':[]},null]}"), "kids:[string]", "{'kids':['{\\'kids\\':[]}',null]}" },
		{ "{'allOf':[{'$ref':'#/definitions/base'},{'properties':{'b':{'type':'string'}}}],"
		  "'definitions':{'base':{'required':['a'],'properties':{'a':{'type':'integer'}}}}}",
		  TEXT("{'a':1,'b':'x'}"), "a:long b:string", "{'a':1,'b':'x'}" },
		{ "{'oneOf':[{'required':['a'],'properties':{'a':{'type':'integer'},'l':{'$ref':'#'}}},"
		  "{'properties':{'b':{'type':'boolean'},'l':{'$ref':'#','title':'left'}}}]}",
		  TEXT("{'b':true,'l':{}}"), "a:long l:string b:boolean", "{'l':'{}','b':true}" },
		{ "{'$ref':'#'}", TEXT("1"), "value:string", "{'value':'1'}" },
		{ "{'properties':{'a':{'properties':{'b':true}},'a.b':true,'':true,'c.d':true}}", TEXT("{'a.b':1}"),
		  "a:{b:string} a_b_d8d4:string _0000:string c.d:string", "{'a_b_d8d4':'1'}" },
	};

	check_examples("JSON", examples, sizeof examples / sizeof examples[0]);
}

Test(rows, deep_types_become_json)
{
	struct buf schema, data;

	buf_init(&schema, 10000);
	buf_init(&data, 10000);
	for (int i = 0; i < ROW_DEPTH_MAX + 8; i++) {
		buf_put_str(&schema, STR("{'type':'array','items':"));
		buf_u8(&data, 2);
	}
	buf_put_str(&schema, STR("'int'"));
	buf_u8(&data, 14);
	for (int i = 0; i < ROW_DEPTH_MAX + 8; i++) {
		buf_u8(&schema, '}');
		buf_u8(&data, 0);
	}
	buf_u8(&schema, 0);
	const char *row = bed_decode(bed_frame(bed_register("AVRO", (const char *)schema.p), bytes_of_buf(&data)));

	cr_expect(strstr(row, "['[[[[[[[[[[[7]]]]]]]]]]]']"), "%s", row);
	cr_expect(strspn(bed_print_columns() + strlen("value:"), "[") < ROW_DEPTH_MAX);
	buf_release(&schema);
	buf_release(&data);
}

/* Each level has two fields of the type below it. */
Test(rows, a_small_schema_with_too_many_columns_is_refused)
{
	static const char *const reasons[] = {
		"! its schema does not fit the table: the table would have more than 3984 columns from values",
		"! the schema cannot be used: it has more than 4000 columns",
	};

	for (int i = 0; i < 2; i++) {
		char schema[4000] = "{'type':'fixed','name':'T0','size':0}", inner[sizeof schema - 200];

		for (int level = 1; level <= (i == 0 ? 12 : 25); level++) {
			memcpy(inner, schema, sizeof inner);
			(void)snprintf(schema, sizeof schema, "{'type':'record','name':'T%d','fields':["
				       "{'name':'a','type':%s},{'name':'b','type':'T%d'}]}", level, inner, level - 1);
		}
		expect_text(bed_decode(bed_frame(bed_register("AVRO", schema), DATA(""))), reasons[i]);
		cr_expect(bed.evolutions == 0);
	}
}

static const char *find_unstored(struct bytes record)
{
	struct decoding value = { .value = record, .schema_header = BYTES_NULL };
	size_t n;

	cr_assert(bed_decode_some(&value, 1, &n) == OK && value.row.len >= 0);
	return value.unstored ? value.unstored : "";
}

Test(rows, a_value_that_the_schema_lacks_is_named)
{
	int id = bed_register("JSON", "{'type':'object','properties':{'a':{'type':'object','properties':"
				      "{'n':{'type':'integer'}}}}}");

	expect_text(find_unstored(bed_frame_text(id, "{'a':{'n':1,'more':2}}")), "a.more");
	expect_text(bed_decode(bed_frame_text(id, "{'a':{'n':1,'more':2}}")), "{'a':{'n':1}}");
	expect_text(find_unstored(bed_frame_text(id, "{'none':null,'b':[]}")), "b");
	expect_text(find_unstored(bed_frame_text(id, "{'a':{'n':1},'none':null}")), "");
	id = bed_register("PROTOBUF", "syntax = 'proto2'; message M { optional int32 n = 1; extensions 3; } "
				      "extend M { optional int32 e = 3; }");
	if (strstr(bed_decode(bed_frame(id, DATA("\0"))), "Moldau was built without"))
		return;
	expect_text(find_unstored(bed_frame(id, DATA("\0\x08\1\x10\1"))), "#2");
	expect_text(find_unstored(bed_frame(id, DATA("\0\x18\1"))), "#3");
	expect_text(find_unstored(bed_frame(id, DATA("\0\x08\1"))), "");
}
