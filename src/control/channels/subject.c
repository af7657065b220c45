/* subject.c - see subject.h. */
#include "control/channels/subject.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/schemas/own_registry.h"
#include "control/schemas/registries.h"
#include "os/work_os.h"

#define RETRY_MS 2000

struct subject_lookup {
	struct work work;		/* first member */
	struct managed_channel *channel;	/* NULL: it was deleted meanwhile */
	bool is_running;
	uint64_t retry_ms;
	char error[CONTROL_WHY_BYTES];	/* of the last attempt, or "" */

	/* The other thread's, while it is running. */
	struct registry *registry;
	char subject[256 + sizeof "-value"];
	bool is_known, exists;
	char why[SCHEMA_WHY_BYTES];
};

static void ask_registry(struct work *work)
{
	struct subject_lookup *lookup = (struct subject_lookup *)work;
	json_t *schema = registry_get_version(lookup->registry, lookup->subject, 0, lookup->why);

	lookup->exists = schema != NULL;
	lookup->is_known = schema || registry_has_denied_existence(lookup->registry);
	json_decref(schema);
}

static void note_result(struct managed_channel *channel, bool exists)
{
	channel_put_found_subject(channel->record, json_boolean(exists));
	channels_note_change(channel);
}

static void note_failure(struct subject_lookup *lookup)
{
	snprintf(lookup->error, sizeof lookup->error,
		 "cannot find out whether the registry has the subject %.200s: %.250s",
		 lookup->subject, lookup->why);
	lookup->retry_ms = control_now_ms() + RETRY_MS;
}

static void on_asked(struct work *work)
{
	struct subject_lookup *lookup = (struct subject_lookup *)work;

	registry_free(lookup->registry);
	lookup->is_running = false;
	if (!lookup->channel)
		mem_free(lookup);
	else if (lookup->is_known)
		note_result(lookup->channel, lookup->exists);
	else
		note_failure(lookup);
}

static void begin_attempt(struct subject_lookup *lookup, json_t *registry)
{
	struct control_channels *shared = &lookup->channel->control->channels;

	if (own_registry_is_record(registry))
		lookup->registry = own_registry_open(lookup->channel->control, registry, NULL, NULL);
	else
		lookup->registry = registries_open(registry, lookup->why);
	if (!lookup->registry) {
		note_failure(lookup);
		return;
	}
	if (!shared->work)
		shared->work = work_os_new(shared->loop);
	lookup->work = (struct work){ .run = ask_registry, .done = on_asked };
	lookup->is_running = true;
	shared->work->submit(shared->work, &lookup->work);
}

int channel_subject_resolve(struct managed_channel *channel, char *why)
{
	const json_t *record = channel->record;

	if (strcmp(channel_request_get_columns(channel_get_request(record)), "AUTO") != 0 ||
	    channel_get_found_subject(record))
		return OK;
	json_t *registry = channels_find_registry(channel->control, channel_get_cluster_arn(record));

	snprintf(why, CONTROL_WHY_BYTES, "the schema registry has not responded yet");
	if (!registry) {
		channel_subject_forget(channel);
		note_result(channel, false);
		return E_AGAIN;
	}
	if (!channel->lookup) {
		channel->lookup = mem_alloc(sizeof *channel->lookup);
		channel->lookup->channel = channel;
		snprintf(channel->lookup->subject, sizeof channel->lookup->subject, "%s-value",
			 channel_get_topic(record));
	}
	if (!channel->lookup->is_running && control_now_ms() >= channel->lookup->retry_ms)
		begin_attempt(channel->lookup, registry);
	if (!channel->lookup->error[0])
		return E_AGAIN;
	snprintf(why, CONTROL_WHY_BYTES, "%s", channel->lookup->error);
	return E_IO;
}

void channel_subject_forget(struct managed_channel *channel)
{
	if (channel->lookup && channel->lookup->is_running)
		channel->lookup->channel = NULL;
	else
		mem_free(channel->lookup);
	channel->lookup = NULL;
}
