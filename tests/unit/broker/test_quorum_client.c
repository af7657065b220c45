/* test_quorum_client.c - the time from which a broker's lease counts, against a quorum that the test plays. */
#include <criterion/criterion.h>

#include "client/quorum.h"
#include "wire/mp.h"
#include "wire/quorum_frame.h"

#define TIMEOUT_MS 1500
#define TIMEOUT_US (TIMEOUT_MS * UINT64_C(1000))
#define BEAT_US (TIMEOUT_US / 5)

struct net_conn {
	const struct net_events *events;
	void *user;
	int64_t request_id;		/* of the last one */
};

static struct {
	uint64_t now_us;
	struct net_conn connection;
	struct loop_timer *beat;	/* the only timer that is set while the connection lasts */
	struct qclient *client;
	int64_t zxid;
} w;

/* ---- the ports ---- */

static uint64_t mono_us(struct clock *clock)
{
	(void)clock;
	return w.now_us;
}

static void timer_set(struct loop *loop, struct loop_timer *timer, uint64_t us)
{
	(void)loop, (void)us;
	w.beat = timer;
}

static int connect_to(struct net *net, const char *address, const struct net_events *events, void *user,
		      uint32_t max_frame, struct net_conn **ret)
{
	(void)net, (void)address, (void)max_frame;
	w.connection = (struct net_conn){ .events = events, .user = user };
	*ret = &w.connection;
	return OK;
}

static void take_request(struct net_conn *connection, const struct net_piece *pieces, int n)
{
	struct mp_reader request = mp_of((const uint8_t *)pieces->mem + 4, (uint32_t)pieces->len - 4);

	cr_assert_eq(n, 1);
	mp_array(&request);
	mp_int(&request);
	connection->request_id = mp_int(&request);
	pieces->release(pieces->release_ctx);
}

static void keep_frame(struct net *net, uint8_t *frame)
{
	(void)net, (void)frame;
}

static struct clock fake_clock = { .mono_us = mono_us };
static struct loop fake_loop = { &(const struct loop_calls){ .timer_set = timer_set } };
static const struct net_calls net_calls = { .connect = connect_to, .send = take_request, .frame_free = keep_frame };
static struct net fake_net = { &net_calls };

/* ---- the quorum ---- */

static void begin_frame(struct buf *frame, enum qf_type type, uint32_t fields)
{
	buf_init(frame, 4096);
	mp_put_array(frame, fields);
	mp_put_int(frame, type);
}

static void deliver(struct buf *frame)
{
	w.connection.events->on_frame(w.connection.user, &w.connection, frame->p, (uint32_t)frame->len);
	buf_release(frame);
}

static void open_session(void)
{
	static const struct q_events events;
	struct q_options options = { .address_list = "quorum:1", .session_timeout_ms = TIMEOUT_MS, .liveness_fd = -1 };
	struct buf frame;

	w.now_us = 100 * TIMEOUT_US;
	cr_assert_eq(q_open(&fake_net, &fake_loop, &fake_clock, &options, &events, NULL, &w.client), OK);
	w.connection.events->on_connect(w.connection.user, &w.connection, OK);
	begin_frame(&frame, QF_HELLO, 9);
	mp_put_int(&frame, w.connection.request_id);
	mp_put_int(&frame, OK);
	mp_put_int(&frame, QF_PROTOCOL);
	mp_put_str(&frame, STR("cluster"));
	mp_put_int(&frame, 77);
	mp_put_bin(&frame, "0123456789abcdef", 16);
	mp_put_int(&frame, TIMEOUT_MS);
	mp_put_int(&frame, w.zxid);
	deliver(&frame);
	cr_assert_eq(q_state(w.client), Q_READY);
}

/* Returns the id of the request. */
static int64_t send_beat(void)
{
	w.beat->fire(w.beat);
	return w.connection.request_id;
}

static void respond_to_beat(int64_t id)
{
	struct buf frame;

	begin_frame(&frame, QF_BEAT, 4);
	mp_put_int(&frame, id);
	mp_put_int(&frame, OK);
	mp_put_int(&frame, w.zxid);
	deliver(&frame);
}

static void push_change(void)
{
	struct buf frame;

	begin_frame(&frame, QF_CHANGES, 4);
	mp_put_int(&frame, ++w.zxid);
	mp_put_bool(&frame, false);
	mp_put_array(&frame, 0);
	deliver(&frame);
}

/* ---- tests ---- */

Test(quorum_client, every_frame_counts_while_the_process_runs)
{
	open_session();
	w.now_us += BEAT_US;
	(void)send_beat();
	for (int i = 0; i < 10; i++) {
		w.now_us += 2 * BEAT_US;
		push_change();
		cr_assert_eq(q_last_heard_us(w.client), w.now_us);
	}
}

Test(quorum_client, frames_that_have_waited_during_a_pause_do_not_count)
{
	open_session();
	uint64_t paused_us = w.now_us;

	w.now_us += BEAT_US;
	int64_t old_beat = send_beat();

	w.now_us += 2 * TIMEOUT_US;
	int64_t new_beat = send_beat();

	respond_to_beat(old_beat);
	for (int i = 0; i < 3; i++) {
		cr_assert_eq(q_last_heard_us(w.client), paused_us);
		w.now_us += BEAT_US / 2;
		push_change();
	}
	respond_to_beat(new_beat);
	cr_assert_eq(q_last_heard_us(w.client), w.now_us);
}

Test(quorum_client, a_response_that_has_waited_during_a_second_pause_does_not_count)
{
	open_session();
	uint64_t paused_us = w.now_us;

	w.now_us += 2 * TIMEOUT_US;
	int64_t beat = send_beat();

	push_change();
	w.now_us += 2 * TIMEOUT_US;
	respond_to_beat(beat);
	cr_assert_eq(q_last_heard_us(w.client), paused_us);
}
