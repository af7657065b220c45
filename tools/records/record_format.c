/* record_format.c - see record_format.h. A format is checked by applying it to an empty record. */
#include "record_format.h"

#include "auth/encoding.h"
#include "base/iso_time.h"
#include "base/strings.h"
#include "schema/json_text.h"
#include "time_format.h"
#include "wire/codec.h"

struct pass {
	struct record_format *format;
	const struct fetched_record *fetched;
	const struct batch_header *header;	/* within %h{...}; otherwise NULL */
	struct buf *out;
	struct str rest;		/* of the format */
	bool is_check;
};

/* ---- reading the format ---- */

static char take_char(struct str *text)
{
	if (text->len <= 0)
		return '\0';
	*text = (struct str){ text->p + 1, text->len - 1 };
	return text->p[-1];
}

/* "[TEXT]}", where brackets may be repeated, or be braces, parentheses or another character. Null if it is not so. */
static struct str take_argument(struct str *text)
{
	static const char openers[] = "[{(", closers[] = "]})";
	char opener = take_char(text);
	const char *paired = opener ? strchr(openers, opener) : NULL;
	char closer = (char)(paired ? closers[paired - openers] : opener);
	int32_t count = 1, closed = 0;

	for (; text->len > 0 && text->p[0] == opener; count++)
		(void)take_char(text);
	const char *start = text->p;

	while (text->len > 0 && closed < count)
		closed = take_char(text) == closer ? closed + 1 : 0;
	const struct str argument = { start, (int32_t)(text->p - start) - count };

	return closed == count && str_skip_prefix(text, "}") ? argument : STR_NULL;
}

/* ---- numbers ---- */

static void put_data(struct pass *p, struct bytes data)
{
	if (p->format->is_for_terminal)
		printable_append(p->out, data);
	else
		buf_put_str(p->out, str_of_bytes(data));
}

static void put_binary(struct pass *p, int64_t number, int bytes, bool is_big_endian)
{
	uint8_t binary[8];

	for (int i = 0; i < bytes; i++)
		binary[is_big_endian ? bytes - 1 - i : i] = (uint8_t)((uint64_t)number >> (8 * i));
	put_data(p, (struct bytes){ binary, bytes });
}

/* The modifier's opening brace has been read. */
static bool put_modified_number(struct pass *p, int64_t number)
{
	static const struct {
		const char *name;
		char kind;
		int size;
	} modifiers[] = {
		{ "ascii}", 'd', 0 },
		{ "number}", 'd', 0 },
		{ "bool}", '?', 0 },
		{ "hex}", 'x', 0 },
		{ "hex4}", 'x', 1 },
		{ "hex8}", 'x', 2 },
		{ "hex16}", 'x', 4 },
		{ "hex32}", 'x', 8 },
		{ "hex64}", 'x', 16 },
		{ "byte}", '>', 1 },
		{ "big8}", '>', 1 },
		{ "big16}", '>', 2 },
		{ "big32}", '>', 4 },
		{ "big64}", '>', 8 },
		{ "little8}", '<', 1 },
		{ "little16}", '<', 2 },
		{ "little32}", '<', 4 },
		{ "little64}", '<', 8 },
	};
	char text[24];

	for (size_t i = 0; i < sizeof modifiers / sizeof *modifiers; i++) {
		int size = modifiers[i].size;

		if (!str_skip_prefix(&p->rest, modifiers[i].name))
			continue;
		int len = snprintf(text, sizeof text, "%0*llx", size, (unsigned long long)number);

		if (modifiers[i].kind == 'd')
			json_text_put_integer(p->out, number);
		else if (modifiers[i].kind == '?')
			buf_put_str(p->out, str_of(number ? "true" : "false"));
		else if (modifiers[i].kind == 'x')
			buf_put_str(p->out, str_of(size > 0 ? text + len - size : text));
		else
			put_binary(p, number, size, modifiers[i].kind == '>');
		return true;
	}
	return false;
}

static bool put_number(struct pass *p, int64_t number)
{
	if (str_skip_prefix(&p->rest, "{"))
		return put_modified_number(p, number);
	json_text_put_integer(p->out, number);
	return true;
}

static bool put_time(struct pass *p, int64_t ms)
{
	bool is_go = str_skip_prefix(&p->rest, "{go");

	if (!is_go && !str_skip_prefix(&p->rest, "{strftime"))
		return put_number(p, ms);
	const struct str layout = take_argument(&p->rest);

	return layout.len >= 0 && (is_go ? time_format_as_go : time_format_as_strftime)(layout, ms, p->out);
}

static bool put_attribute(struct pass *p, const struct batch_head *head)
{
	int64_t number;

	if (str_skip_prefix(&p->rest, "{compression}")) {
		buf_put_str(p->out, str_of(codec_name(batch_codec(head))));
		return true;
	}
	if (str_skip_prefix(&p->rest, "{compression"))
		number = batch_codec(head);
	else if (str_skip_prefix(&p->rest, "{timestamp-type"))
		number = (head->attributes & BATCH_LOG_APPEND_TIME) != 0;
	else if (str_skip_prefix(&p->rest, "{transactional-bit"))
		number = (head->attributes & BATCH_TRANSACTIONAL) != 0;
	else if (str_skip_prefix(&p->rest, "{control-bit"))
		number = (head->attributes & BATCH_CONTROL) != 0;
	else
		return false;
	if (str_skip_prefix(&p->rest, ";"))
		return put_modified_number(p, number);
	json_text_put_integer(p->out, number);
	return str_skip_prefix(&p->rest, "}");
}

