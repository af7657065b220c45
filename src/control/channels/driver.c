/*
 * driver.c - see driver.h.
 *
 *   CREATING --its first progress is stored--> ACTIVE <--as its status says--> SUSPENDED
 *      |                                         |  ^                             |
 *      | a timeout, or wrong settings            v  | the new process reports     | resume
 *      v                                        UPDATING <------------------------'
 *    FAILED                  any state --> DELETING --> gone
 *
 * An operator's suspension goes through UPDATING too, until the process has ended.
 *
 * Only a channel that has never started fails for a timeout. Any other is restarted for as long as it exists.
 */
#include "control/channels/driver.h"

#include <stdio.h>
#include <string.h>

#include "base/minmax.h"
#include "base/strings.h"
#include "channel/settings.h"
#include "control/channels/configuration.h"
#include "control/channels/group.h"
#include "control/channels/status.h"
#include "control/channels/subject.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/security/credentials.h"
#include "control/store/store.h"
#include "control/tiered_storage.h"
#include "meta/restore_operations.h"
#include "os/log_os.h"
#include "wire/restore_mark.h"

#define PREPARE_INTERVAL_MS 2000	/* in which a new CA, broker address or registry is noticed */
#define STOP_TIMEOUT_MS 15000		/* the process has ten seconds for its last commit */
#define CHANGE_TIMEOUT_MS 600000
#define START_MS 5000			/* in which a new process may report problems that pass */
#define STABLE_MS 60000
#define BACKOFF_FIRST_MS 250
#define BACKOFF_MAX_MS 30000
#define REVOCATION_TIMEOUT_MS 20000	/* a quorum that is down gets the revocation when it is back */

static const struct channel_calls *calls_of(const struct managed_channel *channel)
{
	return channel->control->launcher->channel_calls;
}

/* ---- the process ---- */

static void note_failure(struct managed_channel *channel, const char *what)
{
	char detail[2 * CONTROL_WHY_BYTES];
	int doublings = min(channel->failures++, 10);

	snprintf(channel->exit, sizeof channel->exit, "%s", what);
	channel->retry_ms = control_now_ms() + (uint64_t)min(BACKOFF_FIRST_MS << doublings, BACKOFF_MAX_MS);
	snprintf(detail, sizeof detail, "channel=%.400s: its process %s", channel_get_arn(channel->record), what);
	log_os("control", LOG_OS_WARN, "a channel is restarted", detail, NULL);
}

static void observe_process(struct managed_channel *channel)
{
	struct channel_process before = channel->process, *process = &channel->process;

	calls_of(channel)->poll(channel->control->launcher, channel, process);
	if (strcmp(before.run, process->run) == 0)
		return;
	if (channel->was_frozen)
		note_failure(channel, "was frozen, and was killed");
	else if (before.run[0] && channel->stop_ms == 0)
		note_failure(channel, process->last.exit[0] ? process->last.exit : "has ended");
	channel->run_ms = control_now_ms();
	channel->stop_ms = 0;
	channel->was_frozen = false;
	channel_status_reset(channel);
}

static int prepare_launcher(struct managed_channel *channel)
{
	const struct cluster *cluster = channels_find_cluster(channel);
	json_t *configuration = NULL;
	char *why = channel->obstacle;

	if (!store_is_durable(channel->control->store, channel->revision)) {
		snprintf(why, CONTROL_WHY_BYTES, "waiting for the state store");
		return E_AGAIN;
	}
	/* The brokers would count its first logins as failed ones. */
	if (cluster && channels_is_in_state(channel, "CREATING") && !channel->is_prepared &&
	    !credentials_are_current(cluster)) {
		snprintf(why, CONTROL_WHY_BYTES, "waiting for the cluster's quorum to store the channel's key");
		return E_AGAIN;
	}
	int err = channel_subject_resolve(channel, why);

	if (err == OK)
		err = channel_configuration_build(channel, &configuration, why);
	if (err == OK)
		err = calls_of(channel)->prepare(channel->control->launcher, channel, configuration, why);
	json_decref(configuration);
	return err;
}

