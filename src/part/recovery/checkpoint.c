/* checkpoint.c - what the storage process writes so that a start has little to read: snapshots of producers, and the
 * checkpoint of the log directory. */
#include "part/recovery/checkpoint.h"

#include "base/assert.h"
#include "base/mem.h"
#include "log/txn_sum.h"
#include "part/recovery/doubt.h"
#include "part/table.h"

#define SNAPSHOT_BYTES (64u << 20)	/* of log between two producer snapshots */
#define MORE_PRODUCERS 1024u		/* than there were before the lock was taken */
#define PURGE_SAVES_MAX 32u		/* by one checkpoint */
#define EPOCH_FLUSHES 64U		/* by one checkpoint, */
#define EPOCH_FLUSH_SHARE 8U		/* and this fraction of the slots besides */
#define SNAPSHOTS_MAX 8u		/* written by one checkpoint: each waits for the disk some times */
#define DEFERRED_SYNCS_MAX 64U		/* each holds a descriptor; further aborted indexes are synced at once */
#define EPOCHS_SYNCING 2U		/* of epochs_synced */

enum entry_fate { ENTRY_NO_SLOT, ENTRY_DELETED, ENTRY_KEPT };	/* of an entry of the last checkpoint */

struct unsynced_snapshot {
	uint32_t slot;
	bool cancelled;
	int side_err, err;		/* of writing its side files, and it */
	uint64_t end, generation;
	uint32_t first_sync, own_sync, end_sync;	/* those of its side files come first */
};

struct part_unsynced {
	struct log_syncs syncs;
	struct unsynced_snapshot snapshots[SNAPSHOTS_MAX];
	uint32_t snapshots_n;
	struct log_ckpt ckpt;
	uint32_t ckpt_sync;		/* the first of its syncs, which are the last ones */
	int err;			/* of writing it; E_AGAIN: cancelled */
};

/* Copies the producers under the lock; *ret_pub: the state that they belong to. */
static int copy_producers(struct part_table *t, uint32_t slot, struct part_record *r,
			  struct part_set *ret, struct part_pub *ret_pub)
{
	struct lock_held *held;
	struct part_producer *p;
	uint64_t wake = 0, c;

	part_set_room(ret, r->producers_n + MORE_PRODUCERS);	/* others wait for the lock, not for memory */
	int err = part_hold(t, slot, r, &held, ret_pub, &wake);

	if (err) {
		part_tell(t, slot, wake);
		return err;
	}
	c = atomic_load(&r->commit);
	ret->n += part_forgotten_as_producer(&r->forgotten, &ret->v[0]);
	for (struct part_walk w = part_walk(t, r); (p = part_walk_next(t, &w)) && !err;) {
		struct part_producer_version *v = part_version(p, c);

		if (v && ret->n == ret->cap)
			err = E_AGAIN;
		else if (v)
			ret->v[ret->n++] = (struct part_pending){ p->id, NIL, *v };
	}
	/* Entries of markers that were never committed must not get in front of the snapshot. L4 */
	struct log_replica lr = part_files(t, slot, r);

	if (!err)			/* recovery does not look for epochs in front of a snapshot */
		err = part_flush_epochs(t, slot, r, ret_pub, 0);
	if (!err)
		err = log_txn_cut(&lr, ret_pub->w[W_SEG], (uint32_t)ret_pub->w[W_ABORTED]);
	if (!err && atomic_load(&r->syncing_aborted) && !mutant(ABORTED_UNTOLD))	/* L8 */
		err = part_aborted_again(t, &lr, ret_pub->w[W_SNAPSHOT]);
	part_unlock(t, r, held, &wake);
	part_tell(t, slot, wake);
	return err;
}

