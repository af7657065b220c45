/* signer.c - see signer.h. */
#include "signer.h"

#include <string.h>

#include "administrator.h"
#include "base/conf.h"
#include "base/strings.h"
#include "host_settings.h"
#include "io/tls.h"
#include "os/clock_os.h"
#include "os/crypto/cert_os.h"
#include "os/crypto/keystore_os.h"
#include "os/crypto/revocation_os.h"
#include "os/crypto/tls_os.h"
#include "os/disk/fs_os.h"

#define DAY_S INT64_C(86400)
#define DAYS_DEFAULT 825
#define DAYS_MAX 3650
#define LINKED_DAYS_MIN (DAYS_MAX / 2)
#define LINKED_CHAIN_MAX 6		/* Java refuses a chain of more than 10 certificates */
#define CA_SUFFIX_BYTES 5
#define NAMES_MAX (CONF_LISTENERS_MAX + 1)
/* The quorum's defaults of peer-subjects and client-subjects go by these. */
#define UNIT_QUORUM_NODE "moldau-quorum"
#define UNIT_QUORUM_CLIENT "moldau-system"

static struct signer make_signer(const struct cli *c, const char *authority)
{
	int64_t now_s = clock_os()->wall_ms(clock_os()) / 1000;
	int64_t lifetime_s = cli_number(c, "days", DAYS_DEFAULT, 1, DAYS_MAX) * DAY_S;
	char subject[256];
	int64_t left_s = cert_os_describe(authority, subject, sizeof subject) - now_s;

	if (left_s < DAY_S)
		hosts_fail(CLI_FAILED, "the CA expires within a day, or has expired", subject,
			   cli_has(c, "ca") ? "Give a CA that is valid for longer." :
					      hosts_format("`moldau hosts rotate %s` replaces it.",
							   hosts_quote(c->args[1])));
	/* Nobody accepts a certificate after the end of its CA, so a later date would hide when it stops working. */
	if (lifetime_s > left_s) {
		hosts_warn("the CA expires on %s, so the new certificates expire then too", hosts_date(now_s + left_s));
		lifetime_s = left_s;
	}
	return (struct signer){ authority, lifetime_s, now_s + lifetime_s };
}

static const char *import_authority(const char *path)
{
	char why[200];
	const char *authority = hosts_adopt(cert_os_import_authority(hosts_read(path), why, sizeof why));

	if (!authority)
		hosts_fail(CLI_FAILED, hosts_format("the CA in %s cannot be used", path), why,
			   "The file needs the CA's key, its certificate and the chain up to the root, in PEM.");
	return authority;
}

struct signer signer_create(const struct cli *c, const char *cluster_name)
{
	if (cli_has(c, "ca"))
		return make_signer(c, import_authority(cli_value(c, "ca", "")));
	/* A list of trusted CAs can hold an old and a new one only if their names differ. */
	const char *name = hosts_format("%s CA %s", cluster_name, administrator_make_secret(CA_SUFFIX_BYTES));
	const char *authority = hosts_adopt(cert_os_create_authority(name));

	if (!authority)
		hosts_fail(CLI_FAILED, "OpenSSL could not create a CA", NULL, NULL);
	return make_signer(c, authority);
}

void signer_store(const struct directory *d, const struct signer *signer)
{
	const char *own = hosts_adopt(cert_os_extract_authority(signer->authority));
	const char *root = hosts_adopt(cert_os_extract_root(signer->authority));

	if (!own || !root)
		hosts_fail(CLI_FAILED, "the first certificate in the CA file is not a CA certificate", NULL, NULL);
	hosts_write(directory_file(d, DIRECTORY_CA_KEY), signer->authority);
	/* If the hosts trusted a company's root, each of its other CAs could issue a certificate of a quorum node. */
	hosts_write(directory_file(d, HOSTS_CA), own);
	/* librdkafka accepts only a chain that ends in a root. */
	if (strcmp(own, root) != 0)
		hosts_write(directory_file(d, DIRECTORY_CLIENTS_CA), root);
}

bool signer_is_available(const struct directory *d)
{
	const char *authority = hosts_read_if_exists(directory_file(d, DIRECTORY_CA_KEY));

	return authority && cert_os_has_key_of(hosts_read(directory_file(d, HOSTS_CA)), authority);
}

struct signer signer_load(const struct directory *d)
{
	const char *path = directory_file(d, DIRECTORY_CA_KEY);

