/* survey.h - collects the files of a cluster's running hosts, and finds out which hosts the cluster has now. */
#ifndef TOOLS_HOSTS_SURVEY_H
#define TOOLS_HOSTS_SURVEY_H

#include "directory.h"

struct surveyed_host {
	const char *address;
	const char *files;		/* a directory with its export (export.h); NULL: it did not respond */
	int node;
	struct inventory *inventory;	/* its manifest; NULL: it was set up by hand */
	const char *cluster_id, *settings_digest;	/* then */
};

struct survey {
	struct surveyed_host hosts[2 * INVENTORY_HOSTS_MAX];
	int n;
	struct inventory *newest;	/* of the quorum and the hosts; NULL: all were set up by hand */
	const char *administrator;	/* an entry of initial.scram.users, as the quorum has it; NULL: unknown */
};

/*
 * Asks these hosts, and all others that the newest inventory names. The files go below `scratch`. Ends the program if
 * none responds, or if they are of different clusters.
 */
struct survey *survey_run(const struct cli *c, const struct hosts_names *addresses, const char *scratch);
/* NULL: it did not respond, or the machine at its address is another host. */
const struct surveyed_host *survey_find(const struct survey *survey, const struct inventory_host *host);
/* An inventory of hosts that were set up by hand. */
struct inventory *survey_describe_hosts(const struct survey *survey, const char *name);

#endif
