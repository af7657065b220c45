/* test_doubt.c - damage makes a replica doubtful, and whatever a power loss leaves behind does not (log/doubt.h). */
#include <criterion/criterion.h>

#include "log/doubt.h"
#include "log/journal.h"
#include "part/journal/journal.h"
#include "part/recovery/damage.h"
#include "part/recovery/doubt.h"
#include "part/role.h"
#include "tests/unit/partworld.h"

#define SEGMENT "/d/t-0/00000000000000000000.log"
#define MARKER "/d/t-0/" LOG_DOUBT_FILE
#define JOURNAL "/d/moldau-journal.0"
#define SECTOR LOG_SECTOR_BYTES

struct saved_file {
	uint8_t bytes[16384];
	size_t len;
};

static void save_file(struct world *w, const char *path, struct saved_file *ret)
{
	const struct md_node *file = md_find(w->disk, path);

	cr_assert_leq(file->len, sizeof ret->bytes);
	memset(ret->bytes, 0, sizeof ret->bytes);
	memcpy(ret->bytes, file->p, file->len);
	ret->len = file->len;
}

/* The file has had that size before. */
static uint8_t *restore_file(struct world *w, const char *path, const struct saved_file *saved)
{
	struct md_node *file = md_find(w->disk, path);

	memcpy(file->p, saved->bytes, saved->len);
	file->len = saved->len;
	return file->p;
}

/* It has another generation, so the journal of the last one is replayed. */
static void format_table(struct world *w)
{
	static uint64_t tables;
	struct part_id next = id;

	next.generation += ++tables;
	part_table_free(w->t);
	memset(w->mem, 0, part_table_bytes(&w->lim));
	cr_assert_eq(part_table_format(w->mem, &w->lim, &next, &w->lock.port, NULL, NULL), OK);
	cr_assert_eq(part_table_attach(w->mem, &next, 3, &w->disk->port, &w->lock.port, "/d", NULL, NULL, &w->t), OK);
}

static void make_new_table(struct world *w, bool is_replicated)
{
	const struct part_key key = { .topic_id = topic, .topic = "t", .replicated = is_replicated };

	format_table(w);
	cr_assert_eq(part_slot_open(w->t, &key, &w->slot), OK);
}

static int reboot(struct world *w, bool is_replicated)
{
	make_new_table(w, is_replicated);
	return part_slot_recover(w->t, w->slot, false, 1000);
}

static bool is_doubtful(struct world *w)
{
	return part_get_doubt(w->t, w->slot) == PART_DOUBTFUL;
}

/* ---- segments ---- */

static void put_zeros(struct world *w, uint32_t body)
{
	static uint8_t bytes[2000];
	struct part_batch batch = testbatch_make(&(struct testbatch){ -1, 0, -1, 1, 100, body, false, 0 }, bytes);

	memset(bytes + LOG_HEAD_BYTES, 0, body);
	be32_put(bytes + 17, crc32c(0, bytes + 21, 40 + body));
	cr_assert_eq(part_append(w->t, w->slot, &topic, 0, -1, &w->conf, &batch, 1, 1000, &w->out), OK);
}

/* The second batch begins 3 bytes before a sector's end, and the third has a sector of zeros. */
static const size_t batch_starts[] = { 0, 509, 1270, 2431, 2592 };
enum { BATCHES = 4 };

static void fill_segment(struct world *w, struct saved_file *ret)
{
	up(w);
	put(w, -1, -1, 1, 100, 448);
	put(w, -1, -1, 1, 100, 700);
	put_zeros(w, 1100);
	put(w, -1, -1, 1, 100, 100);
	save_file(w, SEGMENT, ret);
	cr_assert_eq(ret->len, batch_starts[BATCHES]);
}

static bool is_in_header(size_t at)
{
	for (int i = 0; i < BATCHES; i++)
		if (at >= batch_starts[i] && at < batch_starts[i] + LOG_HEAD_BYTES)
			return true;
	return false;
}