	if (!fs_exists(path))
		hosts_fail(CLI_FAILED, "the CA's key is missing", path,
			   hosts_format("Put it back there for this command. If it is lost, run `moldau "
					"hosts rotate %s`.",
					hosts_quote(d->path)));
	struct signer signer = make_signer(d->cli, import_authority(path));

	if (!signer_is_available(d))
		hosts_fail(CLI_FAILED, "this is the key of a CA that the hosts do not trust", path,
			   hosts_format("Put the current CA key there, or run `moldau hosts rotate %s`.",
					hosts_quote(d->path)));
	return signer;
}

static const char *find_own(const struct cli *c, const char *name)
{
	return hosts_format("%s/%s.pem", cli_value(c, "certificates", ""), name);
}

void signer_check_own_certificate(const struct cli *c, const struct inventory *inventory, const char *address)
{
	struct tls_os *context = NULL;
	char why[400];

	if (!inventory->has_own_certificates)
		return;
	if (!cli_has(c, "certificates"))
		hosts_fail(CLI_USAGE, "this cluster presents your own certificates to its clients", NULL,
			   hosts_format("Give --certificates with a directory that contains ca.pem and %s.pem.",
					address));
	const struct tls_settings settings = {
		.keystore = find_own(c, address),
		.truststore = find_own(c, "ca"),
		.tls12 = true,
		.tls13 = true,
	};

	if (keystore_os_load(&settings, true, &context, why, sizeof why) != OK)
		hosts_fail(
			CLI_FAILED, hosts_format("the certificate for %s cannot be used", address), why,
			"ADDRESS.pem must contain the unencrypted key and the certificate chain, and ca.pem "
			"the root CA.");
	tls_os_free(context);
}

static void add_trusted(const char *path, const char *new)
{
	const char *trusted = hosts_read_if_exists(path);

	if (!trusted)
		hosts_write(path, new);
	else if (!strstr(trusted, new))
		hosts_write(path, hosts_format("%s\n%s", trusted, new));
}

/* Clients may know the old CA for a while, and other hosts may still show its certificates. So it stays trusted. */
static void copy_own(const struct directory *d, const struct inventory_host *host)
{
	add_trusted(directory_file(d, DIRECTORY_CLIENTS_CA), hosts_read(find_own(d->cli, "ca")));
	hosts_write(directory_host_file(d, host, HOSTS_LISTENER_IDENTITY), hosts_read(find_own(d->cli, host->address)));
}

static void sign(const struct signer *signer, const struct cert_wish *request, const char *path)
{
	const char *identity = hosts_adopt(cert_os_sign(signer->authority, request, signer->lifetime_s));

	if (!identity)
		hosts_fail(CLI_FAILED, hosts_format("cannot create the certificate %s", path), NULL,
			   "Check the names in advertised.listeners of that host's broker.conf.");
	hosts_write(path, identity);
}

static bool has_name(const char *const *names, int n, const char *name)
{
	for (int i = 0; i < n; i++)
		if (strcmp(names[i], name) == 0)
			return true;
	return false;
}

static int collect_names(const struct directory *d, const struct inventory_host *host, const char **ret)
{
	struct properties settings = hosts_read_settings(directory_host_file(d, host, HOSTS_BROKER_CONF));
	const char *list = host_settings_advertised(&settings);
	struct str element;
	int n = 0;

	ret[n++] = host->address;
	for (int32_t at = 0; list && n < NAMES_MAX && conf_list_next(str_of(list), &at, &element);) {
		const char *listener = hosts_format("%.*s", element.len, element.p);
		const char *name = host_settings_find_endpoint(listener, NULL, host->address).host;

		if (name && !has_name(ret, n, name))
			ret[n++] = name;
	}
	return n;
}

/* host-3, and after each revocation host-3.2, host-3.3 and so on. */
static const char *name_certificate(const struct inventory *inventory, const struct inventory_host *host)
{
	const char *name = hosts_format("host-%d", host->node);

	for (int generation = 2; hosts_names_have(&inventory->history.revoked, name); generation++)
		name = hosts_format("host-%d.%d", host->node, generation);
	return name;
}

static void sign_host(const struct directory *d, const struct signer *signer, const struct inventory_host *host)
{
	const char *names[NAMES_MAX];
	struct cert_wish request = { .name = name_certificate(d->inventory, host),
				     .unit = UNIT_QUORUM_CLIENT,
				     .hosts = names };

	if (host->has_quorum_node)
		request.unit = UNIT_QUORUM_NODE;
	request.nhosts = collect_names(d, host, names);
	sign(signer, &request, directory_host_file(d, host, HOSTS_IDENTITY));
}

