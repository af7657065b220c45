/* rebalances.c - see rebalances.h. */
#include "group/health/rebalances.h"

#include "base/minmax.h"
#include "base/utf8.h"
#include "group/group.h"
#include "group/health/wording.h"

#define REASON_BYTES_MAX 255		/* Java's clients send no more */
#define CORRELATION_GAP_MAX 64		/* requests between a leave and the same client's next join */
#define CHURN_ROUNDS 3
#define CHURN_WINDOWS 3			/* Kubernetes restarts a failing container only every five minutes */

/* ---- the history ---- */

static int32_t shown_bytes(struct str text, int32_t max)
{
	if (text.len < 0)
		return 0;
	return text.len < max ? text.len : max;
}

/* `group` follows the entry unchanged, for one that waits for a write. */
static struct rebalance *new_entry(const struct rebalance_event *event, struct str group)
{
	struct rebalance_event kept = *event;
	struct str *const texts[] = { &kept.member, &kept.client_id, &kept.client_host, &kept.reason };
	const int32_t limits[] = { WORDING_NAME_MAX, WORDING_NAME_MAX, WORDING_NAME_MAX, REASON_BYTES_MAX };
	int32_t bytes = (int32_t)sizeof(struct rebalance) + group.len;

	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		bytes += shown_bytes(*texts[i], limits[i]) + 1;
	struct rebalance *entry = mem_alloc((size_t)bytes);
	char *at = (char *)memcpy(entry + 1, group.p, (size_t)group.len) + group.len;

	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		*texts[i] = (struct str){ at, utf8_copy_valid(*texts[i], limits[i], at) };
		at += texts[i]->len + 1;
	}
	*entry = (struct rebalance){ .event = kept, .duration_ms = -1, .bytes = bytes };
	return entry;
}

/* Frees the entry and the earlier ones of its group. */
static void drop_entries(struct group_port *port, struct rebalance **link)
{
	while (*link) {
		struct rebalance *entry = *link;

		*link = entry->earlier;
		*(entry->older ? &entry->older->newer : &port->oldest_rebalance) = entry->newer;
		*(entry->newer ? &entry->newer->older : &port->latest_rebalance) = entry->older;
		port->rebalances_bytes -= entry->bytes;
		mem_free(entry);
	}
}

static void enforce_limits(struct group *g)
{
	struct group_port *port = g->s->port;
	struct rebalance **link = &g->history.latest;

	for (int i = 0; *link && i < REBALANCES_OF_GROUP_MAX; i++)
		link = &(*link)->earlier;
	drop_entries(port, link);
	while (port->rebalances_bytes > REBALANCES_BYTES_MAX) {
		link = &port->oldest_rebalance->group->history.latest;
		while ((*link)->earlier)
			link = &(*link)->earlier;
		drop_entries(port, link);
	}
}

static bool is_same_client(const struct rebalance_event *a, const struct rebalance_event *b)
{
	return str_eq(a->client_id, b->client_id) && str_eq(a->client_host, b->client_host);
}

static bool stayed_for(const struct rebalance *leave, int64_t ms)
{
	return leave->event.joined_ms < 0 || leave->mono_ms - leave->event.joined_ms >= ms;
}

/*
 * Only Java's classic consumers say that they leave because of max.poll.interval.ms. The others can be told from a
 * restart when they come back: a new process has a new member id, and counts its correlation ids from the start.
 */
static bool is_return_from(const struct rebalance *leave, const struct rebalance_event *join)
{
	const struct rebalance_event *left = &leave->event;
	int64_t gap = (int64_t)join->correlation - left->correlation;

	if (left->cause != REBALANCE_LEFT || left->reason.len > 0 || leave->has_returned)
		return false;
	if (!is_same_client(left, join) || !stayed_for(leave, left->poll_interval_ms))
		return false;
	if (left->member.len < WORDING_NAME_MAX && str_eq(left->member, join->member))
		return true;
	return left->correlation > 0 && gap > 0 && gap <= CORRELATION_GAP_MAX;
}

static void refine_cause(struct group *g, struct rebalance_event *event)
{
	if (event->cause == REBALANCE_LEFT && strstr(event->reason.p, "poll timeout"))
		event->cause = REBALANCE_POLL_INTERVAL;
	/* Java's new members give the handshake for their member id as the reason, which reads like a failure. */
	if (event->cause == REBALANCE_JOINED &&
	    (strstr(event->reason.p, "MemberIdRequired") || strstr(event->reason.p, "given member-id")))
		event->reason.len = 0;
	for (struct rebalance *r = g->history.latest; r && event->cause == REBALANCE_JOINED; r = r->earlier)
		if (is_return_from(r, event)) {
			r->has_returned = true;
			event->cause = REBALANCE_RETURNED;
			event->poll_interval_ms = r->event.poll_interval_ms;
		}
}