static void refresh_settings(struct managed_channel *channel)
{
	if (control_now_ms() < channel->prepare_ms)
		return;
	int err = prepare_launcher(channel);

	channel->needs_operator = err != OK && err != E_AGAIN;
	if (err != E_AGAIN)
		channel->prepare_ms = control_now_ms() + PREPARE_INTERVAL_MS;
	if (err != OK)
		return;
	channel->is_prepared = true;
	channel->obstacle[0] = 0;
}

/* If the platform gets responses, the fault is in the network from here, and a new process would not help. */
static bool is_frozen(const struct managed_channel *channel)
{
	if (!channel_status_is_stale(channel))
		return false;
	return channel->has_responded || !channel->process.is_vouched_for;
}

static void tend_running_process(struct managed_channel *channel)
{
	uint64_t now = control_now_ms();

	channel_status_update(channel);
	if (now - channel->run_ms >= STABLE_MS && channel->stale_polls == 0)
		channel->failures = 0;
	/* Without settings, a process that is stopped could not be started again. */
	if (channel->stop_ms == 0 && channel->is_prepared) {
		channel->was_frozen = is_frozen(channel);
		if (channel->was_frozen || channel->process.is_outdated)
			channel->stop_ms = now;
	}
	if (channel->stop_ms != 0)
		calls_of(channel)->stop(channel->control->launcher, channel,
					channel->was_frozen || now - channel->stop_ms >= STOP_TIMEOUT_MS);
}

static void start_process(struct managed_channel *channel)
{
	char why[CONTROL_WHY_BYTES], what[CONTROL_WHY_BYTES];

	if (!channel->is_prepared || control_now_ms() < channel->retry_ms)
		return;
	int err = calls_of(channel)->start(channel->control->launcher, channel, why);

	if (err == OK) {
		observe_process(channel);
	} else if (err == E_AGAIN && channel->process.last.failed) {
		snprintf(channel->exit, sizeof channel->exit, "%s; %.180s", channel->process.last.exit, why);
	} else if (err == E_AGAIN) {
		snprintf(channel->exit, sizeof channel->exit, "does not run: %.480s", why);
	} else {
		snprintf(what, sizeof what, "cannot be started: %.480s", why);
		note_failure(channel, what);
	}
}

/* Without a login for the group of a sink in its table, a channel would be suspended for another topic's sink too. */
static void pass_on_sink(struct managed_channel *channel)
{
	json_t *sink = record_get(channel->status, "unreadable_sink");

	if (!str_has_prefix(str_of(record_text(sink, "group")), STR(CONNECT_GROUP_PREFIX)))
		return;
	if (!channels_find_cluster(channel) || json_equal(sink, channel_get_sink(channel->record)))
		return;
	channel_put_sink(channel->record, json_incref(sink));
	channels_note_change(channel);
}

/* ---- the state ---- */

static void end_overdue_change(struct managed_channel *channel)
{
	uint64_t timeout_ms = (uint64_t)CHANGE_TIMEOUT_MS * channel->control->launcher->timeout_factor;
	struct channel_problem problem;

	if (control_now_ms() - channel->state_ms < timeout_ms)
		return;
	if (channels_is_in_state(channel, "UPDATING"))
		channels_set_state(channel, "ACTIVE");
	if (!channels_is_in_state(channel, "CREATING"))
		return;
	if (channels_find_problem(channel, &problem))
		channels_fail(channel, problem.code, problem.message);
	else
		channels_fail(channel, "TIMEOUT", "its process has not stored its first progress");
}

/* A catalog chooses the location of a table, so the request could not be checked for this. */
static bool writes_to_tiered_storage(const struct managed_channel *channel)
{
	static const char *const places[] = { "destination", "data_location", "metadata_location" };

	for (size_t i = 0; i < sizeof places / sizeof *places; i++)
		if (tiered_storage_overlaps(channel->control->tiered_storage, record_text(channel->status, places[i])))
			return true;
	return false;
}

