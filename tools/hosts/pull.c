/*
 * pull.c - `moldau hosts pull`: brings a directory up to date from the running hosts, or makes a new one.
 *
 * It deletes nothing: a file that it replaces is kept in a directory before-pull-N. The inventory is stored last, so
 * the archives of an interrupted run are still refused by the hosts.
 */
#include <string.h>
#include <unistd.h>

#include "administrator.h"
#include "bucket.h"
#include "differences.h"
#include "edits.h"
#include "os/crypto/cert_os.h"
#include "os/disk/fs_os.h"
#include "signer.h"
#include "survey.h"
#include "verbs.h"

struct pull {
	struct directory d;		/* with the new inventory */
	struct inventory *before;	/* NULL: the directory is new */
	const struct survey *survey;
	const struct surveyed_host *reference;	/* the host with the newest files */
	const char *kept;		/* the directory of the replaced files */
};

/* ---- files ---- */

static const char *choose_kept_directory(const struct directory *d)
{
	for (int number = 1;; number++) {
		const char *path = hosts_format("%s/before-pull-%d", d->path, number);

		if (!fs_exists(path))
			return path;
	}
}

static void keep_file(const struct pull *p, const char *name)
{
	const char *path = directory_file(&p->d, name);

	if (!fs_exists(path))
		return;
	hosts_make_directory(p->kept);
	hosts_write_bytes(hosts_path(p->kept, name), hosts_read_bytes(path));
}

static void retire_file(const struct pull *p, const char *name)
{
	keep_file(p, name);
	(void)unlink(directory_file(&p->d, name));
}

/* The directory as it was, for the calls that take one. */
static struct directory view_kept(const struct pull *p)
{
	return (struct directory){ .cli = p->d.cli, .path = p->kept, .inventory = p->before };
}

static void keep_hosts(const struct pull *p)
{
	const struct directory kept = view_kept(p);

	keep_file(p, DIRECTORY_INVENTORY);
	keep_file(p, HOSTS_CA);
	keep_file(p, BUCKET_BACKUP_KEY);
	for (int i = 0; p->before && i < p->before->n; i++) {
		const struct inventory_host *host = &p->before->hosts[i];

		if (fs_exists(directory_of_host(&p->d, host)))
			hosts_copy_files(directory_of_host(&p->d, host), directory_of_host(&kept, host));
	}
}

/* ---- the hosts ---- */

static bool is_current(const struct pull *p)
{
	if (!p->before || !p->survey->newest)
		return false;
	for (int i = 0; i < p->survey->n; i++)
		if (p->survey->hosts[i].files && !p->survey->hosts[i].inventory)
			return false;
	return survey_is_covered_by(p->survey, p->before);
}

/* A host that is only away may have changes that no other host has. */
static void find_reference(struct pull *p)
{
	for (int i = 0; i < p->d.inventory->n; i++) {
		const struct inventory_host *host = &p->d.inventory->hosts[i];
		const struct surveyed_host *found = survey_find(p->survey, host);

		if (!found && !cli_has(p->d.cli, "force"))
			hosts_fail(CLI_FAILED,
				   hosts_format("cannot read the files of host %d at %s", host->node, host->address),
				   "Nothing was changed.",
				   "Start it. If it is lost or was never installed, add --force.");
		if (!found)
			continue;
		if (!p->reference || !p->reference->inventory)
			p->reference = found;
		else if (found->inventory && inventory_is_newer(found->inventory, p->reference->inventory))
			p->reference = found;
	}
	if (!p->reference)
		hosts_fail(CLI_FAILED, "cannot read the files of any current host of the cluster", NULL, NULL);
}

/* The new revision descends from what each host has, also from a change that only --force could give it. */
static void join_history(struct inventory *inventory, const struct inventory *other)
{
	const struct history *history = &other->history;
	int origin = history->ids.n > 0 ? history->origin : other->revision;

	for (int i = 0; i < history->ids.n; i++)
		hosts_names_add(&inventory->history.ids, history->ids.v[i]);
	for (int i = 0; i < history->revoked.n; i++)
		hosts_names_add(&inventory->history.revoked, history->revoked.v[i]);
	if (origin > inventory->history.origin)
		inventory->history.origin = origin;
	if (other->revision > inventory->revision)
		inventory->revision = other->revision;
}

static void take_host(const struct pull *p, struct inventory_host *host, const struct surveyed_host *found)
{
	hosts_copy_files(found->files, directory_of_host(&p->d, host));
	host->adopted_settings = found->settings_digest;
	if (!found->inventory)
		return;
	join_history(p->d.inventory, found->inventory);
	/* It may not have been told yet that another host has moved. */
	directory_follow_host(&p->d, found->inventory, host->node);
}

