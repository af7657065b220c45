/* audit.c - see audit.h. */
#include "control/audit.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/control.h"
#include "control/record.h"
#include "os/fs_os.h"
#include "os/log_os.h"

#define FILE_BYTES_MAX (64u << 20)
#define ANONYMOUS_PER_SECOND 10

static json_t *string_or_null(const char *text)
{
	return text ? record_string(text) : NULL;
}

/* Returns -1 if the event is dropped, or how many were dropped before it. */
static int64_t limit_anonymous_events(void)
{
	static uint64_t second;
	static int64_t written, dropped;
	int64_t before = dropped;

	if (control_now_ms() / 1000 != second)
		written = 0;
	second = control_now_ms() / 1000;
	dropped = ++written > ANONYMOUS_PER_SECOND ? dropped + 1 : 0;
	return dropped > 0 ? -1 : before;
}

void audit_record(const struct audit_event *event)
{
	static bool failing;
	int64_t dropped = event->access_key ? 0 : limit_anonymous_events();

	if (dropped < 0)
		return;
	json_t *entry = json_pack("{s:o, s:o*, s:s, s:o*, s:o*, s:s, s:o*}", "time", record_now(),
				  "accessKeyId", string_or_null(event->access_key), "via", event->via,
				  "action", string_or_null(event->action), "resource", string_or_null(event->resource),
				  "result", event->error ? event->error : "OK",
				  "dropped", dropped > 0 ? json_integer(dropped) : NULL);
	char *line = json_dumps(entry, JSON_COMPACT);
	const char *path = event->is_harmless_read && !event->error ? "audit-reads.log" : "audit.log";
	bool failed = !line || fs_append_line(path, line, FILE_BYTES_MAX) != OK;

	if (failed && !failing)
		log_os("control", LOG_OS_ERROR, "cannot write the audit log; calls go on without it", strerror(errno),
		       "See whether the data directory's disk is full.");
	failing = failed;
	free(line);
	json_decref(entry);
}
