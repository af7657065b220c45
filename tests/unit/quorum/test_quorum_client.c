/* test_quorum_client.c - the client of the quorum is closed by a callback of its own calls (client/quorum.c, Q4). */
#include <criterion/criterion.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "client/quorum.h"
#include "wire/mp.h"
#include "wire/quorum_frame.h"

struct net_conn {
	bool aborted;
};

static struct net_conn conn;
static const struct net_events *ev;
static void *user;
static struct loop_timer *armed;	/* the last one */
static struct qclient *q;
static int answers;
static uint64_t now_us = 1, armed_us;

static int net_connect(struct net *n, const char *address, const struct net_events *e, void *u, uint32_t max_frame,
		       struct net_conn **ret)
{
	(void)n, (void)address, (void)max_frame;
	ev = e;
	user = u;
	*ret = &conn;
	return OK;
}

static void net_send(struct net_conn *c, const struct net_piece *v, int n)
{
	(void)c;
	for (int i = 0; i < n; i++)
		v[i].release(v[i].release_ctx);
}

static void net_abort(struct net_conn *c)
{
	c->aborted = true;
}

static void net_frame_free(struct net *n, uint8_t *frame)
{
	(void)n;
	mem_free(frame);
}

static void timer_set(struct loop *l, struct loop_timer *t, uint64_t us)
{
	(void)l;
	armed_us = us;
	armed = t;
}

static void timer_stop(struct loop *l, struct loop_timer *t)
{
	(void)l;
	if (armed == t)
		armed = NULL;
}

static uint64_t mono_us(struct clock *c)
{
	(void)c;
	return now_us;
}

static const struct net_calls net_calls = {
	.connect = net_connect, .send = net_send, .abort = net_abort, .close = net_abort, .frame_free = net_frame_free,
};
static const struct loop_calls loop_calls = { .timer_set = timer_set, .timer_stop = timer_stop };
static struct net net = { &net_calls };
static struct loop loop = { &loop_calls };
static struct clock the_clock = { .mono_us = mono_us };

static void open_client(void)
{
	static const char *const address = "x:1";
	static const struct q_events none;
	struct q_options opt = {
		.addresses = &address, .n_addresses = 1, .session_timeout_ms = 1000, .liveness_fd = -1,
	};

	cr_assert_eq(q_open(&net, &loop, &the_clock, &opt, &none, NULL, &q), OK);
	ev->on_connect(user, &conn, OK);
}

static void answer_hello(int err)
{
	struct buf b;
	size_t len;

	buf_init(&b, 1000);
	mp_put_array(&b, 9);
	mp_put_int(&b, QF_HELLO);
	mp_put_int(&b, 1);
	mp_put_int(&b, err);
	mp_put_int(&b, QF_PROTOCOL);
	mp_put_str(&b, STR("c"));
	mp_put_int(&b, 7);
	mp_put_bin(&b, "0123456789abcdef", 16);
	mp_put_int(&b, 1000);
	mp_put_int(&b, 1);
	uint8_t *frame = buf_steal(&b, &len);
	ev->on_frame(user, &conn, frame, (uint32_t)len);
}

static void start(int err)
{
	open_client();
	answer_hello(err);
}

static void on_list(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	uint64_t live = mem_live();

	(void)zxid, (void)v, (void)n;
	cr_assert_eq(err, E_CLOSED);
	answers++;
	if (!ctx)
		return;
	q_close(q);
	cr_assert_eq(mem_live(), live, "whoever called us needs the handle still");
}

Test(quorum_client, closed_by_an_answer_when_the_connection_ends)
{
	uint64_t live = mem_live();

	start(OK);
	cr_assert_eq(q_state(q), Q_READY);
	q_get(q, STR("/a"), false, on_list, &conn);
	ev->on_close(user, &conn, E_CLOSED);
	cr_assert_eq(answers, 1);
	cr_assert_eq(mem_live(), live);
}

Test(quorum_client, closed_by_an_answer_when_the_session_is_over)
{
	uint64_t live = mem_live();

	start(E_FOREIGN);
	cr_assert_eq(q_state(q), Q_EXPIRED);
	cr_assert(conn.aborted);
	ev->on_close(user, &conn, E_CLOSED);
	q_get(q, STR("/a"), false, on_list, &conn);
	q_get(q, STR("/b"), false, on_list, NULL);
	cr_assert_eq(answers, 0, "Q3");
	armed->fire(armed);
	cr_assert_eq(answers, 2);
	cr_assert_eq(mem_live(), live);
	cr_assert_null(armed);
}

static void on_first(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	on_list(NULL, err, zxid, v, n);
	q_get(q, STR("/again"), false, on_list, ctx);
}

Test(quorum_client, a_call_made_by_an_answer_while_the_session_ends)
{
	uint64_t live = mem_live();

	open_client();
	q_get(q, STR("/a"), false, on_first, NULL);
	answer_hello(E_FOREIGN);
	cr_assert_eq(answers, 1);
	armed->fire(armed);
	cr_assert_eq(answers, 2);
	ev->on_close(user, &conn, E_CLOSED);

	q_get(q, STR("/b"), false, on_first, NULL);
	q_close(q);			/* there is no connection that it could wait for */
	cr_assert_eq(answers, 3);
	armed->fire(armed);
	cr_assert_eq(answers, 4);
	cr_assert_eq(mem_live(), live);
}

static void fire_timer(void)
{
	now_us += armed_us;
	armed->fire(armed);
}

Test(quorum_client, handshakes_get_more_time_once_they_were_too_slow_with_every_node)
{
	static const uint64_t expected_ms[] = { 800, 800, 1400, 1400, 2600, 2600, 2600 };
	static const struct q_events none;
	struct q_options opt = {
		.address_list = "x:1,y:1",
		.session_timeout_ms = 30000,
		.liveness_fd = -1,
	};

	cr_assert_eq(q_open(&net, &loop, &the_clock, &opt, &none, NULL, &q), OK);
	for (size_t i = 0; i < sizeof expected_ms / sizeof expected_ms[0]; i++) {
		uint64_t began_us = now_us;

		for (conn.aborted = false; !conn.aborted;)
			fire_timer();
		cr_assert_eq((now_us - began_us) / 1000, expected_ms[i]);
		ev->on_close(user, &conn, E_CLOSED);
		fire_timer();
	}
	q_close(q);
	ev->on_close(user, &conn, E_CLOSED);
}
