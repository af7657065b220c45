/* lockout.c - see lockout.h. */
#include "lockout.h"

#include <string.h>

#include "base/conf.h"
#include "base/strings.h"
#include "tools/hosts/host_settings.h"

struct listener {
	const char *name, *protocol;	/* in lower case */
	const char *port, *advertised_port;
	const char *mechanisms;		/* NULL: it has no SASL, or the default ones */
};

struct listeners {
	struct listener v[CONF_LISTENERS_MAX];
	int n;
};

static const char *to_lower_case(struct str text)
{
	text = conf_trim(text);
	char *lower = hosts_alloc(text.len > 0 ? (size_t)text.len + 1 : 1);

	for (int32_t i = 0; i < text.len; i++)
		lower[i] = ascii_lower(text.p[i]);
	return lower;
}

static const char *find_protocol(const struct properties *settings, const char *name)
{
	const char *map = hosts_setting(settings, "listener.security.protocol.map");
	struct str entry;

	for (int32_t at = 0; map && conf_list_next(str_of(map), &at, &entry);)
		if (str_is_nocase(conf_trim(str_next_field(&entry, ':')), name))
			return to_lower_case(entry);
	return name;
}

static struct listener read_listener(const struct properties *settings, const char *name)
{
	struct listener listener = {
		.name = name,
		.protocol = find_protocol(settings, name),
		.port = host_settings_find_endpoint(hosts_setting(settings, "listeners"), name, "").port,
		.advertised_port = host_settings_find_endpoint(host_settings_advertised(settings), name, "").port,
	};

	if (!listener.advertised_port)
		listener.advertised_port = listener.port;
	if (!strstr(listener.protocol, "sasl"))
		return listener;
	listener.mechanisms = hosts_setting(settings, hosts_format("listener.name.%s.sasl.enabled.mechanisms", name));
	if (!listener.mechanisms)
		listener.mechanisms = hosts_setting(settings, "sasl.enabled.mechanisms");
	return listener;
}

static struct listeners read_client_listeners(const struct properties *settings)
{
	const char *list = hosts_setting(settings, "listeners");
	struct str for_brokers = str_of(hosts_setting(settings, "inter.broker.listener.name")), element;
	struct listeners listeners = { .n = 0 };

	for (int32_t at = 0; list && listeners.n < CONF_LISTENERS_MAX && conf_list_next(str_of(list), &at, &element);) {
		struct listener listener = read_listener(settings, to_lower_case(str_next_field(&element, ':')));

		if (listener.port && !str_is_nocase(for_brokers, listener.name))
			listeners.v[listeners.n++] = listener;
	}
	return listeners;
}

static bool share_mechanism(const char *present, const char *wanted)
{
	struct str old, new;

	if (!present || !wanted)
		return !present;
	for (int32_t i = 0; conf_list_next(str_of(present), &i, &old);)
		for (int32_t k = 0; conf_list_next(str_of(wanted), &k, &new);)
			if (str_is_nocase(new, to_lower_case(old)))
				return true;
	return false;
}

static bool takes_clients_of(const struct listener *wanted, const struct listener *present)
{
	if (strcmp(wanted->port, present->port) != 0 || strcmp(wanted->protocol, present->protocol) != 0)
		return false;
	/* Advertising the port that is bound is the repair of a mistyped one. */
	if (strcmp(wanted->advertised_port, present->advertised_port) != 0 &&
	    strcmp(wanted->advertised_port, wanted->port) != 0)
		return false;
	return share_mechanism(present->mechanisms, wanted->mechanisms);
}

static const char *describe(const struct listener *listener)
{
	return hosts_format("They use port %s with %s, which the new settings do not offer.", listener->advertised_port,
			    listener->mechanisms ? hosts_format("%s and %s", listener->protocol, listener->mechanisms) :
						   listener->protocol);
}

static const char *find_lost_listener(const struct properties *present, const struct properties *wanted)
{
	struct listeners old = read_client_listeners(present), new = read_client_listeners(wanted);
	bool is_any_kept = false;

	for (int i = 0; i < old.n; i++) {
		bool is_kept = false, is_removed = true;

		for (int k = 0; k < new.n; k++) {
			is_kept |= takes_clients_of(&new.v[k], &old.v[i]);
			is_removed &= strcmp(new.v[k].name, old.v[i].name) != 0;
		}
		if (!is_kept && !is_removed)
			return describe(&old.v[i]);
		is_any_kept |= is_kept;
	}
	if (old.n > 0 && !is_any_kept)
		return describe(&old.v[0]);
	return NULL;
}

const char *lockout_find(const struct properties *present, const char *file)
{
	struct properties wanted = hosts_read_settings(file);

	return find_lost_listener(present, &wanted);
}

void lockout_refuse(const struct cli *c, const char *lost)
{
	if (lost && !cli_has(c, "allow-lockout"))
		hosts_fail(CLI_FAILED, "these settings would lock the clients out, so nothing was changed", lost,
			   "Offer the new port or mechanism in addition to the old one. To continue anyway, "
			   "add --allow-lockout.");
}
