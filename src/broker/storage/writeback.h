/*
 * writeback.h - how much of what no producer waits for is synced in place at each look (sync.c). Pure.
 *
 * Partitions that are written alike become due together. Such a wave would fill the volume's queue for seconds, with
 * the journal's rounds behind it. So each look writes about as much as was appended in one.
 */
#ifndef BROKER_STORAGE_WRITEBACK_H
#define BROKER_STORAGE_WRITEBACK_H

#include <stdbool.h>
#include <stdint.h>

struct writeback {			/* all zero at first */
	uint64_t appended;		/* bytes that no look has had a share of */
	uint32_t journal_permille;	/* at the last look */
	uint64_t piece_bytes;		/* a partition with fewer is synced only for the journal */
	int64_t bytes;			/* that this look may still write; negative: the next ones make up for it */
	uint32_t releases;		/* partitions that it may still sync for the journal */
};

void writeback_note_append(struct writeback *w, uint64_t bytes);
/* A sync that somebody waits for takes so many bytes. */
void writeback_note_sync(struct writeback *w, uint64_t bytes);
/* So many partitions are active. The journal's closed file names so many, and the other one is so full. */
void writeback_begin_look(struct writeback *w, uint32_t active, uint32_t closed_replicas, uint32_t journal_permille);
/* Whether this look syncs a partition with so many unsynced bytes. */
bool writeback_admit(struct writeback *w, uint64_t bytes, bool holds_journal);

#endif
