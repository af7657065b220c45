/* signer.c - see signer.h. */
#include "signer.h"

#include <string.h>

#include "base/conf.h"
#include "host_settings.h"
#include "io/tls.h"
#include "os/clock_os.h"
#include "os/crypto/cert_os.h"
#include "os/crypto/keystore_os.h"
#include "os/crypto/tls_os.h"
#include "os/disk/fs_os.h"

#define DAY_S INT64_C(86400)
#define DAYS_DEFAULT 825
#define DAYS_MAX 3650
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
			   "See \"Replacing the CA\" in moldau-hosts(1).");
	/* Nobody accepts a certificate after the end of its CA, so a later date would hide when it stops working. */
	if (lifetime_s > left_s) {
		hosts_warn("the CA expires on %s, and the new certificates with it", hosts_date(now_s + left_s));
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
	const char *name = hosts_format("%s CA %lld", cluster_name, (long long)clock_os()->wall_ms(clock_os()) / 1000);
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
		hosts_fail(CLI_FAILED, "the first certificate of the CA is not that of a CA", NULL, NULL);
	hosts_write(directory_file(d, DIRECTORY_CA_KEY), signer->authority);
	/* If the hosts trusted a company's root, each of its other CAs could issue a certificate of a quorum node. */
	hosts_write(directory_file(d, HOSTS_CA), own);
	/* librdkafka accepts only a chain that ends in a root. */
	if (strcmp(own, root) != 0)
		hosts_write(directory_file(d, DIRECTORY_CLIENTS_CA), root);
}

struct signer signer_load(const struct directory *d)
{
	const char *path = directory_file(d, DIRECTORY_CA_KEY);

	if (!fs_exists(path))
		hosts_fail(CLI_FAILED, "the CA's key is missing", path, "Put it back there for this command.");
	return make_signer(d->cli, import_authority(path));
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
		hosts_fail(CLI_USAGE, "this cluster shows your own certificates to its clients", NULL,
			   hosts_format("Give --certificates with a directory that has ca.pem and %s.pem.", address));
	const struct tls_settings settings = {
		.keystore = find_own(c, address),
		.truststore = find_own(c, "ca"),
		.tls12 = true,
		.tls13 = true,
	};

	if (keystore_os_load(&settings, true, &context, why, sizeof why) != OK)
		hosts_fail(
			CLI_FAILED, hosts_format("the certificate for %s cannot be used", address), why,
			"ADDRESS.pem needs the key, not encrypted, and the certificate chain. ca.pem needs the root.");
	tls_os_free(context);
}

/* Clients may know the old CA for a while, and other hosts may still show its certificates. So it stays trusted. */
static void copy_own(const struct directory *d, const struct inventory_host *host)
{
	const char *path = directory_file(d, DIRECTORY_CLIENTS_CA);
	const char *trusted = hosts_read_if_exists(path);
	const char *new = hosts_read(find_own(d->cli, "ca"));

	if (!trusted)
		hosts_write(path, new);
	else if (!strstr(trusted, new))
		hosts_write(path, hosts_format("%s\n%s", trusted, new));
	hosts_write(directory_host_file(d, host, HOSTS_LISTENER_IDENTITY), hosts_read(find_own(d->cli, host->address)));
}

static void sign(const struct signer *signer, const struct cert_wish *request, const char *path)
{
	const char *identity = hosts_adopt(cert_os_sign(signer->authority, request, signer->lifetime_s));

	if (!identity)
		hosts_fail(CLI_FAILED, hosts_format("cannot make the certificate %s", path), NULL,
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
	const char *list = hosts_setting(&settings, "advertised.listeners");
	struct str element;
	int n = 0;

	if (!list)
		list = hosts_setting(&settings, "listeners");
	ret[n++] = host->address;
	for (int32_t at = 0; list && n < NAMES_MAX && conf_list_next(str_of(list), &at, &element);) {
		const char *listener = hosts_format("%.*s", element.len, element.p);
		const char *name = host_settings_find_endpoint(listener, NULL, host->address).host;

		if (name && !has_name(ret, n, name))
			ret[n++] = name;
	}
	return n;
}

void signer_issue(const struct directory *d, const struct signer *signer, const struct inventory_host *host)
{
	const char *names[NAMES_MAX];
	struct cert_wish request = { .name = hosts_format("host-%d", host->node),
				     .unit = UNIT_QUORUM_CLIENT,
				     .hosts = names };

	if (host->has_quorum_node)
		request.unit = UNIT_QUORUM_NODE;
	request.nhosts = collect_names(d, host, names);
	sign(signer, &request, directory_host_file(d, host, HOSTS_IDENTITY));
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
