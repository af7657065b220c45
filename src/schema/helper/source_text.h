/* source_text.h - scans the text of a schema in any format, in which strings and comments are written as in C. */
#ifndef SCHEMA_HELPER_SOURCE_TEXT_H
#define SCHEMA_HELPER_SOURCE_TEXT_H

#include <stddef.h>

/* The greatest depth of brackets and braces. */
size_t source_text_measure_nesting(const char *text, size_t len);
/* Replaces comments with spaces. Line breaks stay, so that errors name the right line. */
void source_text_blank_comments(char *text, size_t len);

#endif
