/*
 * redelivery.c - makes rows of the dead letters that can be converted by now (CHANNEL-10). See channel_in.h.
 *
 * No letter is changed or deleted. The commit of such a row also adds a letter of the kind "redelivered", its receipt.
 * The progress counts both kinds, which shows whether the letters in the bucket are those of the table's history.
 */
#include <stdio.h>

#include "auth/json.h"
#include "base/mutant.h"
#include "channel/channel_in.h"
#include "channel/letters.h"

#define SET_WORD_BITS 32
#define SET_KEY_BYTES (UUID_TEXT + 40)

struct place_set {			/* of records; a bitmap, since letters often follow each other */
	json_t *words;
	int64_t n;
};

struct redelivery {
	struct channel *ch;
	struct place_set letters, receipts;
	int err;
	char refusal[PROGRESS_GAP_BYTES];
};

/* Returns whether it is new in the set. */
static bool add_place(struct place_set *set, const struct letter *letter)
{
	json_int_t bit = (json_int_t)1 << letter->offset % SET_WORD_BITS;
	char key[SET_KEY_BYTES];

	(void)snprintf(key, sizeof key, "%s/%d/%lld", letter->topic_id, letter->partition,
		       (long long)(letter->offset / SET_WORD_BITS));
	json_int_t word = json_integer_value(json_object_get(set->words, key));

	if (word & bit)
		return false;
	json_object_set_new(set->words, key, json_integer(word | bit));
	set->n++;
	return true;
}

static void count_letter(void *ctx, const struct letter *letter)
{
	struct redelivery *r = ctx;

	(void)add_place(letter->is_receipt ? &r->receipts : &r->letters, letter);
}

static void deliver_letter(void *ctx, const struct letter *letter)
{
	struct redelivery *r = ctx;
	struct channel *ch = r->ch;
	int64_t rows = ch->next.rows;

	/* A record has two letters if it was read again after a rollback of the table. */
	if (r->err != OK || letter->is_receipt || !add_place(&r->receipts, letter))
		return;
	r->err = rows_try_again(ch, letter->partition, &letter->record);
	if (r->err == OK && ch->next.rows > rows)
		r->err = letters_add_receipt(ch, letter);
	if (r->err == OK && files_are_too_many(ch))
		r->err = delivery_commit(ch);
}

static int read_letters(struct redelivery *r, const json_t *urls, void (*on_letter)(void *, const struct letter *))
{
	struct channel *ch = r->ch;

	for (size_t i = 0; i < json_array_size(urls) && r->err == OK && !r->refusal[0]; i++) {
		const char *url = json_string_value(json_array_get(urls, i));
		int err = channel_is_stopping(ch) ? E_CLOSED : letters_read_file(ch, url, on_letter, r);

		if (err == E_BAD)
			(void)snprintf(r->refusal, sizeof r->refusal,
				       "the file %.100s is damaged, or has no dead letters", strrchr(url, '/') + 1);
		else if (err == E_CLOSED)
			return err;
		else if (err != OK)
			return status_fail_port(ch, CONCERN_REDELIVERY, CHANNEL_STORE_UNAVAILABLE, err);
		status_report_if_due(ch);
	}
	return r->err;
}

static void check_counts(struct redelivery *r)
{
	const struct progress *base = &r->ch->base;

	/* A record whose letter is from before a rollback, or from a dropped table, may have become a row since. */
	if (base->abandoned_letters > 0)
		(void)snprintf(r->refusal, sizeof r->refusal,
			       "the table was rolled back past %lld letters, whose records may be rows by now. Produce "
			       "the letters' records again instead",
			       (long long)base->abandoned_letters);
	else if (r->letters.n > base->dead_letters)
		(void)snprintf(r->refusal, sizeof r->refusal,
			       "the bucket has %lld letters, and the table's history only %lld. Move away those from "
			       "before the table's rollback or creation",
			       (long long)r->letters.n, (long long)base->dead_letters);
	/* Without its receipt, a letter would be delivered twice. */
	else if (r->receipts.n != base->redelivered)
		(void)snprintf(r->refusal, sizeof r->refusal,
			       "the bucket has %lld letters of the kind redelivered, and the table's history %lld. The "
			       "table was rolled back, or letters were removed",
			       (long long)r->receipts.n, (long long)base->redelivered);
}

static int deliver_letters(struct redelivery *r, json_t *urls)
{
	int err = letters_list_files(r->ch, urls);

	if (err != OK)
		return status_fail_port(r->ch, CONCERN_REDELIVERY, CHANNEL_STORE_UNAVAILABLE, err);
	err = read_letters(r, urls, count_letter);
	if (err != OK)
		return err;
	if (!r->refusal[0])
		check_counts(r);
	if (mutant(REDELIVERS_TWICE))
		json_object_clear(r->receipts.words);
	return read_letters(r, urls, deliver_letter);
}

bool redelivery_is_due(const struct channel *ch)
{
	const char *token = ch->settings->redelivery_token;

	return token && strcmp(token, ch->base.redelivery) != 0;
}

int redelivery_run(struct channel *ch)
{
	struct redelivery r = { ch, { json_object(), 0 }, { json_object(), 0 }, .err = OK };
	json_t *urls = json_array();
	int err = deliver_letters(&r, urls);

	json_decref(urls);
	json_decref(r.letters.words);
	json_decref(r.receipts.words);
	if (err != OK)
		return err;
	/* A refusal is committed too. If it was only another process that has added letters, that commit fails. */
	(void)snprintf(ch->next.redelivery, sizeof ch->next.redelivery, "%s", ch->settings->redelivery_token);
	memcpy(ch->next.redelivery_refusal, r.refusal, sizeof r.refusal);
	return delivery_commit(ch);
}