/* Gives the snapshot that was written for `end` its name. E_FENCED: it is one of a log that was cut since. */
static int name_snapshot(struct part_table *t, uint32_t slot, struct part_record *r, const char *folder, uint64_t end,
			 uint64_t generation)
{
	struct lock_held *held;
	struct part_pub pub;
	uint64_t wake = 0;
	int err = part_hold(t, slot, r, &held, &pub, &wake);

	if (err) {
		part_tell(t, slot, wake);
		return err;
	}
	err = E_FENCED;
	if (pub.w[W_GENERATION] == generation || mutant(SNAPSHOT_OUTLIVES_CUT)) {
		err = part_snapshot_name(t, folder, (int64_t)end);
		CRASH_POINT(snapshot_named);
		if (!err) {
			pub.w[W_SNAPSHOT] = end;
			part_commit(r, &pub);
		}
	}
	part_unlock(t, r, held, &wake);
	part_tell(t, slot, wake);
	return err;
}

/* 0 if there is none. */
static uint64_t find_committed_snapshot(const struct buf *names, uint64_t high_watermark)
{
	uint64_t newest = 0, x;

	for (size_t at = 0; at < names->len; at += strlen((char *)names->p + at) + 1)
		if (log_name_is((char *)names->p + at, ".producers", &x) && x <= high_watermark && x > newest)
			newest = x;
	return newest;
}

/* A truncation removes the snapshots above the high watermark, and the batches below the one that is left may be in
 * the store only, or compacted. So only a committed snapshot replaces older ones. */
static void drop_old_snapshots(struct part_table *t, const char *folder, uint64_t high_watermark, uint64_t before)
{
	struct log_path p;
	struct buf b;
	uint64_t x;

	if (log_list(t->disk, folder, &b))
		return;
	uint64_t committed = find_committed_snapshot(&b, high_watermark);

	for (size_t at = 0; at < b.len; at += strlen((char *)b.p + at) + 1)
		if ((log_name_is((char *)b.p + at, ".producers", &x) && x < committed && x != before) ||
		    log_name_is((char *)b.p + at, ".producers.tmp", &x)) {	/* its writer was killed */
			log_path_init(&p, folder);
			log_path_add(&p, "/");
			log_path_add(&p, (char *)b.p + at);
			(void)t->disk->calls->unlink(t->disk, p.s);
		}
	buf_release(&b);
}

/* E_NOENT: the segment has no such file. */
static int sync_segment_file(struct part_table *t, const char *folder, uint64_t base, const char *suffix,
			     struct log_syncs *later)
{
	struct log_path p;
	int file;

	log_path_init(&p, folder);
	log_path_segment(&p, base, suffix);
	int err = t->disk->calls->open(t->disk, p.s, 0, &file);

	return err ? err : log_sync_and_close(t->disk, later && later->n < DEFERRED_SYNCS_MAX ? later : NULL, file);
}

/* The checksum must cover what the snapshot at `end` keeps a recovery from replaying. */
static int sync_aborted_sum(struct part_table *t, const char *folder, uint64_t base, uint64_t end,
			    struct log_syncs *later)
{
	int err = log_txn_sum_extend(t->disk, folder, base, (int64_t)end);

	if (!err)
		err = sync_segment_file(t, folder, base, LOG_TXN_SUM_SUFFIX, later);
	return err == E_NOENT ? OK : err;
}

/* Recovery replays from the snapshot on, so that aborted transactions in front of it must be on the
 * platter in their index: those since the last snapshot. L4 */
static int sync_aborted(struct part_table *t, uint32_t slot, struct part_record *r, const char *folder,
			const struct part_pub *pub, struct log_syncs *later)
{
	struct log_replica lr = part_files(t, slot, r);
	const uint64_t *v;
	uint32_t n;
	bool any = false;
	int err = log_segments(&lr, &v, &n);

	for (uint32_t i = 0; i < n && !err && !mutant(ABORTED_NOT_SYNCED); i++) {
		if (i + 1 < n && v[i + 1] <= pub->w[W_SNAPSHOT])
			continue;
		err = sync_segment_file(t, folder, v[i], log_suffix[LOG_TXN], later);
		if (err == E_NOENT) {
			err = OK;
			continue;
		}
		if (!err)
			err = sync_aborted_sum(t, folder, v[i], pub->w[W_END], later);
		any = true;
	}
	return err || !any ? err : log_sync_directory(t->disk, later, folder);
}

