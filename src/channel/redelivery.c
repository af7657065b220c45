/*
 * redelivery.c - makes rows of the dead letters that can be converted by now (CHANNEL-10). See channel_in.h.
 *
 * No letter is changed or deleted. The commit of such a row also adds a letter of the kind "redelivered", its receipt.
 * Each letter says how many receipts there were before it, so it is known to be no row if all later ones are in the
 * bucket and none of them is its own. A rule that deletes the oldest files therefore holds no letter back.
 */
#include <stdio.h>

#include "auth/json.h"
#include "base/mutant.h"
#include "channel/channel_in.h"
#include "channel/letters.h"

#define SET_WORD_BITS 32
#define SET_KEY_BYTES (UUID_TEXT + 40)
#define WAITS_MS_MAX 30000		/* for the registry, in one attempt */

struct number_set {			/* a bitmap, since letters often follow each other */
	json_t *words;
	int64_t n;
};

struct redelivery {
	struct channel *ch;
	struct number_set letters, receipts;	/* by the places of their records */
	struct number_set receipt_numbers;
	int64_t complete_from;		/* the bucket has all receipts from this number on */
	char mismatch[PROGRESS_GAP_BYTES];	/* how the bucket's counts differ from the progress's, or "" */
	bool must_repeat;		/* a failure that may pass has held a letter back */
	int64_t waited_ms;
	int err;
	char refusal[PROGRESS_GAP_BYTES];
};

struct set_member {
	char key[SET_KEY_BYTES];
	json_int_t bit;
};

static struct set_member make_member(const char *topic_id, int32_t partition, int64_t number)
{
	struct set_member member = { .bit = (json_int_t)1 << number % SET_WORD_BITS };

	(void)snprintf(member.key, sizeof member.key, "%s/%d/%lld", topic_id, partition,
		       (long long)(number / SET_WORD_BITS));
	return member;
}

static bool has_member(const struct number_set *set, struct set_member member)
{
	return json_integer_value(json_object_get(set->words, member.key)) & member.bit;
}

static void add_member(struct number_set *set, struct set_member member)
{
	json_int_t word = json_integer_value(json_object_get(set->words, member.key));

	json_object_set_new(set->words, member.key, json_integer(word | member.bit));
	set->n += !(word & member.bit);
}

static bool is_in_series(const struct progress *base, const struct letter *letter)
{
	return letter->series && strcmp(letter->series, progress_get_letters_series(base)) == 0;
}

static bool was_rolled_back(const struct progress *base, const struct letter *letter)
{
	for (size_t i = 0; i < json_array_size(base->abandoned_commits); i++) {
		json_int_t first, last;

		if (json_unpack(json_array_get(base->abandoned_commits, i), "[II]", &first, &last) != 0)
			continue;
		if (letter->commit >= first && letter->commit <= last)
			return is_in_series(base, letter);
	}
	return false;
}

/* A record whose letter a rollback has undone, or whose table was dropped, may have become a row since. */
static bool is_in_history(const struct progress *base, const struct letter *letter)
{
	return is_in_series(base, letter) && !was_rolled_back(base, letter);
}

static void count_letter(void *ctx, const struct letter *letter)
{
	struct redelivery *r = ctx;

	/* The table has lost the receipt's row, so its letter is to be delivered again. */
	if (letter->is_receipt && was_rolled_back(&r->ch->base, letter))
		return;
	add_member(letter->is_receipt ? &r->receipts : &r->letters,
		   make_member(letter->topic_id, letter->partition, letter->offset));
	if (letter->is_receipt && is_in_history(&r->ch->base, letter))
		add_member(&r->receipt_numbers, make_member("", 0, letter->receipts));
}

/* The letter has no receipt. If it does not tell its origin, it is judged by the counts of all letters. */
static bool may_be_row(const struct redelivery *r, const struct letter *letter)
{
	if (is_in_history(&r->ch->base, letter) && letter->receipts >= r->complete_from)
		return false;
	return r->mismatch[0] != 0;
}

static void try_letter(struct redelivery *r, const struct letter *letter)
{
	struct channel *ch = r->ch;
	int64_t rows = ch->next.rows, began_ms = channel_now_ms(ch);

	/* The row of a record that a restore has undone is undone too, and must not pass for a later one. */
	ch->rows.letter_generation = letter->generation;
	r->err = rows_try_again(ch, letter->partition, &letter->record);
	if (r->err == OK && ch->rows.wait != ROWS_NO_WAIT) {
		(void)status_fail(ch, CONCERN_REDELIVERY, CHANNEL_REGISTRY_UNAVAILABLE);
		r->must_repeat = true;
		r->waited_ms += channel_now_ms(ch) - began_ms;
	}
	if (r->err == OK && ch->next.rows > rows)
		r->err = letters_add_receipt(ch, letter);
	if (r->err == OK && files_are_too_many(ch))
		r->err = delivery_commit(ch);
}

