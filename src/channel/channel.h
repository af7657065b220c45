/* channel.h - one channel over its ports; docs/internals/channels.md has the rules. No system calls. */
#ifndef CHANNEL_CHANNEL_H
#define CHANNEL_CHANNEL_H

#include "channel/settings.h"
#include "channel/source.h"
#include "io/clock.h"

struct channel_host {			/* the process around the channel */
	/* May return early if is_stopping(). */
	void (*sleep_ms)(struct channel_host *host, uint32_t ms);
	bool (*is_stopping)(struct channel_host *host);
	void (*random)(struct channel_host *host, void *ret, size_t bytes);
	/* hint is NULL unless it is a warning. */
	void (*log)(struct channel_host *host, const char *message, const char *detail, const char *hint);
	/* Takes over the status of man/moldau-channel.8, without pid and updated_ms. */
	void (*report)(struct channel_host *host, json_t *status);
};

struct channel_ports {
	struct channel_host *host;
	struct clock *clock;
	struct source *source;
	struct buckets *buckets;
	struct catalog *catalog;	/* only for Iceberg */
	struct decoder *decoder;	/* only with CONVERTER_SCHEMA */
	struct decoder *key_decoder;	/* NULL: keys are not decoded */
	/* The topic with the login for other writers' groups, and the control topic of Iceberg's sink. */
	struct source *other_groups, *control_topic;
	struct source *sink_group;	/* the topic with a login for the status's unreadable_sink; may be NULL */
};

/* Runs until is_stopping(), and then tries once to commit what it has read. */
void channel_run(const struct channel_settings *settings, const struct channel_ports *ports);

#endif
