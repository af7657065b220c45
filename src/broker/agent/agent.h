/*
 * agent.h - the agent of a broker, inside: its state, shared by agent.c (quorum, mirror, image),
 * agent_register.c (this broker in the quorum), agent_parts.c (replicas hosted here), agent_isr.c (changes that it
 * proposes for them), agent_presence.c (lease, full disk, shutdown) and agent_job.c (requests forwarded to it).
 *
 * Way of a change: the quorum's feed -> mirror (meta/state.h) -> slots of the partition table and their
 * leaders -> image -> everybody. Nothing else changes what the broker believes. Requests make batches
 * for the quorum and are answered when what they asked for is in the published image.
 */
#ifndef BROKER_AGENT_H
#define BROKER_AGENT_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/cache.h"
#include "base/mutant.h"
#include "base/stalls.h"
#include "broker/agent/machine.h"
#include "broker/agent/scrape.h"
#include "broker/agent/spare/spare.h"
#include "broker/agent/telemetry.h"
#include "broker/agent/time/time.h"
#include "broker/cluster_time.h"
#include "broker/pool.h"
#include "broker/supervisor/super.h"
#include "client/quorum.h"
#include "log/log.h"
#include "log/position.h"
#include "meta/admin/admin.h"


struct job;

struct agent_topics {			/* the node /topics */
	int32_t version;
	int64_t mzxid;			/* 0: not known */
};

struct agent_isr {			/* agent_isr.c */
	bool wanted;			/* a scan of the topics that have review_due */
	bool in_flight;
	uint64_t scanned_us, not_before_us;	/* the last scan of all topics; the next of any */
	int64_t zxid;			/* of the last batch; no scan before the mirror has it */
	uint32_t shrunk, unclean;	/* by the batch in flight */
	uint64_t paused_us;		/* when this process last paused appends for a handover; 0: never */
	bool resumed;			/* all of them, since then */
	int64_t *floors;		/* by slot: the offset floor that a doubtful replica waits for; 0: none */
	uint32_t floors_n;
	int64_t floor_margin;		/* the simulator lowers it */
	struct loop_timer timer;
};

struct agent_strays {			/* agent_strays.c */
	bool set_aside;			/* those that were there at the start */
	bool opening, all_opened;	/* replicas, at the last look; at any */
	int32_t version;		/* of the list of deleted topics, at the last look */
	uint32_t left;			/* *-stray directories */
	uint64_t counted_us;
};

struct agent_restore {			/* agent_restore.c */
	struct position position;
	uint32_t connections;		/* to the quorum, by this process */
	bool table_used;		/* its roles come from some metadata */
	bool unchecked;			/* the mirror has changes from a connection that is not checked yet */
	bool lost;			/* the quorum lacks the position */
	int64_t eras_zxid;		/* of the eras that it was checked with */
	bool in_flight, is_last_step;	/* a batch */
	int64_t zxid;			/* of the last batch */
	uint64_t not_before_us;
	uint64_t explain_us;		/* when to log that it is outvoted; 0: it is not */
	bool explained, stays_outvoted;
};

struct agent_producer_ids {		/* agent_producer_ids.c */
	int64_t next, end;		/* what is left of the block in use */
	int64_t reserve;		/* the first of the next block */
	bool has_reserve, reserving;
	uint64_t not_before_us;
};

struct agent_schemas {			/* agent_schemas.c */
	uint64_t question;		/* whose read is in flight; 0: none is */
	uint64_t not_before_us;
};

struct agent_security {
	struct auth_cache cache, loading;	/* they go with agent.m and agent.loading */
	bool changed;			/* since it was last published */
	bool creating_key, creating_users;
	int audit_worker;		/* agent_audit.c: whose lines are being written, */
	size_t audit_bytes;		/* and how many; 0: none */
	uint32_t audit_slot;
};