Test(doubt, no_flipped_bit_shortens_a_log_unnoticed)
{
	static struct saved_file saved;
	struct world w = { 0 };

	fill_segment(&w, &saved);
	for (size_t bit = 0; bit < saved.len * 8; bit += is_in_header(bit / 8) ? 1 : 23) {
		restore_file(&w, SEGMENT, &saved)[bit / 8] ^= 1 << bit % 8;
		(void)md_unlink(&w.disk->port, MARKER);
		cr_assert_eq(reboot(&w, true), OK, "bit %zu", bit);
		cr_assert_eq(is_doubtful(&w), view(&w).end < BATCHES, "byte %zu, bit %zu: the log ends at %d", bit / 8,
			     bit % 8, (int)view(&w).end);
	}
	down(&w);
}

Test(doubt, a_sector_of_other_bytes_is_damage)
{
	static struct saved_file saved;
	struct world w = { 0 };

	fill_segment(&w, &saved);
	memset(restore_file(&w, SEGMENT, &saved) + SECTOR, 0xa5, SECTOR);
	cr_assert_eq(reboot(&w, true), OK);
	cr_expect_eq(view(&w).end, 1);
	cr_expect(is_doubtful(&w));
	down(&w);
}

/* A sector reaches the device with the batches that it had at some moment. */
static void tear_sectors(uint8_t *bytes, size_t len, size_t synced, unsigned unwritten)
{
	for (size_t at = synced; at < len; at++)
		if (unwritten >> at / SECTOR & 1)
			bytes[at] = 0;
}

Test(doubt, no_torn_write_raises_a_doubt)
{
	static struct saved_file saved;
	struct world w = { 0 };

	fill_segment(&w, &saved);
	for (int synced = 0; synced < BATCHES; synced++) {
		for (unsigned unwritten = 0; unwritten < 1U << 6; unwritten++) {
			for (size_t len = saved.len; len > batch_starts[synced] + 331; len -= 331) {
				tear_sectors(restore_file(&w, SEGMENT, &saved), len, batch_starts[synced], unwritten);
				md_find(w.disk, SEGMENT)->len = len;
				cr_assert_eq(reboot(&w, true), OK);
				cr_assert_geq(view(&w).end, synced);
				cr_assert_not(is_doubtful(&w), "%d, %#x, %zu", synced, unwritten, len);
			}
		}
	}
	down(&w);
}

Test(doubt, a_sector_may_have_a_header_without_its_records)
{
	static struct saved_file saved;
	struct world w = { 0 };
	size_t records = batch_starts[1] + LOG_HEAD_BYTES;

	fill_segment(&w, &saved);
	memset(restore_file(&w, SEGMENT, &saved) + records, 0, SECTOR - records % SECTOR);
	cr_assert_eq(reboot(&w, true), OK);
	cr_expect_eq(view(&w).end, 1);
	cr_expect_not(is_doubtful(&w));
	down(&w);
}

Test(doubt, an_unwritten_sector_may_lack_a_single_bit)
{
	struct world w = { 0 };

	up(&w);
	put(&w, -1, 69, 1, 100, SECTOR + 1 - LOG_HEAD_BYTES);
	uint8_t *last_byte = md_find(w.disk, SEGMENT)->p + SECTOR;

	cr_assert_eq(*last_byte, 8);
	*last_byte = 0;
	cr_assert_eq(reboot(&w, true), OK);
	cr_expect_eq(view(&w).end, 0);
	cr_expect_not(is_doubtful(&w));
	down(&w);
}

static void damage_second_batch(struct world *w)
{
	static struct saved_file saved;

	fill_segment(w, &saved);
	md_find(w->disk, SEGMENT)->p[1000] ^= 1;
}

