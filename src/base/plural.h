/* plural.h - the ending of a counted noun in a message, as in printf("%d record%s", n, plural_ending(n)). */
#ifndef BASE_PLURAL_H
#define BASE_PLURAL_H

#include <stdint.h>

static inline const char *plural_ending(int64_t count)
{
	return count == 1 ? "" : "s";
}

#endif