struct agent {
	struct role_env *env;
	struct qclient *q;
	struct meta *m;			/* the mirror; empty until synced */
	struct meta *loading;		/* a snapshot on its way in, or NULL */
	bool whole;			/* it came, but is older than what was known: changes bring it up to that */
	bool anew;			/* of a new session, whose snapshot counts whatever was before */
	char cluster_id[64];
	bool table_open;
	struct meta_storage storage;	/* of the log directory and the table */
	uint32_t table_marks[LOG_TABLE_MARKS];	/* of its meta.properties */
	bool has_unused_table;		/* this process has made it, and has not seen it accepted */
	int16_t directory_level;	/* struct log_dir_meta */
	uint64_t level_retry_us;	/* it could not be written */
	uint64_t level_explanation_us;	/* when the wait for META_LEVEL_FLOOR is logged next; 0: there is none */
	bool synced;			/* the mirror is a state that the cluster had */
	bool dirty;			/* changed since the last image */
	bool tiers_changed;		/* the catalog, which is in no image */
	uint64_t untiered_log_us;	/* not before then again: a topic is no longer known to be tiered */
	bool gone;			/* something may have been deleted: look for slots to free */
	int64_t heard;			/* newest state that the cluster is known to have had: zxid */
	struct agent_topics topics;	/* the same of the topics alone */
	bool asking, checked, told;	/* the quorum, of its eras and /topics, since it was connected last */
	struct agent_strays strays;
	struct agent_restore restore;
	struct agent_time time;
	struct agent_spare spare;
	bool ready_told, published, registering, registered;
	bool failed;			/* stopping: a newer release wrote the tree, or foreign storage */
	uint64_t asked_us;		/* since when the quorum is asked to register us; 0: it is not */
	int asked_err;			/* what it said last; OK: nothing yet */
	bool asked_told;
	int64_t rival;			/* session of another broker with our node.id; 0: none */
	uint64_t rival_us;		/* since when */
	machine_is_superseded *is_superseded;	/* may be NULL */
	bool knows_addresses;		/* it has compared them with those of its last registration, */
	uint32_t new_addresses;		/* and these listeners have another: a bit each */
	uint64_t address_taken_us;	/* since when another broker has one of those; 0: none has */
	uint64_t workers_mine;		/* worker nodes of our session */
	uint32_t worker_gen[PROC_WORKERS_MAX];	/* which process of the worker the node stands for */
	uint64_t reopened_us;
	uint64_t away_us;		/* since when there is no session with the quorum; 0: there is one */
	bool away_told;
	uint64_t workers_asked;		/* batches on their way */
	uint32_t pending;		/* hosted partitions that do not lead or serve yet */
	uint32_t fresh;			/* those of them that may any moment: an image waits for them */
	uint32_t unhosted;		/* those that have no slot */
	bool unhosted_told;
	uint64_t fresh_since_us;	/* since when there are any */
	uint32_t reviewed;		/* hosted partitions that agent_isr.c looks at */
	uint32_t movable;		/* those of which a controlled shutdown moves leadership or ISR place */
	uint32_t lost, lost_logged;	/* those whose last copy is in another log directory */
	uint64_t leader_changes;	/* of the mirror, when the last image was published */
	uint64_t replica_changes;	/* of the mirror, when slots were freed last */
	bool keeps_deleted;		/* a slot of a deleted topic waits for the backup */
	bool has_reopened_deleted;
	bool none_deleting;		/* no slot is DELETING; unknown at the start */
	struct stalls stalls;		/* of its tick */
	uint64_t renewed_ms;		/* last call of agent_renew_lease() */
	uint64_t unwitnessed_ms;	/* since when BELL_NEEDS_WITNESS is set; 0: it is not */
	bool stopping_announced;
	bool announcing_space;		/* a change of /brokers/<id>/full is on its way */
	bool announcing_links;		/* the same of /brokers/<id>/unreachable */
	bool announcing_retention;	/* the same of /brokers/<id>/retention */
	struct agent_isr isr;
	struct agent_security security;
	struct telemetry telemetry;
	bool has_published_news;	/* the image is as new as the first read on this connection to the quorum */
	bool can_take_lease;		/* that, and the broker served at the end of the last turn */
	struct broker_pool pool;
	uint64_t pool_review_us;	/* when the next review is due */
	struct health_watch *health;
	struct scraper scraper;		/* for DescribeProblems; the metrics listeners have another */
	struct purge_limiter *purge_limiter;	/* NULL until the storage process first asks */
	bool look;			/* the others may have changed */
	uint64_t publish_us;		/* an image could not be published: when to try again; 0: it could */
	struct uuid incarnation;
	struct loop_timer tick, soon, reopen;
	struct peer *peers;
	struct job *at_hand, **at_hand_end;	/* that need nothing of the quorum */
	struct job *queue, **queue_end;	/* not decided yet; the first may have a batch on its way */
	struct job *waiting;		/* committed, not in the image yet */
	struct agent_producer_ids ids;
	struct agent_schemas schemas;
	int64_t image_zxid;
	struct conf_listener listeners[CONF_LISTENERS_MAX];
	int listeners_n;
};