Test(doubt, it_outlasts_restarts_and_resets_until_the_agent_ends_it)
{
	const struct part_assignment follower = { .role = { .kind = PART_FOLLOWER, .leader_epoch = 6 } };
	struct world w = { 0 };

	damage_second_batch(&w);
	cr_assert_eq(reboot(&w, true), OK);
	cr_assert_eq(part_checkpoint(w.t, false), OK);
	cr_assert_eq(reboot(&w, true), OK);
	cr_assert(is_doubtful(&w), "after a second power loss");

	cr_assert_eq(part_assign_role(w.t, w.slot, &follower, 0), OK);
	cr_assert_eq(part_follow_truncate(w.t, w.slot, 6, 10, true), OK);
	cr_assert_eq(part_slot_recover(w.t, w.slot, false, 1000), OK);
	cr_assert(is_doubtful(&w), "after its log was emptied");

	part_end_doubt(w.t, w.slot);
	cr_assert_eq(part_checkpoint(w.t, false), OK);
	cr_expect_eq(part_get_doubt(w.t, w.slot), PART_NO_DOUBT);
	cr_assert_eq(reboot(&w, true), OK);
	cr_expect_not(is_doubtful(&w));
	down(&w);
}

Test(doubt, nothing_is_truncated_until_the_doubt_is_recorded)
{
	struct world w = { 0 };
	int err = E_NOSPC;

	/* Each call that changes the disk fails in turn. */
	for (uint64_t call = 1; err != OK; call++) {
		damage_second_batch(&w);
		w.disk->fail_in = call;
		w.disk->fail_err = E_NOSPC;
		w.disk->fail_stays = true;
		err = reboot(&w, true);
		if (md_find(w.disk, SEGMENT)->len < batch_starts[BATCHES])
			cr_assert_not_null(md_find(w.disk, MARKER), "call %d", (int)call);
		w.disk->fail_in = 0;
		cr_assert_eq(reboot(&w, true), OK);
		cr_assert(is_doubtful(&w), "call %d", (int)call);
		down(&w);
	}
}

static int append_in_last_epoch(struct world *w)
{
	uint8_t bytes[200];
	struct part_batch batch = testbatch_make(&(struct testbatch){ -1, -1, -1, 1, 1, 10, false, 0 }, bytes);
	struct part_appended done;

	return part_append(w->t, w->slot, &topic, 0, view(w).leader_epoch, &w->conf, &batch, 1, 1000, &done);
}

Test(doubt, a_sole_replica_waits_for_its_role_also_after_another_power_loss)
{
	struct world w = { 0 };

	damage_second_batch(&w);
	for (int start = 0; start < 2; start++) {
		cr_assert_eq(reboot(&w, false), OK);
		cr_assert(is_doubtful(&w), "start %d", start);
		cr_assert_eq(view(&w).end, 1);
		cr_assert_eq(append_in_last_epoch(&w), E_FENCED, "start %d", start);
	}
	part_end_doubt(w.t, w.slot);
	cr_assert_eq(append_in_last_epoch(&w), E_FENCED);
	cr_assert_eq(part_become_leader(w.t, w.slot, 6), OK);
	cr_expect_eq(append_in_last_epoch(&w), OK);
	down(&w);
}

/* ---- the journal ---- */

enum { FINISHED_ROUNDS = 3 };

static int try_to_open_journal(struct world *w, bool has_sectors, bool is_clean_start, uint32_t *ret_doubtful)
{
	static uint64_t seed;
	const struct part_journal_conf conf = { 1 << 20, 1 << 14, ++seed, has_sectors, is_clean_start };
	struct part_journal_opened opened = { 0 };
	int err = part_journal_open(w->t, &conf, &opened);

	*ret_doubtful = opened.doubtful;
	return err;
}

/* Returns the number of replicas that it has made doubtful. */
static uint32_t open_journal(struct world *w, bool has_sectors)
{
	uint32_t doubtful;

	cr_assert_eq(try_to_open_journal(w, has_sectors, false, &doubtful), OK);
	return doubtful;
}

static void write_round(struct world *w, uint32_t body)
{
	int file;
	int err;

	put(w, -1, -1, 1, 100, body);
	cr_assert_eq(part_journal_add(w->t, w->slot, 1 << 14), OK);
	cr_assert(part_journal_write(w->t, &file, &err) && err == OK);
}

static void finish_round(struct world *w, uint32_t body)
{
	write_round(w, body);
	cr_assert_eq(part_journal_finish(w->t, OK, NULL, NULL), OK);
}

