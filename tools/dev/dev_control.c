/* dev_control.c - see dev_control.h. */
#include "dev_control.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "console/link.h"
#include "dev_probe.h"
#include "os/http/http_client_os.h"
#include "os/net/listen_os.h"

#define PROBE_TIMEOUT_S 5
#define PROBE_BYTES_MAX 4096
#define SHELL_SAFE "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_./+-"

/* Options of `moldau dev` that are passed on, and their names in moldau-control(8) where those differ. */
static const struct {
	const char *name, *renamed;
} passed_on[] = {
	{ "advertised-host", NULL },
	{ "port-range", NULL },
	{ "access-key-file", NULL },
	{ "region", NULL },
	{ "account-id", NULL },
	{ "aws-only-options", NULL },
	{ "control-tls-certificate", "tls-certificate" },
	{ "control-tls-key", "tls-key" },
	{ "tiered-storage", NULL },
	{ "advertised-ports", NULL },
	{ "channel-defaults", NULL },
};

/* The same for options without a value. */
static const char *const switches[] = { "allow-http", "strict", "separate-regions" };

#define PASSED_ON_N (sizeof passed_on / sizeof passed_on[0])
#define SWITCHES_N (sizeof switches / sizeof switches[0])

static int check_no_control_option(const struct cli *c)
{
	const char *given = cli_has(c, "control-listen") ? "control-listen" : NULL;

	for (size_t i = 0; !given && i < SWITCHES_N; i++)
		given = cli_has(c, switches[i]) ? switches[i] : NULL;
	for (size_t i = 0; !given && i < PASSED_ON_N; i++)
		given = cli_has(c, passed_on[i].name) ? passed_on[i].name : NULL;
	if (!given)
		return CLI_OK;
	cli_error("this option is for the control plane", given, "Also give --control-port, such as 9080.");
	return CLI_USAGE;
}

int dev_control_configure(struct dev_control *control, const struct cli *c)
{
	const char *host = cli_value(c, "control-listen", "127.0.0.1");
	bool has_tls = cli_has(c, "control-tls-certificate"), needs_brackets = host[0] != '[' && strchr(host, ':');
	struct sockaddr_storage address;
	socklen_t len;

	*control = (struct dev_control){ .cli = c, .port = (int)cli_number(c, "control-port", 0, 0, 65535) };
	if (!cli_has(c, "control-port"))
		return check_no_control_option(c);
	if (control->port == 0 && !dev_probe_port_free(1, 0, &control->port)) {
		cli_error("cannot find a free port for the control plane", strerror(errno), NULL);
		return CLI_FAILED;
	}
	snprintf(control->listen, sizeof control->listen, needs_brackets ? "[%.253s]:%d" : "%.253s:%d", host,
		 control->port);
	if (net_os_resolve(control->listen, RESOLVE_HERE, &address, &len) != OK) {
		cli_error("--control-listen must be a host name or an IP address", host,
			  "Give it without a port, such as 0.0.0.0.");
		return CLI_USAGE;
	}
	if (!has_tls && !cli_has(c, "allow-http") && !net_os_is_loopback(control->listen)) {
		cli_error("--control-listen needs TLS unless it is a loopback address", host,
			  "Give --control-tls-certificate and --control-tls-key, or for tests --allow-http.");
		return CLI_USAGE;
	}
	if (!host[0] || strcmp(host, "0.0.0.0") == 0 || strncmp(control->listen, "[::]", strlen("[::]")) == 0)
		snprintf(control->url, sizeof control->url, "http%s://127.0.0.1:%d", has_tls ? "s" : "", control->port);
	else
		snprintf(control->url, sizeof control->url, "http%s://%s", has_tls ? "s" : "", control->listen);
	return CLI_OK;
}

static void pass_options_on(const struct cli *c, struct dev_process *control)
{
	for (size_t i = 0; i < PASSED_ON_N; i++) {
		if (!cli_has(c, passed_on[i].name))
			continue;
		dev_process_arg(control, "--%s", passed_on[i].renamed ? passed_on[i].renamed : passed_on[i].name);
		dev_process_arg(control, "%s", cli_value(c, passed_on[i].name, ""));
	}
	for (size_t i = 0; i < SWITCHES_N; i++)
		if (cli_has(c, switches[i]))
			dev_process_arg(control, "--%s", switches[i]);
}

static void add_broker_arguments(struct dev_process *control, const struct dev_brokers *brokers)
{
	char storage[512];
	struct text list = text_open(storage, sizeof storage);

	for (int id = 1; id <= brokers->n; id++)
		text_printf(&list, "%s127.0.0.%d:%d", id == 1 ? "" : ",", id, brokers->port);
	dev_process_arg(control, "--dev-brokers");
	dev_process_arg(control, "%s", storage);
	dev_process_arg(control, "--dev-metrics-port");
	dev_process_arg(control, "%d", brokers->metrics_port);
	if (!brokers->registry_url[0])
		return;
	dev_process_arg(control, "--dev-registry");
	dev_process_arg(control, "%s", brokers->registry_url);
}

