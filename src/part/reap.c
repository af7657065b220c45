/*
 * reap.c - the end of a replica: its folder is renamed, its files are unlinked a few at a time, its slot is free.
 * A kill in between leaves DELETING, and it goes on from there; without the table part_sweep() does.
 */
#include "part/recovery/damage.h"
#include "part/recovery/recover.h"
#include "part/table.h"

#define REAP_FILES 100			/* unlinked per call, for which all are listed: there may be 100,000 ... */
#define REAP_BYTES (32u << 20)		/* ... but no more after so much: the blocks of a GB take 50 ms */

static uint64_t bytes_of(struct disk *d, const char *path)
{
	uint64_t bytes = 0;
	int file;

	if (d->calls->open(d, path, DISK_RDONLY, &file))
		return 0;
	if (d->calls->size(d, file, &bytes))
		bytes = 0;
	d->calls->close(d, file);
	return bytes;
}

/* Unlinks the first files of a folder, then the folder. E_AGAIN: there may be more, E_NOENT: no folder. */
static int reap_files(struct part_table *t, const char *folder)
{
	struct buf b;
	struct log_path p;
	uint64_t bytes = 0;
	int n = 0, err = log_list(t->disk, folder, &b);

	if (err)
		return err;
	for (size_t at = 0; at < b.len && n < REAP_FILES && bytes < REAP_BYTES && !err; n++) {
		log_path_init(&p, folder);
		log_path_add(&p, "/");
		log_path_add(&p, (char *)b.p + at);
		at += strlen((char *)b.p + at) + 1;
		bytes += bytes_of(t->disk, p.s);
		err = t->disk->calls->unlink(t->disk, p.s);
	}
	buf_release(&b);
	return err ? err : n > 0 ? E_AGAIN : t->disk->calls->rmdir(t->disk, folder);
}

/* The folder gets its last name. E_NOENT: there is none. */
static int rename_folder(struct part_table *t, struct part_record *r, uint32_t slot, const char *to)
{
	struct disk *d = t->disk;
	int32_t partition = atomic_load(&r->partition);
	struct uuid id = part_topic_of(r), found;
	struct log_path from, stray;
	int err;

	log_path_folder(&from, t->log_dir, part_name(t, slot), partition);
	log_path_aside(&stray, t->log_dir, part_name(t, slot), partition, &id, LOG_STRAY);
	err = log_topic_id_read(d, from.s, &found);
	if (!err && uuid_eq(&found, &id))
		return d->calls->rename(d, from.s, to);
	if (err && err != E_NOENT && err != E_BAD)
		return err;
	/* It may be another topic's of the same name by now, which has put ours aside. If nothing was, a folder that
	 * lost its id is ours: who takes one over writes his own. */
	int moved = d->calls->rename(d, stray.s, to);
	return moved == E_NOENT && err == E_BAD ? d->calls->rename(d, from.s, to) : moved;
}

static int reap_folder(struct part_table *t, struct part_record *r, uint32_t slot)
{
	struct uuid id = part_topic_of(r);
	struct log_path to;
	int err;

	log_path_aside(&to, t->log_dir, part_name(t, slot), atomic_load(&r->partition), &id, LOG_DELETE);
	err = reap_files(t, to.s);
	if (err != E_NOENT)
		return err;
	err = rename_folder(t, r, slot, to.s);
	return err == E_NOENT ? OK : err ? err : E_AGAIN;
}

/*
 * A directory that the checkpoint names and that is missing after a power loss counts as damage, if the replica has
 * been assigned to this broker again by then. So the entry goes first. One checkpoint omits all replicas that are being
 * deleted, and a large deletion does not write one for each.
 *
 * The deletion continues if the checkpoint fails, since it may be what makes room on a full disk.
 */
static void drop_checkpoint_entry(struct part_table *t, const struct uuid *topic_id, int32_t partition)
{
	if (!log_ckpt_find(&t->ckpt, topic_id, partition))
		return;
	log_ckpt_forget(&t->ckpt, topic_id, partition);
	t->ckpt_names_removed = true;
	(void)!part_checkpoint(t, false);
}

int part_slot_reap(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);
	struct lock_held *held;
	uint64_t wake = 0;
	int err;

	if (!r || part_slot_state(t, slot) != PART_DELETING)
		return E_NOENT;
	err = part_lock(t, slot, r, &held, &wake);	/* whoever was appending is through */
	if (err)
		return err;
	struct uuid topic_id = part_topic_of(r);
	int32_t partition = atomic_load(&r->partition);

	part_files_changed(t, r);
	log_files_stale(t->files, slot, atomic_load(&r->seg_gen));
	part_producers_drop_all(t, slot, r);
	atomic_store(&r->intent, 0);	/* the next replica of this slot has nothing to finish */
	part_unlock(t, r, held, &wake);
	part_tell(t, slot, wake | part_wakes_others(t, r));
	part_checkpoint_cancel(t, slot);
	drop_checkpoint_entry(t, &topic_id, partition);
	bool is_kept = part_damage_state(t, slot) == PART_DAMAGE_DISCARD && part_has_diverged(t, slot);

	err = is_kept ? part_rename_aside(t, slot) : reap_folder(t, r, slot);
	if (err)
		return err;
	part_set_life(r, PART_FREE);
	return OK;
}

/* As log_path_aside() names it: others may keep things here too. */
static bool is_dying(const char *name)
{
	const size_t tail = 1 + UUID_TEXT + sizeof LOG_DELETE - 1;
	size_t n = strlen(name), at = n - tail;
	struct uuid id;

	if (n <= tail || name[at] != '.' || strcmp(name + n - (sizeof LOG_DELETE - 1), LOG_DELETE) != 0 ||
	    !uuid_parse((struct str){ name + at + 1, UUID_TEXT }, &id))
		return false;
	while (at > 0 && name[at - 1] >= '0' && name[at - 1] <= '9')
		at--;
	return at > 0 && name[at] != '.' && name[at - 1] == '-';
}

int part_sweep(struct part_table *t)
{
	struct log_path p;
	struct buf b;
	int bad = OK, err = log_list(t->disk, t->log_dir, &b);

	if (err)
		return err;
	for (size_t at = 0; at < b.len && err != E_AGAIN; at += strlen((char *)b.p + at) + 1) {
		if (!is_dying((char *)b.p + at))
			continue;
		log_path_init(&p, t->log_dir);
		log_path_add(&p, "/");
		log_path_add(&p, (char *)b.p + at);
		err = reap_files(t, p.s);
		bad = err ? err : bad;
	}
	buf_release(&b);
	return err == E_AGAIN ? err : bad;
}
