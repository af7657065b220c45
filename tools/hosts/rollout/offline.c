/* offline.c - see offline.h. */
#include "offline.h"

#include <string.h>

#include "config.h"
#include "tools/hosts/remote.h"

void offline_refuse_old_daemons(const struct directory *d, const struct survey *survey)
{
	for (const struct surveyed_host *found = survey->hosts; found < survey->hosts + survey->n; found++)
		if (found->too_old)
			hosts_fail(CLI_FAILED,
				   hosts_format("host %d runs release %s, so no host was changed", found->node,
						found->too_old),
				   "A rolling restart needs " HOSTS_PREVIOUS_RELEASE " or later.",
				   hosts_format("To stop all hosts and start the new release on their data, run: "
						"moldau hosts apply %s --stop-all",
						hosts_quote(d->path)));
}

static bool is_among(const struct inventory_host *host, const struct inventory_host *const *hosts, int n)
{
	for (int i = 0; i < n; i++)
		if (hosts[i] == host)
			return true;
	return false;
}

static bool run_on_host(const struct directory *d, const struct inventory_host *host, const char *arguments)
{
	return remote_run(d->cli, host->address,
			  hosts_format("%s --timeout %lld", arguments, (long long)hosts_timeout_s(d->cli)), NULL);
}

static void check_host_can_start(const struct directory *d, const struct inventory_host *host,
				 const struct surveyed_host *found)
{
	if (!found)
		hosts_fail(CLI_FAILED, hosts_format("host %d is not set up, so no host was stopped", host->node), NULL,
			   "Name each other host with --host, and set this one up afterwards.");
	if (strcmp(found->version, PACKAGE_VERSION) != 0)
		hosts_fail(CLI_FAILED,
			   hosts_format("host %d has the programs of release %s, so no host was stopped", host->node,
					found->version),
			   NULL, "Install release " PACKAGE_VERSION " on all hosts, and run this command again.");
	if (!run_on_host(d, host, "start --dry-run"))
		hosts_fail(CLI_FAILED,
			   hosts_format("host %d could not start again, so no host was stopped", host->node), NULL,
			   "Fix the problem reported above, and run this command again.");
}

void offline_check_hosts(const struct directory *d, const struct survey *survey,
			 const struct inventory_host *const *hosts, int n)
{
	for (int i = 0; i < d->inventory->n; i++) {
		const struct inventory_host *host = &d->inventory->hosts[i];
		const struct surveyed_host *found = survey_find(survey, host);

		if (is_among(host, hosts, n))
			check_host_can_start(d, host, found);
		else if (found && found->files)
			hosts_fail(CLI_USAGE, hosts_format("host %d responds, so no host was stopped", host->node),
				   "With --stop-all, --host may leave out only hosts that are down.", NULL);
	}
}

void offline_restart_hosts(const struct directory *d, const struct inventory_host *const *hosts, int n)
{
	/* Brokers need the quorum for their controlled shutdown, and no host serves before the others have started. */
	static const struct {
		const char *progress, *arguments;
	} rounds[] = {
		{ "Stopping the broker of", "stop broker" },
		{ "Stopping", "stop" },
		{ "Starting", "start --no-wait" },
		{ "Waiting for", "start" },
	};

	for (size_t round = 0; round < sizeof rounds / sizeof *rounds; round++) {
		for (int i = 0; i < n; i++) {
			hosts_say(d->cli, "%s host %d.", rounds[round].progress, hosts[i]->node);
			if (!run_on_host(d, hosts[i], rounds[round].arguments))
				hosts_fail(CLI_FAILED,
					   hosts_format("the restart failed at host %d", hosts[i]->node),
					   "The cluster may be down. Its data is intact.",
					   "Fix the problem reported above, and run this command again.");
		}
	}
}
