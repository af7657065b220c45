/*
 * registry.h - the process that serves the schema registry (docs/internals/registry.md).
 *
 *   login.c -> requests.c -> src/registry decides -> writer.c -> the leader of _schemas
 *                  ^              on the state                          |
 *                  +------------------------------- reader.c <----------+
 *
 * Callbacks only note what has happened and call registry_schedule(). All steps are then taken in process.c.
 */
#ifndef BROKER_REGISTRY_H
#define BROKER_REGISTRY_H

#include "broker/pool.h"
#include "broker/registry_refusal.h"
#include "broker/role.h"
#include "meta/image.h"
#include "registry/call.h"
#include "wire/batch_cursor.h"

#define REGISTRY_WHY_BYTES 240
#define REGISTRY_TURN_US 10000		/* for each kind of work, in one turn of the loop */
#define REGISTRY_CLIENT_SLOTS 1024	/* clients are told apart by a hash, and a few may share a slot */

/* ---- what the host provides, as env->registry ---- */

enum schema_answer { SCHEMA_ANSWERED, SCHEMA_REFUSED, SCHEMA_EXHAUSTED, SCHEMA_UNAVAILABLE };

struct schema_lane {			/* one moldau-schema, and the thread that waits for it */
	struct work_port *work;
	/* Blocks, on that thread. Appends the result, or else the reason. */
	enum schema_answer (*ask)(struct schema_lane *lane, enum schema_operation operation, struct bytes payload,
				  struct buf *out);
};

struct registry_ports {
	/* Two, so that a hard compatibility check does not delay the lookups that need a schema parsed. */
	struct schema_lane *parser, *checker;
	struct work_port *passwords;
	registry_md5_fn *md5;
	struct registry_overflow *overflow;
};

/* ---- serving ---- */

struct registry_process;		/* env->role */

struct registry_input {
	const char *method, *target;	/* as in HTTP */
	struct str body;
	const char *peer;		/* the client's address */
};

struct registry_reply {
	/* Once, and perhaps before the request's function returns. It may take the body's contents. */
	void (*send)(void *ctx, int status, struct buf *body);
	void *ctx;
};

/* identity: of security_encode_identity(); it may be empty on a broker that is not secured. Everything is copied. */
void registry_serve(struct registry_process *p, struct bytes identity, const struct registry_input *input,
		    struct registry_reply reply);
/*
 * The same for a client that has yet to log in. authorization is the value of that HTTP header, and certified_name the
 * user name that its certificate maps to. Either may be null.
 */
void registry_log_in(struct registry_process *p, struct str authorization, struct str certified_name,
		     const struct registry_input *input, struct registry_reply reply);
/* message must need no escapes in JSON. */
void registry_refuse(struct registry_process *p, struct registry_reply reply, enum registry_error error,
		     const char *message);

/* ---- private to this directory ---- */

struct registry_place {			/* of the log, by the newest image */
	bool exists;
	struct uuid topic_id;
	int32_t leader, leader_epoch;	/* -1 if it does not exist */
	bool is_only_here;		/* this broker has the only replica */
	bool is_restoring, is_mirror;
	bool is_misshapen;		/* it has several partitions, or its records expire */
	int64_t tombstone_ms;
	struct registry_history history;
};

struct registry_backlog {		/* what a Fetch has returned, until all of it is applied */
	bool is_pending;
	struct buf fetched, decompressed;
	struct batch_cursor batches;
	bool is_in_batch;		/* the state may have half of a change, so nothing is decided on it */
	struct batch_records records;	/* of that batch */
	int64_t high_watermark;
};

struct registry_reader {
	struct registry_state *state;
	struct registry_backlog backlog;
	uint64_t generation;		/* counts the states */
	int64_t offset;			/* of the next record; -1: the log's start is not known yet */
	int32_t last_epoch;		/* of the last batch; -1: none */
	bool is_loaded;			/* the state has reached the log's end once */
	bool is_validated;		/* the present leader has confirmed that its log has what was read */
	bool is_fetching;
	bool has_found_damage;		/* at `offset`, and has not reported it yet */
	uint64_t fetched_us, retry_us;
	int64_t seen_next_id;
	struct codec *codec;
	char why[REGISTRY_WHY_BYTES];	/* of the last failure */
	/* Barriers are numbered, and passed <= begun <= wanted. */
	uint64_t wanted, begun, passed;
	int64_t end;			/* of the one that was begun; -1: not known yet */
	uint64_t question;		/* that it has asked the quorum (broker/schemas_epoch.h); 0: none */
	bool is_asking;
	bool is_leader_new;		/* it has last responded that it cannot tell the log's end yet */
	bool awaits_quorum;		/* the barrier lacks only the quorum's confirmation */
	uint64_t ask_us;		/* not before */
	uint64_t waits_since_us;	/* for the next one to pass; 0: none is wanted */
};

