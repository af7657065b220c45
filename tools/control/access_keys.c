/* access_keys.c - `moldau access-keys`: creates, lists, changes and revokes the control plane's access keys. */
#include "json/record.h"
#include "iam_command.h"
#include "tools/command.h"

#define KEYS_PATH "/moldau/v1/access-keys"

static int create_key(const struct cli *c, const struct msk_client *client)
{
	int64_t lifetime_s = cli_number(c, "lifetime", 0, 1, INT32_MAX);
	json_t *policy = iam_read_policy(c), *tags = policy ? iam_read_tags(c) : NULL, *key = NULL;

	if (!tags) {
		json_decref(policy);
		return CLI_USAGE;
	}
	json_t *request = json_pack("{s:o, s:o, s:o*, s:o*}", "name", record_string(c->args[1]), "policy", policy,
				    "tags", tags,
				    "lifetimeSeconds", lifetime_s > 0 ? json_integer(lifetime_s) : NULL);
	int status = msk_call(client, "POST", json_string(KEYS_PATH), request, &key);

	if (status == CLI_OK && cli_json(c)) {
		cli_print_json(json_incref(key), JSON_INDENT(2));
	} else if (status == CLI_OK) {
		fprintf(stderr, "Created a key for %s. Its secret is not shown again.\n", record_text(key, "arn"));
		printf("export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n",
		       record_text(key, "accessKeyId"), record_text(key, "secretAccessKey"));
	}
	json_decref(key);
	return status;
}

static int list_keys(const struct cli *c, const struct msk_client *client)
{
	static const struct iam_listing listing = {
		KEYS_PATH, "accessKeys", { "ID", "OWNER", "STATUS", "CREATED", "EXPIRES" },
		{ "accessKeyId", "arn", "status", "creationTime", "expirationTime" },
	};

	return iam_list(c, client, &listing);
}

static int set_policy(const struct cli *c, const struct msk_client *client)
{
	json_t *policy = iam_read_policy(c);

	return !policy ? CLI_USAGE : iam_change(c, client, "PUT", msk_target(KEYS_PATH "/", c->args[1], "/policy"),
						json_pack("{s:o}", "policy", policy), "changed a key of ");
}

static int revoke_key(const struct cli *c, const struct msk_client *client)
{
	json_t *key = NULL;
	int status = msk_call(client, "DELETE", msk_target(KEYS_PATH "/", c->args[1], ""), NULL, &key);

	if (status == CLI_OK && !key) {
		cli_error("there is no such access key", c->args[1], "`moldau access-keys list` shows their ids.");
		return CLI_FAILED;
	}
	if (status == CLI_OK && cli_json(c))
		cli_print_json(json_incref(key), JSON_INDENT(2));
	else if (status == CLI_OK)
		printf("revoked %s of %s\n", c->args[1], record_text(key, "arn"));
	if (status == CLI_OK && !record_get(key, "policy"))
		fputs("Restart moldau-control to get a new root key in aws.env.\n", stderr);
	json_decref(key);
	return status;
}

/* options: moldau-access-keys.1 */
static const struct cli_option options[] = {
	{ "policy", true, "FILE", "create, set-policy: an IAM policy in JSON" },
	{ "read-only", false, NULL,
	  "create, set-policy: allow describing, listing, and reading without a consumer group" },
	{ "full-access", false, NULL, "create, set-policy: allow all actions" },
	{ "lifetime", true, "SECONDS", "create: the key expires after this time (default never)" },
	{ "tag", true, "KEY=VALUE", "create: for aws:PrincipalTag in policies; may be repeated" },
	IAM_COMMON,
};

static const struct cli_verb verbs[] = {
	{ "create", 1, 1, "NAME", "create an access key, and print its secret" },
	{ "list", 0, 0, "", "list access keys" },
	{ "revoke", 1, 1, "ID", "revoke an access key" },
	{ "set-policy", 1, 1, "ID", "replace an access key's IAM policy" },
};

static int run_access_keys_command(const struct cli *c)
{
	static int (*const run[])(const struct cli *c, const struct msk_client *client) = {
		create_key, list_keys, revoke_key, set_policy,
	};
	struct msk_client client;

	int status = msk_client_init(&client, c);

	return status == CLI_OK ? run[c->verb](c, &client) : status;
}

const struct cli_command cmd_access_keys = {
	.name = "access-keys",
	.summary = "manage the control plane's access keys",
	.verbs = verbs,
	.verbs_n = sizeof verbs / sizeof *verbs,
	.options = options,
	.examples = "  . data/aws.env\n"
		    "  (umask 077; moldau access-keys create viewer --read-only > viewer.env)\n"
		    "  moldau access-keys set-policy ID --policy viewer.json\n",
	.run = run_access_keys_command,
};