/* The first file has the records of an earlier use behind those of FINISHED_ROUNDS. Returns where these end. */
static uint32_t fill_journal(struct world *w, bool has_sectors)
{
	struct log_journal journal;

	up(w);
	open_journal(w, has_sectors);
	for (int turn = 0; turn < LOG_JOURNAL_FILES; turn++) {
		finish_round(w, 7000);
		sync_all(w);
		part_journal_recycle(w->t, true);
	}
	for (int i = 0; i < FINISHED_ROUNDS; i++)
		finish_round(w, 1100);
	cr_assert_eq(log_journal_read(&w->disk->port, "/d", &journal), OK);
	cr_assert_eq(journal.n, FINISHED_ROUNDS);

	const struct log_journal_entry *last = &journal.v[journal.n - 1];
	uint32_t bytes = sizeof last->record + last->record.name_bytes + last->record.data_bytes;
	uint32_t end = log_journal_position(last->version, last->at + bytes);

	mem_free(journal.v);
	return end;
}

/* Without its entries. */
static struct log_journal read_journal(struct world *w)
{
	struct log_journal journal;

	cr_assert_eq(log_journal_read(&w->disk->port, "/d", &journal), OK);
	mem_free(journal.v);
	journal.v = NULL;
	return journal;
}

Test(doubt, torn_and_reordered_rounds_are_no_damage)
{
	static struct saved_file versions[3];	/* before two overlapping rounds, and after each */
	uint32_t torn = 0, reordered = 0;
	struct world w = { 0 };
	uint32_t first = fill_journal(&w, true) / SECTOR;

	save_file(&w, JOURNAL, &versions[0]);
	for (int i = 1; i < 3; i++) {
		write_round(&w, 600);
		save_file(&w, JOURNAL, &versions[i]);
	}
	for (unsigned choice = 0; choice < 3 * 3 * 3 * 3 * 3 * 3; choice++) {
		uint8_t *bytes = restore_file(&w, JOURNAL, &versions[2]);

		for (unsigned sector = first, rest = choice; sector < first + 6; sector++, rest /= 3)
			memcpy(bytes + sector * SECTOR, versions[rest % 3].bytes + sector * SECTOR, SECTOR);
		struct log_journal journal = read_journal(&w);

		cr_assert_not(log_journal_is_damaged(&journal), "choice %u", choice);
		cr_assert_geq(journal.n, FINISHED_ROUNDS, "choice %u", choice);
		torn += journal.files[0].is_torn;
		reordered += journal.files[0].is_reordered;
	}
	cr_expect(torn > 0 && reordered > 0, "%u torn, %u reordered", torn, reordered);
	down(&w);
}

static void expect_damage_from_flips(struct world *w, size_t from, size_t to)
{
	static struct saved_file saved;

	save_file(w, JOURNAL, &saved);
	for (size_t at = from; at < to; at++) {
		restore_file(w, JOURNAL, &saved)[at] ^= 1 << at % 8;
		cr_assert(read_journal(w).files[0].is_damaged, "byte %zu", at);
	}
	restore_file(w, JOURNAL, &saved);
	cr_assert_not(read_journal(w).files[0].is_damaged);
}

Test(doubt, every_flipped_bit_in_a_journal_is_damage)
{
	struct world w = { 0 };
	uint32_t end = fill_journal(&w, true);

	expect_damage_from_flips(&w, 0, 32);
	expect_damage_from_flips(&w, LOG_JOURNAL_RECORDS_AT, (end + SECTOR - 1) / SECTOR * SECTOR);
	down(&w);
}

Test(doubt, version_1_shows_a_flipped_bit_in_a_batch_but_takes_other_bytes_for_a_torn_round)
{
	struct world w = { 0 };
	uint32_t end = fill_journal(&w, false);

	expect_damage_from_flips(&w, end - 1100, end);
	memset(md_find(w.disk, JOURNAL)->p + end / SECTOR * SECTOR - SECTOR, 0xa5, SECTOR);
	cr_expect_eq(read_journal(&w).n, FINISHED_ROUNDS - 1);
	cr_expect_not(read_journal(&w).files[0].is_damaged);
	down(&w);
}

