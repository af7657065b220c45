/*
 * call.h - one request of Confluent's REST API, decided on a state: pure, and repeatable.
 *
 *   registry_call_new() -> registry_call_run() -> REGISTRY_RESPONDS
 *                               ^   ^          -> REGISTRY_ASKS     moldau-schema must parse or compare something
 *                               |   +------------ registry_call_take_result()
 *                               |              -> REGISTRY_WRITES   the response holds once the batch is committed
 *                               +---------------- another batch has got that offset
 *
 * A run changes nothing in the state but its caches, and keeps no pointer into it. It remembers the results of
 * moldau-schema, so a repetition asks only for what the newer state makes necessary.
 */
#ifndef REGISTRY_CALL_H
#define REGISTRY_CALL_H

#include "base/mem.h"
#include "registry/access.h"
#include "schema/protocol.h"
#include "wire/batch.h"

#define REGISTRY_BODY_BYTES_MAX (3u << 20)	/* a schema of the largest size, with its escapes */
#define REGISTRY_BATCH_BYTES_MAX (8u << 20)
#define REGISTRY_SUBJECT_BYTES_MAX 512
#define REGISTRY_VERSIONS_MAX 10000		/* of one subject */

enum registry_error {			/* Confluent's; the first three digits are the HTTP status */
	REGISTRY_BAD_REQUEST = 400,
	REGISTRY_UNAUTHORIZED = 401,
	REGISTRY_NO_ROUTE = 404,
	REGISTRY_WRONG_METHOD = 405,
	REGISTRY_INCOMPATIBLE = 409,
	REGISTRY_WRONG_MEDIA_TYPE = 415,
	REGISTRY_EMPTY_BODY = 422,
	REGISTRY_BUSY = 429,
	REGISTRY_UNAVAILABLE = 503,
	REGISTRY_FORBIDDEN = 40301,
	REGISTRY_NO_SUBJECT = 40401,
	REGISTRY_NO_VERSION = 40402,
	REGISTRY_NO_SCHEMA = 40403,
	REGISTRY_SUBJECT_IS_SOFT_DELETED = 40404,
	REGISTRY_SUBJECT_NOT_SOFT_DELETED = 40405,
	REGISTRY_VERSION_IS_SOFT_DELETED = 40406,
	REGISTRY_VERSION_NOT_SOFT_DELETED = 40407,
	REGISTRY_NO_CONFIG = 40408,
	REGISTRY_NO_MODE = 40409,
	REGISTRY_INVALID_SCHEMA = 42201,
	REGISTRY_INVALID_VERSION = 42202,
	REGISTRY_INVALID_LEVEL = 42203,
	REGISTRY_INVALID_MODE = 42204,
	REGISTRY_NOT_PERMITTED = 42205,
	REGISTRY_IS_REFERENCED = 42206,
	REGISTRY_INVALID_SUBJECT = 42208,
	REGISTRY_TOO_LARGE = 42209,
	REGISTRY_INVALID_RULES = 42210,
	REGISTRY_STORE_ERROR = 50001,
	REGISTRY_TIMED_OUT = 50002,
};

enum registry_outcome { REGISTRY_RESPONDS, REGISTRY_ASKS, REGISTRY_WRITES };

enum registry_freshness {		/* how new the state must be for a response with status 200 */
	REGISTRY_ANY_STATE,		/* what it returns never changes */
	REGISTRY_NEWEST_IF_POSSIBLE,	/* applications should keep running while the log cannot be read */
	REGISTRY_NEWEST,
};

struct registry_view {			/* what a run decides on */
	struct registry_state *state;
	struct registry_history history;
	const char *read_only;		/* why nothing can be written, as a sentence; or NULL */
	struct str cluster_id;
	uint64_t bytes_max;		/* of the state; from there on it gets nothing new */
};

/* How far a search through the subject's versions has got. It holds while the state has the same seed and end. */
struct registry_progress {
	uint64_t seed;
	int64_t end;
	int32_t parsed_n;		/* the first versions have their fingerprints */
	bool is_absent;			/* none has the proposed schema */
	int32_t checked_n;		/* the last versions are compatible */
};

struct registry_call {
	enum registry_freshness freshness;
	const char *action;		/* its name in the audit trail; NULL: it changes nothing */
	const char *subject;		/* NULL: the path has none */

	/* The outcome of the last run. */
	enum registry_outcome outcome;
	int error;			/* enum registry_error, or 0 */
	struct buf response;
	enum acl_operation lacked_operation;	/* with REGISTRY_FORBIDDEN: the permission that would allow it */
	struct str lacked_topic;
	enum schema_operation question;	/* with REGISTRY_ASKS */
	struct buf payload;
	struct batch_builder records;	/* with REGISTRY_WRITES; the last one is the ledger */
	char detail[96];		/* of the change, for the audit trail */

	/* Private to this directory. */
	const struct registry_route *route;	/* NULL: the request is malformed, and the response says how */
	const char *selector;		/* the version or the id in the path */
	struct str query;
	json_t *body;
	struct registry_caller caller;
	int64_t token;
	struct registry_view view;
	int64_t next_id;		/* for the ledger */
	bool is_batch_full;
	bool takes_over;		/* it may write after another registry */
	struct registry_progress progress;
	json_t *results;		/* of moldau-schema, by key */
	char awaited[48];		/* the key of the question */
	struct arena arena;
};

/* It copies the request. The token goes into the ledger, and must be random and positive. */
struct registry_call *registry_call_new(const char *method, const char *target, struct str body,
					struct registry_caller caller, int64_t token);
void registry_call_free(struct registry_call *call);
bool registry_call_is_malformed(const struct registry_call *call);
void registry_call_run(struct registry_call *call, const struct registry_view *view);
/* The result of the question, or the reason why moldau-schema has refused it. */
void registry_call_take_result(struct registry_call *call, bool is_done, struct str text);
/* Instead of that: moldau-schema has run out of memory or time, which says nothing about the schema. */
void registry_call_take_exhaustion(struct registry_call *call, struct str reason);
/* Replaces the outcome with an error response. Returns false. */
__attribute__((format(printf, 3, 4))) bool registry_call_fail(struct registry_call *call, enum registry_error error,
							      const char *format, ...);
int registry_call_status(const struct registry_call *call);

#endif
