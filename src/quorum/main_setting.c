/* main_setting.c - see main_setting.h. */
#include "quorum/main_setting.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "quorum/node/node.h"

bool setting_number(const char *text, uint64_t max, uint64_t *ret)
{
	char *end;

	errno = 0;
	*ret = strtoull(text, &end, 10);
	return isdigit((unsigned char)text[0]) && *end == 0 && errno == 0 && *ret <= max;
}

bool setting_is_address(const char *s)
{
	const char *colon = strrchr(s, ':');
	uint64_t port;

	return colon && colon != s && strlen(s) < NODE_ADDRESS_MAX && setting_number(colon + 1, 65535, &port) &&
	       port > 0;
}

bool setting_has_port(const char *s)
{
	const char *colon = strrchr(s, ':');
	uint64_t port;

	return strncmp(s, "unix:", 5) == 0 || (colon && setting_number(colon + 1, 65535, &port));
}

bool setting_is_wildcard(const char *s)
{
	return s && (s[0] == ':' || strncmp(s, "0.0.0.0:", 8) == 0 || strncmp(s, "[::]:", 5) == 0);
}
