/*
 * source.h - a backup as a command reads it: which there are, the metadata, and where each partition starts and ends.
 *
 * Calls block in port.wait(), so the simulator runs them too. They change nothing. One that returns false has set
 * `error`, and perhaps `hint`.
 */
#ifndef BACKUP_SOURCE_H
#define BACKUP_SOURCE_H

#include "backup/cursor.h"

struct backup_port {
	struct store *store;
	const struct crypto *crypto;
	void (*wait)(void *ctx, int ms);	/* makes the store's callbacks; it may return early */
	int64_t (*now_ms)(void *ctx);		/* monotonic */
	/* To the group's coordinator, or with NULL to any broker. The response lasts until the next call. */
	int (*call)(void *ctx, const char *group, int16_t key, int16_t version, const void *request, void *response);
	/* Sends a request to one broker. Only a broker's own port has this call. */
	int (*call_broker)(void *ctx, int32_t id, int16_t key, int16_t version, const void *request, void *response);
	void (*show_progress)(void *ctx, const char *line);
	void (*on_fault)(void *ctx, struct str topic, int32_t partition, const char *message);	/* of the backup */
	void (*show_difference)(void *ctx, const char *line);	/* before a restore changes anything */
	char **earlier_keys;		/* of the users, for points from before a rotation */
	uint32_t earlier_keys_n;
	void *ctx;
};

struct source_partition {
	int64_t start, end;
	int64_t plain_end;		/* of __consumer_offsets: what no transaction has written counts up to here */
	int64_t least_end;		/* as in its index */
	int64_t as_of_ms;		/* not 0: it is older than the point; -1: by an unknown time */
	int64_t lost_sequence;		/* of the last index with records that the partition has lost; 0: none */
	int32_t leader_epoch;		/* in which the partition had these records */
	struct backup_object index;	/* zero: the point has none, or there is no point */
	struct bytes tier;		/* the catalog's node for its tiered segments; empty: it needs none */
	struct buf index_body, boundaries;	/* for runs.c */
};

struct source_topic {
	struct backup_topic stored;
	bool is_tiered;
	bool is_in_point;		/* or else its newest indexes count */
	bool is_torn;			/* by until_ms, below records that have replaced earlier ones */
	bool is_selected;		/* by the caller, before backup_survey() */
	bool is_awaited;		/* by a restore: the cluster has begun its download, which has not ended */
	int32_t offset_partitions;	/* by a restore: so many, from the first on, get their groups' offsets */
	struct former_end {
		int64_t known;		/* the highest end that anything shows */
		int64_t margin;		/* 0, unless the partition may have gone further */
	} * reached;			/* by a restore, also of later partitions */
	int32_t reached_n;
	struct source_partition *partitions;	/* after the survey, like the rest */
	int32_t leader_epoch;		/* the highest */
	uint64_t bytes, tiered_bytes;
	bool is_erased;			/* since the point; known only after a fault */
	int64_t newest_ms;		/* when the last of its indexes was stored */
};

enum backup_failure {
	FAILURE_LASTING,		/* until somebody removes the cause */
	FAILURE_TRANSIENT,		/* a broker or the quorum did not respond in time */
	FAILURE_FINAL,			/* another attempt would be wrong */
};

#define BACKUP_FAULTS_KEPT 20

struct backup_fault {
	struct str topic;
	int32_t partition;
	char message[BACKUP_MESSAGE_BYTES];
};

#define BACKUP_LOSSES_NAMED 10		/* each costs a search of the points */
#define BACKUP_LOSS_FORMAT "%.*s-%d had lost records before this restore point. The last one before the loss is --at " \
			   "%lld."

struct backup_loss {			/* of a partition's records, before the loaded point */
	struct str topic;
	int32_t partition;
	int64_t point_ms;		/* of the last point before the loss */
};

struct backup_source {			/* zero but for these first members */
	const struct backup_port *port;
	struct uuid id;
	int64_t until_ms;		/* above 0: partitions end before their first batch with a later record */
	int64_t at_ms;			/* above 0: the last point up to this time, and not the newest snapshot */
	struct buf *keys;		/* not NULL: gets those of the objects that are read, TIER_KEY_MAX bytes each */

