/* line_reader.h - makes a record of a line, as the LineMessageReader of kafka-console-producer does. */
#ifndef TOOLS_KAFKA_LINE_READER_H
#define TOOLS_KAFKA_LINE_READER_H

#include "base/properties.h"
#include "tools/records/record_input.h"

struct line_reader {
	bool parses_key, parses_headers, ignores_errors;
	struct str key_separator, headers_delimiter, headers_separator, headers_key_separator;
	struct str null_marker;		/* null: there is none */
	struct batch_header *headers;
	int32_t headers_capacity;
};

/* Borrows the values of the properties. Returns NULL, or why they are not valid. */
const char *line_reader_init(struct line_reader *reader, const struct properties *properties);
void line_reader_release(struct line_reader *reader);
/* Returns NULL, or why the line is not valid. The record points into the line, and lasts until the next call. */
const char *line_reader_parse(struct line_reader *reader, struct str line, struct input_record *ret);

#endif
