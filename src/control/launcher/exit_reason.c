/* exit_reason.c - see exit_reason.h. */
#include "control/launcher/exit_reason.h"

#include <string.h>

#define ERROR_MARK " error role="

static const char *find_in_line(const char *line, const char *text)
{
	return memmem(line, strcspn(line, "\n"), text, strlen(text));
}

static void append_char(struct node_process *process, char c)
{
	size_t len = strlen(process->exit);

	if (len + 1 < sizeof process->exit)
		memcpy(process->exit + len, (char[]){ (char)((unsigned char)c < ' ' ? '?' : c), 0 }, 2);
}

/* `field` is the text of a log line up to a value: name=". */
static void append_field(struct node_process *process, const char *line, const char *separator, const char *field)
{
	const char *value = find_in_line(line, field);

	if (!value)
		return;
	for (; *separator; separator++)
		append_char(process, *separator);
	for (value += strlen(field); *value && *value != '"' && *value != '\n'; value++) {
		if (value[0] == '\\' && value[1])
			value++;
		append_char(process, *value);
	}
}

static const char *choose_line(const char *output)
{
	const char *other = NULL;

	for (const char *line = output + strspn(output, "\n"); *line; line += strspn(line, "\n")) {
		if (find_in_line(line, ERROR_MARK))
			return line;
		if (!find_in_line(line, " role="))
			other = line;
		line += strcspn(line, "\n");
	}
	return other;
}

void exit_reason_append(struct node_process *process, const char *output)
{
	const char *line = choose_line(output);

	if (!line)
		return;
	if (find_in_line(line, ERROR_MARK) && find_in_line(line, " msg=\"")) {
		append_field(process, line, ": ", " msg=\"");
		append_field(process, line, ": ", " detail=\"");
		append_field(process, line, ". ", " hint=\"");
	} else {
		append_char(process, ':');
		append_char(process, ' ');
		for (; *line && *line != '\n'; line++)
			append_char(process, *line);
	}
	size_t len = strlen(process->exit);

	if (process->exit[len - 1] == '.')	/* the sentence goes on */
		process->exit[len - 1] = 0;
}
