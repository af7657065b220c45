/*
 * create.c - moldau users create: a user, its ACLs, and the configuration of its application.
 *
 * The command may be interrupted or repeated, so its steps have this order:
 *   1. Check everything. An existing user keeps its password unless --reset-password says otherwise, because a running
 *      application would be locked out.
 *   2. Add the ACLs, which may be added twice.
 *   3. Print the configuration, or write it to --file.
 *   4. Store the password. It comes after step 3, so that no user has a generated password that nobody has seen.
 *      The broker refuses it if another command has created the user since step 1.
 *   5. Wait until every live broker has the ACLs and accepts the login.
 */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "app_config.h"
#include "app_registry.h"
#include "base/assert.h"
#include "base/strings.h"
#include "grants.h"
#include "tools/login_check.h"
#include "os/clock_os.h"
#include "os/crypto/crypto_os.h"
#include "os/crypto/keystore_os.h"
#include "os/disk/file_os.h"
#include "os/disk/fs_os.h"
#include "tools/client_config.h"
#include "tools/impact/checks.h"
#include "tools/suggest.h"
#include "users.h"
#include "wire/kafka_error.h"

#define GENERATED_BYTES 16
#define BOOTSTRAP_BYTES_MAX (1u << 20)
#define RETRY_US 100000
#define PROGRESS_MS 2000
#define WITHOUT_CONFIGURATION "Name the applications' listener, or use `moldau users set` and `moldau acls add`."

struct creation {
	struct kc *k;
	const struct cli *c;
	const char *user;
	char password[PASSWORD_BYTES];
	bool is_password_given, exists, stores_password;
	enum scram_mechanism mechanism;
	struct listed_acls grants;
	struct app_config config;
	struct keystore_pem stores;	/* only `trusted` is set */
	struct login_check login;
	struct kc_broker *brokers;	/* at the application's listener; in the client's arena */
	int32_t brokers_n;
};

/* ---- the checks ---- */

static int check_value(const struct creation *n, const char *what, const char *value)
{
	const char *why = app_config_check_value(n->config.client, value);

	return why ? admin_command_usage(what, why) : CLI_OK;
}

static int choose_password(struct creation *n)
{
	uint8_t random[GENERATED_BYTES];

	n->is_password_given = cli_has(n->c, "password-stdin") || cli_has(n->c, "password-file");
	if (n->is_password_given)
		return users_read_password(n->c, n->password);
	crypto_os()->random(random, sizeof random);
	hex_encode((struct bytes){ random, sizeof random }, n->password);
	return CLI_OK;
}

static int read_options(struct creation *n)
{
	const char *client = cli_value(n->c, "client", "java");

	if (!app_client_find(client, &n->config.client))
		return admin_command_usage("--client must be java, librdkafka or kcat", client);
	if (cli_has(n->c, "ca-file") && n->config.client != APP_KCAT)
		return admin_command_usage("--ca-file is for --client kcat",
					   "The other clients' configurations embed the CA certificate.");
	if (users_check_name(n->user) != CLI_OK)
		return CLI_USAGE;
	(void)users_iterations_option(n->c);
	n->mechanism = users_mechanism_option(n->c);
	n->config.ca_file = cli_value(n->c, "ca-file", "kcat-ca.pem");
	int status = grants_read(n->k, n->c, &n->grants);

	if (status == CLI_OK)
		status = choose_password(n);
	if (status == CLI_OK)
		status = check_value(n, "the user's name cannot be used", n->user);
	if (status == CLI_OK)
		status = check_value(n, "the password cannot be used", n->password);
	if (status == CLI_OK)
		status = check_value(n, "--ca-file cannot be used", n->config.ca_file);
	return status;
}