/* The same of leader epochs that began in front of the snapshot: without this a power loss may leave an empty file, and
 * then every batch is read again for them. */
static int sync_epochs(struct part_table *t, struct part_record *r, const char *folder, struct log_syncs *later)
{
	struct log_path p;
	int file, err;

	if (atomic_load(&r->epochs_synced) == 1)
		return OK;
	atomic_store(&r->epochs_synced, EPOCHS_SYNCING);
	log_path_init(&p, folder);
	log_path_add(&p, "/leader-epoch-checkpoint");
	err = t->disk->calls->open(t->disk, p.s, 0, &file);
	if (err) {
		atomic_store(&r->epochs_synced, 0);
		return err == E_NOENT ? OK : err;
	}
	err = log_sync_and_close(t->disk, later, file);
	return err ? err : log_sync_directory(t->disk, later, folder);
}

/* Since the last snapshot so much was appended that it would take time to read it again. */
static bool snapshot_due(struct part_table *t, uint32_t slot, struct part_record *r, const struct part_pub *pub)
{
	struct log_replica lr = part_files(t, slot, r);
	uint64_t seg = pub->w[W_SEG], before = pub->w[W_SNAPSHOT];
	struct log_index_entry e;

	if (before < seg)		/* closed segments behind a snapshot are taken as they are */
		return true;
	if (pub->w[W_POS] < SNAPSHOT_BYTES)
		return false;
	log_index_find(&lr, seg, (uint32_t)(pub->w[W_INDEX] >> 32), (uint32_t)(before - seg), &e);
	return pub->w[W_POS] - e.pos >= SNAPSHOT_BYTES;
}

/* What recovery takes from other files instead of from the batches in front of a snapshot. */
static int sync_side_files(struct part_table *t, uint32_t slot, struct part_record *r, const char *folder,
			   const struct part_pub *pub, struct log_syncs *later)
{
	atomic_store(&r->syncing_aborted, 1);
	int err = sync_epochs(t, r, folder, later);

	return err ? err : sync_aborted(t, slot, r, folder, pub, later);
}

static int finish_side_files(struct part_table *t, uint32_t slot, struct part_record *r, int err)
{
	uint32_t syncing = EPOCHS_SYNCING;
	uint64_t wake = 0;

	CRASH_POINT(snapshot_synced);	/* killed here, nobody is told how it ended */
	if (!err) {
		atomic_compare_exchange_strong(&r->epochs_synced, &syncing, 1);	/* unless written again meanwhile */
		atomic_store(&r->syncing_aborted, 0);
	}
	if (err == E_IO) {	/* the next sync would succeed, and nothing be on the platter */
		part_offline(t, slot, &wake);
		part_tell(t, slot, wake);
	}
	return err;
}

static int finish_snapshot(struct part_record *r, uint64_t end, uint64_t generation, int err)
{
	CRASH_POINT(snapshot_written);
	if (!err) {
		atomic_store(&r->snapshot_generation, generation);
		atomic_store(&r->snapshot_end, end);
	}
	return err;
}

static void defer_snapshot(struct part_table *t, uint32_t slot, const char *folder, const struct part_pub *pub,
			   const struct part_set *s, struct part_unsynced *u)
{
	must(u->snapshots_n < SNAPSHOTS_MAX);
	struct unsynced_snapshot *snapshot = &u->snapshots[u->snapshots_n++];

	*snapshot = (struct unsynced_snapshot){ .slot = slot, .end = pub->w[W_END], .generation = pub->w[W_GENERATION],
						.first_sync = u->syncs.n };
	snapshot->side_err = sync_side_files(t, slot, part_record(t, slot), folder, pub, &u->syncs);
	snapshot->own_sync = u->syncs.n;
	if (!snapshot->side_err)
		snapshot->err = part_snapshot_put(t, folder, (int64_t)pub->w[W_END], s, &u->syncs);
	snapshot->end_sync = u->syncs.n;
}

