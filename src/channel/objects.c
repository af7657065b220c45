/* objects.c - see objects.h. */
#include "channel/objects.h"

#include <stdio.h>

#include "base/mutant.h"
#include "base/strings.h"
#include "channel/channel_in.h"

/* Hive, Athena and Spark skip directories that begin with an underscore. */
#define STAGED_FORMAT "%s/_moldau/staged/%s-"
#define NUMBER_FORMAT "%012lld"
#define LISTED_AT_ONCE 1000

/* None in an S3 channel, so that a reader of all *.parquet below the prefix meets no staged object. */
static const char *get_staged_extension(const struct channel *ch)
{
	return ch->settings->is_iceberg && !ch->settings->dead_letters[0] ? files_get_letter_extension(ch) : "";
}

int objects_put(struct channel *ch, const char *url, struct bytes content)
{
	struct buckets *buckets = ch->ports.buckets;

	for (unsigned failures = 0;; failures++) {
		int err = buckets->calls->put(buckets, url, content, &(struct object_options){ 0 }, NULL, ch->why);

		if (err == OK)
			break;
		(void)status_fail_port(ch, CONCERN_STORE, CHANNEL_STORE_UNAVAILABLE, err);
		err = channel_wait_to_repeat(ch, failures);
		if (err != OK)
			return err;
	}
	status_clear(ch, CONCERN_STORE);
	status_report_if_due(ch);
	return OK;
}

int objects_stage(struct channel *ch, const char *location, const char *url, struct bytes content)
{
	char staged[OBJECT_URL_BYTES];

	if (mutant(PUBLISHES_BEFORE_COMMIT))
		return objects_put(ch, url, content);
	/* The series keeps a process that still works on a dropped table from removing the new table's objects. */
	(void)snprintf(staged, sizeof staged, STAGED_FORMAT NUMBER_FORMAT "-%s-%zu%s", location, ch->next.series,
		       (long long)ch->next.number, ch->next.delivery, json_array_size(ch->next.unpublished),
		       get_staged_extension(ch));
	json_array_append_new(ch->next.unpublished, json_pack("[ss]", staged, url));
	return objects_put(ch, staged, content);
}

static bool is_staged_in(const char *location, const char *staged, const char *url)
{
	struct str from = str_of(staged), to = str_of(url);

	if (!location[0] || !str_skip_prefix(&from, location) || !str_skip_prefix(&to, location))
		return false;
	if (strstr(from.p, "/../") || strstr(to.p, "/../"))
		return false;
	return str_has_prefix(from, STR("/_moldau/staged/")) && str_has_prefix(to, STR("/"));
}

static int publish_object(struct channel *ch, const char *staged, const char *url)
{
	struct buckets *buckets = ch->ports.buckets;
	struct object_options options = { 0 };
	char letters[OBJECT_URL_BYTES];

	files_locate_letters(ch, letters);
	if (is_staged_in(ch->settings->location, staged, url)) {
		options.storage_class = ch->settings->storage_class;
	} else if (!is_staged_in(letters, staged, url)) {
		/* Whoever may write the progress could otherwise move any object with the channel's credentials. */
		ch->ports.host->log(ch->ports.host, "the progress names an object outside the channel's locations",
				    staged, "If it exists, it may have dead letters from an earlier location.");
		return OK;
	}
	int err = buckets->calls->copy(buckets, staged, url, &options, ch->why);

	/* A staged object is removed only after its copy, so another process or an earlier attempt has published it. */
	if (err == E_NOENT)
		return OK;
	if (err != OK && !mutant(REMOVES_UNCOPIED_OBJECT))
		return err;
	return buckets->calls->remove(buckets, staged, ch->why);
}

int objects_publish(struct channel *ch)
{
	const json_t *list = ch->base.unpublished;
	unsigned failures = 0;

	for (size_t i = 0; i < json_array_size(list);) {
		const json_t *pair = json_array_get(list, i);
		int err = publish_object(ch, json_string_value(json_array_get(pair, 0)),
					 json_string_value(json_array_get(pair, 1)));

		if (err == OK) {
			status_clear(ch, CONCERN_STORE);
			status_report_if_due(ch);
			failures = 0;
			i++;
			continue;
		}
		(void)status_fail_port(ch, CONCERN_STORE, CHANNEL_STORE_UNAVAILABLE, err);
		err = channel_wait_to_repeat(ch, failures++);
		if (err != OK)
			return err;
	}
	return OK;
}

int objects_try_location(struct channel *ch, const char *location)
{
	struct buckets *buckets = ch->ports.buckets;
	const struct object_options options = { 0 };
	char urls[2][OBJECT_URL_BYTES];

	for (int i = 0; i < 2; i++)
		(void)snprintf(urls[i], sizeof urls[i], "%s/_moldau/probe-%d%s", location, i, get_staged_extension(ch));
	int err = buckets->calls->put(buckets, urls[0], bytes_of_str(STR("probe")), &options, NULL, ch->why);

	if (err == OK)
		err = buckets->calls->copy(buckets, urls[0], urls[1], &options, ch->why);
	for (int i = 0; err == OK && i < 2; i++)
		err = buckets->calls->remove(buckets, urls[i], ch->why);
	return err == OK ? OK : status_fail_port(ch, CONCERN_STORE, CHANNEL_STORE_UNAVAILABLE, err);
}

int objects_remove_orphans(struct channel *ch, const char *location)
{
	struct buckets *buckets = ch->ports.buckets;
	char prefix[OBJECT_URL_BYTES], first_alive[OBJECT_URL_BYTES + 24];
	/* A higher number may be that of a delivery under way, or of a commit that this process has not seen. */
	int64_t number = ch->last_number + 1 + mutant(REMOVES_NEXT_STAGED);
	json_t *urls = json_array();

	(void)snprintf(prefix, sizeof prefix, STAGED_FORMAT, location, ch->base.series);
	(void)snprintf(first_alive, sizeof first_alive, "%s" NUMBER_FORMAT, prefix, (long long)number);
	int err = buckets->calls->list(buckets, prefix, LISTED_AT_ONCE, urls, ch->why);

	for (size_t i = 0; err == OK && i < json_array_size(urls) && !channel_is_stopping(ch); i++) {
		const char *url = json_string_value(json_array_get(urls, i));

		if (strncmp(url, prefix, strlen(prefix)) == 0 && strcmp(url, first_alive) < 0)
			err = buckets->calls->remove(buckets, url, ch->why);
	}
	json_decref(urls);
	return err;
}

int objects_find_any(struct channel *ch, bool *ret)
{
	struct buckets *buckets = ch->ports.buckets;
	char prefix[OBJECT_URL_BYTES];
	json_t *urls = json_array();

	(void)snprintf(prefix, sizeof prefix, "%s/", ch->settings->location);
	int err = buckets->calls->list(buckets, prefix, LISTED_AT_ONCE, urls, ch->why);

	*ret = json_array_size(urls) == LISTED_AT_ONCE;
	for (size_t i = 0; i < json_array_size(urls); i++) {
		const char *url = json_string_value(json_array_get(urls, i));

		*ret |= !strstr(url, "/_moldau/") && !strstr(url, "/_dead_letters/");
	}
	json_decref(urls);
	return err == OK ? OK : status_fail_port(ch, CONCERN_LOAD, CHANNEL_STORE_UNAVAILABLE, err);
}
