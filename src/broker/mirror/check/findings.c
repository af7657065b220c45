/* findings.c - keeps the findings of a check, by severity and kind. See inventory.h. */
#include <stdarg.h>
#include <stdio.h>

#include "base/minmax.h"
#include "broker/mirror/check/inventory.h"

#define KEPT_MAX 50			/* of one severity and kind */

struct findings {
	finding *kept[SEVERITIES][FINDING_KINDS];	/* NULL until there is one */
	int32_t counts[SEVERITIES][FINDING_KINDS];
};

const char *finding_kind_name(enum item_kind kind)
{
	static const char *const names[FINDING_KINDS] = {
		[ITEM_COMPLETENESS] = "completeness",
		[ITEM_TOPIC] = "topic",
		[ITEM_PARTITION] = "partition",
		[ITEM_SCHEMAS] = "schemas",
		[ITEM_TOPIC_SETTING] = "topic_setting",
		[ITEM_GROUP] = "group",
		[ITEM_GROUP_SETTING] = "group_setting",
		[ITEM_BROKER_SETTING] = "broker_setting",
		[ITEM_ACL] = "acl",
		[ITEM_QUOTA] = "quota",
		[ITEM_USER] = "user",
		[ITEM_PASSWORD] = "password",
		[ITEM_TOKEN] = "token",
		[ITEM_CLIENT_METRICS] = "client_metrics",
		[FINDING_PRODUCER] = "producer",
		[FINDING_TRANSACTION] = "open_transaction",
		[FINDING_LAG] = "not_copied",
		[FINDING_SOURCE] = "source",
		[FINDING_RECENT_RECORD] = "recent_record",
		[FINDING_LOST_OFFSETS] = "lost_offsets",
		[FINDING_OLDER_RECORDS] = "older_records",
		[FINDING_MEMBERS] = "group_has_members",
	};

	return names[kind];
}

static struct findings *findings_of(struct task *t)
{
	if (!t->check.findings)
		t->check.findings = task_alloc(t, 1, sizeof *t->check.findings);
	return t->check.findings;
}

static finding make_finding(enum finding_severity severity, enum item_kind kind, struct str name, struct str message)
{
	static const char *const severities[SEVERITIES] = {
		"loss",
		"obstacle",
		"different",
		"unknown",
		"accepted",
		"warning",
	};

	return (finding){ str_of(severities[severity]), str_of(finding_kind_name(kind)), name, message };
}

void finding_add(struct task *t, enum finding_severity severity, enum item_kind kind, struct str name,
		 const char *format, ...)
{
	struct findings *all = findings_of(t);
	int32_t index = all->counts[severity][kind]++;
	char text[MIRROR_TEXT_BYTES];
	va_list arguments;

	if (index >= KEPT_MAX)
		return;
	if (index == 0)
		all->kept[severity][kind] = task_alloc(t, KEPT_MAX, sizeof(finding));
	va_start(arguments, format);
	(void)vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	name.len = clamp(name.len, 0, ITEM_NAME_MAX);
	all->kept[severity][kind][index] = make_finding(severity, kind, task_copy(t, name), task_copy(t, str_of(text)));
}

int32_t findings_count(struct task *t, enum finding_severity severity)
{
	int32_t n = 0;

	for (enum item_kind kind = 0; kind < FINDING_KINDS; kind++)
		n += findings_of(t)->counts[severity][kind];
	return n;
}

static finding *list_below(struct task *t, enum finding_severity severities, enum item_kind kinds, int32_t *ret_n)
{
	const struct findings *all = findings_of(t);
	size_t room = 0;

	for (enum finding_severity severity = 0; severity < severities; severity++)
		for (enum item_kind kind = 0; kind < kinds; kind++)
			room += (size_t)min(all->counts[severity][kind], KEPT_MAX + 1);
	finding *list = task_alloc(t, room, sizeof *list);

	*ret_n = 0;
	for (enum finding_severity severity = 0; severity < severities; severity++)
		for (enum item_kind kind = 0; kind < kinds; kind++) {
			int32_t n = all->counts[severity][kind];

			for (int32_t i = 0; i < min(n, KEPT_MAX); i++)
				list[(*ret_n)++] = all->kept[severity][kind][i];
			if (n > KEPT_MAX)
				list[(*ret_n)++] =
					make_finding(severity, kind, STR(""),
						     task_text(t, "There are %d more of this kind.", n - KEPT_MAX));
		}
	return list;
}

finding *findings_list(struct task *t, int32_t *ret_n)
{
	return list_below(t, SEVERITIES, FINDING_KINDS, ret_n);
}

finding *findings_list_differences(struct task *t, int32_t *ret_n)
{
	return list_below(t, SEVERITY_WARNING, ITEM_KINDS, ret_n);
}
