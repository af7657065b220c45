/*
 * letters_tag.c - keeps engines from deleting the dead letters that lie in the table's location. See table.h.
 *
 * To `remove_orphan_files`, a file there is an orphan unless some snapshot has it. The letters cannot move, since a key
 * that a catalog vends is only for that location. So a tag points to a snapshot that has the letters, as files without
 * rows. That snapshot has no parent and no child, and so is no part of the table's history.
 *
 * The tag moves in the commit of a delivery, ahead of the main branch. So the main branch always has the newest
 * snapshot, and an engine that commits at the same time gets the conflict that it knows how to retry.
 */
#include <stdio.h>

#include "auth/json.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "channel/iceberg/metadata.h"
#include "channel/iceberg/table.h"
#include "channel/letters.h"

#define TAG_PREFIX "moldau-dead-letters-"
#define TAG_NAME_BYTES (sizeof TAG_PREFIX + CHANNEL_NAME_MAX)
#define RETRY_MS 3600000		/* engines take no file of less than a day for an orphan */

static void make_name(const struct channel *ch, char ret[TAG_NAME_BYTES])
{
	(void)snprintf(ret, TAG_NAME_BYTES, TAG_PREFIX "%s", ch->destination->progress_name);
}

const json_t *letters_tag_find_snapshot(const struct channel *ch)
{
	const json_t *metadata = table_of(ch)->metadata;
	char name[TAG_NAME_BYTES];

	make_name(ch, name);
	const json_t *ref = json_object_get(json_object_get(metadata, "refs"), name);

	return metadata_find_snapshot(metadata, metadata_get_number(ref, "snapshot-id", NO_SNAPSHOT));
}

static bool has_letters_in_table(const struct channel *ch)
{
	char location[OBJECT_URL_BYTES];

	files_locate_letters(ch, location);
	/* The comparison leaves out the scheme, which may be s3a in the table's location. */
	struct str rest = str_of(strchr(location, ':'));

	if (!str_skip_prefix(&rest, strchr(ch->destination->location, ':')))
		return false;
	return rest.len == 0 || rest.p[0] == '/';
}

static int64_t count_letters(const struct progress *progress)
{
	return progress->dead_letters + progress->missed_offsets + progress->redelivered;
}

/* A new string. The tag's snapshot has it, to tell up to which progress it has the letters. */
static json_t *format_mark(const struct progress *progress)
{
	return json_sprintf("%s-%lld", progress->series, (long long)count_letters(progress));
}

static bool has_letters_of_base(const struct channel *ch)
{
	const json_t *summary = json_object_get(letters_tag_find_snapshot(ch), "summary");
	json_t *mark = format_mark(&ch->base);
	bool is_same = json_equal(json_object_get(summary, METADATA_LETTERS_KEY), mark);

	json_decref(mark);
	return is_same;
}

static bool lacks_letters(const struct channel *ch)
{
	return count_letters(&ch->base) > 0 && !has_letters_of_base(ch);
}

static int put_manifest(struct channel *ch, struct letters_tag *tag, const json_t *urls)
{
	size_t n = json_array_size(urls);
	struct data_file *files = mem_alloc((n + 1) * sizeof *files);

	for (size_t i = 0; i < n; i++)
		files[i].path = (char *)json_string_value(json_array_get(urls, i));
	int err = snapshot_put_manifest(ch, &tag->snapshot, files, n);

	mem_free(files);
	return err;
}

int letters_tag_begin(struct channel *ch, struct letters_tag *tag)
{
	struct table *table = table_of(ch);
	const json_t *staged = ch->next.unpublished;

	if (!has_letters_in_table(ch) || mutant(LEAVES_LETTERS_UNTAGGED))
		return OK;
	if (json_array_size(staged) == 0 && !lacks_letters(ch))
		return OK;
	tag->extends_old = has_letters_of_base(ch);
	if (!tag->extends_old && channel_now_ms(ch) < table->tag_retry_ms)
		return OK;
	json_t *urls = json_array();
	int err = OK;

	/* A failure delays no record. The next round of maintenance asks for another commit. */
	tag->is_wanted = tag->extends_old || letters_list_files(ch, urls) == OK;
	/* The tag lists a staged file too, which is the only copy if the channel stays down just after its commit. */
	for (size_t i = 0; i < json_array_size(staged); i++)
		json_array_extend(urls, json_array_get(staged, i));
	if (tag->is_wanted)
		err = put_manifest(ch, tag, urls);
	else
		(void)status_fail(ch, CONCERN_LETTERS, CHANNEL_LETTERS_UNPROTECTED);
	json_decref(urls);
	return err;
}

int letters_tag_put_list(struct channel *ch, struct letters_tag *tag, int64_t sequence)
{
	/* Someone has dropped the tag during the commit. A new one must have all letters, and not only the new ones. */
	if (tag->extends_old && !has_letters_of_base(ch))
		tag->is_wanted = false;
	if (!tag->is_wanted)
		return OK;
	struct snapshot_identity identity = snapshot_draw_identity(ch, sequence, NO_SNAPSHOT);

	if (snapshot_has_list_for(&tag->snapshot, &identity))
		return OK;
	return snapshot_put_list(ch, &tag->snapshot, &identity, tag->extends_old ? letters_tag_find_snapshot(ch) : NULL,
				 NULL);
}

void letters_tag_add_updates(const struct channel *ch, const struct letters_tag *tag, int64_t time_ms, json_t *request)
{
	json_t *summary = json_pack("{ss so}", "operation", "append", METADATA_LETTERS_KEY, format_mark(&ch->next));
	char name[TAG_NAME_BYTES];

	make_name(ch, name);
	table_add_update(request, snapshot_format_update(ch, &tag->snapshot, time_ms, summary));
	/* The table's history.expire.max-ref-age-ms would otherwise end the tag. */
	table_add_update(request, json_pack("{ss ss ss sI sI}", "action", "set-snapshot-ref", "ref-name", name, "type",
					    "tag", "snapshot-id", (json_int_t)tag->snapshot.identity.id,
					    "max-ref-age-ms", (json_int_t)INT64_MAX));
}

void letters_tag_note_commit(struct channel *ch, const struct letters_tag *tag)
{
	/* A catalog without tags must not cost a listing in every commit. */
	if (tag->is_wanted && !letters_tag_find_snapshot(ch))
		table_of(ch)->tag_retry_ms = channel_now_ms(ch) + RETRY_MS;
}

void letters_tag_check(struct channel *ch)
{
	if (!has_letters_in_table(ch) || !lacks_letters(ch) || mutant(LEAVES_LETTERS_UNTAGGED))
		status_clear(ch, CONCERN_LETTERS);
	else if (channel_now_ms(ch) >= table_of(ch)->tag_retry_ms)
		delivery_note_change(ch);
	else
		(void)status_refuse(ch, CONCERN_LETTERS, CHANNEL_LETTERS_UNPROTECTED,
				    "the catalog has refused the tag that keeps the dead letters");
}