bool dev_control_add(const struct dev_control *options, struct dev_launcher *launcher, const char *dir,
		     const struct dev_brokers *brokers)
{
	struct dev_process *control = dev_launcher_add(launcher, DEV_CONTROL, 0);

	if (!control)
		return false;
	dev_process_arg(control, "--data-dir");
	dev_process_arg(control, "%s/control", dir);
	dev_process_arg(control, "--listen");
	dev_process_arg(control, "%s", options->listen);
	dev_process_arg(control, "--env-file");
	dev_process_arg(control, "%s/aws.env", dir);
	dev_process_arg(control, "--ca-file");
	dev_process_arg(control, "%s/ca.pem", dir);
	dev_process_arg(control, "--stop-clusters-on-exit");
	dev_process_arg(control, "true");
	dev_process_arg(control, "--node-log-max-mib");
	dev_process_arg(control, "16");
	pass_options_on(options->cli, control);
	if (brokers->n > 0)
		add_broker_arguments(control, brokers);
	return true;
}

/* It refuses the unsigned request, or shows a certificate that is not trusted here, only once aws.env is written. */
bool dev_control_is_ready(const struct dev_control *control)
{
	struct http_endpoint endpoint;
	const struct http_request request = { .method = "GET", .target = "/v1/clusters" };
	struct buf body;
	char why[400];

	if (!http_endpoint_parse(control->url, &endpoint))
		return false;
	buf_init(&body, PROBE_BYTES_MAX);
	int status = http_client_call(&endpoint, &request, PROBE_TIMEOUT_S, &body, why, sizeof why);

	buf_release(&body);
	return status > 0 || status == E_PERM;
}

/* The directory as one word of a shell command, relative to the working directory if it is below it. */
static void quote_directory(const char *dir, char *ret, size_t cap)
{
	struct text word = text_open(ret, cap);
	char cwd[PATH_MAX];
	size_t len = getcwd(cwd, sizeof cwd) ? strlen(cwd) : 0;

	if (len > 0 && strncmp(dir, cwd, len) == 0 && dir[len] == '/' && dir[len + 1] != '-')
		dir += len + 1;
	if (dir[strspn(dir, SHELL_SAFE)] == 0) {
		text_add(&word, dir);
		return;
	}
	text_add(&word, "'");
	for (; *dir; dir++)
		text_put(&word, *dir == '\'' ? "'\\''" : dir, *dir == '\'' ? 4 : 1);
	text_add(&word, "'");
}

static void print_console_link(const char *dir, const char *url)
{
	char path[PATH_MAX + 16], key[LINK_KEY_MAX + 1], secret[LINK_KEY_MAX + 1], token[LINK_TOKEN_BYTES];

	snprintf(path, sizeof path, "%s/aws.env", dir);
	FILE *file = fopen(path, "re");

	if (!file)
		return;
	if (fscanf(file, "export AWS_ACCESS_KEY_ID=%128s export AWS_SECRET_ACCESS_KEY=%128s", key, secret) == 2) {
		link_make_token(key, secret, token);
		fprintf(stderr,
			"  Open the console (the link works once, for %d minutes; `%s console` prints another):\n"
			"    %s/#token=%s\n\n",
			LINK_LIFETIME_MINUTES, program_invocation_name, url, token);
	}
	fclose(file);
}

void dev_control_print_next_steps(const struct dev_control *control, const char *dir)
{
	char word[PATH_MAX];

	quote_directory(dir, word, sizeof word);
	fprintf(stderr,
		"  Create a replicated cluster with the AWS CLI, kill a broker, and watch it heal:\n"
		"    . %1$s/aws.env\n"
		"    msk() { aws --endpoint-url %2$s kafka \"$@\"; }\n"
		"    ARN=$(msk create-cluster --cluster-name demo --kafka-version 3.6.0 --number-of-broker-nodes 3 \\\n"
		"      --broker-node-group-info 'InstanceType=kafka.m5.large,ClientSubnets=[zone-a,zone-b,zone-c]' \\\n"
		"      --encryption-info 'EncryptionInTransit={ClientBroker=PLAINTEXT,InCluster=false}' \\\n"
		"      --query ClusterArn --output text)\n"
		"    until msk get-bootstrap-brokers --cluster-arn \"$ARN\"; do sleep 1; done\n"
		"    kill -9 \"$(cat %1$s/control/clusters/demo/run/broker-2.pid)\"\n"
		"    msk list-cluster-operations --cluster-arn \"$ARN\"\n"
		"  Without the AWS CLI: . %1$s/aws.env && %3$s clusters create demo\n"
		"  Without --encryption-info a cluster has TLS, and its clients must trust %1$s/ca.pem.\n\n",
		word, control->url, program_invocation_name);
	print_console_link(dir, control->url);
}
