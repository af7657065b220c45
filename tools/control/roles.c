/* roles.c - `moldau roles`: the control plane's roles, and the identity providers that they can trust. */
#include "json/record.h"
#include "iam_command.h"
#include "tools/command.h"

#define ROLES_PATH "/moldau/v1/roles"
#define PROVIDERS_PATH "/moldau/v1/identity-providers"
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

static int set_provider(const struct cli *c, const struct msk_client *client)
{
	json_t *audiences = cli_has(c, "audience") ? json_array() : json_pack("[s]", DEFAULT_AUDIENCE);

	for (int i = 0; cli_values(c, "audience", i); i++)
		json_array_append_new(audiences, record_string(cli_values(c, "audience", i)));
	json_t *request = json_pack("{s:o, s:o, s:o}", "url", record_string(c->args[1]), "audiences", audiences,
				    "keySet", iam_read_file(c, "key-set"));

	return request ? iam_change(c, client, "POST", json_string(PROVIDERS_PATH), request, "") : CLI_USAGE;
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
	.summary = "manage IAM roles for temporary credentials",
	.verbs = verbs,
	.verbs_n = sizeof verbs / sizeof *verbs,
	.options = options,
	.examples = "  moldau roles create billing --policy billing.json --trust-policy trust.json\n"
		    "  moldau roles set-policy billing --read-only\n"
		    "  moldau roles set-trust-policy billing --trust-policy trust.json\n"
		    "  moldau roles set-provider https://kubernetes.default.svc.cluster.local --key-set keys.json\n",
	.run = run_roles_command,
};
