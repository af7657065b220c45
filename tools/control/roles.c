/* roles.c - `moldau roles`: the control plane's roles, and the identity providers that they can trust. */
#include "base/conf.h"
#include "base/strings.h"
#include "console/link.h"
#include "json/record.h"
#include "iam_command.h"
#include "ready_roles.h"
#include "tools/command.h"
#include "tools/oauth_client.h"

#define PROVIDERS_PATH "/moldau/v1/identity-providers"
#define CONSOLE_URL_BYTES 512
#define DEFAULT_AUDIENCE "sts.amazonaws.com"

static int create_role(const struct cli *c, const struct msk_client *client)
{
	json_int_t session_s = cli_number(c, "max-session", 3600, 1, 43200);
	json_t *request = json_pack("{s:o, s:o, s:o, s:o, s:I}", "name", record_string(c->args[1]),
				    "policy", iam_read_policy(c), "trustPolicy", iam_read_file(c, "trust-policy"),
				    "tags", iam_read_tags(c), "maxSessionSeconds", session_s);

	return request ? iam_change(c, client, "POST", json_string(ROLES_PATH), request, "") : CLI_USAGE;
}

static int list_roles(const struct cli *c, const struct msk_client *client)
{
	static const struct iam_listing listing = {
		ROLES_PATH, "roles", { "NAME", "ARN", "CREATED" }, { "name", "arn", "creationTime" },
	};

	return iam_list(c, client, &listing);
}

/* Takes over the policy, which is NULL after an error. */
static int put_policy(const struct cli *c, const struct msk_client *client, const char *suffix, json_t *policy)
{
	return !policy ? CLI_USAGE : iam_change(c, client, "PUT", msk_target(ROLES_PATH "/", c->args[1], suffix),
						json_pack("{s:o}", "policy", policy), "changed ");
}

static int set_policy(const struct cli *c, const struct msk_client *client)
{
	return put_policy(c, client, "/policy", iam_read_policy(c));
}

static int set_trust_policy(const struct cli *c, const struct msk_client *client)
{
	return put_policy(c, client, "/trust-policy", iam_read_file(c, "trust-policy"));
}

static int delete_role(const struct cli *c, const struct msk_client *client)
{
	return iam_change(c, client, "DELETE", msk_target(ROLES_PATH "/", c->args[1], ""), NULL, "deleted ");
}

/* ---- providers ---- */

static json_t *read_values(const struct cli *c, const char *option)
{
	json_t *values = json_array();

	for (int i = 0; cli_values(c, option, i); i++)
		json_array_append_new(values, record_string(cli_values(c, option, i)));
	return values;
}

static bool add_key_set(const struct cli *c, json_t *request)
{
	json_t *audiences = cli_has(c, "audience") ? read_values(c, "audience") : json_pack("[s]", DEFAULT_AUDIENCE);

	json_object_set_new(request, "audiences", audiences);
	return json_object_set_new(request, "keySet", iam_read_file(c, "key-set")) == 0;
}

static json_t *read_client_secret(const struct cli *c)
{
	json_t *file = iam_read_file(c, "client-secret-file");

	if (!file)
		return NULL;
	struct str secret = conf_trim(str_of(json_string_value(file)));
	json_t *trimmed = json_stringn(secret.p, (size_t)secret.len);

	json_decref(file);
	return trimmed;
}

/* Browsers write an origin in lower case, and without a slash. */
static json_t *read_console_url(const struct cli *c)
{
	struct str given = str_of(cli_value(c, "console-url", NULL));
	char url[CONSOLE_URL_BYTES] = "";

	if (given.len < 0) {
		cli_error("--console-url URL is missing", NULL, "Give the address at which people open the console.");
		return NULL;
	}
	given.len -= str_has_suffix(given, STR("/"));
	for (int32_t i = 0; i < given.len && i < CONSOLE_URL_BYTES - 1; i++)
		url[i] = ascii_lower(given.p[i]);
	return record_string(url);
}

