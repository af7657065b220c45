/*
 * plan.h - where a channel goes on when its stored positions do not say so (CHANNEL-11). Results as in channel_in.h.
 *
 * For each partition, the facts give two bounds. The plan is *decided* if they are equal in all partitions.
 *
 *   start                      low                      high                      end
 *     |-- in the destination --|------- not known -------|------ not there yet ------|
 */
#ifndef CHANNEL_RESUME_PLAN_H
#define CHANNEL_RESUME_PLAN_H

#include "channel/group.h"

struct plan_range {
	int64_t start, end;		/* of the log, and the epoch of its leader */
	int32_t epoch;
	struct offset_gap gap;
	struct position low, high;
	bool is_kept;			/* nothing has happened to this partition, so no answer moves it */
	int64_t shared;			/* below this, the log is known to be the one that the channel has read */
	int64_t restored_end;		/* -1: no restore is known */
	int64_t own_high;		/* with has_other_writer: `high` for the rows of the channel alone */
	int64_t undone;			/* so many delivered offsets are known to have left the log */
	struct position chosen;		/* by plan_ask() */
};

struct plan {				/* starts zeroed */
	struct plan_range *ranges;	/* for each of the topic's partitions */
	size_t n;
	const char *basis;		/* a sentence on the facts, for the operator */
	int64_t written_ms;		/* the destination has got no record later; 0: that is not known */
	bool is_new_start;		/* the destination has no record of this topic, so any position is right */
	bool assumes_high;		/* the rows that may be missing are those that the table's owner has removed */
	bool has_other_writer;		/* a connector may have got further than the channel */
	bool revives_records;	/* the restore has brought back records that an earlier one had undone */
	bool must_suspend;		/* plan_ask() has chosen no positions, so the channel waits for its operator */
};

/* ---- plan.c ---- */

/* A plan in which nothing is known. It is to be released in any case. */
int plan_begin(struct channel *ch, struct plan *ret);
void plan_release(struct plan *plan);
void plan_make_new_start(struct plan *plan, const char *basis);
bool plan_is_decided(const struct plan *plan);
/* Whether the settings have this token. */
bool plan_is_answered(const struct channel *ch, const char *token);
/*
 * Chooses the positions if the settings have the token. Otherwise, or if their answer does not decide the plan, the
 * status offers the plan and the token, and must_suspend is set.
 */
int plan_ask(struct channel *ch, struct plan *plan, const char *token);
/* The status has the token, and no plan yet. */
void plan_offer_token(struct channel *ch, const char *token);
/* Gives ch->next the chosen positions. */
void plan_apply(struct channel *ch, const struct plan *plan);

static inline void plan_decide(struct plan_range *range, struct position position)
{
	range->low = range->high = position;
}

/* ---- divergence.c ---- */

/* Narrows the plan by what is known of the topic's restore. Each partition has its evidence. */
int divergence_find(struct channel *ch, const struct group_view *group, struct plan *plan);
/* Begins a generation in ch->next, which remembers how far the earlier logs are part of this one. */
void divergence_begin_generation(struct channel *ch, const struct plan *plan);

/* ---- undone.c ---- */

/* Notes in ch->next the rows whose records the topic has lost, or will deliver again. */
int undone_note_rows(struct channel *ch, const struct plan *plan);

/* ---- takeover.c ---- */

/* Chooses the offsets of the group at which a new channel starts. */
int takeover_choose_start(struct channel *ch, struct plan *plan);
/* Raises the upper bounds of divergence_find() by what another writer may have delivered. */
int takeover_widen_plan(struct channel *ch, struct plan *plan);
/* Suspends the channel for that writer's rows. */
int takeover_suspend(struct channel *ch);

#endif