/* ---- bytes ---- */

static void put_hex(struct buf *out, struct bytes bytes)
{
	char *room = bytes.len > 0 ? (char *)buf_room(out, 2 * (size_t)bytes.len + 1) : NULL;

	if (room) {
		hex_encode(bytes, room);
		out->len--;
	}
}

static void put_integer(struct pass *p, struct bytes bytes, bool is_big_endian, bool is_signed)
{
	uint64_t bits = is_signed && bytes.p[is_big_endian ? 0 : bytes.len - 1] & 0x80 ? UINT64_MAX : 0;
	char text[24];

	for (int32_t i = 0; i < bytes.len; i++)
		bits = bits << 8 | bytes.p[is_big_endian ? i : bytes.len - 1 - i];
	if (is_signed)
		json_text_put_integer(p->out, (int64_t)bits);
	else
		buf_put(p->out, text, (size_t)snprintf(text, sizeof text, "%llu", (unsigned long long)bits));
}

/* Returns NULL, or why the data does not fit. As in rpk, it is little-endian at first, and `x` reads nothing. */
static const char *unpack(struct pass *p, struct str layout, struct bytes data)
{
	static const char integers[] = "bBhHiIqQ";
	bool is_big_endian = false;

	for (char letter; (letter = take_char(&layout)) != '\0';) {
		const char *integer = strchr(integers, letter);
		const struct bytes piece = { data.p, integer	   ? 1 << ((integer - integers) / 2) :
						     letter == 's' ? data.len :
								     letter == 'c' || letter == '.' };

		if (letter == '<' || letter == '>')
			is_big_endian = letter == '>';
		if (piece.len > data.len || (letter == '$' && data.len > 0))
			return letter == '$' ? "it is longer than the unpack layout" :
					       "it is shorter than the unpack layout";
		if (integer)
			put_integer(p, piece, is_big_endian, (integer - integers) % 2 == 0);
		else
			put_data(p, piece);
		if (piece.len > 0)
			data = (struct bytes){ data.p + piece.len, data.len - piece.len };
	}
	return NULL;
}

static bool put_unpacked(struct pass *p, const char *name, struct bytes data)
{
	const struct str layout = take_argument(&p->rest);
	size_t start = p->out->len;

	for (int32_t i = 0; i < layout.len; i++)
		if (!strchr(i + 1 < layout.len ? "x<>bBhHiIqQc." : "x<>bBhHiIqQc.s$", layout.p[i]))
			return false;
	const char *why = data.len < 0 || p->is_check ? NULL : unpack(p, layout, data);

	if (why) {
		p->out->len = start;
		put_hex(p->out, data);
		p->format->on_mismatch(p->format->ctx, name, why);
	}
	return layout.len >= 0;
}

/* A modifier takes the bytes as they are stored. part is PARTS for what is never decoded. */
static bool put_bytes(struct pass *p, enum record_part part, struct bytes data)
{
	size_t start = p->out->len;

	if (str_skip_prefix(&p->rest, "{}") || !str_skip_prefix(&p->rest, "{")) {
		put_data(p, part == PARTS ? data : p->format->get_text(p->format->ctx, part));
		return true;
	}
	if (str_skip_prefix(&p->rest, "unpack"))
		return put_unpacked(p, part < PARTS ? part_names[part] : p->header ? "header" :
										     "topic",
				    data);
	if (str_skip_prefix(&p->rest, "hex}")) {
		put_hex(p->out, data);
		return true;
	}
	if (!str_skip_prefix(&p->rest, "base64"))
		return false;
	if (data.len > 0)
		base64_append(p->out, BASE64_STANDARD, data);
	if (str_skip_prefix(&p->rest, "raw"))
		while (p->out->len > start && p->out->p[p->out->len - 1] == '=')
			p->out->len--;
	return str_skip_prefix(&p->rest, "}");
}

/* ---- conversions ---- */

static void put_escape(struct pass *p)
{
	static const char letters[] = "ntr\\", characters[] = "\n\t\r\\";
	const char *at = p->rest.p, *letter = p->rest.len > 0 ? strchr(letters, *at) : NULL;

	if (p->rest.len >= 3 && *at == 'x' && hex_digit_value(at[1]) >= 0 && hex_digit_value(at[2]) >= 0) {
		buf_u8(p->out, (uint8_t)(hex_digit_value(at[1]) * 16 + hex_digit_value(at[2])));
		p->rest = (struct str){ at + 3, p->rest.len - 3 };
		return;
	}
	buf_u8(p->out, (uint8_t)(letter ? characters[letter - letters] : '\\'));
	if (letter)
		(void)take_char(&p->rest);
}

