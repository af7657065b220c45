/* progress.c - see progress.h. */
#include "channel/progress.h"

#include <stddef.h>
#include <stdio.h>

#include "auth/json.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/settings.h"

#define FIRST_FORMAT 1
#define TABLE_FORMAT 2			/* also that of summaries and links */
/* So large that nothing reaches it, and so small that adding to it cannot overflow. */
#define NUMBER_MAX (INT64_MAX - (INT64_C(1) << 40))

static const struct {
	const char *name;
	size_t at;
} numbers[] = {
	{ "number", offsetof(struct progress, number) },
	{ "time_ms", offsetof(struct progress, time_ms) },
	{ "rows", offsetof(struct progress, rows) },
	{ "dead_letters", offsetof(struct progress, dead_letters) },
	{ "missed_offsets", offsetof(struct progress, missed_offsets) },
	{ "objects", offsetof(struct progress, objects) },
	{ "last_letter_ms", offsetof(struct progress, last_letter_ms) },
	{ "last_gap_ms", offsetof(struct progress, last_gap_ms) },
	{ "redelivered", offsetof(struct progress, redelivered) },
	{ "abandoned_letters", offsetof(struct progress, abandoned_letters) },
	{ "snapshot_id", offsetof(struct progress, snapshot_id) },
	{ "snapshot_sequence", offsetof(struct progress, snapshot_sequence) },
	{ "generation", offsetof(struct progress, generation) },
	{ "first_generation", offsetof(struct progress, first_generation) },
	{ "unstored_ms", offsetof(struct progress, unstored.time_ms) },
	{ "bypassed_ms", offsetof(struct progress, bypassed.time_ms) },
};

#define NUMBERS (sizeof numbers / sizeof *numbers)

static int choose_format(const struct progress *progress)
{
	if (progress->generation > 0 || progress->other_sinks || progress->former_names)
		return PROGRESS_FORMAT;
	if (progress->abandoned_commits || progress->letters_series[0])
		return PROGRESS_FORMAT;
	if (progress->first_generation > 0 || progress->unstored.time_ms > 0 || progress->bypassed.time_ms > 0)
		return PROGRESS_FORMAT;
	if (progress->topic[0] || progress->redelivered > 0 || progress->redelivery[0])
		return TABLE_FORMAT;
	return FIRST_FORMAT;
}

static json_t *format_progress(const struct progress *progress)
{
	json_t *positions = json_array();
	char topic_id[UUID_TEXT + 1];

	for (size_t i = 0; i < progress->positions_n; i++) {
		const struct position *p = &progress->positions[i];

		json_array_append_new(positions, json_pack("[IIIi]", (json_int_t)p->next, (json_int_t)p->last,
							   (json_int_t)p->checksum, p->epoch));
	}
	uuid_text(&progress->topic_id, topic_id);
	bool is_of_table = progress->topic[0] != 0;
	int format = choose_format(progress);
	json_t *j = json_pack("{si ss ss ss so}", "format", format, "series", progress->series, "delivery",
			      progress->delivery, "topic_id", topic_id, "offsets", positions);

	for (size_t i = 0; i < NUMBERS; i++) {
		int64_t value;

		memcpy(&value, (const char *)progress + numbers[i].at, sizeof value);
		if (value > 0)
			json_object_set_new(j, numbers[i].name, json_integer(value));
	}
	if (is_of_table)
		json_object_set_new(j, "topic", json_string(progress->topic));
	if (is_of_table && progress->first_type[0])
		json_object_set_new(j, "first_type", json_string(progress->first_type));
	if (progress->last_gap[0])
		json_object_set_new(j, "last_gap", json_string(progress->last_gap));
	if (progress->redelivery[0])
		json_object_set_new(j, "redelivery", json_string(progress->redelivery));
	if (progress->redelivery_refusal[0])
		json_object_set_new(j, "redelivery_refusal", json_string(progress->redelivery_refusal));
	if (json_array_size(progress->unpublished) > 0)
		json_object_set(j, "unpublished", progress->unpublished);
	if (progress->columns.fields) {
		json_object_set(j, "columns", progress->columns.fields);
		json_object_set_new(j, "last_column_id", json_integer(progress->columns.last_id));
	}
	if (progress->unstored.time_ms > 0)
		json_object_set_new(j, "unstored", json_string(progress->unstored.text));
	if (progress->bypassed.time_ms > 0)
		json_object_set_new(j, "bypassed", json_string(progress->bypassed.text));
	if (progress->letters_series[0])
		json_object_set_new(j, "letters_series", json_string(progress->letters_series));
	if (progress->abandoned_commits)
		json_object_set(j, "abandoned_commits", progress->abandoned_commits);
	json_object_update_new(j, json_pack("{sO* sO* sO* sO*}", "earlier_logs", progress->earlier_logs,
					    "undone_rows", progress->undone_rows, "other_sinks", progress->other_sinks,
					    "former_names", progress->former_names));
	return j;
}

