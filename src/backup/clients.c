/* clients.c - the clients that are connected to the topic which a take-back will replace. See steps.h. */
#include <stdio.h>

#include "backup/steps.h"
#include "base/array.h"
#include "base/assert.h"
#include "base/minmax.h"
#include "wire/client_software.h"
#include "wire/health_gen.h"
#include "wire/kafka_error.h"

#define CLIENTS_MAX 200			/* the list is stored in the operation's node */
#define SOFTWARE_BYTES 80

/* The copy ends with a zero byte. */
static struct str keep_text(struct backup_restore *r, struct str text)
{
	int32_t len = max(text.len, 0);
	char *copy = arena_alloc(&r->source.arena, (size_t)len + 1);

	must(copy != NULL);		/* the list is much smaller than a point may be */
	(void)snprintf(copy, (size_t)len + 1, "%.*s", len, len > 0 ? text.p : "");
	return str_of(copy);
}

/* NULL: the list is full. */
static struct restore_report_client *find_or_add(struct backup_restore *r,
						 const struct describe_traffic_response_client *seen)
{
	char software[SOFTWARE_BYTES] = "";

	if (seen->software.len > 0)
		(void)snprintf(software, sizeof software, "%.*s %.*s", seen->software.len, seen->software.p,
			       seen->software_version.len, seen->software_version.p);
	for (struct restore_report_client *c = r->clients; c < r->clients + r->clients_n; c++)
		if (str_eq(c->client_id, seen->client_id) && str_eq(c->address, seen->address) &&
		    str_eq(c->principal, seen->principal) && str_is(c->software, software))
			return c;
	if (r->clients_n == CLIENTS_MAX)
		return NULL;
	r->clients[r->clients_n] = (struct restore_report_client){
		.client_id = keep_text(r, seen->client_id),
		.software = keep_text(r, str_of(software)),
		.address = keep_text(r, seen->address),
		.principal = keep_text(r, seen->principal),
	};
	return &r->clients[r->clients_n++];
}

static void add_client(struct backup_restore *r, const struct describe_traffic_response_client *seen)
{
	/*
	 * The id "moldau" is left out. The connection of the command that asks for the restore would otherwise make an
	 * earlier `moldau produce` look as if it still ran.
	 */
	if (seen->connections == 0 || str_is(seen->client_id, "moldau"))
		return;
	struct restore_report_client *client = find_or_add(r, seen);

	r->has_more_clients |= !client;
	for (int32_t i = 0; client && i < seen->topics_n; i++) {
		client->writes |= seen->topics[i].writes;
		client->reads |= !seen->topics[i].writes;
	}
}

static void ask_broker(struct backup_restore *r, int32_t broker)
{
	const struct backup_port *port = r->source.port;
	const struct describe_traffic_request request = { .topic = str_of(r->topic),
							  .max_clients = CLIENTS_MAX,
							  .with_uses = true };
	struct describe_traffic_response response;
	int err = port->call_broker(port->ctx, broker, KAFKA_DESCRIBE_TRAFFIC, 0, &request, &response);

	if (err != OK || response.error_code != KAFKA_NONE || response.clients_error_code != KAFKA_NONE) {
		r->has_more_clients = true;
		return;
	}
	if (response.omitted_clients > 0 || response.untracked_connections > 0 || response.silent_workers > 0)
		r->has_more_clients = true;
	for (int32_t i = 0; i < response.clients_n; i++)
		add_client(r, &response.clients[i]);
}

void restore_list_clients(struct backup_restore *r, const struct present_topic *present)
{
	r->clients = arena_array(&r->source.arena, CLIENTS_MAX, sizeof *r->clients);
	r->clients_n = 0;
	r->has_more_clients = false;
	must(r->clients != NULL);
	for (int32_t i = 0; i < present->brokers_n; i++)
		ask_broker(r, present->brokers[i]);
}

void restore_warn_of_clients(struct backup_restore *r)
{
	for (const struct restore_report_client *c = r->clients; c < array_end(r->clients, r->clients_n); c++)
		if (client_software_quirks(c->software.p) & QUIRK_KEEPS_OLD_TOPIC_ID)
			restore_add_difference(r, "clients_fail",
					       "Once the restored topic replaces the current one, franz-go (kgo) "
					       "clients get only errors for it until they are restarted.");
}
