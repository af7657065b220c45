/* brokers.c - the manager's wait for the brokers of a round, and their reports. See round.h. */
#include "base/array.h"
#include "base/minmax.h"
#include "base/vector.h"
#include "broker/tier/backup/round.h"

#define POLL_US_MIN 2000
#define POLL_US_MAX 200000
#define POLL_SHARE 4			/* of the time that it has waited */
#define SILENCE_US 3000000		/* of a broker before its cut, */
#define UPLOAD_SILENCE_US 20000000	/* and after it */

void round_invite_brokers(struct round *r)
{
	const struct meta *catalog = r->job.t->catalog;

	r->brokers = mem_alloc(((size_t)catalog->brokers_n + 1) * sizeof *r->brokers);
	for (const struct meta_broker *b = catalog->brokers; b < array_end(catalog->brokers, catalog->brokers_n); b++)
		if (meta_broker_alive(b) && b->details.has_store)
			r->brokers[r->brokers_n++] = (struct round_broker){ .id = b->id, .version = -1 };
}

/* ---- waiting ---- */

static bool has_reached(const struct round *r, const struct round_broker *b, enum backup_phase phase)
{
	return b->report.round == r->node.number && b->report.phase >= (int8_t)phase;
}

static void refresh_report(const struct tier *t, struct round_broker *b)
{
	const struct meta_backup_node *node = meta_backup_node(t->catalog, BACKUP_BROKERS, NULL, b->id);

	if (!node || node->version == b->version)
		return;
	b->version = node->version;
	b->heard_us = tier_now_us(t);
	b->report = meta_backup_report(t->catalog, b->id);
}

/* All brokers wait for the slowest one, so one that has died or hangs would stop the backup of the others. */
static bool is_given_up(const struct round *r, const struct round_broker *b, enum backup_phase phase)
{
	const struct tier *t = r->job.t;
	const struct meta_broker *broker = meta_broker(t->catalog, b->id);
	uint64_t silence_us = phase == BACKUP_STORED ? UPLOAD_SILENCE_US : SILENCE_US;

	if (has_reached(r, b, phase))
		return false;
	if (!broker || !meta_broker_alive(broker))
		return true;
	return tier_now_us(t) >= b->heard_us + silence_us;
}

/* True: it has left one out. */
static bool leave_out_silent_brokers(struct round *r, enum backup_phase phase)
{
	uint32_t n = r->brokers_n;

	r->brokers_n = 0;
	for (uint32_t i = 0; i < n; i++) {
		refresh_report(r->job.t, &r->brokers[i]);
		if (!is_given_up(r, &r->brokers[i], phase))
			r->brokers[r->brokers_n++] = r->brokers[i];
	}
	return r->brokers_n < n;
}

static bool have_all_reached(const struct round *r, enum backup_phase phase)
{
	for (uint32_t i = 0; i < r->brokers_n; i++)
		if (!has_reached(r, &r->brokers[i], phase))
			return false;
	return true;
}

static uint64_t choose_pause_us(uint64_t waited_us)
{
	uint64_t us = waited_us / POLL_SHARE;

	if (us < POLL_US_MIN)
		return POLL_US_MIN;
	return min(us, POLL_US_MAX);
}

void round_await_brokers(struct round *r, enum backup_phase phase)
{
	const struct tier *t = r->job.t;
	uint64_t began_us = tier_now_us(t);

	for (uint32_t i = 0; i < r->brokers_n; i++)
		r->brokers[i].heard_us = began_us;
	for (;;) {
		/* The brokers follow the newest round, so they would never answer this one. */
		if (!tier_catalog_is_ready(t) || meta_backup_round(t->catalog)->number > r->node.number)
			tier_job_end(&r->job, E_CONFLICT);
		if (leave_out_silent_brokers(r, phase)) {
			r->has_unheard_broker = true;
			if (phase != BACKUP_STORED)
				r->facts.has_silent_broker = true;
			round_write_node(r);	/* the others stop waiting for it when they see that */
		} else if (have_all_reached(r, phase)) {
			return;
		} else {
			tier_await_time(&r->job, choose_pause_us(tier_now_us(t) - began_us));
		}
	}
}

/* ---- reports ---- */

/* False: the node is missing or of another round, as after a write that was lost. Its partitions stay unreported. */
static bool read_entries(struct round *r, int32_t broker_id, int32_t chunk)
{
	char room[META_PATH_MAX];
	struct tier_nodes nodes = tier_await_nodes(&r->job, backup_entries_path(broker_id, chunk, room), false);
	struct bytes message = nodes.n > 0 ? meta_backup_message(nodes.v[0].value) : BYTES_NULL;
	struct backup_entries *all = &r->reported, some;

	if (message.len <= 0)
		return false;
	if (wire_decode(&wire_backup_entries, 0, message.p, (size_t)message.len, &r->arena, &some) != OK)
		return false;
	if (some.round != r->node.number)
		return false;
	size_t n = (size_t)all->entries_n + (size_t)some.entries_n;

	vector_resize(all->entries, n + 1);
	for (int32_t i = 0; i < some.entries_n; i++)
		all->entries[all->entries_n++] = some.entries[i];
	return true;
}

void round_read_reports(struct round *r)
{
	for (const struct round_broker *b = r->brokers; b < array_end(r->brokers, r->brokers_n); b++) {
		if (!b->report.is_exact)
			r->facts.has_inexact_broker = true;
		/* A broker without entries leads nothing, or has restarted and leaves all that it leads unreported. */
		if (b->report.chunks > 0 && !b->report.is_drained)
			r->facts.has_open_commit = true;
		for (int32_t chunk = 0; chunk < b->report.chunks; chunk++)
			if (!read_entries(r, b->id, chunk))
				r->facts.has_lost_entries = true;
		if (r->facts.has_lost_entries || (b->report.chunks == 0 && !b->report.is_exact))
			r->has_unheard_broker = true;
	}
}
