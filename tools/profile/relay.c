/* relay.c - moldau relay: the far end of MOLDAU_PROXY_COMMAND. man/moldau-relay.1 */
#include <string.h>

#include "base/address.h"
#include "base/conf.h"
#include "os/net/probe_os.h"
#include "os/net/proxy_os.h"
#include "tools/command.h"

/* options: moldau-relay.1 */
static const struct cli_option options[] = {
	{ "help", false, NULL, "this text" },
	{ NULL, false, NULL, NULL },
};

static int run_relay_command(const struct cli *c)
{
	char host[256];

	struct address_parts parts = address_split(str_of(c->n_args == 1 ? c->args[0] : ""));
	int host_len = snprintf(host, sizeof host, "%.*s", (int)parts.host.len, parts.host.p);

	if (host_len == 0 || host_len >= (int)sizeof host || parts.port_number < 1) {
		cli_error("moldau relay takes one address, as HOST:PORT", NULL, "See moldau relay --help.");
		return CLI_USAGE;
	}
	int fd = probe_os_connect(host, parts.port.p);

	if (fd < 0) {
		cli_error("the relay cannot connect", c->args[0], NULL);
		return CLI_UNREACHABLE;
	}
	if (proxy_os_relay(fd) == OK)
		return CLI_OK;
	cli_error("the relay cannot start a thread", NULL, NULL);
	return CLI_FAILED;
}

const struct cli_command cmd_relay = {
	.name = "relay",
	.summary = "connect standard input and output to a broker, for use as a proxy command",
	.args = "HOST:PORT",
	.options = options,
	.examples = "  export MOLDAU_PROXY_COMMAND='kubectl exec -i deployment/moldau-control -- moldau relay'\n",
	.run = run_relay_command,
};