static bool add_client(const struct cli *c, json_t *request)
{
	json_t *client = json_pack("{s:o}", "id", record_string(cli_value(c, "client-id", "")));

	if (cli_has(c, "groups-claim"))
		json_object_set_new(client, "groupsClaim", record_string(cli_value(c, "groups-claim", "")));
	if (cli_has(c, "scope"))
		json_object_set_new(client, "scope", record_string(cli_value(c, "scope", "")));
	if (cli_has(c, "trusted-audience"))
		json_object_set_new(client, "trustedAudiences", read_values(c, "trusted-audience"));
	json_object_set_new(request, "client", client);
	if (json_object_set_new(client, "secret", read_client_secret(c)) != 0 ||
	    json_object_set_new(client, "consoleUrl", read_console_url(c)) != 0)
		return false;
	if (cli_has(c, "provider-ca") &&
	    json_object_set_new(client, "trustedCertificates", iam_read_file(c, "provider-ca")) != 0)
		return false;
	return oauth_check_issuer(c->args[1], json_string_value(record_get(client, "trustedCertificates")));
}

static bool check_provider_options(const struct cli *c)
{
	static const char *const of_client[] = { "client-secret-file", "console-url", "groups-claim", "scope",
						 "provider-ca", "admins", "viewers", "topic-users",
						 "trusted-audience" };

	for (size_t i = 0; i < sizeof of_client / sizeof *of_client; i++)
		if (cli_has(c, of_client[i]) && !cli_has(c, "client-id")) {
			cli_error("--client-id is missing", of_client[i], "That option is for the console's sign-in.");
			return false;
		}
	return true;
}

/* A role that was written for STS, or by an earlier command, may give people more than this command says. */
static json_t *list_other_roles(const json_t *provider, const json_t *ready_roles)
{
	json_t *others = json_array(), *name;
	size_t i;

	json_array_foreach(record_get(provider, "signInRoles"), i, name)
		if (!json_object_get(ready_roles, json_string_value(name)))
			json_array_append(others, name);
	return others;
}

static void print_provider(const struct cli *c, json_t *provider, const json_t *ready_roles, json_t *arns)
{
	if (cli_has(c, "client-id")) {
		json_object_set_new(provider, "otherRoles", list_other_roles(provider, ready_roles));
		json_object_del(provider, "signInRoles");	/* it lacks the roles that were created since */
		json_object_set(provider, "roles", arns);
		json_object_set_new(provider, "redirectUri",
				    json_sprintf("%s" SIGN_IN_PATH, record_text(provider, "client.consoleUrl")));
	}
	if (cli_json(c)) {
		cli_print_json(json_incref(provider), JSON_INDENT(2));
		return;
	}
	printable_line(stdout, "%s", record_text(provider, "arn"));
	for (size_t i = 0; i < json_array_size(arns); i++)
		printable_line(stdout, "%s", json_string_value(json_array_get(arns, i)));
	const json_t *others = record_get(provider, "otherRoles");

	for (size_t i = 0; i < json_array_size(others); i++)
		printable_line(stderr, "moldau: people can also get the role %s; check its trust policy",
			       json_string_value(json_array_get(others, i)));
	if (cli_has(c, "client-id"))
		printable_line(stderr, "moldau: the provider must allow the redirect URI %s",
			       record_text(provider, "redirectUri"));
}

static int put_provider(const struct cli *c, const struct msk_client *client, json_t *request, json_t *roles)
{
	json_t *provider = NULL, *arns = json_array();
	int status = msk_call(client, "POST", json_string(PROVIDERS_PATH), json_incref(request), &provider);

	if (status == CLI_OK && !provider) {
		cli_error("this endpoint has no identity providers", NULL, NULL);
		status = CLI_FAILED;
	}
	if (status == CLI_OK)
		status = ready_roles_apply(client, roles, provider, arns);
	if (status == CLI_OK)
		print_provider(c, provider, roles, arns);
	json_decref(provider);
	json_decref(arns);
	return status;
}

static int set_provider(const struct cli *c, const struct msk_client *client)
{
	json_t *request = json_pack("{s:o}", "url", record_string(c->args[1]));
	json_t *roles = check_provider_options(c) ? ready_roles_read(c) : NULL;
	bool is_for_sts = cli_has(c, "key-set") || cli_has(c, "audience") || !cli_has(c, "client-id");
	bool is_valid = roles && (!is_for_sts || add_key_set(c, request));

	if (is_valid && cli_has(c, "client-id"))
		is_valid = add_client(c, request);
	int status = is_valid ? put_provider(c, client, request, roles) : CLI_USAGE;

	json_decref(request);
	json_decref(roles);
	return status;
}