/* It gets the changes that the other hosts have had. A host that this directory never knew gets a copy of one. */
static void derive_host(const struct pull *p, const struct inventory_host *host)
{
	const struct inventory_host *model = inventory_find_node(p->d.inventory, p->reference->node);
	const struct directory kept = view_kept(p);

	directory_copy_host(&p->d, model, host);
	if (p->before && inventory_find_node(p->before, host->node) && inventory_find_node(p->before, model->node))
		directory_keep_own_settings(&p->d, &kept, model->node, host->node);
	hosts_warn("host %d was given the settings of host %d; check %s", host->node, model->node,
		   directory_host_file(&p->d, host, HOSTS_BROKER_CONF));
}

static void take_hosts(const struct pull *p)
{
	struct inventory *inventory = p->d.inventory;

	for (int i = 0; i < inventory->n; i++) {
		const struct surveyed_host *found = survey_find(p->survey, &inventory->hosts[i]);

		if (found)
			take_host(p, &inventory->hosts[i], found);
	}
	for (int i = 0; i < inventory->n; i++)
		if (!survey_find(p->survey, &inventory->hosts[i]))
			derive_host(p, &inventory->hosts[i]);
	bucket_take_secrets(&p->d, p->reference->files);
}

static void drop_former_hosts(const struct pull *p)
{
	for (int i = 0; p->before && i < p->before->n; i++) {
		const struct inventory_host *host = &p->before->hosts[i];

		if (inventory_find_node(p->d.inventory, host->node))
			continue;
		(void)unlink(directory_archive(&p->d, host));
		(void)fs_remove_tree(directory_of_host(&p->d, host));
		hosts_say(p->d.cli, "Host %d at %s is no longer in the cluster.", host->node, host->address);
	}
}

/* ---- secrets ---- */

static void take_authority(const struct pull *p)
{
	const struct directory *d = &p->d;
	const char *trusted = hosts_read_if_exists(hosts_path(p->reference->files, HOSTS_CA));

	retire_file(p, DIRECTORY_NEXT_CA_KEY);
	retire_file(p, DIRECTORY_NEXT_CA);
	/* A cluster without TLS gets a CA, whose certificates its settings do not name yet. */
	if (!trusted && !fs_exists(directory_file(d, HOSTS_CA))) {
		struct signer signer = signer_create(d->cli, d->inventory->name);

		signer_store(d, &signer);
	}
	if (trusted)
		hosts_write(directory_file(d, HOSTS_CA), signer_strip_revocations(trusted));
	if (!signer_is_available(d))
		retire_file(p, DIRECTORY_CA_KEY);
	const char *identity = hosts_read_if_exists(directory_file(d, DIRECTORY_OPERATOR));

	if (identity && trusted && !cert_os_is_signed_by(identity, trusted))
		retire_file(p, DIRECTORY_OPERATOR);
}

/* A password that the cluster has retired would otherwise go back into the archives, and return with a rebuild. */
static void take_administrator(const struct pull *p, bool has_taken_hosts)
{
	const char *entries = p->survey->administrator;

	if (!entries && has_taken_hosts)
		entries = administrator_read_entries(p->reference->files);
	if (!entries)
		return;
	administrator_repair_profile(&p->d, entries);
	if (administrator_is_outdated(&p->d, entries))
		retire_file(p, DIRECTORY_ADMIN);
	administrator_set_entries(&p->d, entries);
}

/* ---- the report ---- */

static void show_changes(const struct pull *p)
{
	const struct directory kept = view_kept(p);

	for (int i = 0; p->before && i < p->d.inventory->n; i++) {
		const struct inventory_host *host = &p->d.inventory->hosts[i];

		if (inventory_find_node(p->before, host->node))
			differences_show(p->d.cli, hosts_format("host-%d/" HOSTS_BROKER_CONF, host->node),
					 directory_host_file(&kept, host, HOSTS_BROKER_CONF),
					 directory_host_file(&p->d, host, HOSTS_BROKER_CONF), NULL);
		else
			hosts_say(p->d.cli, "Added host %d at %s, which is in the cluster.", host->node, host->address);
	}
}

static void warn_of_unfinished_change(const struct pull *p)
{
	const struct inventory *newest = p->reference->inventory;

	for (int i = 0; newest && i < p->d.inventory->n; i++) {
		const struct surveyed_host *found = survey_find(p->survey, &p->d.inventory->hosts[i]);

		if (found && found->inventory && inventory_is_newer(newest, found->inventory))
			hosts_say(p->d.cli, "Host %d has an older archive than host %d, and keeps its own settings.",
				  found->node, p->reference->node);
	}
}

