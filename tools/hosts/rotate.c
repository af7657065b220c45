/*
 * rotate.c - `moldau hosts rotate` and `reset-admin`: replaces the secrets of a cluster while it serves.
 *
 *   NONE -> TRUST -> SIGN -> RETIRE -> KEYS -> NONE
 *             ^
 *   NONE -> ANNOUNCE        if the clients must get the new CA first; the command ends between the two
 *
 * A phase changes the directory, is stored, and then reaches all hosts. The next one begins only after that, so the
 * hosts always accept each other, and a second run continues with the stored phase. Connections are checked only when
 * they begin, so restarts end those of a thief: to the quorum before it gets the new broker key, and to the brokers
 * before the administrator gets the new password.
 */
#include <string.h>
#include <unistd.h>

#include "administrator.h"
#include "bucket.h"
#include "edits.h"
#include "lease.h"
#include "os/disk/fs_os.h"
#include "os/run_os.h"
#include "quorum_link.h"
#include "rollout/offline.h"
#include "rollout/outcome.h"
#include "rollout/rollout.h"
#include "signer.h"
#include "verbs.h"

#define QUORUM_TIMEOUT_MS 30000

/* What each host passed in the last round. A fault that appears between two rounds must not count as an old one. */
static unsigned passed_checks[INVENTORY_HOSTS_MAX];

/* The lease is taken for each round, since its connection could not outlast the CA that it began with. */
static void change_all(const struct directory *d, const struct rollout_change *change)
{
	(void)rollout_take_lease(d);
	for (int i = 0; i < d->inventory->n; i++) {
		const struct inventory_host *host = &d->inventory->hosts[i];

		/* A host that was lost along with the directory has no certificate before the new CA signs. */
		if (!fs_exists(directory_host_file(d, host, HOSTS_IDENTITY)))
			continue;
		if (!rollout_change_host(d, host, change, &passed_checks[i]))
			hosts_fail(CLI_FAILED,
				   hosts_format("the secrets are not replaced yet, because host %d failed", host->node),
				   "The old secrets may still work.",
				   "Fix the problem reported above, and run this command again. It resumes "
				   "at this step.");
	}
	lease_release();
}

static void install_all(const struct directory *d)
{
	directory_publish(d);
	change_all(d, &(struct rollout_change){ .installs = true });
}

static void restart_all(const struct directory *d)
{
	change_all(d, &(struct rollout_change){ .restarts = true });
}

static struct quorum_link *open_quorum(const struct directory *d)
{
	struct quorum_access access = directory_find_quorum(d);
	struct quorum_link *link = quorum_link_open(&access, QUORUM_TIMEOUT_MS);

	if (!link)
		hosts_fail(CLI_UNREACHABLE,
			   "the quorum does not respond, or does not accept this directory's certificate", access.nodes,
			   hosts_format("Open its port to this machine. If the CA was replaced, run `moldau "
					"hosts pull %s`.",
					hosts_quote(d->path)));
	return link;
}

/* The directory gets the password first, so that the cluster never has one that nobody knows. */
static void reset_administrator(const struct directory *d)
{
	struct quorum_link *link = open_quorum(d);
	const struct inventory *newest = quorum_link_read_inventory(link);

	if (newest && !inventory_descends_from(d->inventory, newest))
		hosts_fail(CLI_FAILED, "the cluster has changes that this directory lacks", NULL,
			   hosts_format("Run `moldau hosts pull %s` first.", hosts_quote(d->path)));
	struct auth_user user = administrator_renew(d);

	directory_publish(d);
	quorum_link_write_inventory(link, d->inventory);
	quorum_link_write_user(link, &user);
	quorum_link_close(link);
	administrator_await_login(d);
}

int hosts_reset_admin(const struct cli *c)
{
	struct directory d = directory_open(c);

	reset_administrator(&d);
	hosts_say(c, "The administrator has a new password, in %s and in the profile %s.",
		  directory_file(&d, DIRECTORY_ADMIN), d.inventory->profile);
	return directory_print_result(&d);
}

