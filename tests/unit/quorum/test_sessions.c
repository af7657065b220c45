/* test_sessions.c - deadlines of sessions (sessions.h E1-E4) over a clock that the test moves. */
#include <criterion/criterion.h>

#include "quorum/node/sessions.h"

#define KEY ((struct sip_key){ 1, 2 })

static uint64_t now_us;
static struct loop_timer *armed;
static uint32_t ends;
static struct sessions s;

static uint64_t mono_us(struct clock *c)
{
	(void)c;
	return now_us;
}

static void timer_set(struct loop *l, struct loop_timer *t, uint64_t us)
{
	(void)l, (void)us;
	armed = t;
}

static void timer_stop(struct loop *l, struct loop_timer *t)
{
	(void)l, (void)t;
	armed = NULL;
}

static void on_end(void *user, struct coord_session *x)
{
	(void)user;
	ends++;
	sessions_closing(&s, x->id, true);
}

static void ticks_of(uint64_t us, uint64_t each_us)
{
	for (uint64_t end = now_us + us; now_us < end;) {
		now_us += each_us;
		armed->fire(armed);
	}
}

static void ticks(uint64_t us)
{
	ticks_of(us, SESSIONS_TICK_US);
}

static int64_t open_session(struct coord *c, uint32_t timeout_ms)
{
	static const uint8_t password[16] = "0123456789abcde";
	struct coord_result r;
	struct buf b;

	buf_init(&b, 1024);
	coord_encode_open(&b, 5, password, timeout_ms, str_of("test"));
	cr_assert_eq(coord_apply(c, 1, b.p, (uint32_t)b.len, &r), OK);
	buf_release(&b);
	return r.session;
}

/* This node leads, and there is a session of a second. */
static int64_t led(struct coord **ret)
{
	static const struct loop_calls calls = { .timer_set = timer_set, .timer_stop = timer_stop };
	static struct loop loop = { &calls };
	static struct clock clock = { .mono_us = mono_us };

	now_us = 1000000;
	*ret = coord_new(KEY);
	sessions_init(&s, &loop, &clock, *ret, on_end, NULL);
	int64_t id = open_session(*ret, 1000);

	sessions_lead(&s, true, 0);
	return id;
}

/* A closeSession, or the end of an expired session, that was dropped while nobody led must not leave a session, and
 * its ephemeral nodes, for ever. */
Test(sessions, an_end_that_was_lost_is_proposed_again)
{
	struct coord *c;
	int64_t id = led(&c);

	ticks(900000);
	cr_assert_eq(ends, 0, "E1");
	ticks(200000);
	cr_assert_eq(ends, 1);
	cr_assert(sessions_are_closing(&s, coord_session(c, id)));
	ticks(SESSIONS_CLOSING_US / 2);
	cr_assert_eq(ends, 1, "it may be undecided");
	ticks(SESSIONS_CLOSING_US / 2 + 2 * SESSIONS_TICK_US);
	cr_assert_eq(ends, 2, "E4");
	/* one that was refused is asked for again at once */
	sessions_closing(&s, id, false);
	cr_assert_not(sessions_are_closing(&s, coord_session(c, id)));
	ticks(2 * SESSIONS_TICK_US);
	cr_assert_eq(ends, 3);
	/* one that its client proposed at a follower, and that was lost there, ends by its timeout */
	sessions_touch(&s, &id, 1, false);
	sessions_closing(&s, id, true);
	sessions_lead(&s, false, 0);
	now_us += 2 * SESSIONS_CLOSING_US;
	sessions_lead(&s, true, SESSIONS_CLOSING_US);
	ticks(1100000);
	cr_assert_eq(ends, 4);
	sessions_closing(&s, id + 1, true);		/* gone already */
	sessions_release(&s);
	coord_free(c);
}

/* After a suspension of all hosts, a follower reads the old leader's last heartbeat, so it sees hardly any gap. */
Test(sessions, a_new_leader_does_not_count_its_own_suspension)
{
	struct coord *c;

	led(&c);
	ticks(100000);
	sessions_lead(&s, false, 0);
	now_us += 5000000;
	sessions_note_turn(&s, now_us / 1000);
	sessions_lead(&s, true, 0);
	ticks(500000);
	cr_assert_eq(ends, 0, "E2");
	ticks(600000);
	cr_assert_eq(ends, 1);
	sessions_release(&s);
	coord_free(c);
}

Test(sessions, they_last_longer_while_stalls_repeat_and_still_end)
{
	struct coord *c;

	led(&c);
	for (int stalls = 0; ends == 0; stalls++) {
		cr_assert_lt(stalls, 60);
		ticks_of(600000, 600000);
		ticks(200000);
		cr_assert(ends == 0 || stalls > 20, "the leader ran for 200 ms between two stalls");
	}
	sessions_release(&s);
	coord_free(c);
}

/* Long turns are no stalls: the sessions of dead brokers end also where somebody keeps the leader busy. */
Test(sessions, they_end_where_turns_are_long)
{
	struct coord *c;
	int64_t id = led(&c);

	ticks_of(900000, 90000);
	cr_assert_eq(ends, 0, "E1");
	ticks_of(270000, 90000);
	cr_assert_eq(ends, 1);
	sessions_closing(&s, id, false);
	sessions_touch(&s, &id, 1, false);
	ticks(950000);
	now_us += 100000;		/* what it said in this time is read after the tick */
	armed->fire(armed);
	cr_assert_eq(ends, 1, "E3");
	sessions_touch(&s, &id, 1, false);
	ticks(950000);
	now_us += 5000000;
	armed->fire(armed);
	ticks(30000);
	cr_assert_eq(ends, 1, "E3");
	ticks(30000);
	cr_assert_eq(ends, 2);
	sessions_release(&s);
	coord_free(c);
}