void signer_issue(const struct directory *d, const struct signer *signer, const struct inventory_host *host)
{
	sign_host(d, signer, host);
	if (d->inventory->has_own_certificates)
		copy_own(d, host);
}

void signer_issue_operator(const struct directory *d, const struct signer *signer)
{
	sign(signer, &(struct cert_wish){ .name = "operator", .unit = UNIT_QUORUM_CLIENT },
	     directory_file(d, DIRECTORY_OPERATOR));
}

bool signer_is_same(const struct directory *d)
{
	const char *given = hosts_adopt(cert_os_extract_authority(import_authority(cli_value(d->cli, "ca", ""))));

	return given && strstr(hosts_read(directory_file(d, HOSTS_CA)), given);
}

/* ---- certificates follow the settings ---- */

static const char *read_common_name(const char *identity)
{
	char name[256];

	cert_os_get_common_name(identity, name, sizeof name);
	return hosts_format("%s", name);
}

/* The certificate of a host that was set up by hand may be for the quorum alone. */
static bool is_signed_here(const char *identity, const struct inventory_host *host)
{
	struct str name = str_of(read_common_name(identity));

	return str_is(str_next_field(&name, '.'), hosts_format("host-%d", host->node));
}

static bool is_accepted(const struct directory *d, const char *identity)
{
	if (!identity || hosts_names_have(&d->inventory->history.revoked, read_common_name(identity)))
		return false;
	return cert_os_is_signed_by(identity, hosts_read(directory_file(d, HOSTS_CA)));
}

/* The other brokers would refuse this one at such a name, and its partitions would take no more records. */
static bool lacks_name(const struct directory *d, const struct inventory_host *host, const char *identity)
{
	const char *names[NAMES_MAX];
	int n = collect_names(d, host, names);

	for (int i = 0; i < n; i++)
		if (!cert_os_is_for_host(identity, names[i]))
			return true;
	return false;
}

static bool needs_certificate(const struct directory *d, const struct inventory_host *host)
{
	const char *identity = hosts_read_if_exists(directory_host_file(d, host, HOSTS_IDENTITY));

	if (identity && !is_signed_here(identity, host))
		return false;
	return !is_accepted(d, identity) || lacks_name(d, host, identity);
}

static bool is_change_of_settings(const struct cli *c)
{
	return strcmp(c->args[0], "update") == 0 || strcmp(c->args[0], "apply") == 0;
}

void signer_follow_settings(const struct directory *d)
{
	for (int i = 0; i < d->inventory->n; i++) {
		const struct inventory_host *host = &d->inventory->hosts[i];

		if (!needs_certificate(d, host))
			continue;
		/* `pull` and `rotate` must get past this, since they are the way to a new CA. */
		if (!signer_is_available(d) && !is_change_of_settings(d->cli)) {
			hosts_warn("host %d needs a new certificate, and the CA's key is missing", host->node);
			continue;
		}
		struct signer signer = signer_load(d);

		sign_host(d, &signer, host);
		hosts_say(d->cli, "Host %d has a new certificate, for the addresses in its settings.", host->node);
	}
	if (signer_is_available(d) && !fs_exists(directory_file(d, DIRECTORY_OPERATOR))) {
		struct signer signer = signer_load(d);

		signer_issue_operator(d, &signer);
	}
}

/* ---- revocation ---- */

void signer_revoke(const struct directory *d, const struct inventory_host *host)
{
	const char *identity = hosts_read_if_exists(directory_host_file(d, host, HOSTS_IDENTITY));

	/* Other hosts may have certificates of the same name. */
	if (identity && !is_signed_here(identity, host))
		hosts_warn("the old certificate of host %d was made by hand, and stays valid until you run "
			   "`moldau hosts rotate %s`",
			   host->node, hosts_quote(d->path));
	hosts_names_add(&d->inventory->history.revoked, name_certificate(d->inventory, host));
}

const char *signer_list_trust(const struct directory *d)
{
	const struct hosts_names *revoked = &d->inventory->history.revoked;
	const char *text = hosts_read(directory_file(d, HOSTS_CA));

	for (int i = 0; i < revoked->n; i++)
		text = hosts_format(REVOCATION_PREFIX "%s\n%s", revoked->v[i], text);
	return text;
}

const char *signer_strip_revocations(const char *trusted)
{
	while (strncmp(trusted, REVOCATION_PREFIX, strlen(REVOCATION_PREFIX)) == 0 && strchr(trusted, '\n'))
		trusted = strchr(trusted, '\n') + 1;
	return trusted;
}

