/* access_keys.c - `moldau access-keys`: creates, lists and revokes the control plane's access keys. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "cli.h"
#include "control/record.h"
#include "msk_client.h"
#include "os/file_os.h"

#define KEYS_PATH "/moldau/v1/access-keys"
#define POLICY(actions) "{\"Version\": \"2012-10-17\", \"Statement\": [{\"Effect\": \"Allow\", \"Action\": [" actions \
	"], \"Resource\": \"*\"}]}"
#define READ_ONLY_POLICY POLICY("\"kafka:Describe*\", \"kafka:Get*\", \"kafka:List*\", \"kafka-cluster:Connect\", " \
	"\"kafka-cluster:Describe*\", \"kafka-cluster:ReadData\"")
#define FULL_POLICY POLICY("\"*\"")

/* A new string, or NULL after an error message. */
static json_t *read_policy(const struct cli *c)
{
	const char *path = cli_value(c, "policy", NULL);

	if (cli_has(c, "policy") + cli_has(c, "read-only") + cli_has(c, "full-access") != 1) {
		cli_error("a key needs one policy", NULL, "Give one of --policy FILE, --read-only and --full-access.");
		return NULL;
	}
	if (!path)
		return json_string(cli_has(c, "read-only") ? READ_ONLY_POLICY : FULL_POLICY);
	char *text = file_read_text(path, NULL);
	json_t *policy = text ? record_string(text) : NULL;

	if (!text)
		cli_error("cannot read the policy", strerror(errno), NULL);
	mem_free(text);
	return policy;
}

static int create_key(const struct cli *c, const struct msk_client *client)
{
	int64_t lifetime_s = cli_number(c, "lifetime", 0, 1, INT32_MAX);
	json_t *policy = read_policy(c), *key = NULL;

	if (!policy)
		return CLI_USAGE;
	json_t *request = json_pack("{s:o, s:o, s:o*}", "name", record_string(c->args[1]), "policy", policy,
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
	static const char *const heads[] = { "ID", "OWNER", "STATUS", "CREATED", "EXPIRES" };
	static const char *const members[] = { "accessKeyId", "arn", "status", "creationTime", "expirationTime" };
	json_t *keys = NULL;
	int status = msk_list(client, json_string(KEYS_PATH "?maxResults=100"), "accessKeys", &keys);

	if (status != CLI_OK)
		return status;
	if (cli_json(c)) {
		cli_print_json(keys, JSON_INDENT(2));
		return CLI_OK;
	}
	struct cli_table *table = cli_table_new(5, heads);

	for (size_t i = 0; i < json_array_size(keys); i++) {
		for (size_t k = 0; k < sizeof members / sizeof members[0]; k++) {
			const char *text = record_text(json_array_get(keys, i), members[k]);

			cli_table_cell(table, "%s", text[0] ? text : "-");
		}
	}
	cli_table_print(table, stdout);
	json_decref(keys);
	return CLI_OK;
}

static int revoke_key(const struct cli *c, const struct msk_client *client)
{
	json_t *key = NULL;
	int status = msk_call(client, "DELETE", msk_target(KEYS_PATH "/", c->args[1], ""), NULL, &key);

	if (status == CLI_OK && !key) {
		cli_error("there is no such access key", c->args[1], "\"moldau access-keys list\" shows their ids.");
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
	{ "policy", true, "FILE", "create: an IAM policy in JSON" },
	{ "read-only", false, NULL, "create: the key may describe and list, and read records without a group" },
	{ "full-access", false, NULL, "create: the key may do everything" },
	{ "lifetime", true, "SECONDS", "create: the key expires after this time (default never)" },
	{ "endpoint-url", true, "URL", "the control plane (default $AWS_ENDPOINT_URL, or http://127.0.0.1:9080)" },
	{ "ca-bundle", true, "FILE", "the CA of an https endpoint (default $AWS_CA_BUNDLE, or the system's)" },
	{ "output", true, "FORMAT", "table (default) or json" },
	{ "timeout", true, "SECONDS", "how long to wait for a response (default 30)" },
	{ "help", false, NULL, "this text" },
	{ NULL, false, NULL, NULL },
};

int cmd_access_keys(int argc, char **argv)
{
	static const struct cli_verb verbs[] = {
		{ "create", 1, 1, "NAME" }, { "list", 0, 0, "" }, { "revoke", 1, 1, "ID" },
	};
	static int (*const run[])(const struct cli *c, const struct msk_client *client) = {
		create_key, list_keys, revoke_key,
	};
	struct msk_client client;
	struct cli c;

	if (!cli_parse(&c, "moldau access-keys", "moldau access-keys create NAME|list|revoke ID [OPTION]...\n\n"
		       "  . data/aws.env\n  (umask 077; moldau access-keys create viewer --read-only > viewer.env)",
		       options, argc, argv))
		return CLI_USAGE;
	int verb = cli_verb(&c, verbs, (int)(sizeof verbs / sizeof verbs[0]));

	if (verb < 0)
		return CLI_USAGE;
	(void)cli_json(&c);		/* refuses a wrong --output before anything is changed */
	int status = msk_client_init(&client, &c);

	return status == CLI_OK ? run[verb](&c, &client) : status;
}