/* How much of another's silence in the last span_ms counts, given how this process itself ran. */
static inline uint64_t agent_running_ms(const struct agent *a, uint64_t now_ms, uint64_t span_ms)
{
	return mutant(STALLS_COUNT_AS_SILENCE) ? span_ms : stalls_subtract(&a->stalls, now_ms, span_ms);
}

/* health/watch.c */
struct health_watch *agent_watch_health(struct agent *a);

/* ---- agent_parts.c ---- */

enum agent_trust {			/* how far the mirror speaks of what this broker has now */
	AGENT_OTHER_DIRECTORY,		/* or another copy of it; not at all: no replica is opened */
	AGENT_OTHER_TABLE,		/* records may be missing: replicated partitions get no role */
	AGENT_TRUSTED,
};
enum agent_trust agent_trust(const struct agent *a);
/* Slots and roles of the topics that are not settled; sets a->pending and the other counts of hosted partitions. */
void agent_parts(struct agent *a);
/* At each tick: the next agent_parts() visits every topic that has a pending replica. */
void agent_revisit_pending_topics(struct agent *a);
/* A partition of this topic does not lead or serve yet. */
bool agent_topic_pending(const struct agent *a, struct str name);
/* Frees the slots of replicas that are no longer hosted here; before topics of the same name get theirs. */
void agent_parts_gone(struct agent *a);
/* Gives a slot to a replica of a deleted topic, unless it has one. */
void agent_open_deleted_replica(struct agent *a, struct str topic, const struct uuid *id, int32_t partition);
/* t may be NULL. */
bool agent_replica_is_gone(const struct agent *a, const struct meta_topic *t, int32_t partition);

/* ---- agent_strays.c ---- */

/* At each tick while the mirror is current: sets aside or removes the directories of replicas that are gone. */
void agent_tidy_directories(struct agent *a);
/* True: it is the name of a directory that was set aside. */
bool agent_parse_stray_name(const char *name, struct uuid *ret_topic_id, int32_t *ret_partition);
/* Metadata that lacks this broker's position may be that of a copy of the cluster, whose deletions are not this one's.
 * Marks the directories of its deleted topics so that they stay. False: try again. */
bool agent_keep_deleted_replicas(struct agent *a);

/* ---- agent_restore.c ---- */

/* When the table has been opened. */
void agent_load_position(struct agent *a);
/* On each connection, with a linearizable read of META_ERAS_PATH (NULL: absent). False: this process is ending. */
bool agent_check_position(struct agent *a, const struct q_node *eras, int64_t zxid);
/* Whether the mirror may decide anything: it continues what this broker has seen, and no restore waits for it. */
bool agent_may_act(const struct agent *a);
/*
 * RESTORE-3. The quorum lacks the position, which is from a quorum at another address or which half of the brokers run
 * without. This broker neither registers nor restores.
 */
bool agent_is_outvoted(const struct agent *a);
/* At each tick: tells health what a restore waits for. */
void agent_report_restore(struct agent *a);
/* At the end of each turn, before anything else. Returns agent_may_act(). */
bool agent_follow_restore(struct agent *a, bool is_current);

/* ---- agent_producer_ids.c ---- */

bool agent_has_producer_id(const struct agent *a);
/* Only if there is one. */
int64_t agent_take_producer_id(struct agent *a);
/* At the end of each turn. */
void agent_reserve_producer_ids(struct agent *a);

/* ---- agent_schemas.c ---- */

/* At the end of each turn. */
void agent_read_schemas_epoch(struct agent *a);

/* ---- agent_isr.c ---- */

