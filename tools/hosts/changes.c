/* changes.c - `moldau hosts add|replace|remove|renew|update`: later changes to the directory of a cluster. */
#include <string.h>
#include <unistd.h>

#include "administrator.h"
#include "base/strings.h"
#include "bucket.h"
#include "signer.h"
#include "host_probe.h"
#include "os/disk/fs_os.h"
#include "os/run_os.h"
#include "rollout/apply.h"
#include "verbs.h"

static const char *read_zone(const struct cli *c, const char *default_zone)
{
	const char *zone = cli_value(c, "zone", default_zone);

	if (!inventory_is_name(zone))
		hosts_fail(CLI_USAGE, "a zone name must consist of 1 to 48 letters, digits, \".\", \"_\" and \"-\"",
			   zone, NULL);
	return zone;
}

static const char *find_smallest_zone(const struct inventory *inventory)
{
	const char *smallest = NULL;
	int fewest = INT32_MAX;

	for (int i = 0; i < inventory->n; i++) {
		int hosts = 0;

		for (int k = 0; k < inventory->n; k++)
			hosts += strcmp(inventory->hosts[k].zone, inventory->hosts[i].zone) == 0;
		if (hosts < fewest) {
			fewest = hosts;
			smallest = inventory->hosts[i].zone;
		}
	}
	return smallest;
}

/* Clients could not trust the new host if it alone had a certificate of another CA. */
static void check_certificates(const struct directory *d, const char *address)
{
	if (cli_has(d->cli, "certificates") && !d->inventory->has_own_certificates)
		hosts_fail(CLI_USAGE, "--certificates does not apply: this cluster presents certificates "
				      "from its own CA to clients",
			   NULL,
			   hosts_format("`moldau hosts renew %s --certificates DIR` switches all hosts "
					"to your own certificates.",
					hosts_quote(d->path)));
	signer_check_own_certificate(d->cli, d->inventory, address);
}

/* Applies the change, or says how to. `first`, which may be NULL, needs its archive before the other hosts. */
static int finish(const struct directory *d, const char *result, const struct inventory_host *first,
		  const char *install_options)
{
	if (cli_has(d->cli, "apply")) {
		hosts_say(d->cli, "%s", result);
		return apply_directory(d);
	}
	hosts_say(d->cli, "%s %s", result, first ? "Install its archive there:" : "Install the archives:");
	directory_show_apply(d);
	hosts_say(d->cli, "Or install the archives yourself, one host at a time and without the client checks:");
	if (first)
		directory_show_install(d, first, install_options);
	for (int i = 0; i < d->inventory->n; i++)
		if (&d->inventory->hosts[i] != first)
			directory_show_install(d, &d->inventory->hosts[i], install_options);
	return directory_print_result(d);
}

static struct inventory_host *append_host(const struct directory *d, const char *address, const char *bound_address)
{
	struct inventory *inventory = d->inventory;
	const char *zone = read_zone(d->cli, find_smallest_zone(inventory));
	struct signer signer = signer_load(d);

	if (inventory->n == INVENTORY_HOSTS_MAX)
		hosts_fail(CLI_FAILED, "a directory can describe 256 hosts at most", NULL, NULL);
	check_certificates(d, address);
	struct inventory_host *host = &inventory->hosts[inventory->n++];

	/* The number of a removed host is not used again, since that host may come back with its old data. */
	*host = (struct inventory_host){ .node = ++inventory->last_node, .address = address, .zone = zone };
	host->bound_address = bound_address;
	directory_copy_host(d, &inventory->hosts[0], host);
	signer_issue(d, &signer, host);
	return host;
}

int hosts_add(const struct cli *c)
{
	struct directory d = directory_open(c);
	const char *bound_address;
	const char *address = inventory_check_host(c->args[2], &bound_address);
	const struct inventory_host *host = inventory_find_address(d.inventory, address);
	const char *how = "already ";

	if (!host) {
		host = append_host(&d, address, bound_address);
		how = "";
	}
	if (strcmp(read_zone(c, host->zone), host->zone) != 0)
		hosts_fail(CLI_FAILED,
			   hosts_format("%s is host %d already, in the zone %s", address, host->node, host->zone), NULL,
			   hosts_format("To give it another zone, run `moldau hosts replace %s %d` with --zone.",
					hosts_quote(d.path), host->node));
	directory_publish(&d);
	const char *result = hosts_format("%s is %shost %d, in the zone %s.", address, how, host->node, host->zone);
	int status = finish(&d, result, host, "");

	hosts_say(c, "Then move its share of the partitions to the new host:");
	hosts_say(c, "  moldau rebalance --profile %s", d.inventory->profile);
	return status;
}

