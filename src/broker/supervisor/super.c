/* super.c - see super.h. */
#include "broker/supervisor/super.h"

#include "base/assert.h"
#include "base/stalls.h"
#include "ipc/fetchers.h"

#define BACKOFF_MAX_MS 1000
#define STABLE_MS 5000
#define TERM_GRACE_MS 20000
#define LEAVE_MS 10000		/* for a controlled shutdown */
#define SPARE_PAUSE_MS 1000	/* after one that ended: it may be for want of memory */
#define DYING_WINDOW_MS 150000	/* for problem_recur(): three deaths over 15 s or more ... */
#define DYING_PAUSE_MS 60000	/* ... with no longer pause between them */
#define STORAGE_PATIENCE 8u	/* it waits for disks and serves nobody: so many times hang_ms */

static void add(struct super *s, enum super_role role, int idx, unsigned proc)
{
	must(s->n < SUPER_CHILDREN_MAX);
	s->child[s->n++] = (struct super_child){ .role = role, .idx = idx, .proc = proc };
}

static void fx(struct super *s, enum super_fx_kind kind, int child)
{
	must(s->n_fx < SUPER_CHILDREN_MAX + 4);
	s->fx[s->n_fx++] = (struct super_fx){ kind, child };
}

void super_init(struct super *s, int workers, uint64_t hang_ms)
{
	*s = (struct super){ .hang_ms = hang_ms, .rolling = -1 };
	add(s, SUPER_AGENT, 0, PROC_AGENT);
	add(s, SUPER_STORAGE, 0, PROC_STORAGE);
	add(s, SUPER_GROUPS, 0, PROC_GROUPS);
	for (int i = 0; i < workers; i++)
		add(s, SUPER_WORKER, i, (unsigned)i);
	add(s, SUPER_FETCHER, 0, PROC_FETCHER);
}

void super_add_tier(struct super *s)
{
	add(s, SUPER_TIER, 0, PROC_TIER);
}

void super_add_mirror(struct super *s)
{
	add(s, SUPER_MIRROR, 0, PROC_MIRROR);
}

void super_add_registry(struct super *s)
{
	add(s, SUPER_REGISTRY, 0, PROC_REGISTRY);
}

void super_add_fetchers(struct super *s, unsigned count)
{
	for (unsigned i = 1; i < count; i++)
		add(s, SUPER_FETCHER, (int)i, fetcher_proc(i));
}

const char *super_role_name(enum super_role r)
{
	switch (r) {
	case SUPER_AGENT:
		return "agent";
	case SUPER_STORAGE:
		return "storage";
	case SUPER_GROUPS:
		return "groups";
	case SUPER_WORKER:
		return "worker";
	case SUPER_SELF:
		return "supervisor";
	case SUPER_FETCHER:
		return "fetcher";
	case SUPER_TIER:
		return "tier";
	case SUPER_MIRROR:
		return "mirror";
	case SUPER_REGISTRY:
		return "registry";
	case SUPER_ROLES:
		break;
	}
	return "?";
}

/* While draining: who may be told to stop in this stage. */
static bool in_stage(const struct super_child *c, int stage)
{
	bool front = c->role != SUPER_STORAGE && c->role != SUPER_AGENT;

	return stage == 0 ? front : stage == 1 ? c->role == SUPER_STORAGE : c->role == SUPER_AGENT;
}

static void term(struct super *s, int child, uint64_t now_ms)
{
	struct super_child *c = &s->child[child];

	if (c->term_at_ms == 0) {
		c->term_at_ms = now_ms;
		fx(s, SUPER_TERM, child);
	} else if (now_ms - c->term_at_ms >= TERM_GRACE_MS && !c->killed) {
		c->killed = true;
		fx(s, SUPER_KILL, child);		/* U3 */
	}
}

static void drain_step(struct super *s, uint64_t now_ms)
{
	for (; s->drain_stage < 3; s->drain_stage++) {
		bool busy = false;

		for (int i = 0; i < s->n; i++)
			if (s->child[i].running && in_stage(&s->child[i], s->drain_stage)) {
				busy = true;
				term(s, i, now_ms);
			}
		if (busy)
			return;
	}
	fx(s, SUPER_EXIT, -1);
}

