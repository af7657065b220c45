/* topic_selection.c - see topic_selection.h. */
#include "topic_selection.h"

#include "base/conf.h"
#include "base/strings.h"
#include "cli.h"

static bool take_range(struct str *rest, int64_t *ret_first, int64_t *ret_last)
{
	struct str range = str_next_field(rest, ',');

	if (!conf_parse_int(conf_trim(str_next_field(&range, '-')), ret_first))
		return false;
	*ret_last = *ret_first;
	return (range.len < 0 || conf_parse_int(conf_trim(range), ret_last)) && *ret_first <= *ret_last &&
	       *ret_last <= INT32_MAX;
}

bool topic_selection_parse(const char *text, const char *partitions, struct topic_selection *ret)
{
	size_t len = strcspn(text, ":");
	int64_t first, last;

	(void)snprintf(ret->topic, sizeof ret->topic, "%.*s", (int)len, text);
	ret->partitions = text[len] ? text + len + 1 : partitions;
	for (struct str rest = str_of(ret->partitions); rest.len >= 0;)
		if (!take_range(&rest, &first, &last)) {
			cli_error("a partition must be a number, 0 or greater",
				  ret->partitions, "Write several as 0,2,5-7.");
			return false;
		}
	return true;
}

bool topic_selection_has(const struct topic_selection *selection, int32_t partition)
{
	int64_t first, last;

	for (struct str rest = str_of(selection->partitions); rest.len >= 0 && take_range(&rest, &first, &last);)
		if (first <= partition && partition <= last)
			return true;
	return !selection->partitions;
}

bool topic_selection_check(const struct topic_selection *selection, int32_t count)
{
	char range[sizeof selection->topic + 64];
	int64_t first, last;

	for (struct str rest = str_of(selection->partitions); rest.len >= 0 && take_range(&rest, &first, &last);)
		if (last >= count) {
			(void)snprintf(range, sizeof range, "%s: its partitions are 0 to %d", selection->topic,
				       count - 1);
			cli_error("the topic has no such partition", range, NULL);
			return false;
		}
	return true;
}
