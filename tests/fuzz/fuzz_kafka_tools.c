/*
 * fuzz_kafka_tools.c - the parsers of Kafka's tools. The text before the first empty line has the properties of the
 * console producer's reader, and the rest is a line of its input. A record must have nothing but parts of that line.
 */
#include <math.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "tools/kafka/java_text.h"
#include "tools/kafka/line_reader.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* Returns its length. */
static int32_t check_part(struct str line, const void *p, int32_t len)
{
	const char *start = p;

	must(len < 0 || (start >= line.p && start + len <= line.p + line.len));
	return len < 0 ? 0 : len;
}

static void check_line(struct line_reader *reader, struct str line)
{
	struct input_record record;

	if (line_reader_parse(reader, line, &record))
		return;
	int32_t total = check_part(line, record.parts[PART_KEY].p, record.parts[PART_KEY].len) +
			check_part(line, record.parts[PART_VALUE].p, record.parts[PART_VALUE].len);

	for (int32_t i = 0; i < record.headers_n; i++) {
		must(record.headers[i].key.len >= 0);
		total += check_part(line, record.headers[i].key.p, record.headers[i].key.len);
		total += check_part(line, record.headers[i].value.p, record.headers[i].value.len);
	}
	must(total <= line.len);
	must(reader->parses_key || reader->parses_headers || reader->null_marker.len >= 0 || total == line.len);
}

/* Every finite number reads back from its text. */
static void check_real(const uint8_t *p)
{
	char text[JAVA_REAL_BYTES];
	double number;
	float small;

	memcpy(&number, p, sizeof number);
	memcpy(&small, p, sizeof small);
	must(!islessgreater(strtod(java_format_real(number, false, text), NULL), number));
	must(!islessgreater(strtof(java_format_real(small, true, text), NULL), small));
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	char *text = mem_strdup((const char *)p, n), *gap = strstr(text, "\n\n"), why[256];
	const char *line = gap ? gap + 2 : text;
	struct properties properties = { 0 };
	struct line_reader reader = { 0 };
	int64_t ms;

	if (properties_parse(&properties, "input", text, gap ? (size_t)(gap - text) : 0, why, sizeof why) == OK &&
	    !line_reader_init(&reader, &properties))
		check_line(&reader, (struct str){ line, (int32_t)(text + n - line) });
	must(!java_parse_duration(line, &ms) || ms >= 0);
	if (n >= sizeof(double))
		check_real(p + n - sizeof(double));
	line_reader_release(&reader);
	properties_release(&properties);
	mem_free(text);
	return 0;
}