static void add_entry(struct group *g, const struct rebalance_event *event, bool was_last_member)
{
	struct rebalance *entry = new_entry(event, STR(""));
	struct rebalance_history *history = &g->history;
	struct group_port *port = g->s->port;

	refine_cause(g, &entry->event);
	entry->mono_ms = g->s->mono;
	entry->wall_ms = g->s->wall;
	entry->is_first = !history->is_rebalancing;
	entry->was_last_member = was_last_member;
	entry->group = g;
	entry->earlier = history->latest;
	entry->older = port->latest_rebalance;
	*(entry->older ? &entry->older->newer : &port->oldest_rebalance) = entry;
	history->latest = port->latest_rebalance = entry;
	port->rebalances_bytes += entry->bytes;
	if (entry->is_first)
		history->began_ms = entry->mono_ms;
	history->is_rebalancing = true;
	if (port->on_rebalance)
		port->on_rebalance(port, g->id, entry);
	enforce_limits(g);
}

void rebalance_note(struct group *g, const struct rebalance_event *event)
{
	add_entry(g, event, group_member_count(g) == 1);
}

void rebalance_note_write(struct shard *s, struct str group, const struct rebalance_event *event)
{
	struct rebalance *entry = new_entry(event, group);

	entry->earlier = s->w.rebalances;
	s->w.rebalances = entry;
}

void rebalances_written(struct shard *s, bool has_succeeded)
{
	struct group *g = NULL;

	while (s->w.rebalances) {
		struct rebalance *entry = s->w.rebalances;
		const char *id = (const char *)(entry + 1);

		s->w.rebalances = entry->earlier;
		if (has_succeeded)
			g = group_find(s, (struct str){ id, (int32_t)(entry->event.member.p - id) });
		if (g)
			add_entry(g, &entry->event, group_member_count(g) == 0);
		mem_free(entry);
	}
	if (g && (g->consumer || g->streams))
		rebalances_end_if_stable(g);
}

void rebalances_end(struct group *g)
{
	struct group_port *port = g->s->port;

	if (!g->history.is_rebalancing)
		return;
	g->history.is_rebalancing = false;
	for (struct rebalance *r = g->history.latest; r && r->duration_ms < 0; r = r->earlier)
		r->duration_ms = g->s->mono - r->mono_ms;
	if (port->on_stable)
		port->on_stable(port, g->id, g->s->mono - g->history.began_ms, group_member_count(g));
}

void rebalances_end_if_stable(struct group *g)
{
	if (g->history.is_rebalancing && (group_is_empty(g) || strcmp(group_state_name(g), "Stable") == 0))
		rebalances_end(g);
}

void rebalances_free(struct group *g)
{
	drop_entries(g->s->port, &g->history.latest);
}

/* ---- words ---- */

#define POLL_ADVICE \
	"The consumer takes too long between calls to poll(). Raise max.poll.interval.ms, or lower max.poll.records."

enum shown_limit { NO_LIMIT, SESSION_LIMIT, POLL_LIMIT };

static const struct {
	const char *name, *deed;
	enum shown_limit limit;		/* follows the deed */
	const char *advice;
} causes[REBALANCE_CAUSES] = {
	[REBALANCE_JOINED] = { "joined", "joined", NO_LIMIT, "" },
	[REBALANCE_RETURNED] = { "returned",
		"left and came back without a restart, so it probably exceeded its poll interval of ", POLL_LIMIT,
		POLL_ADVICE },
	[REBALANCE_LEFT] = { "left", "left", NO_LIMIT,
			     "The consumer leaves soon after joining. See its log for why it stops or unsubscribes." },
	[REBALANCE_POLL_INTERVAL] = { "poll_interval", "exceeded its poll interval of ", POLL_LIMIT, POLL_ADVICE },
	[REBALANCE_SESSION_TIMEOUT] = { "session_timeout", "sent no heartbeat for ", SESSION_LIMIT,
		"The consumer crashes, freezes or loses its network. See its log, its restarts and its memory limit." },
	[REBALANCE_TIMEOUT] = { "rebalance_timeout", "did not follow a rebalance within its poll interval of ",
				POLL_LIMIT, POLL_ADVICE },
	[REBALANCE_SUBSCRIPTION] = { "subscription", "changed its subscription", NO_LIMIT, "" },
	[REBALANCE_REQUESTED] = { "requested", "asked for a rebalance", NO_LIMIT, "" },
	[REBALANCE_TOPICS] = { "topics", "a subscribed topic was created or deleted, or got more partitions", NO_LIMIT,
			       "" },
	[REBALANCE_WRITE_FAILED] = { "write_failed", "the coordinator could not store the assignment", NO_LIMIT, "" },
};

const char *rebalance_cause_name(enum rebalance_cause cause)
{
	return causes[cause].name;
}

const char *rebalance_advice(enum rebalance_cause cause)
{
	return causes[cause].advice;
}

