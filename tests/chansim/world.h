/*
 * world.h - the simulator of channels: src/channel against a model of a topic, a bucket, a catalog and a registry.
 *
 * Each channel process is a thread, since its calls block. Only one thread runs at a time, and it passes the turn to
 * whichever is next in simulated time, so a seed replays exactly. docs/internals/channels.md lists the invariants.
 */
#ifndef TESTS_CHANSIM_WORLD_H
#define TESTS_CHANSIM_WORLD_H

#include <pthread.h>
#include <semaphore.h>

#include "base/rng.h"
#include "channel/channel.h"
#include "channel/progress.h"
#include "wire/batch.h"

#define PROCESSES 2
#define PARTITIONS_MAX 6
#define PRODUCERS 2
#define START_WALL_MS INT64_C(1800000000000)
#define S3_LOCATION "s3://lake/orders"
#define CONNECTOR_GROUP "connect-orders"
#define VALUE_BYTES 10			/* the record's id, the version of its schema, and whether it is poison */

enum service { SERVICE_CLUSTER, SERVICE_STORE, SERVICE_CATALOG, SERVICE_REGISTRY, SERVICES };

/* What becomes of a request. */
enum fate { FATE_SERVED, FATE_REFUSED, FATE_RESPONSE_LOST, FATE_LATE };

enum history_event {
	HISTORY_KEPT,
	HISTORY_CUT,			/* by an unclean election */
	HISTORY_RESTORED,
	HISTORY_CLUSTER_RESTORED,	/* the topic keeps its id */
	HISTORY_MOVED,
	HISTORY_RECREATED,
};

enum engine_commit { ENGINE_KEEPS_FILES, ENGINE_REWRITES, ENGINE_REPLACES, ENGINE_APPENDS };

struct group_state {
	int64_t since_ms;
	size_t n;			/* so many partitions have an offset */
	int64_t offsets[PARTITIONS_MAX];
	char metadata[PARTITIONS_MAX][100];
};

struct connector {
	enum { CONNECTOR_IDLE, CONNECTOR_WAITING, CONNECTOR_RUNNING } state;
	unsigned turns, commits_left;
	int64_t offsets[PARTITIONS_MAX];
	int64_t members_until_ms;
	bool is_hidden;			/* only a channel that starts at its group may read that */
};

struct cleanup {			/* the removal of files, some time after another engine's expiry */
	json_t *expired, *kept;		/* arrays of snapshots; NULL: none is under way */
	json_t *ancestors;		/* an index of the current snapshot's, before the expiry */
	bool is_incremental;
	int64_t due_ms;
};

struct record {				/* its id is its index in world.records */
	int32_t partition;
	int64_t offset, timestamp;
	bool is_committed, is_poison;
	bool is_gone;			/* compacted, cut off or deleted with its topic: it may be delivered or not */
	bool has_expired;		/* it is delivered, or named by a gap */
	bool is_before_start;		/* it may be delivered or not */
	bool is_undone;			/* by a restore */
	int rows, kept_rows, letters;	/* found by the checks */
};

struct stored_batch {
	uint8_t *bytes;
	struct batch_head head;
	size_t first_id;		/* of its records, which have consecutive ones */
	int64_t written_ms;
};

struct transaction {
	int64_t producer_id, first, marker;	/* marker is -1 while it is open */
	bool is_aborted;
};

struct log {
	struct stored_batch *batches;
	size_t batches_n, batches_capacity;
	struct transaction *transactions;
	size_t transactions_n, transactions_capacity;
	struct {
		int32_t epoch;
		int64_t start;
	} * epochs;
	size_t epochs_n;
	int64_t start, end;
	int64_t offline_until_ms;
	struct offset_gap gap;		/* as in the topic's origin */
	int32_t former_epoch;		/* by EPOCH-2, the epochs near this one */
	int64_t former_end;		/* end at this offset or later */
};

struct object {
	char *url;
	uint8_t *bytes;
	size_t len;
	uint64_t version;
	int64_t stored_ms;
};

struct late_request {
	int64_t due_ms;
	char *url, *other;		/* of the bucket; `other` is a put's condition, or a copy's source */
	enum { LATE_PUT, LATE_COPY, LATE_REMOVE, LATE_COMMIT } kind;
	struct buf content;
	json_t *request;
};

struct process {
	struct channel_host host;
	struct clock clock;
	struct source source, connector;
	struct buckets buckets;
	struct catalog catalog;
	struct decoder decoder;
	struct channel_settings settings;
	char resume_token[80];

	pthread_t thread;
	sem_t turn;
	bool runs, has_thread;
	bool is_stopping, is_killed;
	int64_t wake_ms, paused_until_ms, restart_ms;
	int64_t clock_error_ms;
	json_t *status;
	unsigned histories_seen;	/* when it last read its group */

	struct uuid topic_id;		/* this and the next two: as it was last described */
	int32_t partitions;
	int32_t epochs[PARTITIONS_MAX];
	struct fetched fetched[PARTITIONS_MAX];
	struct fetch_response_partition_data data[PARTITIONS_MAX];
	struct arena arena;

	struct table_columns columns;
	struct buf rows;
};

struct world {
	uint64_t seed;
	struct rng rng;
	bool traces;
	const char *broken;		/* the first invariant that has failed */
	int64_t now_ms, tick_ms;
	int64_t calm_ms, quiet_ms;	/* when the faults end, and when the producers do */
	bool is_over;
	struct channel_settings settings;
	struct process processes[PROCESSES];
	size_t processes_n;
	sem_t main_turn;

	unsigned failure_percent;
	int64_t down_until_ms[SERVICES];
	struct late_request *late;
	size_t late_n, late_capacity;

