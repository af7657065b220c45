/* rollout.c - see rollout.h. */
#include "rollout.h"

#include <limits.h>
#include <unistd.h>

#include "client_check.h"
#include "tools/hosts/bucket.h"
#include "tools/hosts/lease.h"
#include "tools/hosts/remote.h"

#define BEFORE_WAIT_S 3
#define CLIENT_WAIT_S 30		/* applications may be failing meanwhile */
#define HEALTH_WAIT_S 120		/* some errors are reported for a minute after their cause */
#define PAUSE_US 500000
#define PROGRESS_MS 5000

struct step {
	struct client_check client;
	const struct surveyed_host *found;
	struct health_errors tolerated;
	unsigned passed_earlier;
};

bool rollout_take_lease(const struct directory *d)
{
	struct quorum_access access = directory_find_quorum(d);
	char machine[HOST_NAME_MAX + 1] = "";

	(void)gethostname(machine, sizeof machine - 1);
	return lease_take(
		d->cli, &access, LEASE_ROLLOUT,
		hosts_format("\"moldau hosts %s\" on %s, process %d", d->cli->args[0], machine, (int)getpid()));
}

/* ---- the checks ---- */

static const char *name_check(unsigned check)
{
	switch (check) {
	case CHECK_LOGIN:
		return "login";
	case CHECK_RECORD:
		return "produce and consume";
	case CHECK_BUCKET:
		return "bucket";
	default:
		return "health";
	}
}

static const char *try_check(const struct step *step, unsigned check)
{
	struct health_errors errors;

	switch (check) {
	case CHECK_LOGIN:
		return client_check_login(&step->client);
	case CHECK_RECORD:
		return client_check_record(&step->client);
	case CHECK_BUCKET:
		return client_check_bucket(&step->client);
	default:
		return client_check_health(&step->client, &step->tolerated, &errors);
	}
}

/* Returns the last failure, or NULL. */
static const char *await_check(const struct step *step, unsigned check, int64_t limit_s)
{
	int64_t deadline_ms = hosts_deadline_ms(step->client.d->cli, limit_s), told_ms = hosts_now_ms();
	const char *failure;

	while ((failure = try_check(step, check)) != NULL && hosts_now_ms() < deadline_ms) {
		if (failure == client_check_skipped)
			break;
		if (hosts_now_ms() - told_ms >= PROGRESS_MS) {
			printable_line(stderr, "still checking host %d: %s", step->client.host->node,
				       name_check(check));
			told_ms = hosts_now_ms();
		}
		usleep(PAUSE_US);
	}
	return failure;
}

static bool pass_checks(const struct step *step, unsigned checks)
{
	const struct inventory_host *host = step->client.host;
	const char *passed = NULL;

	if (!bucket_is_configured(directory_host_file(step->client.d, host, HOSTS_BROKER_CONF)))
		checks &= ~(unsigned)CHECK_BUCKET;
	for (unsigned check = CHECK_LOGIN; check <= CHECK_HEALTH; check <<= 1) {
		if (!(checks & check))
			continue;
		const char *failure = await_check(step, check, check == CHECK_HEALTH ? HEALTH_WAIT_S : CLIENT_WAIT_S);

		if (failure == client_check_skipped) {
			hosts_say(step->client.d->cli, "%s", failure);
			continue;
		}
		if (failure) {
			printable_line(stderr, "Host %d failed the %s check:", host->node, name_check(check));
			hosts_show_lines(failure);
			return false;
		}
		passed = hosts_enumerate(passed, name_check(check));
	}
	if (passed && checks != CHECK_HEALTH)
		hosts_say(step->client.d->cli, "Host %d passed these checks: %s.", host->node, passed);
	return true;
}

bool rollout_check_host(const struct directory *d, const struct inventory_host *host, unsigned checks)
{
	struct step step = { .client = { .d = d, .host = host, .login = administrator_choose_login(d, NULL) },
			     .tolerated.is_known = true };

	return pass_checks(&step, checks);
}

static bool passes_before(const struct step *step, unsigned check)
{
	if (step->passed_earlier & check)
		return true;
	const char *failure = await_check(step, check, BEFORE_WAIT_S);

	if (!failure || failure == client_check_skipped)
		return true;
	hosts_warn("host %d already failed the %s check before the change", step->client.host->node, name_check(check));
	return false;
}