/* due: there is much to read again; else one without producers is not worth a stop's time. */
static int write_snapshot(struct part_table *t, uint32_t slot, const char *folder, bool due,
			  struct part_unsynced *deferred)
{
	struct part_record *r = part_record(t, slot);
	struct part_set s = { .n = 0 };
	struct part_pub pub;
	int err;

	atomic_store(&r->snapshot_end, 0);
	err = copy_producers(t, slot, r, &s, &pub);
	/* Otherwise the checksum file would vouch for a damaged entry. */
	if (!err && part_check_active_aborted(t, r, folder, &pub) == E_DAMAGED)
		err = E_AGAIN;
	if (!err && deferred) {
		defer_snapshot(t, slot, folder, &pub, &s, deferred);
	} else if (!err && (s.n > 0 || due)) {
		err = finish_side_files(t, slot, r, sync_side_files(t, slot, r, folder, &pub, NULL));
		if (!err)
			err = part_snapshot_put(t, folder, (int64_t)pub.w[W_END], &s, NULL);
		err = finish_snapshot(r, pub.w[W_END], pub.w[W_GENERATION], err);
	}
	part_set_release(&s);
	return err;
}

/* Where many are due the next checkpoint goes on behind the last one that was written. */
static bool has_turn(struct part_table *t, uint32_t slot)
{
	if (slot < t->snapshots_from || t->snapshots == SNAPSHOTS_MAX)
		return false;
	if (++t->snapshots == SNAPSHOTS_MAX)
		t->snapshots_next = slot + 1;
	return true;
}

bool part_checkpoint_is_behind(struct part_table *t)
{
	return t->epoch_flushes > EPOCH_FLUSHES + part_slots_end(t) / EPOCH_FLUSH_SHARE;
}

/* After a failover thousands are due at once, and each creates two files while its partition is locked. */
static bool may_flush_epochs(struct part_table *t)
{
	t->epoch_flushes++;
	return !part_checkpoint_is_behind(t);
}

/* Keeps leader-epoch-checkpoint current, so that recovery has little to find in the batches. */
static int flush_epochs(struct part_table *t, uint32_t slot, struct part_record *r)
{
	struct lock_held *held;
	struct part_pub pub;
	uint64_t wake = 0;
	int err = part_hold(t, slot, r, &held, &pub, &wake);

	if (!err) {
		err = part_flush_epochs(t, slot, r, &pub, 0);
		part_unlock(t, r, held, &wake);
	}
	part_tell(t, slot, wake);
	return err;
}

/* A snapshot lies at or below what is synced, or recovery would know producers of lost batches. WHY it is written at
 * one checkpoint and may get its name at a later one: while others append, something is always not synced. */
static int name_if_synced(struct part_table *t, uint32_t slot, struct part_record *r)
{
	uint64_t c, end = atomic_load(&r->snapshot_end);
	struct log_path folder;
	struct part_pub pub;

	if (end == 0 || (end > atomic_load(&r->synced) && !mutant(SNAPSHOT_EARLY)))
		return OK;
	part_peek(r, &pub, &c);
	log_path_folder(&folder, t->log_dir, part_name(t, slot), atomic_load(&r->partition));
	int err = name_snapshot(t, slot, r, folder.s, end, atomic_load(&r->snapshot_generation));

	if (!err)
		drop_old_snapshots(t, folder.s, atomic_load(&r->high_watermark), pub.w[W_SNAPSHOT]);
	if (err != E_AGAIN)
		atomic_store(&r->snapshot_end, 0);
	return err;
}

/* Busy, deleted, or cut meanwhile (a recovery takes unnamed files away): next time. */
static int ignore_transient(int err)
{
	return err == E_AGAIN || err == E_NOENT || err == E_FENCED ? OK : err;
}