/* Two machines with one node.id would each take the other's place in the cluster. */
static void refuse_running_host(const struct directory *d, const struct inventory_host *host, const char *hint)
{
	if (!cli_has(d->cli, "force") && host_probe_is_listening(host))
		hosts_fail(CLI_FAILED, hosts_format("host %d still runs at %s", host->node, host->address), NULL, hint);
}

static struct inventory_host *find_host_to_replace(const struct directory *d, const char *new_address)
{
	struct inventory_host *host = directory_find_host(d, d->cli->args[2]);
	struct inventory_host *occupant = new_address ? inventory_find_address(d->inventory, new_address) : NULL;

	/* The same command has run before, so the host that it names has its new address already. */
	if (!host && occupant && str_is(str_of(occupant->former_address), inventory_check_address(d->cli->args[2])))
		return occupant;
	host = directory_require_host(d, d->cli->args[2]);
	if (occupant && occupant != host)
		hosts_fail(CLI_USAGE, hosts_format("%s is the address of host %d", new_address, occupant->node), NULL,
			   NULL);
	return host;
}

/* Revoking the certificate does not make the machine forget the brokers' key, or the bucket's credentials. */
static void advise_on_leak(const struct directory *d)
{
	hosts_say(d->cli,
		  "If someone else may have access to the old machine's disks, also run: moldau hosts rotate %s",
		  hosts_quote(d->path));
}

/* Only `rotate` makes a new CA, and it needs a machine for every host. */
static int leave_to_rotation(const struct directory *d, const struct inventory_host *host)
{
	(void)unlink(directory_host_file(d, host, HOSTS_IDENTITY));
	directory_publish(d);
	hosts_say(d->cli, "Host %d is at %s. To give it a certificate and install it, run: moldau hosts rotate %s",
		  host->node, host->address, hosts_quote(d->path));
	(void)directory_print_result(d);
	return cli_has(d->cli, "apply") ? CLI_FAILED : CLI_OK;
}

int hosts_replace(const struct cli *c)
{
	struct directory d = directory_open(c);
	struct inventory *before = inventory_copy(d.inventory);
	const char *bound_address = NULL;
	const char *address = c->n_args > 3 ? inventory_check_host(c->args[3], &bound_address) : NULL;
	struct inventory_host *host = find_host_to_replace(&d, address);
	bool awaits_rotation = cli_has(c, "force") && !signer_is_available(&d);
	struct signer signer = { .authority = NULL };

	if (!awaits_rotation)
		signer = signer_load(&d);
	/* A command that is repeated must not revoke the certificate that the new machine may have by now. */
	if (directory_find_host(&d, c->args[2]))
		signer_revoke(&d, host);
	if (address)
		host->bound_address = bound_address;
	if (address && strcmp(address, host->address) != 0) {
		refuse_running_host(&d, host,
				    "Stop its daemons, or shut it down, before you replace it.");
		host->former_address = host->address;
		host->address = address;
	}
	host->zone = read_zone(c, host->zone);
	host->is_founder = false;
	host->adopted_settings = NULL;
	check_certificates(&d, host->address);
	directory_follow_inventory(&d, before);
	if (awaits_rotation)
		return leave_to_rotation(&d, host);
	signer_issue(&d, &signer, host);
	directory_publish(&d);
	const char *result = hosts_format("Host %d is at %s, and has a new key.", host->node, host->address);
	int status = finish(&d, result, host, "");

	advise_on_leak(&d);
	return status;
}

