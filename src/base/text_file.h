/* text_file.h - turns the bytes of a file that a person has saved into text. */
#ifndef BASE_TEXT_FILE_H
#define BASE_TEXT_FILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

#define TEXT_FILE_UTF8_MARK "\xef\xbb\xbf"

/*
 * A 0-terminated copy of a text file's contents (mem_free) without a byte order mark. UTF-16 with such a mark becomes
 * UTF-8, in which half of a surrogate pair is U+FFFD.
 */
char *text_file_decode(const char *text, size_t len, size_t *ret_len);
/* The length of the UTF-8 byte order mark at the start, or 0. It is for input that is not read as a whole file. */
size_t text_file_measure_mark(const char *text, size_t len);

/* Appends a character as UTF-8. Half of a surrogate pair becomes U+FFFD. */
void text_file_put_code_point(struct buf *b, uint32_t c);
/* The code point of two UTF-16 units; 0: they are not a surrogate pair. */
uint32_t text_file_join_surrogates(uint32_t high, uint32_t low);

#endif
