/* last_records.h - `moldau consume --last N`: the newest records of several partitions, merged by time. */
#ifndef TOOLS_RECORDS_LAST_RECORDS_H
#define TOOLS_RECORDS_LAST_RECORDS_H

#include "printer.h"

#define LAST_RECORDS_MAX 100000

struct kept_record {
	int64_t timestamp;
	char *text;
	size_t len;
};

struct kept_records {
	struct kept_record *v;		/* oldest first */
	size_t n;
};

struct last_records {
	struct reader *reader;		/* its callback is replaced */
	struct printer *printer;
	size_t wanted;
	struct kept_records merged, window;
	struct cursor range;		/* of the window */
	size_t found;			/* in that so far */
};

/* Adds those in [cursor->next, cursor->stop) that the printer's filters let through. Returns the exit status. */
int last_records_add(struct last_records *last, const struct cursor *cursor);
void last_records_print(const struct last_records *last);
void last_records_release(struct last_records *last);

#endif