/* The application gets the command's trusted CAs but not its own certificate, so the checks go without it too. */
static int prepare_tls(struct creation *n)
{
	const struct tls_settings *own = &kc_config(n->k)->tls_settings;
	const struct tls_settings trust = {
		.truststore = own->truststore,
		.truststore_password = own->truststore_password,
		.trusted_pem = own->trusted_pem,
		.tls12 = true,
		.tls13 = true,
		.verify_host = own->verify_host,
	};
	char why[CONF_ERR_BYTES];

	if (!kc_config(n->k)->tls)
		return CLI_OK;
	if (keystore_os_load(&trust, false, &n->login.tls, why, sizeof why) != OK ||
	    keystore_os_export(&trust, &n->stores, why, sizeof why) != OK)
		return admin_command_usage("the client properties cannot be used", why);
	n->config.has_tls = true;
	n->config.verifies_host = own->verify_host;
	n->config.ca_pem = n->stores.trusted;
	return CLI_OK;
}

/* Brokers that are down are listed too: the configuration outlasts their absence. */
static int list_brokers(struct creation *n)
{
	int err;

	do
		err = kc_list_brokers(n->k, &n->brokers, &n->brokers_n);
	while (kc_again(n->k, err, KAFKA_NONE));
	if (err != OK)
		return kc_fail(n->k, "cannot list the brokers", err);
	/* A managed cluster's administrator logs in by IAM, on a listener that takes no password. */
	for (int32_t i = 0; i < n->brokers_n; i++)
		n->brokers[i].port = (uint16_t)(n->brokers[i].port + kc_config(n->k)->scram_port_offset);
	return CLI_OK;
}

static int look_up_user(struct creation *n)
{
	struct listed_users found;
	int status = kc_report(n->k, "cannot look up the user", ops_list_users(n->k, &n->user, 1, &found));

	if (status != CLI_OK)
		return status;
	if (found.n != 1)
		return kc_fail(n->k, "cannot look up the user", E_BAD);
	if (found.v->error_code != KAFKA_NONE && found.v->error_code != KAFKA_RESOURCE_NOT_FOUND)
		return kc_refused("cannot look up the user", found.v->error_code, found.v->error_message);
	n->exists = found.v->error_code == KAFKA_NONE;
	n->stores_password = !n->exists || cli_has(n->c, "reset-password");
	return CLI_OK;
}

static void use_mechanism(struct creation *n, enum scram_mechanism mechanism)
{
	n->config.mechanism = users_mechanism_name(mechanism);
	n->login.credential = (struct sasl_credential){
		.crypto = crypto_os(),
		.mechanism = sasl_mechanism_find(str_of(n->config.mechanism)),
		.user = str_of(n->user),
		.secret = str_of(n->password),
	};
}

/* OK if a live broker passes the check. Otherwise E_PERM if one refused, and E_CLOSED if none gave a verdict. */
static int ask_any_broker(struct creation *n, int (*check)(struct login_check *, struct str, uint16_t))
{
	int verdict = E_CLOSED;

	for (const struct kc_broker *b = n->brokers; b < n->brokers + n->brokers_n; b++) {
		int err = b->is_running ? check(&n->login, str_of(b->host), b->port) : E_CLOSED;

		if (err == OK)
			return OK;
		if (err == E_PERM)
			verdict = E_PERM;
	}
	return verdict;
}

static int report_unreachable(const struct creation *n)
{
	cli_error("no broker can be reached with the application's settings", n->login.why,
		  "Nothing was changed. Check advertised.listeners, and that no client certificate is required. "
		  "Outside the brokers' network, set " PROXY_COMMAND ".");
	return CLI_UNREACHABLE;
}

/* That of --mechanism, or the stronger one that the listener offers. */
static int choose_mechanism(struct creation *n)
{
	use_mechanism(n, n->mechanism ? n->mechanism : SCRAM_SHA_512);
	int err = ask_any_broker(n, login_check_mechanism);

	if (err == E_PERM && !n->mechanism) {
		use_mechanism(n, SCRAM_SHA_256);
		err = ask_any_broker(n, login_check_mechanism);
	}
	if (err == E_PERM) {
		cli_error("the listener that this command uses does not offer this SASL mechanism",
			  n->mechanism ? n->config.mechanism : "SCRAM", WITHOUT_CONFIGURATION);
		return CLI_FAILED;
	}
	return err == OK ? CLI_OK : report_unreachable(n);
}

