/* users.c - moldau users create | list | set | delete: SCRAM credentials. man/moldau-users.1 */
#include "users.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "auth/entry_check.h"
#include "base/strings.h"
#include "grants.h"
#include "base/text_file.h"
#include "tools/propagation.h"
#include "tools/client_config.h"
#include "tools/command.h"
#include "tools/hosts/administrator.h"
#include "tools/impact/checks.h"
#include "tools/suggest.h"
#include "wire/kafka_error.h"

/* options: moldau-users.1 */
static const struct cli_option options[] = {
	{ "produce", true, "TOPIC", "create: allow writing to this topic; a trailing * makes it a prefix; repeatable" },
	{ "consume", true, "TOPIC", "create: allow reading this topic; a trailing * makes it a prefix; repeatable" },
	{ "group", true, "GROUP",
	  "create: allow using this consumer group; a trailing * makes it a prefix; repeatable" },
	{ "transactional-id", true, "ID",
	  "create: allow using this transactional id; a trailing * makes it a prefix; repeatable" },
	{ "streams", true, "APPLICATION-ID", "create: allow running this Kafka Streams application; repeatable" },
	{ "connect", true, "GROUP", "create: allow running Kafka Connect with this group.id and topics GROUP-*" },
	{ "file", true, "FILE", "create: write the configuration to this file, not to the standard output" },
	{ "client", true, "NAME", "create: print the configuration for java (default), librdkafka or kcat" },
	{ "ca-file", true, "FILE", "create: where to write the CA for kcat (default kcat-ca.pem)" },
	{ "password-stdin", false, NULL, "create: read the password from standard input instead of generating one" },
	{ "reset-password", false, NULL, "create: replace the password if the user exists" },
	{ "keep-connections", false, NULL, "create, set: do not close the connections of a replaced password" },
	{ "mechanism", true, "NAME", "create, set, delete: SCRAM-SHA-256 or SCRAM-SHA-512 (default: both)" },
	{ "iterations", true, "N", "create, set: iterations of the password hash, 4096 (default) to 16384" },
	{ "password-file", true, "FILE", "create, set: read the password from the first line of this file" },
	{ "allow-lockout", false, NULL, "create: add the ACLs even if other clients lose access" },
	{ "yes", false, NULL, "create, set, delete: do not ask for confirmation" },
	CLI_COMMON
};

static const char *const mechanism_names[] = { [SCRAM_SHA_256] = "SCRAM-SHA-256", [SCRAM_SHA_512] = "SCRAM-SHA-512" };
static const char *const columns[] = { "user", "mechanism", "iterations", NULL };

static void add_row(json_t *rows, struct str user, int mechanism, int32_t iterations)
{
	json_t *row = json_object();
	bool known = mechanism == SCRAM_SHA_256 || mechanism == SCRAM_SHA_512;

	admin_command_set(row, "user", user);
	admin_command_set(row, "mechanism", str_of(known ? mechanism_names[mechanism] : NULL));
	json_object_set_new(row, "iterations", json_integer(iterations));
	json_array_append_new(rows, row);
}

const char *users_mechanism_name(enum scram_mechanism mechanism)
{
	return mechanism_names[mechanism];
}

enum scram_mechanism users_mechanism_option(const struct cli *c)
{
	const char *name = cli_value(c, "mechanism", NULL);

	if (!name)
		return 0;
	for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
		if (str_is_nocase(str_of(name), mechanism_names[m]))
			return m;
	exit(admin_command_usage("--mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512", name));
}

static bool is_selected(enum scram_mechanism only, int mechanism)
{
	return only == 0 || (int)only == mechanism;
}

int32_t users_iterations_option(const struct cli *c)
{
	return (int32_t)cli_number(c, "iterations", SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MAX);
}

int users_check_name(const char *name)
{
	const char *reason = entry_check_user(str_of(name));

	return reason ? admin_command_usage("invalid user name", reason) : CLI_OK;
}

/* The users that the arguments name; all if there are none. */
static int describe_users(struct kc *k, const struct cli *c, struct listed_users *ret)
{
	int status = kc_report(k, "cannot list users", ops_list_users(k, c->args + 1, c->n_args - 1, ret));

	for (int32_t i = 0; status == CLI_OK && i < ret->n; i++)
		if (ret->v[i].error_code != KAFKA_NONE)
			status = kc_refused("cannot find the user", ret->v[i].error_code, ret->v[i].error_message);
	return status;
}

static int list_users(struct kc *k, const struct cli *c)
{
	struct listed_users r;
	int status = describe_users(k, c, &r);

	if (status != CLI_OK)
		return status;
	json_t *rows = json_array();

	for (int32_t i = 0; i < r.n; i++)
		for (int32_t j = 0; j < r.v[i].credential_infos_n; j++)
			add_row(rows, r.v[i].user, r.v[i].credential_infos[j].mechanism,
				r.v[i].credential_infos[j].iterations);
	admin_command_print(c, rows, columns);
	return CLI_OK;
}

