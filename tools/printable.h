/* printable.h - makes text from users safe to print on a terminal. */
#ifndef TOOLS_PRINTABLE_H
#define TOOLS_PRINTABLE_H

#include <stdio.h>

#include "base/buf.h"
#include "base/str.h"

/* A new string in which control characters, overrides of the text direction and bytes that are not UTF-8 are \xNN. */
char *printable_copy(const char *text);
/* Appends the data likewise, but keeps its tabs and line breaks. */
void printable_append(struct buf *out, struct bytes data);
/* The same for valid JSON, which stays valid: the escapes are \uNNNN. */
void printable_append_json(struct buf *out, struct bytes json);
/* Prints one line of such text, and a line break. */
void printable_line(FILE *to, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same without the line break. */
void printable_print(FILE *to, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