Test(doubt, later_rounds_show_that_a_synced_sector_is_lost)
{
	struct world w = { 0 };

	fill_journal(&w, true);
	memset(md_find(w.disk, JOURNAL)->p + LOG_JOURNAL_RECORDS_AT + SECTOR, 0, SECTOR);
	cr_expect(read_journal(&w).files[0].is_damaged);
	down(&w);
}

Test(doubt, a_missing_journal_makes_every_replica_doubtful_unless_the_stop_was_clean)
{
	struct world w = { 0 };
	uint32_t doubtful;

	fill_journal(&w, true);
	cr_assert_eq(md_mkdir(&w.disk->port, "/d/u-1.AAAAAAAAAAAAAAAAAAAAAA" LOG_STRAY), OK);
	cr_assert_eq(md_mkdir(&w.disk->port, "/d/lost+found"), OK);
	cr_assert_eq(md_unlink(&w.disk->port, JOURNAL), OK);
	make_new_table(&w, true);
	cr_assert_eq(try_to_open_journal(&w, true, true, &doubtful), OK);
	cr_expect_eq(doubtful, 0);

	cr_assert_eq(md_unlink(&w.disk->port, JOURNAL), OK);
	make_new_table(&w, true);
	w.disk->full = true;
	cr_assert_eq(try_to_open_journal(&w, true, false, &doubtful), E_NOSPC);
	w.disk->full = false;
	cr_assert_eq(open_journal(&w, true), 2);
	cr_assert_eq(reboot(&w, true), OK);
	cr_expect(is_doubtful(&w));
	down(&w);
}

Test(doubt, only_a_replica_of_the_first_release_may_lack_both_journal_files)
{
	struct world w = { 0 };

	fill_journal(&w, true);
	cr_assert_eq(md_mkdir(&w.disk->port, "/d/old-0"), OK);
	cr_assert_eq(md_unlink(&w.disk->port, JOURNAL), OK);
	cr_assert_eq(md_unlink(&w.disk->port, "/d/moldau-journal.1"), OK);
	make_new_table(&w, false);
	cr_expect_eq(open_journal(&w, true), 1);
	cr_expect_not_null(md_find(w.disk, MARKER));
	cr_expect_null(md_find(w.disk, "/d/old-0/" LOG_DOUBT_FILE));
	down(&w);
}

Test(doubt, a_tool_that_empties_a_damaged_journal_records_the_doubt)
{
	struct world w = { 0 };
	uint32_t end = fill_journal(&w, true);

	md_find(w.disk, JOURNAL)->p[end - 1] ^= 1;
	cr_assert_eq(log_journal_flush(&w.disk->port, "/d"), OK);
	cr_expect_eq(read_journal(&w).n, 0);
	cr_expect_not_null(md_find(w.disk, MARKER));
	down(&w);
}

Test(doubt, after_a_kill_a_damaged_file_stays_until_the_segments_are_synced)
{
	struct world w = { 0 };

	fill_journal(&w, true);
	md_find(w.disk, JOURNAL)->p[LOG_JOURNAL_RECORDS_AT] ^= 1;
	part_table_free(w.t);
	attach(&w);
	cr_assert_eq(open_journal(&w, true), 0);
	cr_assert(read_journal(&w).files[0].is_damaged);
	cr_assert(part_journal_waits_for(w.t, w.slot));
	sync_all(&w);
	part_journal_recycle(w.t, false);
	cr_expect_not(read_journal(&w).files[0].is_damaged);
	down(&w);
}

Test(doubt, the_files_change_their_version_one_at_a_time_and_keep_it)
{
	struct world w = { 0 };

	fill_journal(&w, false);
	cr_assert_eq(read_journal(&w).files[1].version, LOG_JOURNAL_PLAIN);
	for (int tick = 0; tick < 2; tick++) {
		part_journal_use_sectors(w.t);
		finish_round(&w, 100);
		sync_all(&w);
		part_journal_recycle(w.t, false);
	}
	part_table_free(w.t);
	attach(&w);
	open_journal(&w, false);

	struct log_journal journal = read_journal(&w);

	cr_expect_not(log_journal_is_damaged(&journal));
	for (int which = 0; which < LOG_JOURNAL_FILES; which++)
		cr_expect_eq(journal.files[which].version, LOG_JOURNAL_SECTORS, "file %d", which);
	down(&w);
}