static int check_kept_password(struct creation *n)
{
	int err = n->is_password_given ? ask_any_broker(n, login_check_password) : E_PERM;

	if (err != E_PERM)
		return err == OK ? CLI_OK : report_unreachable(n);
	cli_error(n->is_password_given ? "the user exists with another password, and nothing was changed" :
					 "the user exists, and nothing was changed",
		  n->user,
		  "Give its password with --password-stdin to keep it. --reset-password replaces it, which locks out "
		  "applications that have the old one.");
	return CLI_FAILED;
}

/* ---- the configuration ---- */

/* A file with other contents may be the CA of another cluster, and is kept. */
static int write_ca_file(const struct app_config *config)
{
	char *present = file_read_text(config->ca_file, NULL);
	bool is_same = present && strcmp(present, config->ca_pem) == 0;

	if (present && !is_same) {
		mem_free(present);
		cli_error("this file exists, and is not the cluster's CA", config->ca_file,
			  "Nothing was changed. Name another file with --ca-file.");
		return CLI_FAILED;
	}
	mem_free(present);
	if (!is_same && (errno != ENOENT || fs_replace_file(config->ca_file, config->ca_pem, 0644) != OK)) {
		cli_error(config->ca_file, strerror(errno), "Nothing was changed. Name another file with --ca-file.");
		return CLI_FAILED;
	}
	printable_line(stderr, "kcat reads the CA from %s. Copy that file along with the configuration.",
		       config->ca_file);
	return CLI_OK;
}

/* For mem_free(). */
static char *format_bootstrap(const struct creation *n)
{
	char address[KAFKA_CLIENT_ADDRESS_MAX];
	struct buf list;

	buf_init(&list, BOOTSTRAP_BYTES_MAX);
	for (const struct kc_broker *b = n->brokers; b < n->brokers + n->brokers_n; b++) {
		bool needs_brackets = b->host[0] != '[' && strchr(b->host, ':');

		(void)snprintf(address, sizeof address, needs_brackets ? "[%s]:%u" : "%s:%u", b->host, b->port);
		if (list.len > 0)
			buf_u8(&list, ',');
		buf_put_str(&list, str_of(address));
	}
	char *text = mem_strdup((const char *)list.p, list.len);

	buf_release(&list);
	return text;
}

/* The shell has created the file of "> app.properties" for everyone to read. */
static void make_output_private(void)
{
	struct stat status;

	if (fstat(STDOUT_FILENO, &status) == 0 && S_ISREG(status.st_mode) && status.st_size == 0)
		(void)fchmod(STDOUT_FILENO, status.st_mode & (S_IRWXU | S_IRWXG));
}

/* For a new user, a file that is there may have the only copy of another user's password. */
static int check_file(struct creation *n)
{
	const char *path = cli_value(n->c, "file", NULL);
	struct stat status;

	if (!path || lstat(path, &status) != 0)
		return CLI_OK;
	if (!S_ISREG(status.st_mode))
		return admin_command_usage("--file must name a regular file", path);
	if (n->exists || status.st_size == 0 || cli_has(n->c, "reset-password"))
		return CLI_OK;
	cli_error("this file exists, and may contain another user's password", path,
		  "Nothing was changed. Name another file, or delete this one.");
	return CLI_FAILED;
}

static int write_settings(const struct creation *n, const char *path, json_t *settings, const char *hint)
{
	char *text = NULL;
	size_t len = 0;
	FILE *memory = open_memstream(&text, &len);

	must(memory != NULL);
	app_config_print(memory, n->config.client, settings);
	int err = fclose(memory) == 0 ? fs_replace_bytes(path, text, len, 0600) : E_IO;

	if (err != OK)
		cli_error(path, strerror(errno), hint);
	free(text);
	return err == OK ? CLI_OK : CLI_FAILED;
}