void progress_write(const struct progress *progress, struct buf *out)
{
	json_t *j = format_progress(progress);

	json_put(out, j, JSON_COMPACT);
	json_decref(j);
}

void progress_write_with_previous(const struct progress *progress, const struct progress *previous, struct buf *out)
{
	json_t *j = format_progress(progress);

	json_object_set_new(j, "format", json_integer(PROGRESS_FORMAT));
	json_object_set_new(j, "previous", format_progress(previous));
	json_put(out, j, JSON_COMPACT);
	json_decref(j);
}

static bool read_id(const json_t *j, const char *name, char ret[PROGRESS_ID_BYTES])
{
	struct str text = json_member_str(j, name);

	if (text.len != PROGRESS_ID_BYTES - 1)
		return false;
	for (int32_t i = 0; i < text.len; i++)
		if (hex_digit_value(text.p[i]) < 0)
			return false;
	memcpy(ret, text.p, PROGRESS_ID_BYTES);
	return true;
}

static bool read_text(const json_t *j, const char *name, char *ret, size_t cap)
{
	struct str text = json_member_str(j, name);

	if (text.len <= 0)
		return true;
	if ((size_t)text.len >= cap)
		return false;
	memcpy(ret, text.p, (size_t)text.len);
	return true;
}

static bool read_positions(json_t *list, struct progress *ret)
{
	if (json_array_size(list) == 0 || json_array_size(list) > PROGRESS_PARTITIONS_MAX)
		return false;
	vector_extend(ret->positions, ret->positions_n, json_array_size(list));
	for (size_t i = 0; i < ret->positions_n; i++) {
		json_int_t next, last, checksum, epoch;

		if (json_unpack(json_array_get(list, i), "[IIII!]", &next, &last, &checksum, &epoch) != 0)
			return false;
		if (last < -1 || last >= next || next > NUMBER_MAX || epoch < -1 || epoch > INT32_MAX)
			return false;
		if (checksum < NO_CHECKSUM || (checksum != NO_CHECKSUM && last < 0))
			return false;
		ret->positions[i] = (struct position){ next, last, checksum, (int32_t)epoch };
	}
	return true;
}

static bool read_unpublished(json_t *list, struct progress *ret)
{
	if (list && !json_is_array(list))
		return false;
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *from, *to;

		if (json_unpack(json_array_get(list, i), "[ss!]", &from, &to) != 0)
			return false;
		if (strlen(from) >= OBJECT_URL_BYTES || strlen(to) >= OBJECT_URL_BYTES)
			return false;
	}
	ret->unpublished = json_incref(list);
	return true;
}

static bool read_identity(const json_t *j, struct progress *ret)
{
	for (size_t i = 0; i < NUMBERS; i++) {
		const json_t *member = json_object_get(j, numbers[i].name);
		int64_t value = json_integer_value(member);

		if ((member && !json_is_integer(member)) || value < 0 || value > NUMBER_MAX)
			return false;
		memcpy((char *)ret + numbers[i].at, &value, sizeof value);
	}
	return ret->number >= 1 && read_id(j, "series", ret->series) && read_id(j, "delivery", ret->delivery);
}

static bool read_value(const json_t *j, const char *name, json_type type, json_t **ret)
{
	*ret = json_incref(json_object_get(j, name));
	return !*ret || json_typeof(*ret) == type;
}

static bool read_format_3(const json_t *j, struct progress *ret)
{
	return read_text(j, "unstored", ret->unstored.text, sizeof ret->unstored.text) &&
	       read_text(j, "bypassed", ret->bypassed.text, sizeof ret->bypassed.text) &&
	       read_text(j, "letters_series", ret->letters_series, sizeof ret->letters_series) &&
	       read_value(j, "abandoned_commits", JSON_ARRAY, &ret->abandoned_commits) &&
	       read_value(j, "earlier_logs", JSON_ARRAY, &ret->earlier_logs) &&
	       read_value(j, "undone_rows", JSON_ARRAY, &ret->undone_rows) &&
	       read_value(j, "other_sinks", JSON_OBJECT, &ret->other_sinks) &&
	       read_value(j, "former_names", JSON_OBJECT, &ret->former_names);
}