/* ---- the replica's other files ---- */

#define TRUNCATIONS "/d/t-0/truncation-checkpoint"

static int reboot_with_journal(struct world *w)
{
	bool is_clean;

	make_new_table(w, true);
	cr_assert_eq(part_checkpoint_load(w->t, &is_clean), OK);
	cr_assert_eq(open_journal(w, true), 0);
	return part_slot_recover(w->t, w->slot, false, 1000);
}

static void remove_directory(struct world *w)
{
	cr_assert_eq(md_rename(&w->disk->port, "/d/t-0", "/d/elsewhere"), OK);
}

static void corrupt_topic_id(struct world *w)
{
	uint8_t *letter = md_find(w->disk, "/d/t-0/partition.metadata")->p + strlen("version: 0\ntopic_id: ");

	*letter = *letter == 'B' ? 'C' : 'B';
}

/* With such a file, a directory whose records were only in the journal looks like one that was being created. */
static void garble_topic_id(struct world *w)
{
	md_find(w->disk, "/d/t-0/partition.metadata")->p[0] ^= 1;
	md_find(w->disk, SEGMENT)->len = 0;
}

enum evidence { ONLY_JOURNAL, EMPTY_LOG_IN_CHECKPOINT, RECORDS_IN_CHECKPOINT };

static void write_records(struct world *w, enum evidence evidence)
{
	up(w);
	open_journal(w, true);
	if (evidence == RECORDS_IN_CHECKPOINT)
		put(w, -1, -1, 1, 100, 100);
	sync_all(w);
	if (evidence != ONLY_JOURNAL)
		cr_assert_eq(part_checkpoint(w->t, false), OK);
	if (evidence == EMPTY_LOG_IN_CHECKPOINT)
		put(w, -1, -1, 1, 100, 100);
	else
		finish_round(w, 100);
}

Test(doubt, a_lost_directory_does_not_pass_for_an_empty_log)
{
	static const struct {
		enum evidence evidence;
		void (*damage)(struct world *w);
		int err;
	} rows[] = {
		{ ONLY_JOURNAL, remove_directory, OK },
		{ ONLY_JOURNAL, corrupt_topic_id, OK },
		{ ONLY_JOURNAL, garble_topic_id, OK },
		{ EMPTY_LOG_IN_CHECKPOINT, remove_directory, OK },
		{ EMPTY_LOG_IN_CHECKPOINT, corrupt_topic_id, OK },
		{ RECORDS_IN_CHECKPOINT, remove_directory, E_IO },
		{ RECORDS_IN_CHECKPOINT, corrupt_topic_id, E_IO },
	};

	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct world w = { 0 };

		write_records(&w, rows[i].evidence);
		rows[i].damage(&w);
		for (int start = 0; start < 2; start++) {
			cr_assert_eq(reboot_with_journal(&w), rows[i].err, "row %zu, start %d", i, start);
			if (rows[i].err)
				cr_assert_eq(part_damage_state(w.t, w.slot), PART_DAMAGE_FOUND, "row %zu", i);
			else
				cr_assert(is_doubtful(&w), "row %zu, start %d", i, start);
		}
		down(&w);
	}
}

Test(doubt, a_replica_that_a_reassignment_brings_back_has_lost_nothing)
{
	const struct part_key key = { .topic_id = topic, .topic = "t", .replicated = true, .is_added = true };
	struct world w = { 0 };

	write_records(&w, ONLY_JOURNAL);
	remove_directory(&w);
	format_table(&w);
	open_journal(&w, true);
	cr_assert_eq(part_slot_open(w.t, &key, &w.slot), OK);
	cr_assert_eq(part_slot_recover(w.t, w.slot, false, 1000), OK);
	cr_expect_not(is_doubtful(&w));
	down(&w);
}