	struct uuid topic_id;
	int32_t partitions;
	struct log logs[PARTITIONS_MAX];
	int64_t missing_until_ms;	/* the topic does not exist until then */
	struct group_state group, *group_states;	/* the present one, and all by time */
	size_t group_states_n, group_states_capacity;
	struct record *records;
	size_t records_n, records_capacity;
	int schema_version;
	enum history_event history;
	int64_t history_ms;		/* when that has happened */
	int64_t point_ms;		/* and to when it has gone back */
	unsigned histories_n;
	int32_t first_epoch;		/* of a topic that was created again */
	bool is_created;		/* as in struct topic_description */
	struct uuid original_id;	/* the restore's source; zero: the channel may not ask for restored_ends */
	int64_t restored_ends[PARTITIONS_MAX];
	bool knows_ends;		/* the channel can learn them, one way or the other */

	bool has_connector;
	struct connector connector;
	char resume_token[80];
	bool may_double, may_skip;	/* the operator has said so */

	struct object *objects;		/* sorted by URL */
	size_t objects_n, objects_capacity;
	uint64_t versions;
	json_t *table;			/* NULL: there is none */
	unsigned tables_made;
	bool was_dropped, was_rolled_back, was_replaced;
	bool awaits_commit;		/* of the channel, after a rollback */
	bool has_progress;
	bool has_two_names;		/* the processes are channels of different names */
	bool had_wrong_clock;
	bool refuses_tags;		/* while the faults last */
	int64_t expired_ms;		/* when the channel last expired a snapshot */
	int64_t kept_n, kept_ms;	/* the table's policy for snapshots; 0: it has none */
	int64_t cure_ms;		/* from then on, some of the poison can be converted; 0: never */
	json_t *committed_files;	/* all files that a snapshot has ever had, as keys */
	json_t *replaced_files;		/* an index: those of the parent of each rewrite */
	struct cleanup cleanup;
	bool has_expired_others;	/* the channel has expired another engine's snapshot */
};

extern struct world world;

static inline uint32_t draw(uint32_t n)
{
	return rng_below(&world.rng, n);
}

static inline bool one_in(uint32_t n)
{
	return draw(n) == 0;
}

static inline bool is_calm(void)
{
	return world.now_ms >= world.calm_ms;
}

static inline bool has_compaction(void)
{
	return world.seed % 7 < 3;
}

/* Whether the decoder takes this record's poison by now, as after a change of the registry or the table. */
static inline bool is_curable(uint64_t id)
{
	return world.cure_ms > 0 && world.now_ms >= world.cure_ms && id % 2 == 1;
}

#define process_of(pointer, member) ((struct process *)((char *)(pointer)-offsetof(struct process, member)))

/* run.c */
void trace(const char *format, ...) __attribute__((format(printf, 1, 2)));
void fail(const char *invariant, const char *format, ...) __attribute__((format(printf, 2, 3)));
void world_tick(void);

/* process.c */
void processes_run(void);
void process_start(struct process *p);
/* Lets the time pass that a request needs to arrive, and decides its fate. */
enum fate request_begin(struct process *p, enum service service, char *why);
/* The same for its response. Returns err, or E_IO if the response does not arrive. */
int request_end(struct process *p, enum fate fate, int err);
void process_wait(struct process *p, int64_t ms);

/* topic.c */
extern const struct source_calls topic_calls;
void topic_create(void);
void topic_produce(bool ends_transactions);
void topic_change_leader(void);
void topic_expire(void);
void topic_compact(void);
void topic_add_partition(void);
void topic_change_history(enum history_event event);
void topic_release(void);
int64_t topic_find_stable_offset(const struct log *log);

/* group.c */
void group_delete(void);
void group_restore(int64_t point_ms, const int64_t *ends, bool leaves_marks);
int group_serve_read(struct source *source, struct group_offset *ret, size_t n, char *ret_note, char *why);
int group_serve_commit(struct source *source, const int64_t *offsets, size_t n, const char *note, char *why);

/* connector.c */
extern const struct source_calls connector_calls;
void connector_tick(void);

/* operator.c */
bool operator_sees_problem(const json_t *status, const char *code);
void operator_resume(const json_t *status);

/* bucket.c */
extern const struct buckets_calls bucket_calls;
const struct object *bucket_find(const char *url);
void bucket_store(const char *url, struct bytes content);
void bucket_remove(const char *url);
void bucket_add_late(struct late_request request);
void bucket_serve_late(void);
void bucket_release(void);

/* catalog.c */
extern const struct catalog_calls catalog_calls;
int catalog_apply(const json_t *request);
void catalog_add_snapshot(json_t *snapshot);
void catalog_set_current(int64_t id);
void catalog_add_schema(const json_t *update);
/* The summary of a channel's progress; null: no channel has made the snapshot. */
struct str catalog_find_progress(const json_t *snapshot);
/* Reads the progress of the last commit. False: the table has none. */
bool catalog_read_progress(struct progress *ret);

/* engine.c */
void engine_commit(enum engine_commit kind);
void engine_append_for_sink(struct buf *rows);
void engine_roll_back(uint32_t steps);
void engine_add_column(void);
void engine_upgrade_format(void);
void engine_expire(void);
void engine_expire_abandoned(void);
void engine_clean_up_if_due(void);
void engine_forget_cleanup(void);
/* A catalog keeps the earlier versions of the metadata. The model has only what an expiry is about to lose. */
void engine_log_metadata(void);
void engine_remove_orphans(void);

/* values.c */
extern const struct decoder_calls decoder_calls;

/* checks.c */
/* Appends the ids of a snapshot's rows, and adds the URLs of its files to `urls`. Each may be NULL. */
void check_snapshot(const json_t *snapshot, struct buf *ids, json_t *urls);
void check_records(bool is_final);
void check_orphans(void);

#endif