static void deliver_letter(void *ctx, const struct letter *letter)
{
	struct redelivery *r = ctx;
	struct set_member place = make_member(letter->topic_id, letter->partition, letter->offset);

	if (r->err != OK || r->waited_ms > WAITS_MS_MAX || letter->is_receipt || has_member(&r->receipts, place))
		return;
	if (may_be_row(r, letter) && !r->ch->settings->redelivery_allows_duplicates) {
		memcpy(r->refusal, r->mismatch, sizeof r->refusal);
		return;
	}
	/* A record has two letters if it was read again after a rollback of the table. */
	add_member(&r->receipts, place);
	try_letter(r, letter);
}

/* The receipts of a file that cannot be read count as missing. */
static int read_letters(struct redelivery *r, const json_t *urls, void (*on_letter)(void *, const struct letter *))
{
	struct channel *ch = r->ch;

	for (size_t i = 0; i < json_array_size(urls) && r->err == OK; i++) {
		const char *url = json_string_value(json_array_get(urls, i));
		int err = channel_is_stopping(ch) ? E_CLOSED : letters_read_file(ch, url, on_letter, r);

		if (err == E_BAD || err == E_LIMIT)
			(void)snprintf(r->refusal, sizeof r->refusal,
				       "the file %.100s is damaged, or has no dead letters", strrchr(url, '/') + 1);
		else if (err == E_PERM)
			(void)snprintf(r->refusal, sizeof r->refusal,
				       "the file %.100s is archived, or the channel may not read it",
				       strrchr(url, '/') + 1);
		else if (err == E_CLOSED)
			return err;
		else if (err != OK && err != E_NOENT)
			return status_fail_port(ch, CONCERN_REDELIVERY, CHANNEL_STORE_UNAVAILABLE, err);
		status_report_if_due(ch);
	}
	return r->err;
}

static void check_counts(struct redelivery *r)
{
	const struct progress *base = &r->ch->base;

	r->complete_from = base->redelivered;
	while (r->complete_from > 0 && has_member(&r->receipt_numbers, make_member("", 0, r->complete_from - 1)))
		r->complete_from--;
	if (base->abandoned_letters > 0)
		(void)snprintf(r->mismatch, sizeof r->mismatch,
			       "the table was rolled back past %lld dead letters, whose records may already be rows",
			       (long long)base->abandoned_letters);
	else if (r->letters.n > base->dead_letters)
		(void)snprintf(r->mismatch, sizeof r->mismatch,
			       "the bucket has %lld dead letters, but the table's history only %lld. Move those from "
			       "before the table's rollback or creation elsewhere",
			       (long long)r->letters.n, (long long)base->dead_letters);
	else if (r->receipts.n != base->redelivered)
		(void)snprintf(r->mismatch, sizeof r->mismatch,
			       "the bucket has %lld dead letters marked as redelivered, but the table's history %lld. "
			       "The table was rolled back, or dead letters were removed",
			       (long long)r->receipts.n, (long long)base->redelivered);
	/* A receipt that does not tell its commit holds its letter back, although the table may lack the row. */
	if (r->receipts.n > base->redelivered)
		memcpy(r->refusal, r->mismatch, sizeof r->refusal);
}

static int deliver_letters(struct redelivery *r, json_t *urls)
{
	int err = letters_list_files(r->ch, urls);

	if (err != OK)
		return status_fail_port(r->ch, CONCERN_REDELIVERY, CHANNEL_STORE_UNAVAILABLE, err);
	err = read_letters(r, urls, count_letter);
	if (err != OK)
		return err;
	check_counts(r);
	if (mutant(REDELIVERS_TWICE))
		json_object_clear(r->receipts.words);
	err = read_letters(r, urls, deliver_letter);
	if (err != OK || !r->must_repeat)
		return err;
	/* The letters that have become rows do not wait for the others. */
	if (r->ch->due_ms > 0)
		err = delivery_commit(r->ch);
	return err == OK ? E_AGAIN : err;
}

bool redelivery_is_due(const struct channel *ch)
{
	const char *token = ch->settings->redelivery_token;

	return token && strcmp(token, ch->base.redelivery) != 0;
}

int redelivery_run(struct channel *ch)
{
	struct redelivery r = { ch, { json_object(), 0 }, { json_object(), 0 }, { json_object(), 0 }, .err = OK };
	json_t *urls = json_array();
	int err = deliver_letters(&r, urls);

	json_decref(urls);
	json_decref(r.letters.words);
	json_decref(r.receipts.words);
	json_decref(r.receipt_numbers.words);
	if (err != OK)
		return err;
	/* A refusal is committed too. If it was only another process that has added letters, that commit fails. */
	(void)snprintf(ch->next.redelivery, sizeof ch->next.redelivery, "%s", ch->settings->redelivery_token);
	memcpy(ch->next.redelivery_refusal, r.refusal, sizeof r.refusal);
	return delivery_commit(ch);
}