void rebalance_describe(const struct rebalance_event *event, struct text *out)
{
	if (event->cause < REBALANCE_TOPICS) {
		wording_client(out, event->client_id, event->client_host);
		text_add(out, " ");
	}
	text_add(out, causes[event->cause].deed);
	if (causes[event->cause].limit == SESSION_LIMIT)
		wording_duration(out, event->session_ms);
	if (causes[event->cause].limit == POLL_LIMIT)
		wording_duration(out, event->poll_interval_ms);
	if (event->reason.len > 0 && event->cause != REBALANCE_POLL_INTERVAL)
		text_printf(out, " (%.*s)", TEXT_STR(event->reason));
}

/* ---- judging ---- */

static enum rebalance_cause effective_cause(const struct rebalance *r)
{
	return r->has_returned ? REBALANCE_RETURNED : r->event.cause;
}

static bool has_hung(const struct rebalance *r)
{
	return r->has_returned || r->event.cause == REBALANCE_POLL_INTERVAL;
}

static bool is_involuntary(const struct rebalance *r)
{
	return has_hung(r) || r->event.cause == REBALANCE_SESSION_TIMEOUT || r->event.cause == REBALANCE_TIMEOUT;
}

static bool is_ending(const struct rebalance *r)
{
	return r->was_last_member && (is_involuntary(r) || r->event.cause == REBALANCE_LEFT);
}

static int64_t last_heard_ms(const struct rebalance *r)
{
	return r->mono_ms - (r->event.cause == REBALANCE_SESSION_TIMEOUT ? r->event.session_ms : 0);
}

struct group_ending rebalances_find_ending(const struct group *g)
{
	const struct rebalance *r = g->history.latest;

	if (!r || !is_ending(r))
		return (struct group_ending){ .has_failed = false };
	return (struct group_ending){ is_involuntary(r), r->event.poll_interval_ms, r->event.joined_ms,
				      last_heard_ms(r) };
}

/*
 * Counts members of which each had gone before the next one joined. A deployment or a lost host takes members that
 * were there at the same time, so it counts once, however many they are and however they end.
 */
struct succession {
	int32_t n;
	int64_t joined_ms;		/* of the earliest one that counts */
};

/* The latest departure comes first. */
static void add_departure(struct succession *succession, const struct rebalance *r)
{
	/*
	 * A member that has hung counts as having joined at most one poll interval ago. No deployment makes members
	 * hang, so a longer overlap with other members must not merge their departures.
	 */
	int64_t joined_ms = r->event.joined_ms;

	if (has_hung(r))
		joined_ms = max(joined_ms, r->mono_ms - r->event.poll_interval_ms);
	if (succession->n > 0 && last_heard_ms(r) > succession->joined_ms) {
		succession->joined_ms = max(succession->joined_ms, joined_ms);
		return;
	}
	succession->n++;
	succession->joined_ms = joined_ms;
}

int32_t rebalances_count_runs(const struct group *g, int64_t since_ms)
{
	struct succession runs = { .n = 0 };

	for (const struct rebalance *r = g->history.latest; r && r->mono_ms >= since_ms; r = r->earlier) {
		if (!is_involuntary(r) && !is_ending(r))
			continue;
		if (has_hung(r) || r->event.joined_ms >= max(since_ms, 0))
			add_departure(&runs, r);
	}
	return runs.n;
}

static void find_culprit(const struct rebalance *const *departures, int32_t n, struct rebalance_churn *churn)
{
	for (int32_t i = 0; i < n; i++) {
		int32_t times = 0;

		for (int32_t k = i; k < n; k++)
			times += effective_cause(departures[k]) == effective_cause(departures[i]) &&
				 is_same_client(&departures[k]->event, &departures[i]->event);
		if (times <= churn->culprit_times)
			continue;
		churn->culprit = departures[i]->event;
		churn->culprit.cause = effective_cause(departures[i]);
		churn->culprit_times = times;
	}
}

static bool has_dropped_out(const struct rebalance *r, bool has_group_ended, int64_t window_ms)
{
	if (is_involuntary(r))
		return true;
	/* The workers of a job leave until the group is empty. */
	if (has_group_ended)
		return false;
	return r->event.cause == REBALANCE_LEFT && !stayed_for(r, window_ms / 2);
}

struct rebalance_churn rebalances_judge(const struct group *g, int64_t now_ms, int64_t window_ms)
{
	const struct rebalance *departures[REBALANCES_OF_GROUP_MAX];
	struct rebalance_churn churn = { .rounds = 0 };
	struct succession succession = { .n = 0 };
	bool has_group_ended = false;
	int32_t n = 0;

	for (const struct rebalance *r = g->history.latest; r; r = r->earlier) {
		if (now_ms - r->mono_ms > (n == 0 ? window_ms : CHURN_WINDOWS * window_ms))
			break;
		has_group_ended |= is_ending(r) && !is_involuntary(r);
		if (!has_dropped_out(r, has_group_ended, window_ms))
			continue;
		departures[n++] = r;
		add_departure(&succession, r);
		churn.period_ms = now_ms - r->mono_ms;
	}
	churn.rounds = succession.n;
	if (churn.rounds < CHURN_ROUNDS)
		return (struct rebalance_churn){ .rounds = 0 };
	find_culprit(departures, n, &churn);
	return churn;
}
