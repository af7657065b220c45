/* dispatch.c - see dispatch.h. */
#include "dispatch.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/strings.h"
#include "tools/cli.h"

static const struct {
	const char *name;
	int (*run)(int argc, char **argv);
} tools[] = {
#define KAFKA_TOOL(name, function) { name, function },
#include "tools.def"
#undef KAFKA_TOOL
};

/*
 * Kafka's tools exit with 1 for every failure, and Docker reserves the status 2 of a health check. The code that we
 * share with `moldau` exits with 2 or 3 in many places, so the status is changed here.
 */
static void on_process_exit(int status, void *unused)
{
	(void)unused;
	if (status != CLI_USAGE && status != CLI_UNREACHABLE)
		return;
	(void)fflush(stdout);
	_exit(CLI_FAILED);
}

static bool is_name_of(const char *path, const char *tool)
{
	const char *slash = strrchr(path, '/');
	struct str name = str_of(slash ? slash + 1 : path);

	return str_skip_prefix(&name, tool) && (name.len == 0 || str_is(name, ".sh"));
}

void kafka_tool_dispatch(int argc, char **argv)
{
	for (size_t i = 0; argc > 0 && i < sizeof tools / sizeof *tools; i++) {
		if (!is_name_of(argv[0], tools[i].name))
			continue;
		(void)on_exit(on_process_exit, NULL);
		exit(tools[i].run(argc - 1, argv + 1));
	}
}
