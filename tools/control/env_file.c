/* env_file.c - see env_file.h. */
#include "env_file.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "os/disk/file_os.h"

#define EXPORT "export "

static bool is_set(const char *name)
{
	const char *value = getenv(name);

	return value && value[0];
}

/* A line is `export AWS_NAME=VALUE`, perhaps with the value in single quotes. */
static void apply_line(char *line)
{
	char *value = strchr(line, '=');

	if (!value || strncmp(line, EXPORT "AWS_", strlen(EXPORT "AWS_")) != 0)
		return;
	*value++ = 0;
	if (strcmp(line, EXPORT "AWS_REGION") == 0)	/* it would override the user's own AWS_DEFAULT_REGION */
		return;
	value += value[0] == '\'';
	value[strcspn(value, "'")] = 0;
	if (!is_set(line + strlen(EXPORT)))
		setenv(line + strlen(EXPORT), value, 1);
}

void env_file_load(void)
{
	const char *path = getenv("MOLDAU_ENV_FILE");

	if (!path || is_set("AWS_ACCESS_KEY_ID") || is_set("AWS_SECRET_ACCESS_KEY"))
		return;
	char *text = file_read_text(path, NULL), *rest = text;

	while (rest)
		apply_line(strsep(&rest, "\r\n"));
	mem_free(text);
}
