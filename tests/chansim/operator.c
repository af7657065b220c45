/*
 * operator.c - resumes a suspended channel with any answer. See world.h.
 *
 * The checks allow doubled or skipped records only after an answer that has asked for them. A position counts as that
 * only where the channel has said that it does not know, or where the destination has nothing of the topic.
 */
#include <stdio.h>

#include "auth/json.h"
#include "world.h"

bool operator_sees_problem(const json_t *status, const char *code)
{
	const json_t *problems = json_object_get(status, "problems");

	for (size_t i = 0; i < json_array_size(problems); i++)
		if (str_is(json_member_str(json_array_get(problems, i), "code"), code))
			return true;
	return false;
}

static bool has_cause(struct str code)
{
	if (str_is(code, "destination_missing"))
		return world.was_dropped || world.was_replaced;
	/* If the old snapshots of a replaced table have expired, nothing leads back to the channel's last commit. */
	if (str_is(code, "destination_has_rows"))
		return world.connector.turns > 0 || world.was_replaced;
	return world.history != HISTORY_KEPT;
}

static void draw_answer(struct channel_settings *s, bool is_decided)
{
	static const char *const offsets[] = { "0:0", "0:20,1:7", "0:100000" };
	const int64_t positions[] = { RESUME_BY_FACTS, SOURCE_EARLIEST, START_WALL_MS + world.history_ms,
				      START_WALL_MS + draw((uint32_t)world.now_ms), RESUME_AT_OFFSETS };
	/* An answer that allows anything leaves less to check, so most seeds get one only where it is needed. */
	uint32_t rarity = is_decided ? 25 : 3;

	s->resume_from = positions[draw(is_decided || one_in(4) ? 5 : 2)];
	if (one_in(25))
		s->resume_from = SOURCE_LATEST;
	s->resume_offsets = offsets[draw(3)];
	s->allows_duplicates = one_in(rarity);
	s->allows_gaps = one_in(rarity);
}

static void note_what_is_allowed(const struct channel_settings *s, const json_t *status, bool is_decided)
{
	const json_t *plan = json_object_get(status, "resume_plan");
	bool has_position = s->resume_from >= 0 || s->resume_from == RESUME_AT_OFFSETS;
	bool is_empty = json_integer_value(json_object_get(plan, "present")) == 0;
	bool begins_anew = world.history == HISTORY_RECREATED || world.was_dropped || (world.was_replaced && is_empty);

	/* To a channel that has delivered nothing, a mirror's copy of the topic is like any new topic. */
	if (world.history == HISTORY_MOVED && json_integer_value(json_object_get(status, "rows")) == 0)
		begins_anew |= is_empty;
	world.may_double |= s->allows_duplicates || (has_position && !is_decided);
	world.may_skip |= s->allows_gaps || s->resume_from == SOURCE_LATEST;
	world.may_skip |= has_position && (!is_decided || begins_anew);
}

void operator_resume(const json_t *status)
{
	const json_t *problem = json_array_get(json_object_get(status, "problems"), 0);
	const json_t *plan = json_object_get(status, "resume_plan");
	struct str code = json_member_str(problem, "code"), token = json_member_str(status, "resume_token");
	bool is_decided = json_integer_value(json_object_get(plan, "unknown")) == 0;

	/* The other name is suspended too, and this one continues its progress when that one is resumed. */
	if (operator_sees_problem(status, "destination_has_rows") && world.history != HISTORY_KEPT)
		return;
	/* Another process may have made the table since this one has looked. It looks again by itself. */
	if (str_is(code, "destination_missing") && !has_cause(code) && !is_calm())
		return;
	if (token.len < 0 || !has_cause(code)) {
		fail("SUSPENDS", "without a cause: %s", json_member_str(problem, "message").p);
		return;
	}
	if (!is_decided && world.knows_ends)
		fail("DECIDES", "the restore has told its ends: %s", json_member_str(plan, "basis").p);
	if (!plan || !one_in(20))
		return;
	(void)snprintf(world.resume_token, sizeof world.resume_token, "%s", token.p);
	world.settings.resume_token = world.resume_token;
	draw_answer(&world.settings, is_decided);
	note_what_is_allowed(&world.settings, status, is_decided);
	trace("the operator resumes with %s from %lld, duplicates %d, gaps %d, decided %d: %s", token.p,
	      (long long)world.settings.resume_from, world.settings.allows_duplicates, world.settings.allows_gaps,
	      is_decided, json_member_str(plan, "basis").p);
	for (size_t i = 0; i < world.processes_n; i++)
		world.processes[i].is_stopping = true;
}