static int snapshot(struct part_table *t, uint32_t slot, struct part_record *r, bool now,
		    struct part_unsynced *deferred)
{
	struct log_path folder;
	struct part_pub pub;
	uint64_t c, before;
	int err = OK;

	part_peek(r, &pub, &c);
	before = pub.w[W_SNAPSHOT];
	if (before >= pub.w[W_END] && atomic_load(&r->snapshot_end) == 0 &&
	    (uint32_t)pub.w[W_EPOCH] == atomic_load(&r->epochs_written))
		return OK;
	log_path_folder(&folder, t->log_dir, part_name(t, slot), atomic_load(&r->partition));
	if ((uint32_t)pub.w[W_EPOCH] != atomic_load(&r->epochs_written) && (now || may_flush_epochs(t)))
		err = flush_epochs(t, slot, r);
	if (!err && before < pub.w[W_END] && (now || atomic_load(&r->snapshot_end) == 0)) {
		bool due = snapshot_due(t, slot, r, &pub);

		if (now || (due && has_turn(t, slot)))
			err = write_snapshot(t, slot, folder.s, due, deferred);
	}
	return ignore_transient(err ? err : name_if_synced(t, slot, r));
}

static bool has_unsynced_snapshot(const struct part_table *t, uint32_t slot)
{
	for (uint32_t i = 0; t->unsynced && i < t->unsynced->snapshots_n; i++)
		if (t->unsynced->snapshots[i].slot == slot)
			return true;
	return false;
}

int part_snapshot_now(struct part_table *t, uint32_t slot)
{
	if (has_unsynced_snapshot(t, slot))
		return OK;
	t->snapshots = t->snapshots_from = t->epoch_flushes = 0;	/* the next checkpoint sets its own budget */
	return snapshot(t, slot, part_record(t, slot), false, NULL);
}

/* False: not yet, so recovery has to find it in the batches. PURGE-1 */
static bool save_purge_offset(struct part_table *t, uint32_t slot, struct part_record *r, bool now)
{
	return !part_purge_is_unsaved(r) ||
	       ((now || t->purge_saves++ < PURGE_SAVES_MAX) && part_save_purge(t, slot, r, 0) == OK);
}

/* Of a replica that cannot be asked now, since it waits for its recovery, the last checkpoint still tells
 * the truth: without its entry every byte would be checked, and log start and generation go back. T14 */
static bool add_entry(struct part_table *t, uint32_t slot, struct log_ckpt *c, uint8_t *fates)
{
	struct part_record *r = part_record(t, slot);
	enum part_state s = part_slot_state(t, slot);
	struct uuid id = part_topic_of(r);
	int32_t partition = atomic_load(&r->partition);
	const struct log_ckpt_entry *was = log_ckpt_find(&t->ckpt, &id, partition);
	struct part_view v;

	if (was && s != PART_FREE && fates[was - t->ckpt.v] != ENTRY_KEPT)
		fates[was - t->ckpt.v] = s == PART_DELETING ? ENTRY_DELETED : ENTRY_KEPT;
	if (s == PART_FREE || s == PART_DELETING)
		return false;
	if (s != PART_ONLINE || part_view(t, slot, &id, partition, &v)) {
		c->clean = false;	/* its files may have changed since that entry */
		return was != NULL;
	}
	if (!save_purge_offset(t, slot, r, c->clean))
		v.synced = was && was->generation == v.generation ? was->recovery_point : 0;
	c->v[was ? (uint32_t)(was - t->ckpt.v) : c->n++] = (struct log_ckpt_entry){
		.topic_id = id, .partition = partition,
		.leader_epoch = v.leader_epoch, .recovery_point = v.synced, .log_start = v.log_start,
		.local_log_start = v.local_log_start, .high_watermark = v.high_watermark,
		.generation = v.generation, .segment_base = v.segment_base,
		.segment_bytes = v.segment_bytes };
	c->clean &= v.synced >= v.end;
	return true;
}

