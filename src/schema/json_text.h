/*
 * json_text.h - works on JSON as text, where a parser would change how numbers and strings are written.
 *
 * Nothing here validates. Text that is not JSON gives some result, and is never read beyond its end.
 */
#ifndef SCHEMA_JSON_TEXT_H
#define SCHEMA_JSON_TEXT_H

#include "base/strings.h"

static inline bool json_text_is_space(char c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Removes a string with its quotation marks, a number, a word or a punctuation mark from *rest. Empty at the end. */
struct str json_text_take_token(struct str *rest);
/* The same for a whole value, such as an object. Empty if it does not end. */
struct str json_text_take_value(struct str *rest);
/* What a string of at least its two quotation marks stands for. The result may be in `scratch`. */
struct str json_text_unquote(struct str token, struct buf *scratch);
/* The length of the \uXXXX at the text's start, or of two that are a surrogate pair. 0: there is none. */
int32_t json_text_read_unicode_escape(struct str text, uint32_t *ret_character);
/* The length of the number at the text's start, by JSON's grammar. 0: there is none, or it breaks off. */
int32_t json_text_measure_number(struct str text);
/* Whether the token is just such a number. */
bool json_text_is_number(struct str token);
/* The value of an object's member, by its position from 0. Empty if there is none. */
struct str json_text_get_member(struct str object, size_t position);
/* Whether it is one line that ends where its first value does, so that it cannot reach out of an enclosing text. */
bool json_text_is_one_value(struct str text);
bool json_text_is_utf8(struct str text);
void json_text_put_integer(struct buf *out, int64_t number);
/* Appends UTF-8 as a JSON string, with the escapes that jansson writes. */
void json_text_put_string(struct buf *out, struct str text);
/* Appends the text without the white space between its tokens. */
void json_text_compact(struct str text, struct buf *out);
/* For searches: replaces `out` with the text in which \uXXXX and \/ are characters. Returns false if it has neither. */
bool json_text_unescape(struct str text, struct buf *out);

#endif
