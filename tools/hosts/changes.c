/* changes.c - `moldau hosts add|replace|remove|renew|update`: later changes to the directory of a cluster. */
#include <string.h>
#include <unistd.h>

#include "base/conf.h"
#include "bucket.h"
#include "signer.h"
#include "host_probe.h"
#include "os/disk/fs_os.h"
#include "verbs.h"

/* By its number or its address. NULL: the cluster has no such host. */
static struct inventory_host *find_host(const struct directory *d, const char *word)
{
	int64_t node;

	if (conf_parse_int(str_of(word), &node) && node > 0 && node <= INT32_MAX)
		return inventory_find_node(d->inventory, (int)node);
	return inventory_find_address(d->inventory, inventory_check_address(word));
}

static _Noreturn void fail_on_unknown_host(const struct directory *d, const char *word)
{
	hosts_fail(CLI_USAGE, "the cluster has no such host", word,
		   hosts_format("\"moldau hosts status %s\" lists its hosts.", hosts_quote(d->path)));
}

static const char *read_zone(const struct cli *c, const char *default_zone)
{
	const char *zone = cli_value(c, "zone", default_zone);

	if (!inventory_is_name(zone))
		hosts_fail(CLI_USAGE, "a zone's name has up to 48 letters, digits, \".\", \"_\" and \"-\"", zone, NULL);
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
		hosts_fail(CLI_USAGE, "the clients of this cluster see the certificates of its own CA", NULL,
			   "\"moldau hosts renew --certificates\" changes that for all hosts.");
	signer_check_own_certificate(d->cli, d->inventory, address);
}

static void show_all_installs(const struct directory *d, const char *options)
{
	for (int i = 0; i < d->inventory->n; i++)
		directory_show_install(d, &d->inventory->hosts[i], options);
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
			   "To give it another zone, run \"moldau hosts replace\" with --zone.");
	directory_publish(&d);
	hosts_say(c, "%s is %shost %d, in the zone %s. Install its archive there:", address, how, host->node,
		  host->zone);
	directory_show_install(&d, host, "");
	hosts_say(c, "Then move its share of the partitions to it:");
	hosts_say(c, "  moldau rebalance --profile %s", d.inventory->profile);
	return directory_print_result(&d);
}

/* Two machines with one node.id would each take the other's place in the cluster. */
static void refuse_running_host(const struct directory *d, const struct inventory_host *host, const char *hint)
{
	if (!cli_has(d->cli, "force") && host_probe_is_listening(host))
		hosts_fail(CLI_FAILED, hosts_format("host %d still runs at %s", host->node, host->address), NULL, hint);
}

static struct inventory_host *find_host_to_replace(const struct directory *d, const char *new_address)
{
	struct inventory_host *host = find_host(d, d->cli->args[2]);
	struct inventory_host *occupant = new_address ? inventory_find_address(d->inventory, new_address) : NULL;

	/* The same command has run before, so the host that it names has its new address already. */
	if (!host && occupant && str_is(str_of(occupant->former_address), inventory_check_address(d->cli->args[2])))
		return occupant;
	if (!host)
		fail_on_unknown_host(d, d->cli->args[2]);
	if (occupant && occupant != host)
		hosts_fail(CLI_USAGE, hosts_format("%s is the address of host %d", new_address, occupant->node), NULL,
			   NULL);
	return host;
}

/* Revoking the certificate does not make the machine forget the brokers' key, or the bucket's credentials. */
static void advise_on_leak(const struct directory *d)
{
	hosts_say(d->cli, "If the old machine's disks may be in other hands, also run: moldau hosts rotate %s",
		  hosts_quote(d->path));
}

int hosts_replace(const struct cli *c)
{
	struct directory d = directory_open(c);
	struct inventory *before = inventory_copy(d.inventory);
	const char *bound_address = NULL;
	const char *address = c->n_args > 3 ? inventory_check_host(c->args[3], &bound_address) : NULL;
	struct inventory_host *host = find_host_to_replace(&d, address);
	struct signer signer = signer_load(&d);

	/* A command that is repeated must not revoke the certificate that the new machine may have by now. */
	if (find_host(&d, c->args[2]))
		signer_revoke(&d, host);
	if (address)
		host->bound_address = bound_address;
	if (address && strcmp(address, host->address) != 0) {
		refuse_running_host(&d, host,
				    "Stop its daemons, or shut it down, before another host takes its place.");
		host->former_address = host->address;
		host->address = address;
	}
	host->zone = read_zone(c, host->zone);
	host->is_founder = false;
	host->adopted_settings = NULL;
	check_certificates(&d, host->address);
	directory_follow_inventory(&d, before);
	signer_issue(&d, &signer, host);
	directory_publish(&d);
	hosts_say(c, "Host %d is at %s, and has a new key. Install its archive there:", host->node, host->address);
	directory_show_install(&d, host, "");
	hosts_say(c, "The old key works until the other hosts have their archives too. They do not restart:");
	for (int i = 0; i < d.inventory->n; i++)
		if (&d.inventory->hosts[i] != host)
			directory_show_install(&d, &d.inventory->hosts[i], "");
	advise_on_leak(&d);
	return directory_print_result(&d);
}

int hosts_remove(const struct cli *c)
{
	struct directory d = directory_open(c);
	struct inventory_host *found = find_host(&d, c->args[2]);

	if (!found) {
		directory_publish(&d);
		hosts_say(c, "%s has no host %s, so there is nothing to remove.", d.path, c->args[2]);
		return directory_print_result(&d);
	}
	const struct inventory_host host = *found;
	struct inventory_host *end = d.inventory->hosts + d.inventory->n;

	if (host.has_quorum_node)
		hosts_fail(CLI_FAILED, hosts_format("host %d runs one of the three quorum nodes", host.node), NULL,
			   "\"moldau hosts replace\" gives its place to another machine.");
	refuse_running_host(&d, &host,
			    hosts_format("Run \"moldau brokers drain %d\", and stop its broker.", host.node));
	signer_revoke(&d, &host);
	memmove(found, found + 1, (size_t)(end - found - 1) * sizeof *found);
	d.inventory->n--;
	directory_publish(&d);
	(void)unlink(directory_archive(&d, &host));
	(void)fs_remove_tree(directory_of_host(&d, &host));
	hosts_say(c, "Host %d is removed from %s. The cluster forgets it with:", host.node, d.path);
	hosts_say(c, "  moldau brokers unregister %d --profile %s", host.node, d.inventory->profile);
	hosts_say(c, "Its key works until the other hosts have their archives. They do not restart:");
	show_all_installs(&d, "");
	advise_on_leak(&d);
	return directory_print_result(&d);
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
	if (before->has_own_certificates == d.inventory->has_own_certificates) {
		hosts_say(c, "Install the archives. Nothing restarts:");
		show_all_installs(&d, "");
	} else {
		hosts_say(c, "Let the clients trust %s. Then install the archives, one after the other:",
			  directory_file(&d, DIRECTORY_CLIENTS_CA));
		show_all_installs(&d, " --restart");
	}
	hosts_say(c, "Then check that all hosts use them:");
	hosts_say(c, "  moldau hosts status %s", hosts_quote(d.path));
	return directory_print_result(&d);
}

int hosts_update(const struct cli *c)
{
	directory_check_set_options(c);
	bucket_check_options(c);
	struct directory d = directory_open(c);

	bucket_apply_options(&d);
	directory_apply_set_options(&d);
	directory_publish(&d);
	hosts_say(c, "The archives have the present files. Install them, one after the other:");
	show_all_installs(&d, " --restart");
	return directory_print_result(&d);
}
