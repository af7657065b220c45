/* ca.c - `moldau ca`: shows and replaces the CAs that sign the certificates of managed clusters' nodes. */
#include <string.h>

#include "json/record.h"
#include "iam_command.h"
#include "tools/command.h"

#define CA_PATH "/moldau/v1/ca"

static void add_rows(struct cli_table *table, const json_t *authorities)
{
	for (size_t i = 0; i < json_array_size(authorities); i++) {
		const json_t *item = json_array_get(authorities, i), *cluster = record_get(item, "clusterName");

		cli_table_cell(table, "%s%s", cluster ? "cluster " : "clients", record_text(item, "clusterName"));
		cli_table_cell(table, "%s", record_text(item, "status"));
		cli_table_cell(table, "%.10s", record_text(item, "expirationTime"));
		if (cluster)
			cli_table_cell(table, "%lld", (long long)record_int(item, "waitingNodes"));
		else
			cli_table_cell(table, "-");
		cli_table_cell(table, "%s", record_text(item, "subject"));
	}
}

/* Takes over the input. */
static int call_and_show(const struct cli *c, const struct msk_client *client, const char *step, json_t *input)
{
	static const char *const heads[] = { "FOR", "STATUS", "EXPIRES", ">WAITING NODES", "SUBJECT" };
	json_t *state = NULL;
	int status = msk_call(client, step[0] ? "POST" : "GET", json_sprintf(CA_PATH "%s", step), input, &state);

	if (status == CLI_OK && cli_json(c)) {
		cli_print_json(json_incref(state), JSON_INDENT(2));
	} else if (status == CLI_OK && strcmp(c->args[0], "bundle") == 0) {
		fputs(record_text(state, "caCertificate"), stdout);
	} else if (status == CLI_OK) {
		struct cli_table *table = cli_table_new(5, heads);

		add_rows(table, record_get(state, "authorities"));
		add_rows(table, record_get(state, "clusters"));
		cli_table_print(table, stdout);
	}
	json_decref(state);
	return status;
}

static int show_state(const struct cli *c, const struct msk_client *client)
{
	return call_and_show(c, client, "", NULL);
}

static int add_authority(const struct cli *c, const struct msk_client *client)
{
	json_t *input = cli_has(c, "identity") ? json_pack("{s:o}", "identity", iam_read_file(c, "identity")) :
						 json_object();

	return input ? call_and_show(c, client, "/add", input) : CLI_USAGE;
}

static int activate_authority(const struct cli *c, const struct msk_client *client)
{
	return call_and_show(c, client, "/activate", NULL);
}

static int retire_authority(const struct cli *c, const struct msk_client *client)
{
	return call_and_show(c, client, "/retire", NULL);
}

static int rotate_cluster(const struct cli *c, const struct msk_client *client)
{
	json_t *state = NULL, *response = NULL, *cluster;
	int status = msk_call(client, "GET", json_string(CA_PATH), NULL, &state);
	size_t i;

	json_array_foreach(record_get(state, "clusters"), i, cluster)
		if (strcmp(record_text(cluster, "clusterName"), c->args[1]) == 0)
			status = msk_call(client, "POST",
					  msk_target(CA_PATH "/rotate/", record_text(cluster, "clusterArn"), ""), NULL,
					  &response);
	if (status == CLI_OK && !response) {
		cli_error("there is no such cluster", c->args[1], "`moldau ca list` shows the clusters.");
		status = CLI_FAILED;
	}
	json_decref(state);
	json_decref(response);
	return status == CLI_OK ? show_state(c, client) : status;
}

/* options: moldau-ca.1 */
static const struct cli_option options[] = {
	{ "identity", true, "FILE", "add: the key of your own CA and its chain, in PEM (default: a new CA)" },
	IAM_COMMON,
};

static const struct cli_verb verbs[] = {
	{ "list", 0, 0, "", "show the CAs, and which clusters use them" },
	{ "bundle", 0, 0, "", "print the CA certificates that clients must trust" },
	{ "add", 0, 0, "", "add a new CA" },
	{ "activate", 0, 0, "", "issue certificates from the new CA" },
	{ "retire", 0, 0, "", "stop trusting the old CA" },
	{ "rotate", 1, 1, "CLUSTER", "replace a cluster's internal CA" },
};

static int run_ca_command(const struct cli *c)
{
	static int (*const run[])(const struct cli *c, const struct msk_client *client) = {
		show_state, show_state, add_authority, activate_authority, retire_authority, rotate_cluster,
	};
	struct msk_client client;

	int status = msk_client_init(&client, c);

	return status == CLI_OK ? run[c->verb](c, &client) : status;
}

const struct cli_command cmd_ca = {
	.name = "ca",
	.summary = "show and replace the control plane's certificate authorities",
	.verbs = verbs,
	.verbs_n = sizeof verbs / sizeof *verbs,
	.options = options,
	.examples = "  moldau ca add --identity intermediate.pem\n"
		    "  moldau ca bundle > ca.pem\n",
	.run = run_ca_command,
};