/* Replicas without a slot: after a start with a new table, until their topics are known. T14 */
static void keep_others(struct part_table *t, struct log_ckpt *c, const uint8_t *fates)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < c->n; i++) {
		uint8_t fate = i < t->ckpt.n ? fates[i] : ENTRY_KEPT;

		if (fate == ENTRY_DELETED)
			continue;
		if (fate == ENTRY_NO_SLOT && t->keeps && !t->keeps(t->keeps_ctx, &c->v[i].topic_id, c->v[i].partition))
			continue;
		c->v[n++] = c->v[i];
		c->clean &= fate != ENTRY_NO_SLOT;	/* who is written to behind this is not known here */
	}
	c->n = n;
}

static int write_checkpoint(struct part_table *t, bool clean, struct log_ckpt *c, struct part_unsynced *deferred)
{
	uint32_t end = part_slots_end(t);
	uint8_t *fates = mem_alloc(t->ckpt.n + 1);
	int err = OK;

	*c = (struct log_ckpt){ .cluster_id = t->h->id.cluster_id, .node_id = t->h->id.node_id,
		.sequence = t->ckpt_sequence + 1, .clean = clean };
	c->v = mem_alloc((end + t->ckpt.n + 1) * sizeof *c->v);
	for (; c->n < t->ckpt.n; c->n++)	/* they are updated in place, and so stay sorted */
		c->v[c->n] = t->ckpt.v[c->n];
	t->snapshots_from = t->snapshots_next;
	t->snapshots = t->snapshots_next = t->purge_saves = t->epoch_flushes = 0;
	for (uint32_t i = 0; i < end; i++) {
		int bad = OK;

		if (t->progress)
			t->progress(t->progress_ctx);
		part_forget_ended_doubt(t, i);
		/* The recovery point before the snapshot: it may only be too small. */
		if (!add_entry(t, i, c, fates))
			continue;
		if (part_online(part_record(t, i)) && (deferred || !has_unsynced_snapshot(t, i)))
			bad = snapshot(t, i, part_record(t, i), clean, deferred);
		if (bad && t->failed)
			t->failed(t->keeps_ctx, i, bad);
		if (bad && mutant(CHECKPOINT_STOPS))
			err = bad;
	}
	keep_others(t, c, fates);
	mem_free(fates);
	if (deferred)
		deferred->ckpt_sync = deferred->syncs.n;
	return err ? err : log_ckpt_write(t->disk, t->log_dir, c, deferred ? &deferred->syncs : NULL);
}

static int adopt_checkpoint(struct part_table *t, struct log_ckpt *c, int err)
{
	if (err) {
		log_ckpt_release(c);
		return err;
	}
	t->ckpt_sequence++;
	t->ckpt_names_removed = false;	/* a removal cancels a checkpoint that was begun with its entry */
	log_ckpt_release(&t->ckpt);
	t->ckpt = *c;
	return OK;
}

int part_checkpoint(struct part_table *t, bool clean)
{
	struct log_ckpt c;

	if (t->unsynced)
		t->unsynced->err = E_AGAIN;
	return adopt_checkpoint(t, &c, write_checkpoint(t, clean, &c, NULL));
}

/*
 * A replica that was moved away may still be in the checkpoint when it is moved back: the disk was full at its
 * deletion, or an operator removed it. Its new directory would then count as having lost the records of the entry.
 */
int part_checkpoint_forget_former(struct part_table *t, uint32_t slot, struct part_record *r)
{
	struct uuid topic_id = part_topic_of(r), found;
	int32_t partition = atomic_load(&r->partition);
	bool was_open = atomic_load(&r->commit) != atomic_load(&r->commit_before);
	struct log_path directory;
	int err = OK;

	if (!atomic_load(&r->is_added) || was_open)
		return OK;
	if (!t->ckpt_names_removed && !log_ckpt_find(&t->ckpt, &topic_id, partition))
		return OK;
	log_path_folder(&directory, t->log_dir, part_name(t, slot), partition);
	if (log_topic_id_read(t->disk, directory.s, &found) != E_NOENT)
		return OK;
	log_ckpt_forget(&t->ckpt, &topic_id, partition);
	for (int i = 0; i < 2 && !err; i++)	/* neither of the two files may vouch for the new log */
		err = part_checkpoint(t, false);
	return err;
}