int users_alter(struct kc *k, struct user_change *change)
{
	struct kc_outcome *result;

	(void)ops_alter_users(k, change, 1, &result);
	return kc_report(k, "cannot change the user", *result);
}

/* If the change was made, prints the rows and waits for the other brokers. Frees the rows. */
static int finish_change(const struct cli *c, struct propagation *propagation, int status, json_t *rows)
{
	if (status != CLI_OK) {
		json_decref(rows);
		return status;
	}
	admin_command_print(c, rows, columns);
	return propagation_wait(propagation);
}

/* Without a byte order mark. Returns false if it has a zero byte, at which it would be cut. */
static bool read_first_line(FILE *f, char *ret, int cap)
{
	char *line = NULL;
	size_t room = 0;
	ssize_t len = getline(&line, &room, f);
	struct str text = str_of(len > 0 ? line : "");
	bool is_text = len <= 0 || text.len == len;

	(void)snprintf(ret, (size_t)cap, "%s", text.p + text_file_measure_mark(text.p, (size_t)text.len));
	free(line);
	return is_text;
}

/* There is no option for the password itself, because every user of a machine can read command lines. */
int users_read_password(const struct cli *c, char ret[PASSWORD_BYTES])
{
	const char *path = cli_value(c, "password-file", NULL);

	ret[0] = 0;
	if (!path && isatty(STDIN_FILENO)) {
		const char *typed = getpass("Password: ");

		(void)snprintf(ret, PASSWORD_BYTES, "%s", typed ? typed : "");
	} else {
		FILE *f = path ? fopen(path, "re") : stdin;

		if (!f)
			return admin_command_usage(path, strerror(errno));
		bool is_text = read_first_line(f, ret, PASSWORD_BYTES);

		if (path)
			(void)fclose(f);
		if (!is_text)
			return admin_command_usage("the password contains NUL bytes, so it may be UTF-16",
						   "Save it as UTF-8.");
	}
	ret[strcspn(ret, "\r\n")] = 0;
	if (!ret[0] || strlen(ret) > PASSWORD_MAX)
		return admin_command_usage("the password must be one line of 1 to 1024 bytes", NULL);
	return CLI_OK;
}

struct user_change users_plan_password(const struct cli *c, const char *user, const char *password,
				       enum scram_mechanism only)
{
	const struct credential_change credential = { .password = password, .iterations = users_iterations_option(c) };
	struct user_change change = { .name = str_of(user) };

	for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
		if (is_selected(only, (int)m))
			change.credentials[m] = credential;
	return change;
}

bool users_should_disconnect(struct kc *k, const struct cli *c, const char *user)
{
	if (cli_has(c, "keep-connections"))
		return false;
	const struct impact_caller caller = checks_identify_caller(k, kc_arena(k));
	bool is_caller = caller.password.len >= 0 && str_is(caller.user, user);

	/* The command would lose its own connection halfway. */
	if (is_caller)
		printable_line(stderr,
			       "moldau: the connections of %s stay open, because this command runs as that user. If "
			       "its password has leaked, replace it as another user.",
			       user);
	return !is_caller;
}

void users_note_password(struct kc *k, const struct cli *c, const struct user_change *change)
{
	const char *login_file = client_config_get(kc_config(k), LOGIN_FILE);
	const char *password = change->credentials[SCRAM_SHA_512].password;

	if (change->stays_connected)
		printable_line(stderr,
			       "moldau: the connections of %s stay open, because this cluster cannot close them with a "
			       "new password. If the former one has leaked, restart the brokers.",
			       change->name.p);
	/* With --bootstrap, the password may have changed in another cluster than the profile's. */
	if (login_file && password && !cli_has(c, "bootstrap"))
		administrator_store_password(login_file, change->name.p, password);
}

static int store_password(struct kc *k, const struct cli *c, struct user_change *change)
{
	int status = users_alter(k, change);

	if (status == CLI_OK)
		users_note_password(k, c, change);
	return status;
}

/* A user that cannot be looked up may have one. */
static bool may_have_password(struct kc *k, const char *user, enum scram_mechanism only)
{
	struct listed_users found;

	if (!kc_succeeded(ops_list_users(k, &user, 1, &found)) || found.n != 1)
		return true;
	if (found.v->error_code != KAFKA_NONE)
		return found.v->error_code != KAFKA_RESOURCE_NOT_FOUND;
	for (int32_t i = 0; i < found.v->credential_infos_n; i++)
		if (is_selected(only, found.v->credential_infos[i].mechanism))
			return true;
	return false;
}