static int write_file(const struct creation *n, json_t *settings)
{
	return write_settings(n, cli_value(n->c, "file", ""), settings,
			      "No password was stored. Run the command again.");
}

static int print_configuration(struct creation *n)
{
	char *bootstrap = format_bootstrap(n);
	char *registry_urls = app_registry_find(n->k, n->brokers, n->brokers_n, &n->config);

	n->config.registry_urls = registry_urls;
	n->config.bootstrap = bootstrap;
	n->config.user = n->user;
	n->config.password = n->password;
	json_t *settings = app_config_settings(&n->config);
	bool has_file = cli_has(n->c, "file");
	int status = has_file ? write_file(n, settings) : CLI_OK;

	make_output_private();
	if (status == CLI_OK && cli_json(n->c))
		cli_print_json(json_pack("{s:s, s:s, s:s, s:b, s:b, s:o, s:s, s:O, s:s*}", "user", n->user,
					 "password", n->password, "mechanism", n->config.mechanism,
					 "created", !n->exists, "password_changed", n->stores_password,
					 "acls", grants_to_json(&n->grants),
					 "client", cli_value(n->c, "client", "java"), "configuration", settings,
					 "schema_registry_url", registry_urls),
			       JSON_INDENT(2));
	else if (!has_file)
		app_config_print(stdout, n->config.client, settings);
	json_decref(settings);
	mem_free(bootstrap);
	if (registry_urls && n->config.client != APP_JAVA)
		printable_line(stderr, "The schema registry takes the same user, password and CA. Its URL is %s",
			       registry_urls);
	mem_free(registry_urls);
	if (fflush(stdout) == 0 && !ferror(stdout))
		return status;
	cli_error("cannot write the configuration", strerror(errno), "No password was stored. Run the command again.");
	return CLI_FAILED;
}

/* ---- waiting for the brokers ---- */

/* The first live broker that is not ready, with the reason in n->login.why; NULL: all are. */
static const struct kc_broker *find_unready_broker(struct creation *n)
{
	for (const struct kc_broker *b = n->brokers; b < n->brokers + n->brokers_n; b++) {
		if (!b->is_running)
			continue;
		if (login_check_password(&n->login, str_of(b->host), b->port) != OK)
			return b;
		if (!grants_are_known(n->k, &n->grants, b->id)) {
			(void)snprintf(n->login.why, sizeof n->login.why, "it does not list the new ACLs yet");
			return b;
		}
	}
	return NULL;
}

static int wait_for_brokers(struct creation *n)
{
	uint64_t start_us = clock_os()->mono_us(clock_os());
	const struct kc_broker *unready;
	bool is_reported = false;
	char what[400];

	while ((unready = find_unready_broker(n)) != NULL) {
		uint64_t waited_ms = (clock_os()->mono_us(clock_os()) - start_us) / 1000;

		(void)snprintf(what, sizeof what, "broker %d at %s:%u does not accept the user yet", unready->id,
			       unready->host, unready->port);
		if (waited_ms >= (uint64_t)kc_timeout_ms(n->k)) {
			cli_error(what, n->login.why,
				  "The user is stored: keep the configuration. `moldau health` shows details.");
			return CLI_FAILED;
		}
		if (waited_ms >= PROGRESS_MS && !is_reported) {
			cli_error(what, n->login.why, "Waiting for it.");
			is_reported = true;
		}
		usleep(RETRY_US);
		int status = list_brokers(n);	/* one that has failed meanwhile is not waited for */

		if (status != CLI_OK)
			return status;
	}
	return CLI_OK;
}