/* Returns the checks that pass before the change, and notes the errors that health has already. */
static unsigned check_before(struct step *step)
{
	unsigned passed = 0;

	if (!bucket_is_configured(hosts_path(step->found->files, HOSTS_BROKER_CONF)) ||
	    passes_before(step, CHECK_BUCKET))
		passed |= CHECK_BUCKET;
	if (!step->client.login.name || !passes_before(step, CHECK_LOGIN))
		return passed;
	passed |= CHECK_LOGIN;
	(void)client_check_health(&step->client, &(struct health_errors){ 0 }, &step->tolerated);
	if (step->tolerated.is_known)
		passed |= CHECK_HEALTH;
	if (passes_before(step, CHECK_RECORD))
		passed |= CHECK_RECORD;
	return passed;
}

/* ---- the change ---- */

static bool run_on_host(const struct step *step, const char *arguments, const char *input)
{
	const struct cli *c = step->client.d->cli;

	return remote_run(c, step->client.host->address,
			  hosts_format("%s --timeout %lld", arguments, (long long)hosts_timeout_s(c)), input);
}

/* Returns whether the host has responded. */
static bool read_host(struct step *step)
{
	const struct directory *d = step->client.d;
	const char *scratch = hosts_path(directory_make_scratch(d), "step");
	struct survey *survey = hosts_alloc(sizeof *survey);

	hosts_make_directory(scratch);
	survey->is_quiet = true;
	step->found = survey_ask(d->cli, survey, step->client.host->address, scratch);
	step->client.login = administrator_choose_login(d, survey->administrator);
	return step->found->files || step->found->is_empty;
}

static void roll_back(const struct step *step)
{
	(void)run_on_host(step, "rollback", NULL);
}

/* The faults of an interrupted change would otherwise count as faults from before, and be tolerated on every host. */
static bool settle_interrupted_change(struct step *step)
{
	if (!step->found->is_provisional || !step->found->has_quorum || !step->client.login.name)
		return true;
	hosts_say(step->client.d->cli, "An earlier change on host %d was interrupted.", step->client.host->node);
	if (pass_checks(step, CHECK_LOGIN | CHECK_RECORD))
		return run_on_host(step, "commit", NULL) && read_host(step);
	roll_back(step);
	return read_host(step);
}

/* A failed `install` has gone back by itself. */
static bool make_change(const struct step *step, const struct rollout_change *change, bool is_provisional)
{
	const char *mode = is_provisional ? " --provisional" : "";
	const char *install = hosts_format("install -%s%s", mode, change->restarts ? "" : " --restart");

	if (change->options && step->found->files)
		install = hosts_format("%s%s", install, change->options);
	if (step->found->is_empty && cli_has(step->client.d->cli, "old-volume"))
		install = hosts_format("%s --old-volume", install);
	if (change->installs && !run_on_host(step, install, directory_archive(step->client.d, step->client.host)))
		return false;
	if (!change->restarts || step->found->is_empty || run_on_host(step, hosts_format("restart%s", mode), NULL))
		return true;
	if (is_provisional && change->installs)
		roll_back(step);
	return false;
}

bool rollout_change_host(const struct directory *d, const struct inventory_host *host,
			 const struct rollout_change *change, unsigned *passed)
{
	struct step step = { .client = { .d = d, .host = host, .is_in_rollout = true }, .passed_earlier = *passed };

	*passed = 0;
	if (!read_host(&step) || !settle_interrupted_change(&step))
		return false;
	bool is_provisional = step.found->files != NULL;
	unsigned checks = 0;

	/* A host without a quorum may need the other hosts' archives to serve, so the caller checks it later. */
	if (step.found->has_quorum || step.found->is_ready)
		checks = check_before(&step);
	if (step.found->has_quorum && change->needs_login)
		checks |= CHECK_LOGIN;
	if (change->skips_health)
		checks &= ~(unsigned)CHECK_HEALTH;
	if (!make_change(&step, change, is_provisional))
		return false;
	if (!pass_checks(&step, checks)) {
		roll_back(&step);
		return false;
	}
	*passed = checks;
	return !is_provisional || run_on_host(&step, "commit", NULL);
}