/* As kcat prints them. */
static void put_header_list(struct pass *p, struct batch_record record)
{
	struct batch_header header;

	for (int i = 0; batch_header_next(&record, &header) == OK; i++) {
		buf_put_str(p->out, str_of(i > 0 ? "," : ""));
		put_data(p, bytes_of_str(header.key));
		buf_u8(p->out, '=');
		put_data(p, header.value.len < 0 ? bytes_of_str(STR("NULL")) : header.value);
	}
}

/* NOLINTBEGIN(misc-no-recursion): the format of headers has no %h */

static const char *put_all(struct pass *p);

/* The format between the braces is applied to each header. Where it ends is found with an empty one. */
static bool put_headers(struct pass *p, struct batch_record record)
{
	struct batch_header header = { STR_NULL, BYTES_NULL };
	struct pass inner = *p;
	size_t start = p->out->len;

	if (!str_skip_prefix(&inner.rest, "{")) {
		put_header_list(p, record);
		return true;
	}
	const struct str nested = inner.rest;

	inner.header = &header;
	if (put_all(&inner) || !str_skip_prefix(&inner.rest, "}"))
		return false;
	p->rest = inner.rest;
	p->out->len = start;
	while (batch_header_next(&record, &header) == OK) {
		inner.rest = nested;
		(void)put_all(&inner);
	}
	return true;
}

static bool put_header_conversion(struct pass *p, char letter)
{
	const struct bytes data = letter == 'k' || letter == 'K' ? bytes_of_str(p->header->key) : p->header->value;

	if (letter == 'K' || letter == 'V')
		return put_number(p, data.len);
	return (letter == 'k' || letter == 'v') && put_bytes(p, PARTS, data);
}

static bool put_record_conversion(struct pass *p, char letter)
{
	static const char numeric[] = "SVKHpoeixy[|]";
	const struct fetched_record *fetched = p->fetched;
	const struct batch_record *record = &fetched->record;
	const int64_t numbers[sizeof numeric - 1] = {
		record->value.len,
		record->value.len,
		record->key.len,
		record->headers,
		fetched->partition,
		record->offset,
		fetched->head.leader_epoch,
		p->format->records,
		fetched->head.producer_id,
		fetched->head.producer_epoch,
		fetched->log_start,
		fetched->stable,
		fetched->high_watermark,
	};
	char time[ISO_TIME_BYTES];

	switch (letter) {
	case 's':
	case 'v':
		return put_bytes(p, PART_VALUE, record->value);
	case 'k':
		return put_bytes(p, PART_KEY, record->key);
	case 't':
		return put_bytes(p, PARTS, bytes_of_str(str_of(fetched->topic)));
	case 'T':
	case 'd':
		return put_time(p, record->timestamp);
	case 'D':
		buf_put_str(p->out, str_of(record->timestamp >= 0 && iso_time_format(record->timestamp, 3, time) ?
						   time :
						   "-"));
		return true;
	case 'R':
		put_binary(p, record->value.len, sizeof(int32_t), true);
		return true;
	case 'h':
		return put_headers(p, *record);
	case 'a':
		return put_attribute(p, &fetched->head);
	default:
		return letter && strchr(numeric, letter) && put_number(p, numbers[strchr(numeric, letter) - numeric]);
	}
}

static bool put_conversion(struct pass *p)
{
	char letter = take_char(&p->rest);

	if (letter != '%' && letter != '{' && letter != '}')
		return p->header ? put_header_conversion(p, letter) : put_record_conversion(p, letter);
	buf_u8(p->out, (uint8_t)letter);
	return true;
}

/* Returns NULL, or the conversion that is not valid. The format of headers ends at the brace that closes it. */
static const char *put_all(struct pass *p)
{
	for (int braces = 0; p->rest.len > 0 && !(p->header && braces == 0 && p->rest.p[0] == '}');) {
		const char *at = p->rest.p;
		char c = take_char(&p->rest);

		braces += (c == '{') - (c == '}');
		if (c == '\\')
			put_escape(p);
		else if (c != '%')
			buf_u8(p->out, (uint8_t)c);
		else if (!put_conversion(p))
			return at;
	}
	return NULL;
}

/* NOLINTEND(misc-no-recursion) */

static struct bytes note_use(void *uses_text, enum record_part part)
{
	((bool *)uses_text)[part] = true;
	return BYTES_NULL;
}

const char *record_format_check(const char *text, bool ret_uses_text[PARTS])
{
	struct record_format format = { .text = text, .get_text = note_use, .ctx = ret_uses_text };
	const struct fetched_record empty = { .topic = "" };
	struct buf out;

	buf_init(&out, SIZE_MAX / 4);
	const char *defect = put_all(&(struct pass){ .format = &format, .fetched = &empty, .out = &out,
						     .rest = str_of(text), .is_check = true });

	buf_release(&out);
	return defect;
}

void record_format_append(struct record_format *format, const struct fetched_record *fetched, struct buf *out)
{
	format->records++;
	(void)put_all(&(struct pass){ .format = format, .fetched = fetched, .out = out, .rest = str_of(format->text) });
}