/* While resetting: true when no child lives any more. */
static bool all_dead(const struct super *s)
{
	for (int i = 0; i < s->n; i++)
		if (s->child[i].running)
			return false;
	return true;
}

/* Nobody lives who looks at the partition table. */
static void wipe(struct super *s, uint64_t now_ms)
{
	s->resetting = false;
	fx(s, SUPER_WIPE, -1);
	for (int i = 0; i < s->n; i++)
		s->child[i].start_at_ms = now_ms;
}

static void roll_step(struct super *s, uint64_t now_ms, const struct super_seen *seen)
{
	struct super_child *c = &s->child[s->rolling];

	if (c->running && c->old) {
		term(s, s->rolling, now_ms);
		return;
	}
	if (!c->running || !seen[s->rolling].ready)
		return;
	if (++s->rolling == s->n) {
		s->rolling = -1;
		fx(s, SUPER_ROLLED, -1);
	}
}

/* Since the last sign of life. */
static uint64_t silence(const struct super *s, int child, uint64_t now_ms, uint64_t beat_ms)
{
	const struct super_child *c = &s->child[child];
	uint64_t last = beat_ms > c->started_ms ? beat_ms : c->started_ms;

	if (last < s->awake_ms)
		last = s->awake_ms;
	return now_ms > last ? now_ms - last : 0;
}

/* Who waited for a disk has the whole time again from then on. */
static bool stuck(const struct super *s, int child, uint64_t now_ms, const struct super_seen *seen)
{
	const struct super_child *c = &s->child[child];
	uint64_t limit = s->hang_ms * (c->role == SUPER_STORAGE ? STORAGE_PATIENCE : 1) *
			 (s->overloaded ? OVERLOAD_PATIENCE : 1);
	/*
	 * Time in which the child has waited for a CPU extends the limit. Among twenty busy processes, half a second of
	 * work would otherwise count as a hang.
	 */
	uint64_t starved_ms = seen->cpu_wait_ms - c->cpu_wait_from_ms;

	return silence(s, child, now_ms, seen->beat_ms) > limit + starved_ms && now_ms - c->waited_ms > limit;
}

static void look_at_wait(struct super *s, int child, uint64_t now_ms, const struct super_seen *seen)
{
	struct super_child *c = &s->child[child];

	if (c->cpu_wait_from_ms == 0 || seen->cpu_wait_ms < c->cpu_wait_from_ms)
		c->cpu_wait_from_ms = seen->cpu_wait_ms;
	if (seen->waits)
		c->waited_ms = now_ms;
	if (silence(s, child, now_ms, seen->beat_ms) <= s->hang_ms) {
		c->waits = false;
	} else if (seen->waits && !c->waits) {
		c->waits = true;
		fx(s, SUPER_WAITS, child);
	}
}

static void start(struct super *s, int child, uint64_t now_ms)
{
	struct super_child *c = &s->child[child];

	c->running = true;
	c->killed = c->waits = false;
	c->term_at_ms = c->waited_ms = 0;
	c->started_ms = now_ms;
	s->spare = false;
	fx(s, SUPER_SPAWN, child);
}

static bool all_serve(const struct super *s, const struct super_seen *seen)
{
	for (int i = 0; i < s->n; i++)
		if (!s->child[i].running || !seen[i].ready)
			return false;
	return true;
}

void super_tick(struct super *s, uint64_t now_ms, const struct super_seen *seen)
{
	s->n_fx = 0;
	/* We did not run either: the machine slept or is overloaded. */
	if (s->tick_ms != 0 && now_ms - s->tick_ms > s->hang_ms / 4)
		s->awake_ms = now_ms;
	s->tick_ms = now_ms;
	if (s->draining) {
		drain_step(s, now_ms);
		return;
	}
	if (s->leave_until_ms != 0 && (!s->handover || now_ms >= s->leave_until_ms)) {
		fx(s, SUPER_DRAIN, -1);
		return;
	}
	for (int i = 0; i < s->n && !s->resetting; i++) {
		struct super_child *c = &s->child[i];

		if (c->running)
			look_at_wait(s, i, now_ms, &seen[i]);
		if (!c->running && now_ms >= c->start_at_ms) {
			start(s, i, now_ms);
		} else if (c->running && !c->killed && stuck(s, i, now_ms, &seen[i])) {
			c->killed = true;
			s->hangs++;
			fx(s, SUPER_KILL, i);
		}
	}
	if (s->rolling >= 0 && !s->resetting)
		roll_step(s, now_ms, seen);
	s->served = s->served || all_serve(s, seen);
	if (!s->spare && now_ms >= s->spare_at_ms && s->rolling < 0 && all_serve(s, seen)) {	/* U5 */
		s->spare = true;
		fx(s, SUPER_SPARE, -1);
	}
}