static int delete_replica(struct world *w)
{
	int err;

	part_slot_delete(w->t, w->slot);
	while ((err = part_slot_reap(w->t, w->slot)) == E_AGAIN)
		continue;
	return err;
}

/* After a reassignment that another one has superseded, the metadata does not say that the replica is new. */
Test(doubt, a_deletion_that_a_crash_ends_anywhere_is_not_damage_when_the_replica_returns)
{
	for (uint64_t crash_at = 1, is_deleted = false; !is_deleted; crash_at++) {
		struct world w = { 0 };

		write_records(&w, RECORDS_IN_CHECKPOINT);
		w.disk->fail_in = crash_at;
		w.disk->fail_err = E_IO;
		w.disk->fail_stays = true;
		is_deleted = delete_replica(&w) == OK;
		w.disk->fail_in = 0;
		bool has_directory = md_find(w.disk, "/d/t-0") != NULL;

		cr_assert_eq(reboot_with_journal(&w), OK, "call %d", (int)crash_at);
		cr_assert_eq(part_damage_state(w.t, w.slot), PART_INTACT, "call %d", (int)crash_at);
		cr_assert_eq(view(&w).end, has_directory ? 2 : 0, "call %d", (int)crash_at);
		down(&w);
	}
}

Test(doubt, a_replica_is_deleted_although_the_disk_is_too_full_for_a_checkpoint)
{
	struct world w = { 0 };

	write_records(&w, RECORDS_IN_CHECKPOINT);
	w.disk->full = true;
	cr_assert_eq(delete_replica(&w), OK);
	cr_expect_null(md_find(w.disk, "/d/t-0"));
	down(&w);
}

Test(doubt, a_log_that_has_lost_only_its_topic_id_is_intact)
{
	struct world w = { 0 };

	write_records(&w, RECORDS_IN_CHECKPOINT);
	cr_assert_eq(md_unlink(&w.disk->port, "/d/t-0/partition.metadata"), OK);
	cr_assert_eq(reboot_with_journal(&w), OK);
	cr_expect_eq(view(&w).end, 2);
	cr_expect_not(is_doubtful(&w));
	down(&w);
}

Test(doubt, no_flipped_bit_changes_a_truncation)
{
	static struct saved_file saved;
	const struct log_cut written[] = { { 2, 50 }, { 13, 1047 } };
	struct log_cut found[LOG_CUTS_MAX];
	struct world w = { 0 };
	uint32_t n;

	up(&w);
	cr_assert_eq(log_cuts_write(&w.disk->port, "/d/t-0", written, 2), OK);
	save_file(&w, TRUNCATIONS, &saved);
	for (size_t bit = 0; bit < saved.len * 8; bit++) {
		restore_file(&w, TRUNCATIONS, &saved)[bit / 8] ^= 1 << bit % 8;
		cr_assert_eq(log_cuts_read(&w.disk->port, "/d/t-0", found, &n), E_BAD, "bit %zu", bit);
	}
	restore_file(&w, TRUNCATIONS, &saved);
	cr_assert_eq(log_cuts_read(&w.disk->port, "/d/t-0", found, &n), OK);
	cr_assert_eq(n, 2);
	cr_expect_arr_eq(found, written, sizeof written);
	down(&w);
}

Test(doubt, truncations_without_a_checksum_are_read)
{
	static const struct saved_file saved = { "0\n1\n2 50\n", 9 };
	struct log_cut found[LOG_CUTS_MAX] = { { 1, 1 } };
	struct world w = { 0 };
	uint32_t n = 1;

	up(&w);
	cr_assert_eq(log_cuts_write(&w.disk->port, "/d/t-0", found, n), OK);
	restore_file(&w, TRUNCATIONS, &saved);
	cr_assert_eq(log_cuts_read(&w.disk->port, "/d/t-0", found, &n), OK);
	cr_expect(n == 1 && found[0].generation == 2 && found[0].end == 50);
	down(&w);
}
