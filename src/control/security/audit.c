/* audit.c - see audit.h. */
#include "control/security/audit.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "control/launcher/launcher.h"
#include "control/store/record.h"
#include "control/store/store.h"
#include "os/disk/fs_os.h"
#include "os/log_os.h"

#define FILE_BYTES_MAX (64u << 20)
#define ANONYMOUS_PER_SECOND 10
#define ID_BYTES 24
/* The store loads them in one response of its quorum. */
#define STORED_CHANGES 5000
#define STORED_ACCESSES 2000
#define STORED_BYTES_MAX 3000		/* of an entry; a larger one is stored without its detail */
#define TEXT_BYTES_MAX 400

static json_t *string_or_null(const char *text)
{
	char cut[TEXT_BYTES_MAX];

	snprintf(cut, sizeof cut, "%s", text ? text : "");
	return cut[0] ? record_string(cut) : NULL;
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

/* An id is the digit of the event's kind, and a number that counts the events of that kind. */
static void keep_in_store(struct state_store *store, enum audit_kind kind, json_t *entry)
{
	static long long last[AUDIT_ACCESS + 1];
	char id[ID_BYTES];

	for (void *it = last[kind] ? NULL : json_object_iter(store_records(store, STORE_AUDIT)); it;
	     it = json_object_iter_next(store_records(store, STORE_AUDIT), it)) {
		const char *stored = json_object_iter_key(it);

		if (stored[0] == (char)('0' + kind) && strtoll(stored + 1, NULL, 10) > last[kind])
			last[kind] = strtoll(stored + 1, NULL, 10);
	}
	snprintf(id, sizeof id, "%d%015lld", (int)kind, ++last[kind]);
	store_put(store, STORE_AUDIT, id, entry);
	snprintf(id, sizeof id, "%d%015lld", (int)kind,
		 last[kind] - (kind == AUDIT_CHANGE ? STORED_CHANGES : STORED_ACCESSES));
	if (json_object_get(store_records(store, STORE_AUDIT), id))
		store_delete(store, STORE_AUDIT, id);
}

void audit_append(struct control *control, enum audit_kind kind, json_t *entry)
{
	static bool failing;
	char *line = json_dumps(entry, JSON_COMPACT);
	const char *path = kind == AUDIT_HARMLESS_READ ? "audit-reads.log" : "audit.log";
	bool failed = !line || fs_append_line(path, line, FILE_BYTES_MAX) != OK;

	if (failed && !failing)
		log_os("control", LOG_OS_ERROR, "cannot write the audit log; calls are not recorded", strerror(errno),
		       "See whether the data directory's disk is full.");
	failing = failed;
	if (line && kind != AUDIT_HARMLESS_READ) {
		if (control->launcher->is_remote)	/* a pod's files go with it, but its log can be collected */
			log_os("control", LOG_OS_INFO, "audit", line, NULL);
		if (strlen(line) > STORED_BYTES_MAX)
			json_object_del(entry, "detail");
		keep_in_store(control->store, kind, entry);
	}
	free(line);
	json_decref(entry);
}

void audit_record(struct control *control, const struct audit_event *event)
{
	const struct caller *caller = event->caller;
	int64_t dropped = caller->access_key || caller->web_identity ? 0 : limit_anonymous_events();

	if (dropped < 0)
		return;
	audit_append(control, event->kind, json_pack(
		"{s:o, s:o*, s:o*, s:o*, s:s, s:o*, s:o*, s:o*, s:o*, s:s, s:o*}", "time", record_now(),
		"principal", event->principal ? record_string(event->principal) :
						caller_format_principal(control, caller),
		"accessKeyId", string_or_null(caller->access_key ? caller->access_key : event->claimed_key),
		"address", string_or_null(caller->address),
		"via", event->via, "action", string_or_null(event->action), "resource", string_or_null(event->resource),
		"cluster", string_or_null(event->cluster), "detail", json_deep_copy(event->detail),
		"result", event->error ? event->error : "OK", "dropped", dropped > 0 ? json_integer(dropped) : NULL));
}
