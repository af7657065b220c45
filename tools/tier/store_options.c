/* store_options.c - see store_options.h. */
#include "store_options.h"

#include <string.h>

#include "broker/main_resolve.h"
#include "os/disk/file_os.h"

#define PREFIX "rsm.config."

static void print_warning(void *ctx, const char *message)
{
	(void)ctx;
	printable_line(stderr, "warning: %s", message);
}

static int collect_settings(const struct cli *c, struct properties *list, char *why)
{
	const char *file = cli_value(c, "config", NULL), *set;
	int err = file ? file_read_properties(list, file, why, CONF_ERR_BYTES) : OK;

	for (int i = 0; err == OK && (set = cli_values(c, "set", i)) != NULL; i++) {
		const char *equals = strchr(set, '=');

		if (!equals) {
			snprintf(why, CONF_ERR_BYTES, "--set must be NAME=VALUE");
			return E_BAD;
		}
		properties_set(list, set, (size_t)(equals - set), equals + 1);
	}
	return err == OK ? host_resolve_settings(list, print_warning, why) : err;
}

/* The broker's other settings are left to moldau-broker -n. */
static int read_settings(const struct cli *c, struct conf *conf, struct store_settings *ret, char *why)
{
	struct properties list = { 0 };
	int err = collect_settings(c, &list, why);

	for (uint32_t i = 0; err >= 0 && i < list.n; i++) {
		if (strncmp(list.v[i].name, PREFIX, strlen(PREFIX)) != 0 &&
		    strcmp(list.v[i].name, "backup.secrets.key") != 0 &&
		    strcmp(list.v[i].name, "backup.secrets.key.file") != 0)
			continue;
		err = conf_set(conf, str_of(list.v[i].name), str_of(list.v[i].value), why);
		if (err == CONF_IGNORED)
			print_warning(NULL, why);
	}
	properties_release(&list);
	if (err < 0 || conf_set(conf, STR("remote.log.storage.system.enable"), STR("true"), why) != OK)
		return E_BAD;
	if (conf_has_store(conf))
		return store_settings_read(conf, ret, why);
	snprintf(why, CONF_ERR_BYTES, "they specify no bucket or directory. %s", store_settings_missing(conf));
	return E_BAD;
}

struct conf *store_options_read(const struct cli *c, struct store_settings *ret)
{
	static struct conf *conf;	/* a request that hangs goes on using its strings */
	char why[CONF_ERR_BYTES];

	conf = conf_open();
	if (read_settings(c, conf, ret, why) == OK)
		return conf;
	if (cli_has(c, "config") || cli_has(c, "set"))
		cli_error("invalid object store settings", why, "See `man moldau-broker.conf`.");
	else
		cli_error("this command needs the object store settings",
			  "it accesses the bucket directly, and a profile does not contain them",
			  "Add --config FILE with a broker's configuration, such as /etc/moldau/broker.conf.");
	return NULL;
}
