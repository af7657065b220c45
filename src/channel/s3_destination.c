/* s3_destination.c - the destination of an S3 channel: staged objects, and one object with the progress. */
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "channel/channel_in.h"
#include "channel/key_template.h"
#include "channel/objects.h"

#define FILES_MAX 4000
#define NEIGHBOURS_MAX 200		/* objects in _moldau/ that a new channel looks at */
#define KEY_BYTES_MAX 1024		/* S3's limit */

struct s3_destination {
	struct destination destination;
	char progress_url[OBJECT_URL_BYTES];
	char tag[OBJECT_TAG_BYTES];	/* of the progress that is ch->base; "": there is none */
	bool is_store_checked;
};

static struct s3_destination *get_s3(const struct channel *ch)
{
	return (struct s3_destination *)ch->destination;
}

static int load_progress(struct channel *ch, bool adopts, struct stored *ret)
{
	struct s3_destination *s3 = get_s3(ch);
	struct buckets *buckets = ch->ports.buckets;
	char tag[OBJECT_TAG_BYTES] = "";
	struct buf text;

	buf_init(&text, PROGRESS_BYTES_MAX);
	int err = buckets->calls->get(buckets, s3->progress_url, &text, tag, ch->why);
	bool is_valid = err != OK || progress_read(str_of_bytes(bytes_of_buf(&text)), &ret->progress, ch->why);

	buf_release(&text);
	if (err != OK && err != E_NOENT)
		return status_fail_port(ch, CONCERN_LOAD, CHANNEL_STORE_UNAVAILABLE, err);
	status_clear(ch, CONCERN_LOAD);
	if (!is_valid)
		return status_fail(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_UNUSABLE);
	ret->last_number = ret->progress.number;
	ret->others.may_have_added = true;
	if (adopts)
		(void)snprintf(s3->tag, sizeof s3->tag, "%s", err == OK ? tag : "");
	return OK;
}

/* Some stores accept the conditions of a put and ignore them. Two processes would then deliver the same records. */
static int check_store(struct channel *ch)
{
	static const char *const false_conditions[] = { "", "\"00000000000000000000000000000000\"" };
	struct buckets *buckets = ch->ports.buckets;
	struct bytes content = bytes_of_str(STR("With this object, Moldau checks conditional writes.\n"));
	char url[OBJECT_URL_BYTES];

	(void)snprintf(url, sizeof url, "%s/_moldau/probe", ch->destination->location);
	int err = buckets->calls->put(buckets, url, content, &(struct object_options){ 0 }, NULL, ch->why);

	for (size_t i = 0; err == OK && i < sizeof false_conditions / sizeof *false_conditions; i++) {
		err = buckets->calls->put(buckets, url, content,
					  &(struct object_options){ .if_tag = false_conditions[i] },
					  NULL, ch->why);
		if (err == OK)
			return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_UNUSABLE,
					     "the object store ignores If-Match or If-None-Match in a PUT, and the "
					     "channel needs them for exactly-once delivery");
		if (err == E_CONFLICT)
			err = OK;
	}
	if (err != OK)
		return status_fail_port(ch, CONCERN_STORE, CHANNEL_STORE_UNAVAILABLE, err);
	status_clear(ch, CONCERN_STORE);
	get_s3(ch)->is_store_checked = true;
	return OK;
}

static int prepare_bucket(struct channel *ch)
{
	return get_s3(ch)->is_store_checked ? OK : check_store(ch);
}

static bool has_delivered_topic(struct channel *ch, const char *progress_url)
{
	struct buckets *buckets = ch->ports.buckets;
	struct progress other = { 0 };
	char tag[OBJECT_TAG_BYTES];
	struct buf text;

	buf_init(&text, PROGRESS_BYTES_MAX);
	bool is_read = buckets->calls->get(buckets, progress_url, &text, tag, ch->why) == OK &&
		       progress_read(str_of_bytes(bytes_of_buf(&text)), &other, ch->why);
	bool has_delivered = is_read && other.rows > 0 && uuid_eq(&other.topic_id, &ch->topic.id);

	progress_release(&other);
	buf_release(&text);
	return has_delivered;
}

/*
 * Progress is stored under the channel's name, so a channel with a new name delivers the topic again. This only warns,
 * because two channels on one prefix may be intended, as for two formats.
 */
static void look_for_predecessor(struct channel *ch)
{
	const struct str suffix = STR(".progress");
	struct buckets *buckets = ch->ports.buckets;
	char prefix[OBJECT_URL_BYTES];
	json_t *urls = json_array();

	(void)snprintf(prefix, sizeof prefix, "%s/_moldau/", ch->settings->location);
	int err = buckets->calls->list(buckets, prefix, NEIGHBOURS_MAX, urls, ch->why);

	for (size_t i = 0; err == OK && i < json_array_size(urls) && !ch->status.predecessor[0]; i++) {
		const char *url = json_string_value(json_array_get(urls, i));
		struct str name = str_of(url);

		if (!str_skip_prefix(&name, prefix) || name.len <= suffix.len)
			continue;
		name.len -= suffix.len;
		if (!str_is(suffix, name.p + name.len) || str_is(name, ch->settings->name))
			continue;
		if (has_delivered_topic(ch, url))
			status_note_predecessor(ch, name);
	}
	json_decref(urls);
}

static int prepare_first_start(struct channel *ch)
{
	int err = prepare_bucket(ch);

	if (err == OK && ch->settings->start == SOURCE_EARLIEST)
		look_for_predecessor(ch);
	return err;
}

