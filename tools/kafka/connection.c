/* connection.c - see connection.h. */
#include "connection.h"

#include "base/assert.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"

#define REQUEST_TIMEOUT_MIN_MS 1000

void connection_read(const struct cli *c, struct client_config *ret)
{
	*ret = (struct client_config){ 0 };
	arguments_read_properties(c, "command-config", "command-property", &ret->properties);
}

struct str connection_take(struct client_config *config, const char *name)
{
	const char *value = client_config_get(config, name);

	must(config->taken_n < sizeof config->taken / sizeof *config->taken);
	config->taken[config->taken_n++] = name;
	return value ? conf_trim(str_of(value)) : STR_NULL;
}

int64_t connection_take_ms(const struct cli *c, struct client_config *config, const char *name, int64_t fallback)
{
	struct str text = connection_take(config, name);
	int64_t ms;

	if (text.len < 0)
		return fallback;
	if (!conf_parse_int(text, &ms) || ms < 0)
		arguments_refuse(c, "%s must be a number of milliseconds, not \"%.*s\"", name, text.len, text.p);
	return ms;
}

/* Kafka's clients ignore the name of a listener before an address, as in PLAINTEXT://kafka:9092. */
static void set_bootstrap(const struct cli *c, struct client_config *config)
{
	const char *given = cli_value(c, "bootstrap-server", "");
	struct str invalid;
	struct buf list;

	buf_init(&list, strlen(given) + 1);
	for (struct str rest = str_of(given); rest.len >= 0;) {
		struct str address = conf_trim(str_next_field(&rest, ','));
		const char *scheme_end = address.len > 0 ? memmem(address.p, (size_t)address.len, "://", 3) : NULL;

		if (scheme_end)
			address = (struct str){ scheme_end + 3, (int32_t)(address.p + address.len - scheme_end - 3) };
		if (list.len > 0 && address.len > 0)
			buf_put_str(&list, STR(","));
		buf_put_str(&list, address);
	}
	if (list.len == 0 || !kafka_bootstrap_check(str_of_bytes(bytes_of_buf(&list)), &invalid))
		arguments_refuse(c, "--bootstrap-server must be a list of HOST:PORT, not \"%s\"", given);
	char *servers = mem_strdup((const char *)list.p, list.len);

	properties_set(&config->properties, "bootstrap.servers", strlen("bootstrap.servers"), servers);
	mem_free(servers);
	buf_release(&list);
}

struct kc *connection_open(const struct cli *c, struct client_config *config, const char *client_id, int64_t wait_ms)
{
	int64_t timeout_ms = connection_take_ms(c, config, "default.api.timeout.ms", CONNECTION_TIMEOUT_MS);

	set_bootstrap(c, config);
	client_config_apply(config);
	if (!config->client_id)
		config->client_id = client_id;
	return kc_open_waiting(config, (int)clamp(timeout_ms, REQUEST_TIMEOUT_MIN_MS, INT32_MAX / 2), wait_ms);
}

int connection_run(const struct cli *c, int (*run)(struct kc *k, const struct cli *c))
{
	struct client_config config;

	connection_read(c, &config);
	(void)connection_take(&config, "request.timeout.ms");	/* Kafka retries until default.api.timeout.ms */
	int64_t wait_ms = connection_take_ms(c, &config, "default.api.timeout.ms", CONNECTION_TIMEOUT_MS);
	struct kc *k = connection_open(c, &config, "adminclient-1", wait_ms);

	if (!k)
		return CLI_UNREACHABLE;
	int status = run(k, c);

	kc_close(k);
	return status;
}