/* They are not put into the configuration, since they have a cost that only the application's owner can weigh. */
static void advise_on_timeouts(enum app_client client)
{
	printable_line(stderr, "To fail over faster when a host loses power, add %s=5000 and %s=5000.",
		       client == APP_JAVA ? "request.timeout.ms" : "socket.timeout.ms",
		       "socket.connection.setup.timeout.ms");
	printable_line(stderr, "Slower requests are then sent again, so producers need enable.idempotence=true.");
}

static void report_success(const struct creation *n)
{
	const char *done = "created";

	if (n->exists)
		done = n->stores_password ? "replaced the password of" : "kept the password of";
	printable_line(stderr, "%s the user %s; every live broker accepts its login", done, n->user);
	/* Deleting a user leaves its ACLs, which a new user of that name would inherit unnoticed. */
	int inherited = n->exists ? 0 : grants_count_others(n->k, n->user, &n->grants);

	if (inherited > 0)
		suggest_line(stderr,
			     "Existing ACLs for this user name also apply to the new user (%d). `moldau acls list "
			     "--principal User:%s` shows them.",
			     inherited, n->user);
	if (cli_has(n->c, "consume") && !cli_has(n->c, "group") && !cli_has(n->c, "streams"))
		printable_line(stderr, "No --group was given. A consumer needs one to join a group or to commit.");
	if (n->brokers_n > 1)
		advise_on_timeouts(n->config.client);
}

static int check_impact(struct creation *n)
{
	int status = CLI_OK;

	if (n->grants.n > 0)
		status = checks_new_acls(n->k, n->c, n->grants.v, n->grants.n, "cannot add ACLs");
	if (status == CLI_OK && n->exists && n->stores_password)
		status = checks_new_password(n->c, n->user);
	return status;
}

/* As when several replicas of an application run the same command. */
static bool was_created_alike(struct creation *n)
{
	return n->is_password_given && ask_any_broker(n, login_check_password) == OK;
}

/*
 * For both mechanisms, so that a replaced password works with neither. If the cluster refuses, as for a user that comes
 * from a secret, the former file has the password that still works. After a timeout, either password may be in force.
 */
static int store_password(struct creation *n, const char *former_file)
{
	struct user_change change = users_plan_password(n->c, n->user, n->password, 0);
	const char *path = cli_value(n->c, "file", NULL);
	struct kc_outcome *result;

	change.disconnects = n->exists && users_should_disconnect(n->k, n->c, n->user);
	change.is_new = !cli_has(n->c, "reset-password");
	(void)ops_alter_users(n->k, &change, 1, &result);
	if (change.is_new && result->code == KAFKA_POLICY_VIOLATION && was_created_alike(n)) {
		n->exists = true;
		n->stores_password = false;
		return CLI_OK;
	}
	int status = kc_report(n->k, "cannot change the user", *result);

	if (status == CLI_OK)
		users_note_password(n->k, n->c, &change);
	if (status == CLI_OK || result->err != OK || kafka_error_retriable(result->code))
		return status;
	if (former_file && fs_replace_file(path, former_file, 0600) == OK)
		printable_line(stderr, "%s has its former contents again.", path);
	else
		printable_line(stderr, "The password in the configuration was not stored, so do not use it.");
	if (n->grants.n > 0)
		suggest_line(stderr, "The ACLs were added. `moldau acls list --principal User:%s` shows them.",
			     n->user);
	return status;
}

static int run_steps(struct creation *n)
{
	static int (*const checks[])(struct creation *) = {
		read_options,
		prepare_tls,
		look_up_user,
		check_file,
		list_brokers,
		choose_mechanism,
	};
	int status = CLI_OK;

	for (size_t i = 0; status == CLI_OK && i < sizeof checks / sizeof *checks; i++)
		status = checks[i](n);
	if (status == CLI_OK && !n->stores_password)
		status = check_kept_password(n);
	if (status == CLI_OK)
		status = check_impact(n);
	if (status == CLI_OK && n->config.client == APP_KCAT && n->config.ca_pem)
		status = write_ca_file(&n->config);
	if (status == CLI_OK)
		status = grants_create(n->k, &n->grants);
	char *former_file = cli_has(n->c, "file") ? file_read_text(cli_value(n->c, "file", ""), NULL) : NULL;

	if (status == CLI_OK)
		status = print_configuration(n);
	if (status == CLI_OK && n->stores_password)
		status = store_password(n, former_file);
	mem_free(former_file);
	if (status == CLI_OK)
		status = wait_for_brokers(n);
	return status;
}