static void follow_status(struct managed_channel *channel)
{
	const char *state = record_text(channel->status, "state");
	bool is_current = channel->is_prepared && !channel->process.is_outdated && channel->stop_ms == 0;

	if (channels_is_in_state(channel, "CREATING") && channel->process.has_refused_settings) {
		channels_fail(channel, "INVALID_SETTINGS", channel->process.last.exit);
		return;
	}
	if (writes_to_tiered_storage(channel)) {
		channels_fail(channel, "DESTINATION_FORBIDDEN",
			      "its table is in the location that tiered storage and backups use");
		return;
	}
	if (is_current && (strcmp(state, "ACTIVE") == 0 || strcmp(state, "SUSPENDED") == 0))
		channels_set_state(channel, state);
	/* It has the new settings, and what it waits for is a problem like any other. */
	bool has_had_time = is_current && control_now_ms() - channel->run_ms >= START_MS;

	if (has_had_time && channels_is_in_state(channel, "UPDATING") &&
	    json_array_size(record_get(channel->status, "problems")) > 0)
		channels_set_state(channel, "ACTIVE");
	end_overdue_change(channel);
}

/* ---- the end ---- */

static bool is_revoked(const struct managed_channel *channel)
{
	const struct cluster *cluster = channels_find_cluster(channel);

	if (!cluster || !cluster->credentials || cluster_is_in_state(cluster, "DELETING"))
		return true;
	return credentials_are_current(cluster) || control_now_ms() - channel->state_ms >= REVOCATION_TIMEOUT_MS;
}

/* True once it is gone. It gets the time for its last commit. */
static bool remove_process(struct managed_channel *channel)
{
	bool is_late = control_now_ms() - channel->state_ms >= STOP_TIMEOUT_MS;

	channel_status_reset(channel);
	channel->process = (struct channel_process){ .run = "" };
	if (!channel->is_destroyed &&
	    calls_of(channel)->destroy(channel->control->launcher, channel, is_late, channel->obstacle) != OK)
		return false;
	channel->is_destroyed = true;
	channel->obstacle[0] = 0;
	return true;
}

static void wind_up(struct managed_channel *channel)
{
	if (!remove_process(channel))
		return;
	/* The revocation comes first, so that no process that has survived commits to the group again. */
	if (!channels_is_in_state(channel, "DELETING") || !is_revoked(channel) || !channel_group_delete(channel))
		return;
	log_os("control", LOG_OS_INFO, "a channel is deleted", channel_get_arn(channel->record), NULL);
	channel_group_forget(channel);
	channel_subject_forget(channel);
	channels_forget(channel);
}

/* An earlier release may have deleted the cluster without knowing its channels. */
static bool has_lost_its_cluster(const struct managed_channel *channel)
{
	const struct cluster *cluster = channels_find_cluster(channel);

	if (cluster)
		return cluster_is_in_state(cluster, "DELETING");
	return !channels_is_dev_cluster(channel->control, channel_get_cluster_arn(channel->record));
}

static void drive_channel(struct managed_channel *channel)
{
	if (has_lost_its_cluster(channel))
		channels_set_state(channel, "DELETING");
	if (channels_has_ended(channel)) {
		wind_up(channel);
		return;
	}
	if (channels_is_suspended_by_operator(channel)) {
		if (remove_process(channel))
			channels_set_state(channel, "SUSPENDED");
		return;
	}
	if (channel->is_destroyed) {	/* it has just been resumed */
		channel->is_destroyed = false;
		channel->run_ms = control_now_ms();
	}
	refresh_settings(channel);
	observe_process(channel);
	if (channel->process.run[0])
		tend_running_process(channel);
	pass_on_sink(channel);
	follow_status(channel);
	if (!channel->process.run[0] && !channels_has_ended(channel))
		start_process(channel);
}

void channel_driver_update(struct control *control)
{
	for (struct managed_channel *channel = control->channels.all, *next; channel; channel = next) {
		next = channel->next;
		drive_channel(channel);
	}
}

void channel_driver_start(struct control *control)
{
	const char *id;
	json_t *record;

	json_object_foreach(store_records(control->store, STORE_CHANNELS), id, record)
		channels_add(control, record);
}