/* Prefix and template are within S3's limit, but their variables may not be, and no later attempt would help. */
static int check_key_length(struct channel *ch)
{
	const struct channel_settings *settings = ch->settings;
	const struct key_values longest = { settings->id, settings->topic, INT32_MAX, INT64_MAX, INT64_MAX, 0 };
	const char *prefix = strchr(settings->location + strlen("s3://"), '/');
	char key[KEY_BYTES_MAX + 2];
	struct text text = text_open(key, sizeof key);

	text_add(&text, prefix ? prefix : "");
	key_template_expand(settings->key_template, &longest, &text);
	text_add(&text, "-0123456789abcdef-0000.jsonl.zst");
	if (text.len <= KEY_BYTES_MAX)
		return OK;
	return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_UNUSABLE,
			     "with their variables and suffix, the keys would have more than 1,024 characters");
}

static int bind_columns(struct channel *ch)
{
	struct table_columns *columns = &ch->next.columns;
	int err = check_key_length(ch);

	if (err == OK)
		err = prepare_bucket(ch);
	if (err != OK || !ch->settings->is_parquet)
		return err;
	if (!columns->fields) {
		err = rows_make_columns(ch, columns);
	} else {			/* ch->base shares the array */
		json_t *copy = json_copy(columns->fields);

		json_decref(columns->fields);
		columns->fields = copy;
		(void)rows_add_own_columns(ch, columns);
	}
	return err == OK ? rows_set_columns(ch, columns) : err;
}

static int evolve_columns(struct channel *ch, const struct table_columns *wanted)
{
	json_t *merged = rows_merge_columns(ch->next.columns.fields, wanted->fields);

	json_decref(ch->next.columns.fields);
	ch->next.columns = (struct table_columns){ merged, wanted->last_id };
	return bind_columns(ch);
}

static void add_extension(const struct channel_settings *settings, struct text *url)
{
	static const char *const by_converter[] = { ".bin", ".txt", ".jsonl" };

	if (settings->is_parquet) {
		text_add(url, ".parquet");
		return;
	}
	text_add(url, by_converter[settings->converter]);
	if (settings->compression != PARQUET_UNCOMPRESSED)
		text_add(url, settings->compression == PARQUET_GZIP ? ".gz" : ".zst");
}

static int stage_file(struct channel *ch, const struct finished_file *file)
{
	const struct channel_settings *settings = ch->settings;
	const struct key_values values = { settings->id, settings->topic, file->first.partition, file->first.offset,
					   ch->next.objects++, file->first.time_ms };
	char url[OBJECT_URL_BYTES];
	struct text text = text_open(url, sizeof url);

	mem_free(file->statistics.columns);
	text_printf(&text, "%s/", settings->location);
	key_template_expand(settings->key_template, &values, &text);
	/* A restored topic repeats its offsets, and their object must not replace the earlier one. */
	text_printf(&text, "-%s-%lld", ch->next.delivery, (long long)ch->files.finished_n);
	add_extension(settings, &text);
	return objects_stage(ch, settings->location, url, file->content);
}

/* After a put that has failed. Results are those of delivery_find_outcome(). */
static int find_outcome(struct channel *ch)
{
	struct stored stored = { 0 };
	int err = load_progress(ch, true, &stored);

	if (err == OK)
		err = delivery_find_outcome(ch, &stored);
	stored_release(&stored);
	return err;
}

static int commit_progress(struct channel *ch)
{
	struct s3_destination *s3 = get_s3(ch);
	struct buckets *buckets = ch->ports.buckets;
	struct object_options options = { .if_tag = s3->tag, .content_type = "application/json" };
	char tag[OBJECT_TAG_BYTES];
	struct buf text;
	int err = E_AGAIN;

	if (mutant(COMMITS_UNCONDITIONALLY))
		options.if_tag = NULL;
	buf_init(&text, PROGRESS_BYTES_MAX);
	progress_write(&ch->next, &text);
	must(!text.bad);
	for (unsigned failures = 0; err == E_AGAIN; failures++) {
		err = buckets->calls->put(buckets, s3->progress_url, bytes_of_buf(&text), &options, tag, ch->why);
		if (err == OK) {
			memcpy(s3->tag, tag, sizeof tag);
			break;
		}
		(void)status_fail_port(ch, CONCERN_COMMIT, CHANNEL_STORE_UNAVAILABLE, err);
		err = find_outcome(ch);
		if (err == E_AGAIN && channel_back_off(ch, failures) != OK)
			err = E_CLOSED;
	}
	buf_release(&text);
	return err;
}

static void end_delivery(struct channel *ch)
{
	(void)ch;			/* its objects are listed in ch->next */
}

static int remove_orphans(struct channel *ch)
{
	if (objects_remove_orphans(ch, ch->settings->location) != OK)
		return status_fail(ch, CONCERN_MAINTENANCE, CHANNEL_MAINTENANCE_FAILING);
	return OK;
}

static void free_destination(struct destination *destination)
{
	mem_free(destination);
}

struct destination *s3_destination_new(const struct channel_settings *settings)
{
	static const struct destination_calls calls = {
		.load = load_progress,
		.prepare = prepare_first_start,
		.bind = bind_columns,
		.evolve = evolve_columns,
		.add_file = stage_file,
		.commit = commit_progress,
		.end_delivery = end_delivery,
		.maintain = remove_orphans,
		.free = free_destination,
	};
	struct s3_destination *s3 = mem_alloc(sizeof *s3);

	s3->destination = (struct destination){ .calls = &calls, .files_max = FILES_MAX };
	memcpy(s3->destination.location, settings->location, sizeof settings->location);
	(void)snprintf(s3->destination.progress_name, sizeof s3->destination.progress_name, "%s", settings->name);
	(void)snprintf(s3->progress_url, sizeof s3->progress_url, "%s/_moldau/%s.progress", settings->location,
		       settings->name);
	return &s3->destination;
}