static int list_providers(const struct cli *c, const struct msk_client *client)
{
	static const struct iam_listing listing = {
		PROVIDERS_PATH, "identityProviders", { "URL", "ARN", "SET" }, { "url", "arn", "creationTime" },
	};

	return iam_list(c, client, &listing);
}

static int delete_provider(const struct cli *c, const struct msk_client *client)
{
	return iam_change(c, client, "DELETE", msk_target(PROVIDERS_PATH "/", c->args[1], ""), NULL, "deleted ");
}

/* options: moldau-roles.1 */
static const struct cli_option options[] = {
	{ "policy", true, "FILE", "create, set-policy: an IAM policy in JSON" },
	{ "read-only", false, NULL,
	  "create, set-policy: allow describing, listing, and reading without a consumer group" },
	{ "full-access", false, NULL, "create, set-policy: allow all actions" },
	{ "trust-policy", true, "FILE", "create, set-trust-policy: who may assume the role, in JSON" },
	{ "max-session", true, "SECONDS", "create: how long a session may last (default 3600)" },
	{ "tag", true, "KEY=VALUE", "create: for aws:PrincipalTag in policies; may be repeated" },
	{ "key-set", true, "FILE", "set-provider: the JSON Web Key Set that verifies the provider's tokens" },
	{ "audience", true, "TEXT",
	  "set-provider: the tokens' audience (default " DEFAULT_AUDIENCE "); may be repeated" },
	{ "client-id", true, "ID", "set-provider: the console's client at the provider, with which people sign in" },
	{ "client-secret-file", true, "FILE", "set-provider: contains that client's secret" },
	{ "console-url", true, "URL", "set-provider: where people open the console" },
	{ "admins", true, "GROUP", "set-provider: gets the role sso-admin; may be repeated" },
	{ "viewers", true, "GROUP", "set-provider: gets sso-viewer, which sees all but records; may be repeated" },
	{ "topic-users", true, "GROUP=PREFIX", "set-provider: may use the topics with this prefix; may be repeated" },
	{ "groups-claim", true, "NAME", "set-provider: the claim that lists a person's groups (default groups)" },
	{ "scope", true, "TEXT",
	  "set-provider: the scopes to request (default openid, profile, email, and groups if offered)" },
	{ "trusted-audience", true, "TEXT",
	  "set-provider: ID tokens may have this audience besides the client id; may be repeated" },
	{ "provider-ca", true, "FILE", "set-provider: the CAs of the provider's HTTPS server (default the system's)" },
	IAM_COMMON,
};

static const struct cli_verb verbs[] = {
	{ "create", 1, 1, "NAME", "create a role" },
	{ "list", 0, 0, "", "list roles" },
	{ "set-policy", 1, 1, "NAME", "replace a role's IAM policy" },
	{ "set-trust-policy", 1, 1, "NAME", "change who may assume a role" },
	{ "delete", 1, 1, "NAME", "delete a role" },
	{ "set-provider", 1, 1, "URL", "add or change an OpenID Connect provider" },
	{ "list-providers", 0, 0, "", "list OpenID Connect providers" },
	{ "delete-provider", 1, 1, "URL", "delete an OpenID Connect provider" },
};

static int run_roles_command(const struct cli *c)
{
	static int (*const run[])(const struct cli *c, const struct msk_client *client) = {
		create_role, list_roles, set_policy, set_trust_policy, delete_role, set_provider, list_providers,
		delete_provider,
	};
	struct msk_client client;

	int status = msk_client_init(&client, c);

	return status == CLI_OK ? run[c->verb](c, &client) : status;
}

const struct cli_command cmd_roles = {
	.name = "roles",
	.summary = "manage IAM roles and identity providers",
	.verbs = verbs,
	.verbs_n = sizeof verbs / sizeof *verbs,
	.options = options,
	.examples = "  moldau roles create billing --policy billing.json --trust-policy trust.json\n"
		    "  moldau roles set-policy billing --read-only\n"
		    "  moldau roles set-trust-policy billing --trust-policy trust.json\n"
		    "  moldau roles set-provider https://kubernetes.default.svc.cluster.local --key-set keys.json\n"
		    "  moldau roles set-provider https://login.example.com --client-id moldau \\\n"
		    "      --client-secret-file secret --console-url https://kafka.example.com --admins platform\n",
	.run = run_roles_command,
};
