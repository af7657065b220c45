/* decisions.c - see decisions.h. */
#include "decisions.h"

#include <string.h>

#include "base/assert.h"

enum urgency {				/* in the order in which hosts are changed */
	URGENCY_INTERRUPTED,		/* its change may be hurting clients */
	URGENCY_MISSING,		/* no other host can restart before it serves */
	URGENCY_CERTIFICATE,		/* the other hosts' archives may revoke its present one */
	URGENCY_NONE,
};

static bool agree(const char *a, const char *b)
{
	if (!a || !b)
		return a == b;
	return strcmp(a, b) == 0;
}

enum merge_result decide_merge(const char *directory, const char *base, const char *edited)
{
	if (agree(edited, base) || agree(edited, directory))
		return MERGE_KEEP;
	return agree(directory, base) ? MERGE_TAKE : MERGE_CONFLICT;
}

/*
 * Decides whether an edit on another host also applies to an absent one. If no present host still has the directory's
 * value, the successor of a lost host must not get that value.
 */
enum merge_result decide_merge_for_absent(const char *directory, const char *base, const char *edited,
					  const char *const *present, int present_n)
{
	bool is_unanimous = true;

	if (decide_merge(directory, base, edited) != MERGE_TAKE)
		return MERGE_KEEP;
	for (int i = 0; i < present_n; i++) {
		if (agree(directory, present[i]))
			return MERGE_KEEP;
		is_unanimous &= agree(edited, present[i]);
	}
	return is_unanimous ? MERGE_TAKE : MERGE_CONFLICT;
}

static enum urgency find_urgency(const struct host_state *host)
{
	if (host->is_interrupted)
		return URGENCY_INTERRUPTED;
	if (!host->is_ready)
		return URGENCY_MISSING;
	if (host->has_other_certificate)
		return URGENCY_CERTIFICATE;
	return URGENCY_NONE;
}

struct next_step decide_next_step(const struct host_state *hosts, int n)
{
	struct next_step step = { .host = -1, .suspect = -1 };

	for (int i = 0; i < n; i++) {
		must(hosts[i].is_changed || !hosts[i].fails);
		if (hosts[i].is_changed)
			continue;
		if (step.host < 0 || find_urgency(&hosts[i]) < find_urgency(&hosts[step.host]))
			step.host = i;
	}
	/*
	 * The errors that a lost host causes change by themselves: its broker is unreachable at first, and down once
	 * its session has expired. While such a host waits for its turn, they would count against the change.
	 */
	for (int i = 0; i < n; i++)
		if (i != step.host && !hosts[i].is_changed && !hosts[i].is_ready)
			step.skips_health = true;
	if (step.host < 0 || !hosts[step.host].is_ready)
		return step;
	/* A change that has not made one host work goes only to hosts that fail too, since it may be the cause. */
	for (int i = 0; i < n; i++) {
		if (!hosts[i].fails)
			continue;
		if (step.suspect < 0 || find_urgency(&hosts[i]) >= find_urgency(&hosts[step.suspect]))
			step.suspect = i;
	}
	return step;
}
