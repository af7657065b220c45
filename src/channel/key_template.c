/* key_template.c - see key_template.h. */
#include "channel/key_template.h"

#include <stdio.h>

#include "auth/date.h"
#include "base/assert.h"
#include "base/strings.h"

enum variable { CHANNEL_ID, TOPIC, PARTITION, OFFSET, SEQUENCE, YEAR, SHORT_YEAR, MONTH, DAY, HOUR, MINUTE, VARIABLES };

static const struct {
	const char *name;
	int at, len;			/* of a part of the time: where it is in "20261122T103051Z" */
} variables[VARIABLES] = {
	[CHANNEL_ID] = { .name = "!{channel-id}" }, [TOPIC] = { .name = "!{topic-name}" },
	[PARTITION] = { .name = "!{partition-id}" }, [OFFSET] = { .name = "!{kafka-offset}" },
	[SEQUENCE] = { .name = "!{sequence-number}" },
	[YEAR] = { "!{yyyy}", 0, 4 }, [SHORT_YEAR] = { "!{YY}", 2, 2 }, [MONTH] = { "!{MM}", 4, 2 },
	[DAY] = { "!{dd}", 6, 2 }, [HOUR] = { "!{HH}", 9, 2 }, [MINUTE] = { "!{mm}", 11, 2 },
};

/* Removes a variable from the beginning of the text. VARIABLES: there is none. */
static enum variable take_variable(struct str *rest)
{
	enum variable v = 0;

	while (v < VARIABLES && !str_skip_prefix(rest, variables[v].name))
		v++;
	return v;
}

static bool has_variable(const char *template, enum variable v)
{
	return strstr(template, variables[v].name) != NULL;
}

static bool is_literal(char c)
{
	bool is_alphanumeric = (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');

	return is_alphanumeric || (c != 0 && strchr("/_-.+=", c));
}

/* Clients and proxies normalize such paths, and would then write outside the prefix. */
static const char *check_path(const char *path)
{
	if (path[0] == '/' || strstr(path, "//"))
		return "a prefix or key template must not begin with a slash, or have two in a row";
	if (strstr(path, "..") || strstr(path, "./") || strcmp(path, ".") == 0)
		return "a prefix or key template must not contain \"..\" or \"./\"";
	size_t len = strlen(path);

	if (len > 1 && strcmp(path + len - 2, "/.") == 0)
		return "a prefix or key template must not end with \"/.\"";
	return NULL;
}

static const char *check_variables(const char *template)
{
	int counters = 0;		/* in the last segment */

	for (struct str rest = str_of(template); rest.len > 0;) {
		enum variable v = take_variable(&rest);

		counters += v == OFFSET || v == SEQUENCE;
		if (v != VARIABLES)
			continue;
		if (rest.p[0] == '!')
			return "the variables of a key template are !{channel-id}, !{topic-name}, !{partition-id}, "
			       "!{kafka-offset}, !{sequence-number}, !{yyyy}, !{YY}, !{MM}, !{dd}, !{HH} and !{mm}";
		if (!is_literal(rest.p[0]))
			return "besides its variables, a key template may contain only letters, digits and /_-.+=";
		if (rest.p[0] == '/')
			counters = 0;
		rest = (struct str){ rest.p + 1, rest.len - 1 };
	}
	if (counters != 1)
		return "the last segment of a key template needs exactly one of !{sequence-number} and !{kafka-offset}";
	if (has_variable(template, OFFSET) && !has_variable(template, PARTITION))
		return "a key template with !{kafka-offset} also needs !{partition-id}";
	return NULL;
}

const char *key_template_check(const char *prefix, const char *template)
{
	if (!template)
		template = KEY_TEMPLATE_DEFAULT;
	if (strlen(prefix) + strlen(template) > KEY_TEMPLATE_BYTES_MAX)
		return "the prefix and the key template must total at most 1,024 characters";
	for (const char *c = prefix; *c; c++)
		if (!is_literal(*c))
			return "a prefix may contain only letters, digits and /_-.+=";
	/* The channel would take such objects for its own unpublished ones. */
	if (strncmp(template, "_moldau/", strlen("_moldau/")) == 0)
		return "a key template must not begin with _moldau/, where the channel keeps its progress";
	const char *why = check_path(prefix);

	if (!why)
		why = check_path(template);
	return why ? why : check_variables(template);
}

void key_template_expand(const char *template, const struct key_values *values, struct text *out)
{
	char date[DATE_COMPACT_BYTES], digits[24];

	must(values->time_ms >= 0 && values->time_ms <= KEY_TIME_MS_MAX);
	date_format_compact(values->time_ms / 1000, date);
	for (struct str rest = str_of(template); rest.len > 0;) {
		enum variable v = take_variable(&rest);

		switch (v) {
		case CHANNEL_ID:
			text_add(out, values->channel_id);
			break;
		case TOPIC:
			text_add(out, values->topic);
			break;
		case PARTITION:
			text_i64(out, values->partition);
			break;
		case OFFSET:
		case SEQUENCE:		/* padded, so that keys sort in the order of their records */
			(void)snprintf(digits, sizeof digits, "%020lld",
				       (long long)(v == OFFSET ? values->offset : values->sequence));
			text_add(out, digits);
			break;
		case VARIABLES:
			text_put(out, rest.p, 1);
			rest = (struct str){ rest.p + 1, rest.len - 1 };
			break;
		default:
			text_put(out, date + variables[v].at, (size_t)variables[v].len);
		}
	}
}

bool key_template_has_partition(const char *template)
{
	return has_variable(template, PARTITION);
}

int64_t key_template_period_ms(const char *template)
{
	if (has_variable(template, MINUTE))
		return INT64_C(60) * 1000;
	if (has_variable(template, HOUR))
		return INT64_C(3600) * 1000;
	/* Months and years consist of whole days, so one object a day is right for them too. */
	for (enum variable v = YEAR; v <= DAY; v++)
		if (has_variable(template, v))
			return INT64_C(1000) * DATE_DAY_S;
	return INT64_MAX;
}