	struct backup_listing snapshots;	/* with points and confirmations */
	struct tier_name name;		/* of the one that is loaded */
	struct backup_snapshot snapshot;
	struct backup_entries entries;
	int64_t complete_ms;		/* it has all that is older; -1: that is not known */
	struct source_topic *topics;
	uint32_t topics_n;
	uint32_t faults;		/* calls of on_fault() */
	struct backup_fault *first_faults;	/* of those, up to BACKUP_FAULTS_KEPT */
	uint32_t absences;		/* the faults of partitions that were erased, or not backed up yet */
	bool has_checked_erasures;
	bool is_snapshot_damaged;	/* that is why backup_load_snapshot() has failed, and not the store */
	enum backup_failure failure;
	char error[BACKUP_MESSAGE_BYTES + 400];
	const char *hint;
	struct arena arena;
	struct buf body;
	int64_t shown_ms;
};

struct backup_reading {			/* of surveyed partitions */
	struct source_topic *topic;	/* NULL: all that are selected */
	bool has_partition;		/* only this one of it: */
	int32_t partition;
	int64_t min_timestamp;		/* as in the cursor */
	bool is_ordered;		/* by partition and offset. Otherwise runs come as they arrive */
	bool (*visit)(void *ctx, struct source_topic *topic, const struct backup_cursor *run);	/* false: enough */
	void *ctx;
};

static inline bool backup_is_point(const struct backup_source *s)
{
	return s->snapshot.entries.len > 0;
}

static inline bool backup_is_exact(const struct backup_source *s)
{
	return backup_name_has(s->name, POINT_EXACT);
}

static inline bool backup_is_damaged(const struct backup_source *s)
{
	return s->faults > s->absences;
}

/* Counts it, and calls on_fault(). */
void backup_note_fault(struct backup_source *s, const struct source_topic *topic, int32_t partition,
		       const char *message);
bool backup_fail(struct backup_source *s, const char *hint, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* At most once a second. */
void backup_progress(struct backup_source *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
void backup_sleep(const struct backup_source *s, int ms);

/* The ids of the first `max` backups in the store. */
bool backup_find_ids(struct backup_source *s, struct uuid *ret, uint32_t max, uint32_t *ret_n);
/* Fills only `snapshots`. */
bool backup_list_snapshots(struct backup_source *s);
/*
 * Whether the time that is asked for lies after now and after every point. A local time without its zone is read as
 * UTC. East of UTC it lies ahead, and would mean the newest point. False: the store cannot be listed.
 */
bool backup_is_in_future(struct backup_source *s, int64_t now_ms, bool *ret);
bool backup_has_point_before(const struct backup_source *s, int64_t time_ms);
/* Whether the topic has this name, or has lost it by a take-back. */
bool backup_has_had_name(const struct backup_topic *topic, struct str name);
/* Leaves in `snapshots` only the points that have a topic of this name whose records were not erased. */
bool backup_keep_points_with(struct backup_source *s, struct str topic);
/* In `snapshots`: the range of the points in which this topic exists under this name, which was its first. */
bool backup_find_points_of(struct backup_source *s, const struct uuid *topic_id, struct str name, uint32_t *ret_first,
			   uint32_t *ret_end);
/*
 * After `moldau brokers accept-loss`, the newest point passes every check although it lacks the lost records, so the
 * operator would not look for an earlier one. Finds such losses in the surveyed topics, and returns their number.
 */
uint32_t backup_find_losses(struct backup_source *s, struct backup_loss ret[BACKUP_LOSSES_NAMED]);
/*
 * Whether the store lists no object of the topic, neither tiered nor of the backup, and no old version of one. If only
 * versions are left, there are at least *ret_versions. False: the store cannot be listed.
 */
bool backup_is_erased(struct backup_source *s, const struct uuid *topic_id, bool *ret, int32_t *ret_versions);
/* name zero: by at_ms. It replaces the one before. */
bool backup_load_snapshot(struct backup_source *s, struct tier_name name);
/* Of the selected topics. Missing objects count as faults; a newer format and a failing store are errors. */
bool backup_survey(struct backup_source *s);
/* Calls visit() once with each run, and has many requests in flight meanwhile. Bad objects count as faults. */
bool backup_read_runs(struct backup_source *s, const struct backup_reading *reading);
/* The newest of the claims on the backup's store; zero: there is none. */
bool backup_read_claims(struct backup_source *s, struct tier_name *ret_newest);
/* Fails if that rises before two renewals have been missed since since_ms. */
bool backup_watch_claims(struct backup_source *s, struct tier_name newest, int64_t since_ms);
/* The users. Without a key, or if the backup has none, *ret is empty. */
bool backup_decrypt_users(struct backup_source *s, const char *key, struct backup_nodes *ret);
void backup_source_release(struct backup_source *s);

#endif