/* ---- a new CA ---- */

static bool has_company_root(const struct directory *d)
{
	return !d->inventory->has_own_certificates && fs_exists(directory_file(d, DIRECTORY_CLIENTS_CA));
}

void signer_check_successor(const struct directory *d)
{
	if (has_company_root(d) && !cli_has(d->cli, "ca"))
		hosts_fail(CLI_USAGE, "this cluster's certificates are signed by your own CA", NULL,
			   "Give a new CA with --ca.");
	if (cli_has(d->cli, "ca") && signer_is_same(d))
		hosts_fail(CLI_USAGE, "the hosts already trust the CA given with --ca", NULL, "Give a new CA.");
	(void)signer_create(d->cli, d->inventory->name);
	for (int i = 0; d->inventory->has_own_certificates && i < d->inventory->n; i++) {
		const struct inventory_host *host = &d->inventory->hosts[i];
		const char *present = hosts_read_if_exists(directory_host_file(d, host, HOSTS_LISTENER_IDENTITY));
		const char *given = find_own(d->cli, host->address);

		if (present && cert_os_has_key_of(present, hosts_read(given)))
			hosts_fail(CLI_USAGE, "the host already uses this key", given, "Give a new key.");
	}
}

static int count_certificates(const char *pem)
{
	int n = 0;

	for (; (pem = strstr(pem, "-----BEGIN CERTIFICATE")) != NULL; pem++)
		n++;
	return n;
}

/* The successor as the present CA has signed it, or NULL. It then expires with that CA, so an old one does not sign. */
static const char *link_successor(const struct directory *d, const char *successor)
{
	char subject[256];

	if (cli_has(d->cli, "ca") || d->inventory->has_own_certificates || !signer_is_available(d))
		return NULL;
	const char *present = import_authority(directory_file(d, DIRECTORY_CA_KEY));
	int64_t left_s = cert_os_describe(present, subject, sizeof subject) - clock_os()->wall_ms(clock_os()) / 1000;

	if (left_s < LINKED_DAYS_MIN * DAY_S || count_certificates(present) >= LINKED_CHAIN_MAX)
		return NULL;
	return hosts_adopt(cert_os_link_authority(successor, present));
}

bool signer_announce_successor(const struct directory *d)
{
	const char *successor = signer_create(d->cli, d->inventory->name).authority;
	const char *own = hosts_adopt(cert_os_extract_authority(successor));
	const char *root = hosts_adopt(cert_os_extract_root(successor));
	const char *linked = link_successor(d, successor);
	const char *known = hosts_read(directory_find_clients_ca(d));

	if (!own || !root)
		hosts_fail(CLI_FAILED, "the first certificate in the CA file is not a CA certificate", NULL, NULL);
	hosts_write(directory_file(d, DIRECTORY_NEXT_CA_KEY), linked ? linked : successor);
	hosts_write(directory_file(d, DIRECTORY_NEXT_CA), own);
	add_trusted(directory_file(d, HOSTS_CA), own);
	if (d->inventory->has_own_certificates)
		return true;
	if (has_company_root(d) || strcmp(own, root) != 0) {
		add_trusted(directory_file(d, DIRECTORY_CLIENTS_CA), known);
		add_trusted(directory_file(d, DIRECTORY_CLIENTS_CA), root);
	}
	return linked || strstr(known, root);
}

void signer_switch_to_successor(const struct directory *d)
{
	hosts_write(directory_file(d, DIRECTORY_CA_KEY), hosts_read(directory_file(d, DIRECTORY_NEXT_CA_KEY)));
	struct signer signer = signer_load(d);

	for (int i = 0; i < d->inventory->n; i++)
		signer_issue(d, &signer, &d->inventory->hosts[i]);
	signer_issue_operator(d, &signer);
}

void signer_retire_predecessors(const struct directory *d)
{
	hosts_write(directory_file(d, HOSTS_CA), hosts_read(directory_file(d, DIRECTORY_NEXT_CA)));
	if (!has_company_root(d))
		return;
	/* Clients that got the old CA with this file would accept a thief who poses as a broker. */
	const char *root = hosts_adopt(cert_os_extract_root(hosts_read(directory_file(d, DIRECTORY_NEXT_CA_KEY))));

	if (!root)
		hosts_fail(CLI_FAILED, "this file is damaged", directory_file(d, DIRECTORY_NEXT_CA_KEY), NULL);
	hosts_write(directory_file(d, DIRECTORY_CLIENTS_CA), root);
}