/* The cluster refuses that while it needs the broker's records, which a revoked certificate would put out of reach. */
static void unregister_broker(const struct directory *d, int node)
{
	struct login_option login = administrator_choose_login(d, NULL);
	const char *output, *errors = "The directory does not have the administrator's password.";

	if (login.name) {
		const char *option = hosts_format("--%s=%s", login.name, login.value);
		const char *const arguments[] = { "brokers", "unregister", hosts_format("%d", node), option, NULL };

		if (hosts_run_moldau(arguments, RUN_INHERIT, &output, &errors) == CLI_OK)
			return;
	}
	/* It has never joined, or an interrupted command has unregistered it. */
	if (strstr(errors, "the cluster has no such broker"))
		return;
	hosts_show_lines(errors);
	if (!cli_has(d->cli, "force"))
		hosts_fail(CLI_FAILED, hosts_format("the cluster may still need host %d", node), "Nothing was changed.",
			   "Fix the problem reported above. To remove the host even if records are lost, add --force.");
}

int hosts_remove(const struct cli *c)
{
	struct directory d = directory_open(c);
	struct inventory_host *found = directory_find_host(&d, c->args[2]);

	if (!found) {
		directory_publish(&d);
		hosts_say(c, "%s has no host %s, so there is nothing to remove.", d.path, c->args[2]);
		return cli_has(c, "apply") ? apply_directory(&d) : directory_print_result(&d);
	}
	const struct inventory_host host = *found;
	struct inventory_host *end = d.inventory->hosts + d.inventory->n;

	if (host.has_quorum_node)
		hosts_fail(CLI_FAILED, hosts_format("host %d runs one of the three quorum nodes", host.node), NULL,
			   hosts_format("`moldau hosts replace %s %d NEW-HOST` moves the host to another machine.",
					hosts_quote(d.path), host.node));
	refuse_running_host(&d, &host,
			    hosts_format("Run `moldau brokers drain %d --profile %s`, and stop its broker.",
					 host.node, d.inventory->profile));
	if (cli_has(c, "apply"))
		unregister_broker(&d, host.node);
	signer_revoke(&d, &host);
	memmove(found, found + 1, (size_t)(end - found - 1) * sizeof *found);
	d.inventory->n--;
	directory_publish(&d);
	(void)unlink(directory_archive(&d, &host));
	(void)fs_remove_tree(directory_of_host(&d, &host));
	if (cli_has(c, "apply")) {
		hosts_say(c, "Host %d is removed from %s.", host.node, d.path);
	} else {
		hosts_say(c, "Host %d is removed from %s. To unregister its broker, run:", host.node, d.path);
		hosts_say(c, "  moldau brokers unregister %d --profile %s", host.node, d.inventory->profile);
	}
	int status = finish(&d, "Its key stays valid until this change is installed on the other hosts.", NULL, "");

	advise_on_leak(&d);
	return status;
}

int hosts_renew(const struct cli *c)
{
	struct directory d = directory_open(c);
	struct inventory *before = inventory_copy(d.inventory);
	struct signer signer = signer_load(&d);

	if (cli_has(c, "certificates"))
		d.inventory->has_own_certificates = true;
	for (int i = 0; i < d.inventory->n; i++)
		signer_check_own_certificate(c, d.inventory, d.inventory->hosts[i].address);
	for (int i = 0; i < d.inventory->n; i++)
		signer_issue(&d, &signer, &d.inventory->hosts[i]);
	signer_issue_operator(&d, &signer);
	directory_follow_inventory(&d, before);
	directory_publish(&d);
	hosts_say(c, "The hosts have new certificates, which are valid until %s.", hosts_date(signer.expires_s));
	if (before->has_own_certificates == d.inventory->has_own_certificates)
		return finish(&d, "The hosts need no restart.", NULL, "");
	const char *trusted = directory_file(&d, DIRECTORY_CLIENTS_CA);

	/* --apply would lock the clients out and still pass its checks, since the administrator has the new CA. */
	if (cli_has(c, "apply"))
		hosts_fail(CLI_FAILED, "the clients need the new CA before the hosts can use it", trusted,
			   hosts_format("Make all clients trust that file too, and then run `moldau hosts apply %s`.",
					hosts_quote(d.path)));
	return finish(&d, hosts_format("First make the clients trust %s.", trusted), NULL, " --restart");
}

int hosts_update(const struct cli *c)
{
	directory_check_set_options(c);
	bucket_check_options(c);
	struct directory d = directory_open(c);

	if (cli_has(c, "apply"))
		return apply_directory(&d);
	bucket_apply_options(&d);
	directory_apply_set_options(&d);
	directory_publish(&d);
	return finish(&d, "The archives now contain the current files.", NULL, " --restart");
}