/* At the end of each turn, after agent_parts(). */
void agent_review_isrs(struct agent *a);
/* At each tick. A leader that cannot complete a handover, as without the quorum, takes writes again. */
void agent_end_stale_handovers(struct agent *a);
/* Something has happened to this replica. */
void agent_review_slot(struct agent *a, uint32_t slot);
/* DOUBT-4: the replica may not lead before agent_review_isrs() has raised its partition's offset floor. */
bool agent_awaits_floor(const struct agent *a, const struct meta_topic *t, const struct meta_part *p);

/* ---- agent_presence.c ---- */

/* Both at each tick. */
void agent_watch_session(struct agent *a);
void agent_renew_lease(struct agent *a, uint64_t tick_ms);
/* After which a node of the quorum is left for another. */
uint32_t agent_quorum_silence_ms(const struct agent *a);
void agent_announce_space(struct agent *a);
/* For `moldau health` alone. It needs no registration, and may fail. */
void agent_announce_kept_out(struct agent *a, bool on);
void agent_announce_links(struct agent *a);
void agent_announce_retention(struct agent *a);
void agent_report_missing_store(struct agent *a);
/* At the end of each turn. */
void agent_hand_over(struct agent *a);

/* ---- compaction/purge_limit.c ---- */

/* When the agent is woken: takes up the question of the storage process, if there is one. */
void agent_serve_purge_limit(struct agent *a);
/* At each tick. */
void agent_watch_purge_limits(struct agent *a);

/* ---- agent_security.c ---- */

/* A change of the feed below a security directory; errors as meta_apply(). */
int agent_security_apply(struct agent *a, const struct meta_change *c);
/* The snapshot that was loaded takes the mirror's place. */
void agent_security_adopt(struct agent *a);
/* Before the cluster image is published. */
int agent_security_publish(struct agent *a);
/* While there is a session: a secured cluster gets its broker key. */
void agent_security_create_key(struct agent *a);
/* The same for a cluster that has never had a user, and those of initial.scram.users. */
void agent_security_create_users(struct agent *a);
/* agent_audit.c; called at each tick. */
void agent_audit_flush(struct agent *a);
/* Decides a request for which admin_serves() is true; fills the response and x->ops. */
/* Replaces the batch by one that adds these users, ACLs or quotas of a backup. */
void agent_security_restore(struct agent *a, struct control *x, enum auth_directory directory,
			    const struct bytes *values, uint32_t n);
void agent_security_decide(struct agent *a, struct control *x, int16_t key, const void *request, void *response);

/* ---- agent_job.c ---- */

/* Goes on with what can go on, for a while; true: there is more. */
bool agent_jobs(struct agent *a);
void agent_peer_adopt(struct agent *a, int fd);

/* ---- agent_register.c ---- */

/* The broker, then its workers, as nodes of the session; called again and again while the session lives. */
void agent_register(struct agent *a);
/* At the start: reads which tables have used this directory. */
void agent_load_table_marks(struct agent *a);
/* The log directory has the accepted id, but has never had the accepted table: one is a copy of the other. */
bool agent_is_other_copy(const struct agent *a, const struct meta_storage *accepted);
/* The partition waits for a log directory, or for a later state of one, and this is not it. */
bool agent_lacks_last_copy(const struct agent *a, const struct meta_part *p);
/* level: that of its meta.properties. False: a newer release wrote the directory, and the agent has failed. */
bool agent_can_read_directory(struct agent *a, int16_t level);
/* Notes a finalized level in the log directory, from which a restored quorum learns it again. */
void agent_record_level(struct agent *a);
/* Below META_LEVEL_FLOOR the broker only registers, to announce its release. It touches no log and serves no client. */
bool agent_has_level(const struct agent *a);
/* Logs from time to time why the broker waits for the level, and what to do. */
void agent_explain_missing_level(struct agent *a);

/* ---- agent.c ---- */

/* Ends this process, and the broker when starting again would not help (`why`). */
void agent_fail(struct agent *a, enum super_status why, const char *msg, const char *detail, const char *hint);
void agent_log(struct agent *a, int level, const char *msg, const char *detail, const char *hint);
uint64_t agent_now_us(const struct agent *a);
/* "<label><n>" in ret, which is returned. */
const char *agent_count_text(char *ret, size_t cap, const char *label, uint32_t n);
void agent_send_batch(struct agent *a, const struct control *x, q_multi_done *done, void *ctx);

#endif
