/*
 * audit.h - the audit log: one JSON object a line, in two files of the working directory.
 *
 * audit-reads.log has the calls that succeeded in reading something that is no secret, and audit.log all the others,
 * so that polling cannot push changes out. A file of 64 MiB is renamed to NAME.1.
 */
#ifndef CONTROL_AUDIT_H
#define CONTROL_AUDIT_H

#include <stdbool.h>

struct audit_event {
	const char *access_key;		/* NULL: the caller did not prove one */
	const char *via;		/* "api" or "console" */
	const char *action, *resource;	/* as in policies; NULL: not known */
	const char *error;		/* NULL: it was carried out */
	bool is_harmless_read;
};

/* Of the events without an access key, ten a second are written, and the next one counts those that were not. */
void audit_record(const struct audit_event *event);

#endif
