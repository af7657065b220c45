/* decisions.h - the pure decisions of `moldau hosts apply`: how settings are merged, and what is done next. */
#ifndef TOOLS_HOSTS_ROLLOUT_DECISIONS_H
#define TOOLS_HOSTS_ROLLOUT_DECISIONS_H

#include <stdbool.h>

/* ---- one setting; a NULL value is not set ---- */

enum merge_result {
	MERGE_KEEP,			/* the directory's value */
	MERGE_TAKE,			/* the edited one */
	MERGE_CONFLICT,
};

/* `base` is what the host had before its edit: the value of its last archive, or the one that was last read there. */
enum merge_result decide_merge(const char *directory, const char *base, const char *edited);
/* The same for a host that cannot be read, from the edit of another. `present` has the values of all that were read. */
enum merge_result decide_merge_for_absent(const char *directory, const char *base, const char *edited,
					  const char *const *present, int present_n);

/* ---- the next step ---- */

struct host_state {
	bool is_interrupted;		/* an earlier command has left a change there */
	bool is_ready;
	bool has_other_certificate;
	bool is_changed;		/* by this command */
	bool fails;			/* it was changed, and took no record afterwards */
};

struct next_step {
	int host;			/* the index of the one to change; -1: all are changed */
	int suspect;			/* stop instead if this one takes no record while that one does; -1: go on */
	bool skips_health;		/* the cluster's health says nothing about this host's change */
};

struct next_step decide_next_step(const struct host_state *hosts, int n);

#endif
