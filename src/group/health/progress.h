/*
 * progress.h - judges a group in one partition, by its commits there and the ends of the log.
 *
 * A group is behind if it has not committed what the log had a round ago. So a record that arrives after a long silence
 * raises nothing, and neither does a consumer that commits seldom but then has everything. Only while a group is behind
 * does it have a struct lag_progress. "The window" is group.stall.warning.ms, and a round takes a tenth of it.
 */
#ifndef GROUP_HEALTH_PROGRESS_H
#define GROUP_HEALTH_PROGRESS_H

#include "group/health/log_ends.h"

#define LAG_ROUNDS_IN_WINDOW 10

enum lag_status {
	LAG_UNKNOWN,
	LAG_KEEPING_UP,
	LAG_BEHIND,			/* and none of the next ones is certain */
	LAG_CATCHING_UP,
	LAG_FALLING_BEHIND,
	LAG_STUCK,
	LAG_BLOCKED,			/* by an open transaction */
	LAG_NO_CONSUMER,
};

struct lag_mark {			/* a round in which the offset had moved */
	int64_t ms, offset, end, age_ms;
};

struct lag_progress {
	int64_t offset, committed_ms;	/* of the commit that the last round saw */
	int64_t next;			/* nothing from `offset` to here is delivered to a consumer */
	int64_t deleted;		/* offsets that retention has taken from there */
	bool has_record;		/* there is one to deliver at `next` */
	bool was_held, has_marks;
	uint8_t failed_probes;
	int64_t round_ms, behind_ms, moved_ms;	/* when the last round was, and since when those are so */
	int64_t held_for_ms, held_ms;	/* for how long a consumer has had it without moving, and when last */
	int64_t probed_ms, record_age_ms;	/* the age that retention gave the next record then; -1: not known */
	struct lag_mark older, newer, latest;
};

struct lag_input {
	const struct log_ends *ends;	/* may be NULL */
	int64_t offset, committed_ms;	/* as they are now; the second is only compared with itself */
	bool has_owner;			/* a member has the partition */
	bool has_consumer;		/* that, or somebody commits without being a member */
	bool is_deserted;		/* the group has no member, and nobody has committed for half a window */
	bool has_failed;		/* its last member has hung or died */
	int32_t endings;		/* how often it has lost its last member since the offset has moved */
	int64_t now_ms, window_ms;
};

enum lag_risk {
	RISK_NONE,
	RISK_AGE,			/* the next record has most of retention.ms behind it */
	RISK_SIZE,			/* the unread records take most of retention.bytes */
	RISK_DELETED,
};

struct lag_verdict {
	enum lag_status status;
	bool has_lost_consumer;		/* LAG_NO_CONSUMER, and not by an orderly end */
	int64_t next, lag;		/* without what is known not to be delivered */
	int64_t lag_ms, catch_up_ms;	/* -1: not known */
	int64_t still_ms;		/* for how long the offset has not moved while records waited */
	int64_t consumed, produced, span_ms;	/* the trend; span_ms 0: there is none */
	enum lag_risk risk;
	int64_t risk_amount;		/* milliseconds that are left, percent of retention.bytes, or offsets */
};

/* Whether the group needs a struct lag_progress. */
bool lag_is_behind(const struct lag_input *in);
void lag_progress_init(struct lag_progress *progress, const struct lag_input *in);
/* Once a round, if the leader has responded. */
void lag_progress_update(struct lag_progress *progress, const struct lag_input *in);
/* progress may be NULL. */
struct lag_verdict lag_judge(const struct lag_progress *progress, const struct lag_input *in);
const char *lag_status_name(enum lag_status status);

/*
 * Offsets alone do not show whether there is anything to read: they also count transaction markers, aborted records
 * and what compaction has removed. So a group is called stuck only after a look at the log, a probe.
 */
struct lag_probe_result {
	int64_t next;			/* how far it got; where it began if it could read nothing */
	bool has_record;
	int64_t record_age_ms;		/* -1: not known */
};

bool lag_wants_probe(const struct lag_progress *progress, const struct lag_input *in);
void lag_progress_probed(struct lag_progress *progress, const struct lag_probe_result *result, int64_t now_ms);

#endif