static bool read_members(json_t *j, struct progress *ret)
{
	json_t *columns = json_object_get(j, "columns");
	json_int_t last_column_id = json_integer_value(json_object_get(j, "last_column_id"));

	if (last_column_id < 0 || last_column_id > INT32_MAX / 2)
		return false;
	if (!read_text(j, "last_gap", ret->last_gap, sizeof ret->last_gap))
		return false;
	if (!read_text(j, "redelivery", ret->redelivery, sizeof ret->redelivery))
		return false;
	if (!read_text(j, "redelivery_refusal", ret->redelivery_refusal, sizeof ret->redelivery_refusal))
		return false;
	if (!read_text(j, "topic", ret->topic, sizeof ret->topic))
		return false;
	if (!read_text(j, "first_type", ret->first_type, sizeof ret->first_type))
		return false;
	if (!read_format_3(j, ret))
		return false;
	if (columns && !json_is_array(columns))
		return false;
	ret->columns = (struct table_columns){ json_incref(columns), (int32_t)last_column_id };
	if (!uuid_parse(json_member_str(j, "topic_id"), &ret->topic_id))
		return false;
	return read_positions(json_object_get(j, "offsets"), ret) &&
	       read_unpublished(json_object_get(j, "unpublished"), ret);
}

static bool read_form(struct str text, bool may_be_summary, struct progress *ret, char *why)
{
	json_t *j = json_parse_object(text, NULL);
	json_int_t format = json_integer_value(json_object_get(j, "format"));

	*ret = (struct progress){ 0 };
	bool is_summary = may_be_summary && format == TABLE_FORMAT && !json_object_get(j, "offsets");
	bool is_valid = format >= FIRST_FORMAT && format <= PROGRESS_FORMAT && read_identity(j, ret);

	if (is_valid && !is_summary)
		is_valid = read_members(j, ret);
	json_decref(j);
	if (is_valid)
		return true;
	progress_release(ret);
	if (format > PROGRESS_FORMAT)
		(void)snprintf(why, CHANNEL_WHY_BYTES, "the channel's progress has format %lld, from a later release",
			       (long long)format);
	else
		(void)snprintf(why, CHANNEL_WHY_BYTES, "the channel's stored progress is damaged");
	return false;
}

bool progress_read(struct str text, struct progress *ret, char *why)
{
	return read_form(text, false, ret, why);
}

bool progress_read_summary(struct str text, struct progress *ret, char *why)
{
	return read_form(text, true, ret, why);
}

bool progress_read_previous(struct str text, struct progress *ret)
{
	json_t *j = json_parse_object(text, NULL), *previous = json_object_get(j, "previous");

	*ret = (struct progress){ 0 };
	bool is_valid = read_identity(previous, ret) && read_members(previous, ret);

	json_decref(j);
	if (!is_valid)
		progress_release(ret);
	return is_valid;
}

json_t *progress_format_summary(const struct progress *progress)
{
	return json_sprintf("{\"format\":%d,\"series\":\"%s\",\"delivery\":\"%s\",\"number\":%lld}", TABLE_FORMAT,
			    progress->series, progress->delivery, (long long)progress->number);
}

json_t *progress_format_link(const char *channel)
{
	must(channel_is_name(channel));
	return json_sprintf("{\"format\":%d,\"continues\":\"%s\"}", TABLE_FORMAT, channel);
}

bool progress_read_link(struct str text, char *ret)
{
	/* A whole progress may have megabytes, and is not parsed for this. */
	json_t *j = text.len <= 2 * CHANNEL_NAME_MAX ? json_parse_object(text, NULL) : NULL;
	const char *name = json_member_str(j, "continues").p;
	bool is_link = json_integer_value(json_object_get(j, "format")) == TABLE_FORMAT && name &&
		       channel_is_name(name);

	if (is_link)
		memcpy(ret, name, strlen(name) + 1);
	json_decref(j);
	return is_link;
}

void progress_copy(struct progress *to, const struct progress *from)
{
	must(to != from);
	progress_release(to);
	*to = *from;
	to->positions = NULL;
	if (from->positions_n > 0) {
		vector_resize(to->positions, from->positions_n);
		memcpy(to->positions, from->positions, from->positions_n * sizeof *from->positions);
	}
	to->unpublished = json_deep_copy(from->unpublished);
	json_incref(to->columns.fields);
	json_incref(to->earlier_logs);
	json_incref(to->undone_rows);
	json_incref(to->abandoned_commits);
	json_incref(to->other_sinks);
	json_incref(to->former_names);
}

void progress_release(struct progress *progress)
{
	mem_free(progress->positions);
	json_decref(progress->unpublished);
	json_decref(progress->columns.fields);
	json_decref(progress->earlier_logs);
	json_decref(progress->undone_rows);
	json_decref(progress->abandoned_commits);
	json_decref(progress->other_sinks);
	json_decref(progress->former_names);
	*progress = (struct progress){ 0 };
}
