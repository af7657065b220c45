/*
 * lclient.c - clients whose sessions hang on liveness connections: the brokers' own client (src/client) over the
 * simulated network, to the native port of any node. See world.h.
 *
 * Q14: a session ends because of a closed connection only when its client is gone, and then at once.
 */
#include "world.h"

#include "base/mem.h"
#include "client/quorum.h"

#define AT_ONCE_US 2000000u		/* less than any timeout here */
#define TIMEOUT_MS 4000u

struct lclient {
	struct sim_event event;
	struct world *w;
	uint32_t id;
	struct qclient *q;		/* NULL: its process is gone */
	int64_t session;		/* 0: none yet */
	bool watched;
	uint64_t since_us;		/* its process began */
	uint64_t gone_us;		/* 0: its session need not be over soon */
};

struct lclients {
	struct heap heap;		/* of the processes of all */
	struct lclient c[LCLIENTS];
};

static struct sim_host *host(struct world *w)
{
	return &w->net.host[LHOST];
}

static uint32_t below(struct world *w, uint32_t n)
{
	return rng_below(&w->sim.rng, n);
}

struct heap *lclients_heap(struct world *w)
{
	return &w->lclients->heap;
}

/* ---- what it is told ---- */

static void on_state(void *user, enum q_state s)
{
	struct lclient *c = user;
	uint8_t password[16];

	if (s != Q_READY)
		return;
	count(c->session ? C_l_again : C_l_open);
	c->session = q_session(c->q, password);
	trace(c->w, -1, "l%u: session %llx", c->id, (unsigned long long)c->session);
}

static void on_live(void *user, struct net_conn *conn, bool watched)
{
	struct lclient *c = user;

	(void)conn;
	if (!watched)
		return;
	count(C_l_watched);
	trace(c->w, -1, "l%u: its connection is watched", c->id);
	c->watched = true;
}

static const struct q_events events = { .on_state = on_state, .on_live = on_live };

void lclients_ended(struct world *w, int64_t session)
{
	for (uint32_t i = 0; w->lclients && i < LCLIENTS; i++) {
		struct lclient *c = &w->lclients->c[i];

		if (c->session == session && c->q)
			broken(w, "Q14", "session %llx ended for a closed connection, and its client %u lives",
			       (unsigned long long)session, i);
	}
}

/* ---- what it does ---- */

static void open_one(struct lclient *c)
{
	struct world *w = c->w;
	const char *address[MACHINES];
	struct q_options opt = { .addresses = address, .n_addresses = MACHINES, .session_timeout_ms = TIMEOUT_MS,
				 .name = "sim", .liveness_fd = -1 };

	for (uint32_t i = 0, first = below(w, MACHINES); i < MACHINES; i++)
		address[i] = w->address[(first + i) % MACHINES];
	c->session = 0;
	c->watched = false;
	c->gone_us = 0;
	c->since_us = w->sim.now_us;
	if (q_open(&host(w)->net, &host(w)->loop, &host(w)->clock, &opt, &events, c, &c->q) != OK)
		broken(w, "Q0", "the client refuses its options");
}

/* Its process is gone, and the kernel closes what it had open. */
static void kill_one(struct lclient *c)
{
	struct world *w = c->w;
	struct session *s = check_session(w, c->session);

	if (s)
		s->asked = true;
	count(C_l_kill);
	trace(w, -1, "l%u is dead", c->id);
	q_detach(c->q);
	c->q = NULL;
	/* Who watched may have been killed itself before all was calm. */
	c->gone_us = c->watched && w->sim.now_us > FAULTS_US + CALM_US / 2 ? w->sim.now_us : 0;
}

static void cut_off(struct lclient *c)
{
	struct sim_net_faults *f = &c->w->net.faults;
	uint32_t from = below(c->w, MACHINES);

	count(C_l_cut);
	trace(c->w, (int)from, "cut from clients with liveness connections");
	f->cut[LHOST][from] = f->cut[from][LHOST] = true;
}

static void live(void *arg)
{
	struct lclient *c = arg;
	struct world *w = c->w;
	struct session *s = check_session(w, c->session);

	if (c->gone_us > 0 && s && w->sim.now_us - c->gone_us > AT_ONCE_US && !s->gone)
		broken(w, "Q14", "session %llx lives on without its client %u", (unsigned long long)s->id, c->id);
	if (!c->q) {
		if (below(w, 10) == 0 && (c->gone_us == 0 || (s && s->gone)))
			open_one(c);
		return;
	}
	if (q_state(c->q) == Q_READY && s)
		s->touched_us = w->sim.now_us;
	if (q_state(c->q) == Q_EXPIRED) {
		count(C_l_expired);
		q_detach(c->q);
		open_one(c);
	} else if (below(w, 400) == 0) {
		kill_one(c);
	} else if (!w->calm && below(w, 50) == 0) {
		cut_off(c);
	}
}

static void on_event(struct sim_event *e)
{
	struct lclient *c = (struct lclient *)e;
	struct world *w = c->w;

	w->net.run(w->net.ctx, host(w), live, c);
	sim_at(&w->sim, e, 20000 + below(w, 100000));
}

void lclients_init(struct world *w)
{
	w->lclients = mem_alloc(sizeof *w->lclients);
	sim_host_up(host(w));
	for (uint32_t i = 0; i < LCLIENTS; i++) {
		w->lclients->c[i] = (struct lclient){ .event = { .run = on_event }, .w = w, .id = i };
		sim_at(&w->sim, &w->lclients->c[i].event, 100000 + below(w, 500000));
	}
}

void lclients_free(struct world *w)
{
	if (!w->lclients)
		return;
	sim_host_down(host(w), false);
	heap_drop(&w->lclients->heap);
	mem_free(w->lclients);
}

void lclients_end(struct world *w)
{
	for (uint32_t i = 0; w->lclients && i < LCLIENTS; i++) {
		const struct lclient *c = &w->lclients->c[i];
		const struct session *s = check_session(w, c->session);

		if (c->q && q_state(c->q) == Q_READY && s && s->gone && w->sim.now_us - s->gone_us > 2 * AT_ONCE_US)
			broken(w, "Q10", "client %u is not told that its session is over", i);
		if (c->q && !c->watched && w->sim.now_us - c->since_us > AT_ONCE_US)
			broken(w, "Q10", "the liveness connection of client %u is not watched", i);
	}
}