int users_create(struct kc *k, const struct cli *c)
{
	struct creation creation = { .k = k, .c = c, .user = c->args[1] };

	if (!kc_config(k)->sasl) {
		cli_error("the listener that this command uses does not use SASL authentication",
			  NULL, WITHOUT_CONFIGURATION);
		return CLI_FAILED;
	}
	int status = run_steps(&creation);

	if (status == CLI_OK)
		report_success(&creation);
	if (creation.login.tls)
		tls_os_free(creation.login.tls);
	mem_free(creation.stores.trusted);
	return status;
}

/* ---- the configurations of users that exist ---- */

static int write_login(struct creation *n, const char *directory, const struct user_login *login)
{
	static const char *const extensions[] = {
		[APP_JAVA] = "properties", [APP_LIBRDKAFKA] = "json", [APP_KCAT] = "conf"
	};
	char path[PATH_MAX];
	struct buf name;

	if (check_value(n, login->user, login->user) != CLI_OK ||
	    check_value(n, login->user, login->password) != CLI_OK)
		return CLI_FAILED;
	buf_init(&name, SIZE_MAX / 2);
	percent_encode(&name, login->user, strlen(login->user), "@");	/* a name may contain a slash */
	(void)snprintf(path, sizeof path, "%s/%.*s.%s", directory, (int)name.len, (const char *)name.p,
		       extensions[n->config.client]);
	buf_release(&name);
	n->config.user = login->user;
	n->config.password = login->password;
	json_t *settings = app_config_settings(&n->config);
	int status = write_settings(n, path, settings, NULL);

	json_decref(settings);
	return status;
}

static int write_logins(struct creation *n, const char *directory, const struct user_login *v, int32_t count)
{
	char *bootstrap = format_bootstrap(n);
	char *registry_urls = NULL;
	int status = CLI_OK;

	if (count > 0 && n->config.client == APP_JAVA)
		registry_urls = app_registry_find(n->k, n->brokers, n->brokers_n, &n->config);
	n->config.registry_urls = registry_urls;
	n->config.bootstrap = bootstrap;
	for (int32_t i = 0; status == CLI_OK && i < count; i++)
		status = write_login(n, directory, &v[i]);
	mem_free(registry_urls);
	mem_free(bootstrap);
	return status;
}

int users_write_client_files(struct kc *k, const struct cli *c, const char *directory, const struct user_login *v,
			     int32_t count)
{
	struct creation n = { .k = k, .c = c, .user = "" };
	char ca_file[PATH_MAX];

	(void)snprintf(ca_file, sizeof ca_file, "%s/ca.pem", directory);
	n.config.ca_file = ca_file;
	bool is_known = app_client_find(cli_value(c, "client", "java"), &n.config.client);

	must(is_known);
	if (mkdir(directory, 0700) != 0 && errno != EEXIST) {
		cli_error(directory, strerror(errno), NULL);
		return CLI_FAILED;
	}
	int status = prepare_tls(&n);

	if (status == CLI_OK)
		status = list_brokers(&n);
	if (status == CLI_OK)
		status = choose_mechanism(&n);
	if (status == CLI_OK && n.config.client == APP_KCAT && n.config.ca_pem)
		status = write_ca_file(&n.config);
	if (status == CLI_OK)
		status = write_logins(&n, directory, v, count);
	if (n.login.tls)
		tls_os_free(n.login.tls);
	mem_free(n.stores.trusted);
	return status;
}