static int set_user(struct kc *k, const struct cli *c)
{
	int32_t iterations = users_iterations_option(c);
	enum scram_mechanism only = users_mechanism_option(c);
	char password[PASSWORD_BYTES];
	int status = users_check_name(c->args[1]);

	if (status == CLI_OK)
		status = users_read_password(c, password);
	bool replaces = status == CLI_OK && may_have_password(k, c->args[1], only);

	if (replaces)
		status = checks_new_password(c, c->args[1]);
	if (status != CLI_OK)
		return status;
	struct user_change change = users_plan_password(c, c->args[1], password, only);
	json_t *rows = json_array();

	change.disconnects = replaces && users_should_disconnect(k, c, c->args[1]);
	for (int m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
		if (is_selected(only, m))
			add_row(rows, str_of(c->args[1]), m, iterations);
	struct propagation propagation = propagation_begin(k);

	return finish_change(c, &propagation, store_password(k, c, &change), rows);
}

static const char *get_text(const json_t *row, const char *key)
{
	const char *text = json_string_value(json_object_get(row, key));

	return text ? text : "?";
}

/* They are not removed: a certificate may have the same principal, and a topic without ACLs may be open to all. */
static void report_remaining_acls(const char *user, const json_t *acls)
{
	if (json_array_size(acls) == 0)
		return;
	(void)fflush(stdout);
	printable_line(stderr, "These ACLs remain, and would apply to a new user named %s:", user);
	for (size_t i = 0; i < json_array_size(acls); i++) {
		const json_t *acl = json_array_get(acls, i);

		printable_line(stderr, "  %s %s on %s %s (%s), from host %s", get_text(acl, "permission"),
			       get_text(acl, "operation"), get_text(acl, "resource_type"), get_text(acl, "name"),
			       get_text(acl, "pattern_type"), get_text(acl, "host"));
	}
	suggest_line(stderr, "`moldau acls remove --allow-principal User:%s` removes its permissions.", user);
	printable_line(stderr, "With allow.everyone.if.no.acl.found=true, a resource that loses its last ACL is open "
			       "to everyone.");
}

static int delete_user(struct kc *k, const struct cli *c)
{
	struct user_change change = { .name = str_of(c->args[1]) };
	struct listed_users described;
	int status = describe_users(k, c, &described);

	if (status != CLI_OK)
		return status;
	json_t *rows = json_array();

	for (int32_t i = 0; described.n > 0 && i < described.v[0].credential_infos_n && i < 2; i++) {
		int8_t m = described.v[0].credential_infos[i].mechanism;

		if ((m != SCRAM_SHA_256 && m != SCRAM_SHA_512) || !is_selected(users_mechanism_option(c), m))
			continue;
		change.credentials[m].deletes = true;
		add_row(rows, str_of(c->args[1]), m, described.v[0].credential_infos[i].iterations);
	}
	if (json_array_size(rows) == 0) {
		json_decref(rows);
		return kc_refused(c->args[1], KAFKA_RESOURCE_NOT_FOUND,
				  STR("the user has no credential for this mechanism"));
	}
	bool keeps_credential = (int32_t)json_array_size(rows) < described.v[0].credential_infos_n;

	status = keeps_credential ? CLI_OK : checks_user_deletion(k, c, c->args[1]);
	if (status != CLI_OK) {
		json_decref(rows);
		return status;
	}
	struct propagation propagation = propagation_begin(k);

	if (keeps_credential)
		return finish_change(c, &propagation, users_alter(k, &change), rows);
	/* The ACLs are read first, because a user that deletes itself loses its connection. */
	json_t *acls = grants_list(k, c->args[1]);

	status = finish_change(c, &propagation, users_alter(k, &change), rows);
	if (status == CLI_OK)
		report_remaining_acls(c->args[1], acls);
	json_decref(acls);
	return status;
}

static const struct cli_verb verbs[] = {
	{ "create", 1, 1, "USER", "create a user with ACLs and a client properties file" },
	{ "list", 0, 63, "[USER]...", "list users" },
	{ "set", 1, 1, "USER", "set a user's password" },
	{ "delete", 1, 1, "USER", "delete a user" },
};

static int run_users_command(const struct cli *c)
{
	static int (*const run[])(struct kc * k, const struct cli *c) = {
		users_create,
		list_users,
		set_user,
		delete_user,
	};

	return admin_command_run(kc_open_for_access(c), c, run[c->verb]);
}

const struct cli_command cmd_users = {
	.name = "users",
	.summary = "manage SCRAM users",
	.verbs = verbs,
	.verbs_n = sizeof verbs / sizeof *verbs,
	.options = options,
	.examples =
		"  moldau users create billing --produce invoices --consume orders --group billing --file app.conf\n"
		"  moldau users set alice\n"
		"  moldau users set billing --mechanism SCRAM-SHA-512 --password-file billing.secret\n"
		"  moldau users delete alice\n",
	.run = run_users_command,
};