/* ---- the phases ---- */

/* Otherwise all hosts would restart twice, for secrets that anyone can read or for a last step that cannot succeed. */
static void check_is_secured(const struct directory *d)
{
	if (!quorum_access_of_broker(directory_of_host(d, &d->inventory->hosts[0])).certificate)
		hosts_fail(CLI_FAILED, "the quorum does not use TLS, so anyone who reaches it could read new secrets",
			   "Nothing was changed.", "Set up TLS for the quorum first; see moldau-quorum(8).");
	(void)administrator_require_name(d);
}

static void read_hosts(const struct directory *d)
{
	struct survey *survey = hosts_alloc(sizeof *survey);
	struct hosts_names overwritten = { 0 };
	const char *scratch = directory_make_scratch(d);

	for (int i = 0; i < d->inventory->n; i++)
		(void)survey_ask(d->cli, survey, d->inventory->hosts[i].address, scratch);
	offline_refuse_old_daemons(d, survey);
	for (int i = 0; i < d->inventory->n; i++)
		outcome_require_usable_release(d, survey, &d->inventory->hosts[i]);
	/* The first host refuses the archive of such a directory, and says what to do. */
	if (!survey_is_covered_by(survey, d->inventory))
		return;
	hosts_names_add(&overwritten, BUCKET_CREDENTIALS);
	edits_take(d, survey, &overwritten);
	if (!administrator_choose_login(d, survey->administrator).name)
		hosts_warn("the directory lacks the current password, so no login is checked before the last step");
}

static void begin(const struct directory *d)
{
	check_is_secured(d);
	signer_check_successor(d);
	hosts_say(d->cli, "Step 1 of 5: the hosts get the directory's current files.");
	read_hosts(d);
	install_all(d);
	quorum_link_close(open_quorum(d));
	d->inventory->rotation = signer_announce_successor(d) ? ROTATION_TRUST : ROTATION_ANNOUNCE;
}

static _Noreturn void announce(const struct directory *d)
{
	hosts_say(d->cli, "Step 2 of 5: the hosts trust a new CA in addition to the old one.");
	install_all(d);
	d->inventory->rotation = ROTATION_TRUST;
	directory_publish(d);
	hosts_fail(CLI_FAILED, "the clients need the new CA before the hosts can use it",
		   hosts_format("%s contains both CAs. The old secrets still work.", directory_find_clients_ca(d)),
		   "Give that file to all clients, and then run this command again.");
}

static void trust(const struct directory *d)
{
	hosts_say(d->cli, "Step 2 of 5: the hosts trust a new CA in addition to the old one.");
	install_all(d);
	signer_switch_to_successor(d);
	bucket_replace_backup_key(d);
	d->inventory->rotation = ROTATION_SIGN;
}

static void sign(const struct directory *d)
{
	hosts_say(d->cli, "Step 3 of 5: the hosts get new keys and certificates.");
	install_all(d);
	signer_retire_predecessors(d);
	d->inventory->rotation = ROTATION_RETIRE;
}

static void retire(const struct directory *d)
{
	hosts_say(d->cli, "Step 4 of 5: the hosts refuse the old CA, and restart.");
	install_all(d);
	restart_all(d);
	d->inventory->rotation = ROTATION_KEYS;
}

/* The new key must be known to work, because the final report tells the operator to delete the former one. */
static void check_new_bucket_key(const struct directory *d)
{
	if (cli_has(d->cli, "bucket-credentials") && !rollout_check_host(d, d->inventory->hosts, CHECK_BUCKET))
		hosts_fail(CLI_FAILED, "the bucket does not work with the new key", NULL,
			   "Check the key and its permissions, and run this command again.");
}

static void replace_keys(const struct directory *d)
{
	hosts_say(d->cli,
		  "Step 5 of 5: the brokers get a new key and restart, and the administrator gets a new password.");
	install_all(d);
	struct quorum_link *link = open_quorum(d);

	quorum_link_replace_broker_key(link);
	quorum_link_close(link);
	restart_all(d);
	reset_administrator(d);
	install_all(d);
	check_new_bucket_key(d);
	d->inventory->rotation = ROTATION_NONE;
	directory_publish(d);
	(void)unlink(directory_file(d, DIRECTORY_NEXT_CA_KEY));
	(void)unlink(directory_file(d, DIRECTORY_NEXT_CA));
}

