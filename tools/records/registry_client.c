/* registry_client.c - see registry_client.h. */
#include "registry_client.h"

#include <errno.h>

#include "os/disk/file_os.h"
#include "tools/profile/destination.h"

static int open_by_url(const struct client_config *config, struct registry **ret)
{
	const char *login = client_config_get(config, REGISTRY_USER_INFO), *ca = client_config_get(config, REGISTRY_CA);
	char *ca_pem = ca ? file_read_text(ca, NULL) : NULL, why[SCHEMA_WHY_BYTES];

	if (ca && !ca_pem) {
		cli_error(ca, strerror(errno), NULL);
		return CLI_USAGE;
	}
	size_t user_len = login ? strcspn(login, ":") : 0;
	char *user = login ? mem_strdup(login, user_len) : NULL;
	const struct registry_settings settings = { .url = client_config_get(config, REGISTRY_URL), .user = user,
						    .password = login && login[user_len] ? login + user_len + 1 : NULL,
						    .token = client_config_get(config, REGISTRY_TOKEN),
						    .ca_pem = ca_pem };

	*ret = registry_open(&settings, why);
	if (!*ret)
		cli_error(why, NULL, "A user and a password go into -X " REGISTRY_USER_INFO "=USER:PASSWORD.");
	mem_free(ca_pem);
	mem_free(user);
	return *ret ? CLI_OK : CLI_USAGE;
}

int registry_client_open(struct kc *k, struct registry **ret)
{
	*ret = NULL;
	if (client_config_get(kc_config(k), REGISTRY_URL))
		return open_by_url(kc_config(k), ret);
	return CLI_OK;
}

int registry_client_require(const struct cli *c, struct registry **ret, struct kc **ret_k)
{
	struct client_config config;

	*ret = NULL;
	*ret_k = NULL;
	destination_resolve(c, &config);
	if (client_config_get(&config, REGISTRY_URL)) {
		int status = open_by_url(&config, ret);

		client_config_release(&config);
		return status;
	}
	*ret_k = kc_open_with_config(c, &config);
	if (!*ret_k)
		return CLI_UNREACHABLE;
	int status = registry_client_open(*ret_k, ret);

	if (status != CLI_OK || *ret)
		return status;
	cli_error("the cluster runs no schema registry", NULL,
		  "Turn it on as docs/applications/schema-registry.md describes, or name another with --registry URL.");
	return CLI_FAILED;
}
