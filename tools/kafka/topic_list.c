/* topic_list.c - see topic_list.h. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include "topic_list.h"

#include <pcre2.h>
#include <stdlib.h>

#include "arguments.h"
#include "base/conf.h"
#include "tools/admin/admin_command.h"

struct topic_pattern {
	pcre2_code *code;
	pcre2_match_data *match;
};

struct topic_pattern *topic_pattern_new(const struct cli *c, const char *expression)
{
	struct topic_pattern *pattern = mem_alloc(sizeof *pattern);
	PCRE2_SIZE at;
	int error;

	pattern->code = pcre2_compile((PCRE2_SPTR)expression, PCRE2_ZERO_TERMINATED, PCRE2_ANCHORED | PCRE2_ENDANCHORED,
				      &error, &at, NULL);
	if (!pattern->code)
		arguments_refuse(c, "%s is an invalid regex. To match any characters, write .* and not *.", expression);
	pattern->match = pcre2_match_data_create(1, NULL);
	return pattern;
}

struct topic_pattern *topic_pattern_new_list(const struct cli *c, struct str list)
{
	char *expression = mem_alloc((size_t)list.len + 1);
	size_t len = 0;

	list = conf_trim(list);
	for (int32_t i = 0; i < list.len; i++)
		if (list.p[i] == ',')
			expression[len++] = '|';
		else if (list.p[i] != ' ')
			expression[len++] = list.p[i];
	while (len > 0 && strchr("\"'", expression[len - 1]))
		expression[--len] = '\0';
	struct topic_pattern *pattern = topic_pattern_new(c, expression + strspn(expression, "\"'"));

	mem_free(expression);
	return pattern;
}

bool topic_pattern_matches(const struct topic_pattern *pattern, struct str name)
{
	if (!pattern)
		return true;
	return pcre2_match(pattern->code, (PCRE2_SPTR)name.p, (size_t)name.len, 0, 0, pattern->match, NULL) >= 0;
}

void topic_pattern_free(struct topic_pattern *pattern)
{
	if (!pattern)
		return;
	pcre2_match_data_free(pattern->match);
	pcre2_code_free(pattern->code);
	mem_free(pattern);
}

struct str topic_list_keep(struct kc *k, struct str text)
{
	if (text.len < 0)
		return text;
	char *copy = admin_command_alloc(k, (size_t)text.len, 1);

	if (text.len > 0)
		memcpy(copy, text.p, (size_t)text.len);
	return (struct str){ copy, text.len };
}

static int compare_topics(const void *a, const void *b)
{
	return str_cmp(((const listed_topic *)a)->name, ((const listed_topic *)b)->name);
}

static int compare_partitions(const void *a, const void *b)
{
	const listed_partition *x = a, *y = b;

	return (x->partition_index > y->partition_index) - (x->partition_index < y->partition_index);
}

int topic_list_load(struct kc *k, const struct topic_pattern *pattern, bool with_internal,
		    struct metadata_response *ret)
{
	int err = kc_metadata_with_ids(k, ret);
	int32_t kept = 0;

	if (err != OK)
		return kc_fail(k, "cannot list topics", err);
	for (int32_t i = 0; i < ret->topics_n; i++) {
		listed_topic topic = ret->topics[i];

		if (topic.name.len <= 0 || (topic.is_internal && !with_internal))
			continue;
		if (!topic_pattern_matches(pattern, topic.name))
			continue;
		topic.name = topic_list_keep(k, topic.name);
		if (topic.partitions_n > 1)
			qsort(topic.partitions, (size_t)topic.partitions_n, sizeof *topic.partitions,
			      compare_partitions);
		ret->topics[kept++] = topic;
	}
	ret->topics_n = kept;
	if (kept > 1)
		qsort(ret->topics, (size_t)kept, sizeof *ret->topics, compare_topics);
	return CLI_OK;
}

const listed_topic *topic_list_find(const struct metadata_response *list, struct str name)
{
	const listed_topic key = { .name = name };

	if (list->topics_n == 0)
		return NULL;
	return bsearch(&key, list->topics, (size_t)list->topics_n, sizeof key, compare_topics);
}