struct registry_writer {
	struct registry_request *request;	/* NULL: the writer is free */
	int64_t token, offset;
	uint64_t generation;		/* of the state on which it was decided */
	struct buf batch;
	bool is_sending, was_sent, is_committed;
	uint64_t send_us;		/* not before */
	int streak;			/* own batches since another broker's */
	uint64_t yields_until_us;
	int16_t refusal;		/* Kafka's error, if trying again will not help */
	char why[REGISTRY_WHY_BYTES];
};

enum registry_lane { LANE_PARSER, LANE_CHECKER, LANES };

struct registry_client {		/* an address and a user */
	uint32_t requests_n;
	uint64_t held_bytes;
	uint64_t served_until[LANES];	/* in the lane's virtual time: see comes_before() in requests.c */
};

struct registry_login_source {		/* an address */
	uint32_t pending_n;
	uint64_t failed_us;
};

struct registry_probe {			/* finds out whether moldau-schema works while no client needs it */
	struct work work;		/* first member */
	struct registry_process *process;
	bool has_run, is_running;
	enum schema_answer answer;
	struct buf result;
};

struct registry_logins {
	struct smap known, wrong;	/* by a hash of the header */
	struct registry_login_source sources[REGISTRY_CLIENT_SLOTS];
	uint32_t delayed_n;		/* refusals of headers that are known to be wrong */
	uint64_t generation;		/* of the users by which those were checked */
	uint32_t pending_n;
};

struct registry_audit {
	uint64_t second;
	uint32_t refusals, dropped, not_queued;
};

struct registry_process {
	struct role_env *env;
	struct image *image;		/* NULL: there is none yet */
	uint64_t image_gen;
	struct broker_pool pool;
	struct loop_timer turn;
	uint64_t reviewed_us;
	uint64_t stop_us;		/* not 0: it is draining, at most until then */
	struct registry_place place;
	struct registry_reader reader;
	struct registry_writer writer;
	struct registry_logins logins;
	struct registry_audit audit;
	struct net_conn *refusals_conn;	/* NULL: there is none now */
	struct registry_request *requests, **requests_end;	/* oldest first */
	uint32_t requests_n;
	struct registry_request *postponed, **postponed_end;	/* not yet among them: their turn was too short */
	uint64_t arrivals_us;		/* spent on new requests since the last turn */
	uint64_t held_bytes;		/* of the bodies of unfinished requests and logins */
	struct registry_client clients[REGISTRY_CLIENT_SLOTS];
	uint64_t client_seed;
	uint64_t virtual_us[LANES];	/* where the turn of the last question began */
	bool is_asking[LANES];
	struct registry_probe probe;
	char helper_why[REGISTRY_WHY_BYTES];	/* empty unless moldau-schema failed when it was last needed */
};

/* process.c */
uint64_t registry_now_us(const struct registry_process *p);
void registry_schedule(struct registry_process *p);
void registry_count(struct registry_process *p, int counter);
/* To the log's leader. False: it cannot be asked now. */
bool registry_send(struct registry_process *p, enum broker_purpose purpose, const struct kafka_request *request,
		   kafka_response_fn *on_response);

/* reader.c */
/* Starts again with an empty state. */
void registry_reader_reset(struct registry_process *p);
/* Applies as much of the backlog as the turn has time for. */
void registry_reader_apply(struct registry_process *p);
void registry_reader_advance(struct registry_process *p);
/* Once reader.passed has reached the result, the state has every change that was acknowledged before this call. */
uint64_t registry_reader_want_barrier(struct registry_process *p);

/* writer.c */
enum writer_result { WRITER_BUSY, WRITER_COMMITTED, WRITER_OVERTAKEN, WRITER_REFUSED };
bool registry_writer_is_free(const struct registry_process *p);
/* For a call that has been run on the present state. The writer is the request's until registry_writer_release(). */
void registry_writer_begin(struct registry_process *p, struct registry_request *request, struct registry_call *call);
enum writer_result registry_writer_advance(struct registry_process *p);
void registry_writer_release(struct registry_process *p);
/* For each ledger record that the reader applies. */
void registry_writer_note_ledger(struct registry_process *p, int64_t token);

/* requests.c */
/* False: the turn was too short for all of them. */
bool registry_requests_advance(struct registry_process *p);
/* False: too much is unfinished, and the request has got its response. */
bool registry_requests_admit(struct registry_process *p, const struct registry_input *input,
			     struct registry_reply reply);

/* refusals.c */
void registry_note_refusal(struct registry_process *p, struct registry_refusal refusal);

/* audit.c */
struct registry_event {
	struct str principal;
	const char *peer, *action;
	const char *subject;		/* NULL: the whole registry */
	const char *detail, *result;
};

void registry_audit(struct registry_process *p, const struct registry_event *event);

#endif
