/* console.c - `moldau console`: serves the web console, or prints a link that signs in to it. man/moldau-console.1 */
#include <stdio.h>

#include "console_server.h"
#include "console/link.h"
#include "tools/command.h"

/* options: moldau-console.1 */
static const struct cli_option options[] = {
	{ "profile", true, "NAME", "serve the console for this saved profile's cluster, until Ctrl-C" },
	{ "bootstrap", true, "HOST:PORT", "serve the console for the cluster with these brokers" },
	{ "command-config", true, "FILE", "serve the console for the cluster in this client properties file" },
	{ "port", true, "PORT", "the console's port on 127.0.0.1 (default 9081, or any free port)" },
	{ "endpoint-url", true, "URL", "the control plane (default: AWS_ENDPOINT_URL, or http://127.0.0.1:9080)" },
	{ "output", true, "FORMAT", "table (default) or json" },
	{ "help", false, NULL, "this text" },
	{ NULL, false, NULL, NULL },
};

int console_print_link(const struct cli *c, const struct msk_client *client, const char *path)
{
	char token[LINK_TOKEN_BYTES];

	link_make_token(client->access_key, client->secret, token);
	json_t *url = json_sprintf("%s://%s%s#token=%s", client->endpoint.tls ? "https" : "http",
				   client->endpoint.authority, path, token);
	json_t *out = json_pack("{s:o, s:i}", "url", url, "expires_in_s", LINK_LIFETIME_MINUTES * 60);

	if (!out) {
		cli_error("the endpoint or AWS_ACCESS_KEY_ID is not UTF-8", NULL, NULL);
		return CLI_USAGE;
	}
	if (cli_json(c))
		json_dumpf(out, stdout, JSON_COMPACT);
	puts(cli_json(c) ? "" : json_string_value(url));
	json_decref(out);
	return CLI_OK;
}

static int run_console_command(const struct cli *c)
{
	struct msk_client client;

	if (c->n_args > 0) {
		cli_error("moldau console takes no arguments", c->args[0], "See moldau console --help.");
		return CLI_USAGE;
	}
	bool serves = cli_has(c, "profile") || cli_has(c, "bootstrap") || cli_has(c, "command-config");

	if (cli_has(c, serves ? "endpoint-url" : "port")) {
		cli_error("--port is for a console that this command serves, and --endpoint-url for a control plane's",
			  NULL, "Give --profile NAME, with or without --port, to serve one.");
		return CLI_USAGE;
	}
	if (serves)
		return console_serve(c);
	int status = msk_client_init(&client, c);

	return status == CLI_OK ? console_print_link(c, &client, "/") : status;
}

const struct cli_command cmd_console = {
	.name = "console",
	.summary = "serve a cluster's web console, or sign in to a running one",
	.args = "",
	.options = options,
	.examples = "  moldau console --profile shop\n"
		    "  . data/aws.env && moldau console\n",
	.run = run_console_command,
};
