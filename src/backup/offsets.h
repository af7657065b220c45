/* offsets.h - the groups' committed offsets, from the backup of __consumer_offsets. */
#ifndef BACKUP_OFFSETS_H
#define BACKUP_OFFSETS_H

#include "backup/source.h"

struct backup_offset {
	char *group;			/* owns the memory of the next two as well */
	const char *topic;
	struct str metadata;
	struct uuid topic_id;		/* zero: not known */
	const struct source_topic *source;	/* for the caller */
	bool is_share;			/* the start offset of a share group, whose topic has only an id */
	bool is_refused;		/* for the caller */
	int32_t partition;
	int64_t offset;			/* -1: it was deleted */
	int64_t position;		/* of its record */
	int64_t producer_id;		/* while its transaction is open; otherwise -1 */
};

struct backup_offsets {			/* sorted by group, topic and partition */
	struct backup_offset *v;
	size_t n, capacity;
};

/* Of a surveyed topic, by BACKUP-10. Offsets of transactions that were open or aborted are left out. */
bool backup_read_offsets(struct backup_source *s, struct source_topic *topic, struct backup_offsets *ret);
void backup_offsets_release(struct backup_offsets *offsets);

#endif
