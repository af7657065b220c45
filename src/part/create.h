/*
 * create.h - creation of replicas that have no files yet, in steps, so that many can share their syncs. Storage only.
 *
 *   part_create_files() -> the caller makes them and the log directory durable -> part_create_finish()
 *
 * CREATE-1  a replica becomes ONLINE only after its directory, topic id and first segment are durable.
 *
 * The slot stays OPENING meanwhile. If the process dies in between, part_slot_recover() completes what it left.
 */
#ifndef PART_CREATE_H
#define PART_CREATE_H

#include "log/log.h"
#include "part/part.h"

#define PART_CREATED_FILES 2

/* The slot is OPENING, and neither the table nor the checkpoint knows of an earlier state of its replica. */
bool part_slot_is_new(struct part_table *t, uint32_t slot);
/* After any error the slot is for part_slot_recover(). E_EXIST: it may have files already. */
int part_create_files(struct part_table *t, uint32_t slot) MUST_CHECK;
void part_created_paths(struct part_table *t, uint32_t slot, struct log_path *ret_directory,
			struct log_path ret_files[PART_CREATED_FILES]);
/* Removes the files after a failed sync, which must not be retried on them. */
void part_create_abort(struct part_table *t, uint32_t slot);
/* E_NOENT: the replica was deleted meanwhile. E_AGAIN: it is locked; part_slot_recover() opens it later. */
int part_create_finish(struct part_table *t, uint32_t slot, int64_t now_ms) MUST_CHECK;

#endif