static void report_result(const struct pull *p)
{
	const char *silent = NULL;

	for (int i = 0; i < p->survey->n; i++)
		if (!p->survey->hosts[i].files && inventory_find_address(p->d.inventory, p->survey->hosts[i].address))
			silent = hosts_enumerate(silent, p->survey->hosts[i].address);
	if (silent)
		hosts_say(p->d.cli, "%s is up to date with the hosts, except %s, whose files could not be read.",
			  p->d.path, silent);
	else
		hosts_say(p->d.cli, "%s is up to date with the hosts.", p->d.path);
}

static void advise(const struct pull *p)
{
	const struct directory *d = &p->d;

	if (fs_exists(p->kept))
		hosts_say(d->cli, "The previous files are in %s. Redo any changes that you had not installed yet.",
			  p->kept);
	if (p->before && p->before->rotation != ROTATION_NONE)
		hosts_say(d->cli, "The old secrets may still work. Run again: moldau hosts rotate %s",
			  hosts_quote(d->path));
	if (!fs_exists(directory_file(d, DIRECTORY_ADMIN)))
		hosts_say(d->cli,
			  "The hosts do not store the administrator's password. Copy " DIRECTORY_ADMIN
			  " to %s, or run: moldau hosts reset-admin %s",
			  d->path, hosts_quote(d->path));
	if (!signer_is_available(d))
		hosts_say(d->cli,
			  "The hosts do not store the CA's key. Copy " DIRECTORY_CA_KEY " to %s, or run: "
			  "moldau hosts rotate %s",
			  d->path, hosts_quote(d->path));
	if (d->inventory->has_own_certificates && !fs_exists(directory_file(d, DIRECTORY_CLIENTS_CA)))
		hosts_say(d->cli, "Copy the root CA of your own certificates to %s, and run `moldau hosts update %s`.",
			  directory_file(d, DIRECTORY_CLIENTS_CA), hosts_quote(d->path));
}

/* ---- the verb ---- */

static struct hosts_names list_addresses(const struct pull *p)
{
	const struct cli *c = p->d.cli;
	struct hosts_names addresses = { 0 };

	for (int i = 2; i < c->n_args; i++)
		hosts_names_add(&addresses, inventory_check_address(c->args[i]));
	for (int i = 0; p->before && i < p->before->n; i++)
		hosts_names_add(&addresses, p->before->hosts[i].address);
	return addresses;
}

static struct inventory *choose_inventory(const struct pull *p)
{
	const struct cli *c = p->d.cli;
	struct inventory *inventory;

	if (p->survey->newest)
		inventory = inventory_copy(p->survey->newest);
	else
		inventory = survey_describe_hosts(p->survey, directory_derive_name(p->d.path));
	if (p->before && strcmp(p->before->id, inventory->id) != 0)
		hosts_fail(CLI_FAILED, hosts_format("%s is the directory of another cluster", p->d.path), NULL,
			   "Name a new directory.");
	inventory->profile = cli_value(c, "profile", p->before ? p->before->profile : inventory->profile);
	if (!inventory_is_name(inventory->profile))
		hosts_fail(CLI_USAGE, "a profile name must consist of 1 to 48 letters, digits, \".\", \"_\" and \"-\"",
			   NULL, NULL);
	inventory->digest = NULL;
	inventory->rotation = ROTATION_NONE;
	return inventory;
}

static void open_directory(const struct cli *c, struct pull *ret)
{
	bool is_new = !fs_exists(hosts_path(c->args[1], DIRECTORY_INVENTORY));

	if (is_new && c->n_args < 3)
		hosts_fail(CLI_USAGE, "a new directory needs the address of a host", NULL,
			   "For example: moldau hosts pull shop 10.0.0.1");
	if (is_new) {
		(void)directory_derive_name(c->args[1]);
		hosts_make_directory(c->args[1]);
	}
	ret->d = is_new ? directory_lock(c) : directory_open(c);
	ret->before = ret->d.inventory;
	ret->kept = choose_kept_directory(&ret->d);
}

int hosts_pull(const struct cli *c)
{
	struct pull p = { .before = NULL };

	open_directory(c, &p);
	struct hosts_names addresses = list_addresses(&p);

	p.survey = survey_run(c, &addresses, directory_make_scratch(&p.d));
	struct inventory *inventory = choose_inventory(&p);
	bool takes_hosts = !is_current(&p);

	if (takes_hosts) {
		p.d.inventory = inventory;
		find_reference(&p);
		keep_hosts(&p);
		take_hosts(&p);
		edits_remember(&p.d, p.survey);
		take_authority(&p);
	} else {
		edits_take(&p.d, p.survey, &(struct hosts_names){ 0 });
	}
	take_administrator(&p, takes_hosts);
	directory_publish(&p.d);
	if (takes_hosts) {
		drop_former_hosts(&p);
		show_changes(&p);
		warn_of_unfinished_change(&p);
	}
	report_result(&p);
	advise(&p);
	return directory_print_result(&p.d);
}