bool part_checkpoint_is_clean(const struct part_table *t)
{
	return t->ckpt.clean;
}

struct log_syncs *part_checkpoint_begin(struct part_table *t)
{
	struct part_unsynced *u = mem_alloc(sizeof *u);

	must(!t->unsynced);
	u->err = write_checkpoint(t, false, &u->ckpt, u);
	t->unsynced = u;
	return &u->syncs;
}

void part_checkpoint_cancel(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);
	struct part_unsynced *u = t->unsynced;

	if (!u)
		return;
	struct uuid topic_id = part_topic_of(r);

	for (uint32_t i = 0; i < u->snapshots_n; i++)
		u->snapshots[i].cancelled |= u->snapshots[i].slot == slot;
	if (!u->err && log_ckpt_find(&u->ckpt, &topic_id, atomic_load(&r->partition)))
		u->err = E_AGAIN;
}

static int end_snapshot(struct part_table *t, const struct unsynced_snapshot *s, const struct log_syncs *syncs)
{
	struct part_record *r = part_record(t, s->slot);
	int err = log_syncs_result(syncs, s->first_sync, s->own_sync);

	if (s->cancelled || !part_online(r))
		return OK;
	err = finish_side_files(t, s->slot, r, err == E_IO || !s->side_err ? err : s->side_err);
	if (!err)
		err = s->err ? s->err : log_syncs_result(syncs, s->own_sync, s->end_sync);
	err = finish_snapshot(r, s->end, s->generation, err);
	return ignore_transient(err ? err : name_if_synced(t, s->slot, r));
}

int part_checkpoint_end(struct part_table *t)
{
	struct part_unsynced *u = t->unsynced;

	for (uint32_t i = 0; i < u->snapshots_n; i++) {
		int bad = end_snapshot(t, &u->snapshots[i], &u->syncs);

		if (bad && t->failed)
			t->failed(t->keeps_ctx, u->snapshots[i].slot, bad);
	}
	int err = u->err ? u->err : log_syncs_result(&u->syncs, u->ckpt_sync, u->syncs.n);

	err = adopt_checkpoint(t, &u->ckpt, err);
	log_syncs_release(&u->syncs);
	mem_free(u);
	t->unsynced = NULL;
	return err;
}

int part_checkpoint_load(struct part_table *t, bool *ret_clean)
{
	struct log_ckpt c;
	int err = log_ckpt_read(t->disk, t->log_dir, &c);

	*ret_clean = false;
	if (err == E_NOENT)
		return OK;
	if (err)
		return err;
	if (!uuid_eq(&c.cluster_id, &t->h->id.cluster_id) || c.node_id != t->h->id.node_id) {
		log_ckpt_release(&c);
		return E_FOREIGN;
	}
	log_ckpt_release(&t->ckpt);
	t->ckpt = c;
	t->ckpt_sequence = c.sequence;
	*ret_clean = c.clean;
	/* The process before may have removed the clean mark and died before its sync. These are the same bytes. */
	if (!c.clean) {
		err = log_ckpt_write(t->disk, t->log_dir, &c, NULL);
		return err == E_NOSPC ? OK : err;
	}
	c.clean = false;		/* from now on a stop is a crash until we say otherwise */
	c.sequence++;
	err = log_ckpt_write(t->disk, t->log_dir, &c, NULL);
	if (err == E_NOSPC) {		/* in its own file only the header changes, which needs no new block */
		c.sequence--;
		err = log_ckpt_write(t->disk, t->log_dir, &c, NULL);
	}
	if (!err)
		t->ckpt_sequence = c.sequence;
	*ret_clean = err == OK;
	return err;
}