/* Starting it again will not help. WHY not for want of rights or room where all went well before: the others serve, and
 * what is full or was changed meanwhile may be mended while they do. */
static bool is_final(const struct super *s, int status)
{
	return status == SUPER_UNFIT || status == SUPER_LOST || (status == SUPER_DENIED && !s->served);
}

static void back_off(struct super_child *c, uint64_t now_ms)
{
	if (now_ms - c->started_ms >= STABLE_MS)
		c->backoff_ms = 0;
	else
		c->backoff_ms = c->backoff_ms == 0 ? 1 : c->backoff_ms * 2;
	if (c->backoff_ms > BACKOFF_MAX_MS)
		c->backoff_ms = BACKOFF_MAX_MS;
	/* Short-lived ones are first replaced at once: a kill is not a crash loop. */
	c->start_at_ms = now_ms + (c->backoff_ms > 8 ? c->backoff_ms : 0);
}

void super_exited(struct super *s, int child, uint64_t now_ms, int status)
{
	struct super_child *c = &s->child[child];
	bool asked = c->term_at_ms != 0;

	s->n_fx = 0;
	must(child >= 0 && child < s->n && c->running);	/* U1 */
	c->running = c->old = false;
	fx(s, SUPER_RING_ALL, child);
	if (!s->draining && is_final(s, status)) {
		s->status = status == SUPER_UNFIT ? SUPER_UNFIT : SUPER_FAILED;
		s->draining = true;
	}
	if (s->draining) {
		drain_step(s, now_ms);
		return;
	}
	if (s->resetting) {
		if (all_dead(s))
			wipe(s, now_ms);
		return;
	}
	c->term_at_ms = 0;
	if (asked && child == s->rolling) {
		c->start_at_ms = now_ms;
		return;
	}
	s->restarts[c->role]++;				/* U2 */
	c->keeps_dying_ms = problem_recur(&c->deaths, now_ms, DYING_PAUSE_MS, DYING_WINDOW_MS);
	back_off(c, now_ms);
}

void super_spare_lost(struct super *s, uint64_t now_ms)
{
	s->spare = false;
	s->spare_at_ms = now_ms + SPARE_PAUSE_MS;
}

void super_leave(struct super *s, uint64_t now_ms)
{
	s->n_fx = 0;
	if (s->leave_until_ms == 0)
		s->leave_until_ms = now_ms + LEAVE_MS;
}

void super_term(struct super *s, uint64_t now_ms)
{
	s->n_fx = 0;
	s->draining = true;
	drain_step(s, now_ms);
}

void super_reset(struct super *s, uint64_t now_ms)
{
	s->n_fx = 0;
	if (s->draining || s->resetting)
		return;
	s->resetting = true;
	if (s->rolling >= 0)
		s->rolling = 0;		/* it ends when all serve that are started now */
	s->resets++;
	for (int i = 0; i < s->n; i++)
		if (s->child[i].running && !s->child[i].killed) {
			s->child[i].killed = true;
			s->child[i].term_at_ms = 0;
			fx(s, SUPER_KILL, i);
		}
	if (all_dead(s))		/* whoever asked for it died as well: no death is to come */
		wipe(s, now_ms);
}

void super_roll(struct super *s)
{
	s->n_fx = 0;
	if (s->draining || s->resetting || s->rolling >= 0)
		return;
	s->rolling = 0;
	for (int i = 0; i < s->n; i++)
		s->child[i].old = s->child[i].running;
}

void super_adopt(struct super *s, int child, uint64_t now_ms)
{
	s->child[child].running = true;
	s->child[child].started_ms = now_ms;
	s->served = true;
}
