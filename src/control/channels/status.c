/* status.c - see status.h. */
#include "control/channels/status.h"

#include <string.h>

#include "base/mem.h"
#include "os/http/http_client_os.h"

#define INTERVAL_MS 1000
#define FIRST_INTERVAL_MS 100		/* while somebody waits for a new process */
#define FIRST_PERIOD_MS 5000
#define TIMEOUT_S 2
#define BODY_BYTES_MAX (256u << 10)
#define STALE_MS 15000
#define STALE_POLLS 5			/* so that a pause of this process does not count against the channel */

struct status_poll {
	struct managed_channel *channel;	/* NULL: nobody waits for it any more */
};

/* Another program may have the port of a process that has just ended. */
static json_t *parse_status(const struct managed_channel *channel, const struct http_client_result *result)
{
	json_t *status = result->status == 200 ? json_loadb(result->body, result->body_len, 0, NULL) : NULL;

	if (strcmp(record_text(status, "id"), channel->id) == 0)
		return status;
	json_decref(status);
	return NULL;
}

static void take_response(struct managed_channel *channel, const struct http_client_result *result)
{
	json_t *status = parse_status(channel, result);
	uint64_t now = control_now_ms();
	bool is_new = now - channel->run_ms < FIRST_PERIOD_MS;
	bool is_starting = !status || strcmp(record_text(status, "state"), "STARTING") == 0;

	channel->poll = NULL;
	channel->poll_ms = now + (is_new && is_starting ? FIRST_INTERVAL_MS : INTERVAL_MS);
	channel->has_responded = status != NULL;
	channel->stale_polls++;
	if (!status)
		return;
	if (record_int(status, "updated_ms") != record_int(channel->status, "updated_ms")) {
		channel->advanced_ms = now;
		channel->stale_polls = 0;
	}
	json_decref(channel->status);
	channel->status = status;
}

static void on_done(void *ctx, const struct http_client_result *result)
{
	struct status_poll *poll = ctx;

	if (poll->channel)
		take_response(poll->channel, result);
	mem_free(poll);
}

void channel_status_update(struct managed_channel *channel)
{
	struct control_channels *shared = &channel->control->channels;

	if (channel->poll || control_now_ms() < channel->poll_ms)
		return;
	if (!channel->process.listener[0]) {
		take_response(channel, &(struct http_client_result){ .status = E_CLOSED });
		return;
	}
	if (!shared->http)
		shared->http = http_client_pool_new(shared->loop);
	json_t *url = json_sprintf("http://%s", channel->process.listener);

	channel->poll = mem_alloc(sizeof *channel->poll);
	channel->poll->channel = channel;
	http_client_start(shared->http, &(struct http_client_options){
		.base_url = json_string_value(url),
		.request = &(struct http_request){ .method = "GET", .target = "/status" },
		.keeps_connection = true,
		.timeout_s = TIMEOUT_S,
		.body_bytes_max = BODY_BYTES_MAX,
		.on_done = on_done,
		.ctx = channel->poll,
	});
	json_decref(url);
}

void channel_status_reset(struct managed_channel *channel)
{
	if (channel->poll)
		channel->poll->channel = NULL;
	json_decref(channel->status);
	channel->status = NULL;
	channel->poll = NULL;
	channel->poll_ms = 0;
	channel->advanced_ms = control_now_ms();
	channel->stale_polls = 0;
	channel->has_responded = false;
}

bool channel_status_is_stale(const struct managed_channel *channel)
{
	return channel->stale_polls >= STALE_POLLS && control_now_ms() - channel->advanced_ms >= STALE_MS;
}