/* The names in the output of `moldau COMMAND list`; "": there are none; NULL: the command has failed. */
static const char *list_names(const struct directory *d, const char *command, const char *key)
{
	const char *login = directory_file(d, DIRECTORY_ADMIN), *output, *errors, *text = NULL;
	const char *const arguments[] = { command, "list", "--output=json", "--command-config", login, NULL };
	struct hosts_names names = { 0 };

	if (hosts_run_moldau(arguments, RUN_INHERIT, &output, &errors) != CLI_OK)
		return NULL;
	json_t *rows = json_loads(output, 0, NULL);

	for (size_t i = 0; i < json_array_size(rows); i++) {
		const char *name = json_string_value(json_object_get(json_array_get(rows, i), key));

		hosts_names_add(&names, hosts_format("%s", name ? name : "?"));
	}
	json_decref(rows);
	for (int i = 0; i < names.n; i++)
		text = hosts_enumerate(text, names.v[i]);
	return text ? text : "";
}

static void report_logins(const struct directory *d)
{
	const char *users = list_names(d, "users", "user"), *mirrors = list_names(d, "mirror", "name");
	const char *profile = d->inventory->profile;

	hosts_say(d->cli, "  Check that the ACLs in `moldau acls list --profile %s` and these users are all yours: %s.",
		  profile, users ? users : hosts_format("see `moldau users list --profile %s`", profile));
	if (!mirrors || mirrors[0])
		hosts_say(d->cli, "  Replace the credentials of these mirrors on their source clusters: %s.",
			  mirrors ? mirrors : hosts_format("see `moldau mirror list --profile %s`", profile));
}

static void report(const struct directory *d)
{
	const struct cli *c = d->cli;

	hosts_say(c, "The CA, the hosts' keys, the brokers' key and the administrator's password are replaced.");
	hosts_say(c, "You still need to do the following:");
	report_logins(d);
	if (d->inventory->has_own_certificates)
		hosts_say(c, "  Have your CA revoke the listeners' old certificates.");
	else
		hosts_say(c, "  Give %s to the clients in place of the old CA.", directory_find_clients_ca(d));
	if (!d->inventory->has_own_certificates && fs_exists(directory_file(d, DIRECTORY_CLIENTS_CA)))
		hosts_say(c, "  If your own root CA signed the old CA, revoke the old CA there.");
	bucket_report_rotation(d);
	hosts_say(c, "  Replace your copies of %s, and any files of `moldau backup metadata`.", d->path);
}

int hosts_rotate(const struct cli *c)
{
	static void (*const phases[])(const struct directory *d) = {
		[ROTATION_NONE] = begin,
		[ROTATION_ANNOUNCE] = announce,
		[ROTATION_TRUST] = trust,
		[ROTATION_SIGN] = sign,
		[ROTATION_RETIRE] = retire,
		[ROTATION_KEYS] = replace_keys,
	};
	struct directory d = directory_open(c);

	(void)hosts_timeout_s(c);
	if (cli_has(c, "certificates") && !d.inventory->has_own_certificates)
		hosts_fail(CLI_USAGE, "--certificates does not apply: this cluster presents certificates "
				      "from its own CA to clients",
			   NULL,
			   hosts_format("`moldau hosts renew %s --certificates DIR` switches all hosts "
					"to your own certificates.",
					hosts_quote(d.path)));
	for (int i = 0; i < d.inventory->n; i++)
		signer_check_own_certificate(c, d.inventory, d.inventory->hosts[i].address);
	bucket_replace_credentials(&d);
	do
		phases[d.inventory->rotation](&d);
	while (d.inventory->rotation != ROTATION_NONE);
	report(&d);
	return directory_print_result(&d);
}
