/* follow_up.c - the commands that an operator has to run after the restore of one topic. See steps.h. */
#include <stdarg.h>
#include <stdio.h>

#include "backup/steps.h"
#include "base/array.h"
#include "base/strings.h"

#define LINE_BYTES 1024

__attribute__((format(printf, 2, 3))) static void add_line(struct backup_restore *r, const char *format, ...)
{
	char line[LINE_BYTES];
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(line, sizeof line, format, arguments);
	va_end(arguments);
	buf_put(&r->steps, line, strlen(line));
	buf_u8(&r->steps, '\n');
}

/* ---- Kafka Streams ---- */

/* A group id that passes has only the characters of a topic's name, so it is safe in a printed shell command. */
static bool is_named_after(struct str topic, const char *group)
{
	return str_skip_prefix(&topic, group) && str_has_prefix(topic, STR("-"));
}

static bool ends_with(struct str text, const char *suffix)
{
	int32_t len = (int32_t)strlen(suffix);

	return text.len >= len && str_is((struct str){ text.p + text.len - len, len }, suffix);
}

static bool has_internal_suffix(struct str topic)
{
	static const char *const suffixes[] = { "-changelog", "-repartition", "-subscription-registration-topic",
						"-subscription-response-topic" };

	for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
		if (ends_with(topic, suffixes[i]))
			return true;
	/* A foreign-key join without a name has a number before the last word. */
	return ends_with(topic, "-topic") && memmem(topic.p, (size_t)topic.len, "-FK-JOIN-", 9) != NULL;
}

static bool is_internal_topic_of(const struct backup_restore *r, const struct source_topic *t, const char *group)
{
	struct str name = t->stored.name;

	if (t->stored.deleted_ms > 0 || !is_named_after(name, group) || !has_internal_suffix(name))
		return false;
	/* The topics of an application "shop-eu" must not go back with those of "shop". */
	for (const struct backup_offset *o = r->offsets.v; o < array_end(r->offsets.v, r->offsets.n); o++)
		if (is_named_after(name, o->group) && strlen(o->group) > strlen(group))
			return false;
	return true;
}

static bool has_internal_topics(const struct backup_restore *r, const char *group)
{
	for (uint32_t i = 0; i < r->source.topics_n; i++)
		if (is_internal_topic_of(r, &r->source.topics[i], group))
			return true;
	return false;
}

/*
 * Prints the commands that rewind another input of a Streams application. Its restored state lacks what it has read
 * from that input since the point, so it has to read those records again.
 */
static void advise_input(struct backup_restore *r, const struct backup_offset *o, const struct backup_offset *end)
{
	const char *group = o->group, *topic = o->topic;
	const struct source_topic *t = restore_find_topic(&r->source, str_of(topic));

	if (!t || t->stored.deleted_ms > 0 || strcmp(topic, r->topic) == 0 || is_internal_topic_of(r, t, group))
		return;
	for (int32_t p = 0; p < t->stored.partitions; p++) {
		if (o == end || strcmp(o->topic, topic) != 0 || o->partition != p) {
			add_line(r, "moldau groups reset %s --topic %s:%d --to-earliest", group, topic, (int)p);
			continue;
		}
		add_line(r, "moldau groups reset %s --topic %s:%d --to-offset %lld", group, topic, (int)p,
			 (long long)o->offset);
		o++;
	}
}

/* The range has the offsets of one group. */
static void advise_group(struct backup_restore *r, const struct backup_offset *first, const struct backup_offset *end)
{
	const struct backup_source *s = &r->source;
	const char *group = first->group;
	bool reads_topic = false;

	for (const struct backup_offset *o = first; o < end; o++)
		reads_topic |= strcmp(o->topic, r->topic) == 0;
	if (!reads_topic || !has_internal_topics(r, group))
		return;
	/* Restoring an internal topic is itself one of the advised steps, so the advice is not repeated. */
	if (is_internal_topic_of(r, restore_selected_topic(r), group))
		return;
	add_line(r,
		 "# The state of the Kafka Streams application %s must be rolled back too. While it is stopped, run:",
		 group);
	for (const struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++)
		if (is_internal_topic_of(r, t, group))
			add_line(r, "moldau topics restore %.*s --at %lld --yes", t->stored.name.len, t->stored.name.p,
				 (long long)backup_name_time_ms(s->name));
	for (const struct backup_offset *o = first; o < end; o++)
		if (o == first || strcmp(o->topic, o[-1].topic) != 0)
			advise_input(r, o, end);
	add_line(r, "# Then empty the state directory of each instance of %s, and start it.", group);
}

void restore_advise_streams(struct backup_restore *r)
{
	const struct backup_offset *v = r->offsets.v;

	/* A deleted topic comes back with all that the application has read. */
	if (restore_selected_topic(r)->stored.deleted_ms > 0)
		return;
	for (size_t first = 0, end = 0; first < r->offsets.n; first = end) {
		while (end < r->offsets.n && strcmp(v[end].group, v[first].group) == 0)
			end++;
		advise_group(r, v + first, v + end);
	}
}

/* ---- a topic that was created again ---- */

void restore_advise_copy(struct backup_restore *r, const struct present_topic *present)
{
	const struct backup_topic *restored = &restore_selected_topic(r)->stored;

	if (uuid_eq(&restored->id, &present->id))
		return;
	/* A copy would double the records of the earlier restore, and bring back those that this one undoes. */
	if (present->is_restored)
		return;
	if (restored->deleted_ms > 0)
		add_line(r, "# %s was created again after its deletion.", r->topic);
	else
		add_line(r,
			 "# Do the following only if %s was created again since the restore point, and not restored.",
			 r->topic);
	add_line(r, "# Records written since then are in %s, which consumers do not read. To copy them over:",
		 r->new_name);
	add_line(r,
		 "moldau consume %s --from-beginning --exit-at-end --isolation committed --raw --output json | "
		 "moldau produce %s --input json --raw%s",
		 r->new_name, r->topic, present->partitions != restored->partitions ? " --repartition" : "");
}
