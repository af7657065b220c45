/* relay.c - moldau relay: the far end of MOLDAU_PROXY_COMMAND. man/moldau-relay.1 */
#include <string.h>

#include "base/conf.h"
#include "os/net/probe_os.h"
#include "os/net/proxy_os.h"
#include "tools/cli.h"

/* options: moldau-relay.1 */
static const struct cli_option options[] = {
	{ "help", false, NULL, "this text" },
	{ NULL, false, NULL, NULL },
};

/* Splits "HOST:PORT" or "[IPV6]:PORT". Returns the port, or NULL if the address is neither. */
static const char *split_address(const char *address, char *ret_host, size_t cap)
{
	const char *colon = strrchr(address, ':');
	int64_t port;

	if (!colon || colon == address || (size_t)(colon - address) >= cap)
		return NULL;
	if (!conf_parse_int(str_of(colon + 1), &port) || port < 1 || port > UINT16_MAX)
		return NULL;
	int bracket = address[0] == '[' && colon[-1] == ']';

	(void)snprintf(ret_host, cap, "%.*s", (int)(colon - address) - 2 * bracket, address + bracket);
	return colon + 1;
}

int cmd_relay(int argc, char **argv)
{
	char host[256];
	struct cli c;

	if (!cli_parse(&c, "moldau relay",
		       "moldau relay HOST:PORT\n\n"
		       "  export MOLDAU_PROXY_COMMAND='kubectl exec -i deployment/moldau-control -- moldau relay'",
		       options, argc, argv))
		return CLI_USAGE;
	const char *port = c.n_args == 1 ? split_address(c.args[0], host, sizeof host) : NULL;

	if (!port) {
		cli_error("moldau relay takes one address, as HOST:PORT", NULL, "See moldau relay --help.");
		return CLI_USAGE;
	}
	int fd = probe_os_connect(host, port);

	if (fd < 0) {
		cli_error("the relay cannot connect", c.args[0], NULL);
		return CLI_UNREACHABLE;
	}
	if (proxy_os_relay(fd) == OK)
		return CLI_OK;
	cli_error("the relay cannot start a thread", NULL, NULL);
	return CLI_FAILED;
}
