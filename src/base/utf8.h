/* utf8.h - tells UTF-8 from other bytes, for clients' text that is shown to people. */
#ifndef BASE_UTF8_H
#define BASE_UTF8_H

#include "base/str.h"

/*
 * Copies at most `max` bytes of the text to ret, with a question mark for each byte that is 0 or no part of a whole
 * character. Returns how many it has copied. It writes no final 0.
 */
int32_t utf8_copy_valid(struct str text, int32_t max, char *ret);
/* Here a 0 is a character like any other. */
bool utf8_is_valid(struct str text);

#endif
