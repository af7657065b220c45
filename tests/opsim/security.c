/* security.c - a cluster is secured after the last backup of the state, and that backup is then restored. */
#include <string.h>

#include "control/listeners.h"
#include "control/operations/update.h"
#include "world.h"

static bool is_secured;

static bool has_iam_only(void)
{
	const json_t *spec = cluster_get_spec(w.cluster);

	return listeners_is_open(spec, LISTENER_IAM) && !listeners_accept_unauthenticated(spec);
}

void security_check_start(const struct machine *m)
{
	const char *listeners = json_string_value(json_object_get(m->process.settings,
								  "listener.security.protocol.map"));

	if (is_secured && m->is_broker && strstr(listeners, listener_types[LISTENER_TLS].name))
		violate("STAYS-CLOSED", "%s starts with the listeners %s", m->name, listeners);
}

/* The brokers' restarts may then end before the quorum has the settings. */
static void delay_record(void)
{
	w.record_refused_until_ms = w.now_ms + random_between(0, 3 * MINUTE);
}

static bool update_security(bool is_open)
{
	json_t *change = json_pack("{s:O, s:{s:{s:{s:b}}, s:{s:b}}}",
				   "currentVersion", cluster_json_current_version(w.cluster),
				   "clientAuthentication", "sasl", "iam", "enabled", true,
				   "unauthenticated", "enabled", is_open);

	return operator_call("PATCH", "/security", change, NULL) == 200;
}

/* False: the change was refused or rolled back, as for a cluster that has lost a partition. */
static bool secure_cluster(void (*settle)(void))
{
	if (random_percent(30))
		delay_record();
	if (!update_security(false))
		return false;
	settle();
	return has_iam_only() && !update_find_stale_node(w.cluster);
}

/* False: the cancellation came too late. */
static bool open_cluster_and_cancel(void (*settle)(void))
{
	if (!update_security(true))
		return false;
	world_run_until(w.now_ms + random_between(0, 2 * SECOND));
	delay_record();
	operator_call("PUT", "/cancel", json_object(), NULL);
	settle();
	return has_iam_only() && !update_find_stale_node(w.cluster);
}

/* A broker may be the only one that is down, lack its quorum, or be down with everything else. */
static void end_processes(void)
{
	uint64_t extent = random_between(0, 2);

	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
		bool is_hit = m == machine_find(true, 1) || extent == 2 || (extent == 1 && !m->is_broker);

		if (is_hit && m->process.state != PROCESS_NONE)
			process_end(m, false);
	}
	w.disturbed_ms = w.now_ms;
}

void security_run(void (*settle)(void))
{
	if (!model_store_back_up() || !secure_cluster(settle))
		return;
	if (random_percent(30) && !open_cluster_and_cancel(settle))
		return;
	w.record_refused_until_ms = 0;
	is_secured = true;
	count(C_SECURED);
	note("operator: restores the state from before the cluster was secured");
	control_crash(random_between(0, 20 * SECOND));
	check_note_restore();
	model_store_restore(false);
	end_processes();
	settle();
	if (!has_iam_only())
		violate("STAYS-CLOSED", "the secured cluster is described as open");
}
