/* line_reader.c - see line_reader.h. */
#include "line_reader.h"

#include <ctype.h>

#include "base/strings.h"
#include "base/vector.h"
#include "property_values.h"

/* Kafka takes headers.separator for a regular expression. Only the escape of a single character is common, as in \|. */
static bool unescape_separator(struct str *separator)
{
	if (separator->len == 2 && separator->p[0] == '\\' && ispunct((unsigned char)separator->p[1])) {
		*separator = (struct str){ separator->p + 1, 1 };
		return true;
	}
	return separator->len == 1 || (separator->len > 1 && !strpbrk(separator->p, "\\[(*+?{|"));
}

const char *line_reader_init(struct line_reader *reader, const struct properties *properties)
{
	*reader = (struct line_reader){
		.parses_key = property_flag(properties, "parse.key", false),
		.parses_headers = property_flag(properties, "parse.headers", false),
		.ignores_errors = property_flag(properties, "ignore.error", false),
		.key_separator = str_of(property_text(properties, "key.separator", "\t")),
		.headers_delimiter = str_of(property_text(properties, "headers.delimiter", "\t")),
		.headers_separator = str_of(property_text(properties, "headers.separator", ",")),
		.headers_key_separator = str_of(property_text(properties, "headers.key.separator", ":")),
		.null_marker = str_of(property_text(properties, "null.marker", NULL)),
	};
	const struct str marks[] = { reader->headers_delimiter, reader->headers_separator,
				     reader->headers_key_separator, reader->null_marker };

	for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
		for (size_t j = 0; j < i; j++)
			if (str_eq(marks[i], marks[j]))
				return "headers.delimiter, headers.separator, headers.key.separator and null.marker "
				       "must differ";
	if (str_eq(reader->null_marker, reader->key_separator))
		return "null.marker and key.separator must differ";
	if (!unescape_separator(&reader->headers_separator))
		return "headers.separator must be plain text or one escaped character, not a regular expression";
	return NULL;
}

void line_reader_release(struct line_reader *reader)
{
	mem_free(reader->headers);
}

/* Returns the text before the first separator, and leaves what follows that in *rest. Null if there is no separator. */
static struct str take_until(struct str *rest, struct str separator)
{
	const char *at = memmem(rest->p, (size_t)rest->len, separator.p, (size_t)separator.len);

	if (!at)
		return STR_NULL;
	struct str before = { rest->p, (int32_t)(at - rest->p) };

	*rest = (struct str){ at + separator.len, rest->len - before.len - separator.len };
	return before;
}

static struct bytes to_bytes(const struct line_reader *reader, struct str text)
{
	return str_eq(text, reader->null_marker) ? BYTES_NULL : bytes_of_str(text);
}

static const char *add_header(struct line_reader *reader, struct str pair, struct input_record *record)
{
	struct str value = pair, key = take_until(&value, reader->headers_key_separator);
	struct batch_header header = { pair, BYTES_NULL };

	if (key.len < 0 && !reader->ignores_errors)
		return "No header key separator found in a header of the line";
	if (key.len >= 0 && str_eq(key, reader->null_marker))
		return "The key of a header is the null marker, but it cannot be null";
	if (key.len >= 0)
		header = (struct batch_header){ key, to_bytes(reader, value) };
	vector_push(reader->headers, record->headers_n, reader->headers_capacity, header);
	record->headers = reader->headers;
	return NULL;
}

/* A separator at the end begins no further header. */
static const char *parse_headers(struct line_reader *reader, struct str list, struct input_record *record)
{
	for (;;) {
		struct str pair = take_until(&list, reader->headers_separator);

		if (pair.len < 0)
			return add_header(reader, list, record);
		const char *why = add_header(reader, pair, record);

		if (why || list.len == 0)
			return why;
	}
}

const char *line_reader_parse(struct line_reader *reader, struct str line, struct input_record *ret)
{
	struct str headers = reader->parses_headers ? take_until(&line, reader->headers_delimiter) : STR_NULL;
	struct str key = reader->parses_key ? take_until(&line, reader->key_separator) : STR_NULL;

	if (reader->parses_headers && headers.len < 0 && !reader->ignores_errors)
		return "No headers delimiter found on the line";
	if (reader->parses_key && key.len < 0 && !reader->ignores_errors)
		return "No key separator found on the line";
	*ret = (struct input_record){ .timestamp = RECORD_INPUT_NOW, .partition = -1 };
	ret->parts[PART_KEY] = to_bytes(reader, key);
	ret->parts[PART_VALUE] = to_bytes(reader, line);
	if (headers.len < 0 || str_eq(headers, reader->null_marker))
		return NULL;
	return parse_headers(reader, headers, ret);
}
