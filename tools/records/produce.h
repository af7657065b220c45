/* produce.h - the sender of `moldau produce`, for another format of lines. */
#ifndef TOOLS_RECORDS_PRODUCE_H
#define TOOLS_RECORDS_PRODUCE_H

#include "record_input.h"
#include "tools/kclient.h"

struct produce_plan {
	const char *topic;
	int16_t acks;
	unsigned codec;
	int64_t batch_records;
	const char *prompt;		/* printed before waiting for a line; may be NULL */
	/* Returns NULL, or why the line is refused, which ends the input. */
	const char *(*parse)(void *ctx, struct str line, struct input_record *ret);
	void *ctx;
};

/*
 * Sends the lines of the standard input, and returns the exit status. As in Java, a lone CR ends a line too. After a
 * signal, it ends the process by that signal.
 */
int produce_lines(struct kc *k, const struct produce_plan *plan);

#endif
