/* reconciler.c - see reconciler.h. */
#include "control/operations/reconciler.h"

#include "control/backups/command.h"
#include "control/backups/kept.h"
#include "control/balancing/balancer.h"
#include "control/balancing/history.h"
#include "control/channels/channels.h"
#include "control/channels/driver.h"
#include "control/published.h"
#include "control/security/certificates.h"
#include "control/security/deleted_secrets.h"
#include "control/configuration_layer.h"
#include "control/feature_level.h"
#include "control/health.h"
#include "control/store/election.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/operations/catch_up.h"
#include "control/operations/growth.h"
#include "control/operations/heal.h"
#include "control/operations/machines/lost_machine.h"
#include "control/operations/machines/separation.h"
#include "control/operations/operation.h"
#include "control/operations/readiness.h"
#include "control/operations/revision.h"
#include "control/operations/status.h"
#include "control/operations/update.h"
#include "control/operations/volumes.h"
#include "control/refusal.h"
#include "control/replicators/driver.h"
#include "control/store/records.h"
#include "control/store/store.h"

#define BUSY_INTERVAL_US 20000		/* between passes while an operation runs */
#define IDLE_INTERVAL_US 200000
#define MAINTAIN_INTERVAL_MS 1000

static void maintain_cluster(struct cluster *cluster)
{
	struct launcher *launcher = cluster->control->launcher;

	if (!launcher->calls->maintain || !cluster->monitor ||
	    control_now_ms() - cluster->maintained_ms < MAINTAIN_INTERVAL_MS ||
	    !(cluster_is_in_state(cluster, "CREATING") || cluster_is_in_state(cluster, "ACTIVE")))
		return;
	cluster->maintained_ms = control_now_ms();
	launcher->calls->maintain(launcher, cluster);
	refusal_update(cluster);
}

static void update_configuration_layer(struct cluster *cluster)
{
	const struct operation *update = update_find_running(cluster);

	if (cluster->monitor && (cluster_is_in_state(cluster, "CREATING") || cluster_is_in_state(cluster, "ACTIVE")))
		configuration_layer_update(cluster, update ? update->record : NULL);
}

/* A volume grows beside the moves that relieve it. */
static void balance_load(struct cluster *cluster)
{
	const struct operation *active = operation_find_active(cluster), *update = update_find_running(cluster);
	bool only_grows = update && update->type == &operation_update_broker_storage &&
			  json_array_size(operation_get_restarts(update)) == 0;
	const struct meta *meta = monitor_metadata(cluster);
	struct unready_node in_doubt = { 0 };

	if (meta)
		in_doubt = readiness_find_in_doubt(cluster, meta);
	balancer_update(cluster, (struct balancer_hold){ .operation = active ? active->type->name : NULL,
							 .needs_replicas = update && !only_grows,
							 .broker = in_doubt.node,
							 .broker_state = in_doubt.what });
}

static void reconcile_cluster(struct cluster *cluster)
{
	if (cluster->monitor)
		monitor_update(cluster);
	catch_up_record(cluster);
	lost_machine_update(cluster);
	backups_observe(cluster);
	update_configuration_layer(cluster);
	for (struct operation *op = cluster->operations; op; op = op->next)
		operation_advance(op);
	if (!cluster->deleted) {
		certificates_renew(cluster);
		separation_update(cluster);
		heal_faulty_nodes(cluster);
		update_restore_stale_nodes(cluster);
		revision_update(cluster);
		if (cluster->monitor) {
			growth_update(cluster);
			volumes_update(cluster);
		}
		if (!operation_find_active(cluster))
			feature_level_finalize(cluster);
		status_update(cluster);
		if (cluster->monitor)
			health_update(cluster, operation_find_active(cluster) != NULL);
		if (cluster->monitor)
			channels_report_problems(cluster);
		if (cluster->monitor)
			balance_load(cluster);
		maintain_cluster(cluster);
		return;
	}
	struct control *control = cluster->control;

	monitor_close(cluster);
	operation_forget_all(cluster);
	cluster_forget(cluster);
	history_sweep(control);
}

static void run_pass(struct loop_timer *timer)
{
	struct control *control = timer->user;
	bool busy = false;

	/* Another control plane may lead by now, and two would start and stop the same nodes (ELECT-2). */
	if (control->election && !election_is_leader(control->election))
		return;
	for (const struct cluster *cluster = control->clusters; cluster; cluster = cluster->next)
		busy |= operation_find_active(cluster) != NULL;
	/* First, so that an operation that begins in this pass can ask for the next one at once. */
	control->loop->calls->timer_set(control->loop, timer, busy ? BUSY_INTERVAL_US : IDLE_INTERVAL_US);
	replicators_update(control);	/* first: it ends its calls to clusters that are about to be freed */
	channel_driver_update(control);
	for (struct cluster *cluster = control->clusters, *next; cluster; cluster = next) {
		next = cluster->next;
		reconcile_cluster(cluster);
	}
	if (control->launcher->calls->maintain_store)
		control->launcher->calls->maintain_store(control->launcher, control);
	kept_update(control);
	deleted_secrets_expire(control, control_steady_ms(control));
	commands_collect(control);
}

static void resume_if_stopped(struct cluster *cluster)
{
	if (!cluster_is_in_state(cluster, "ACTIVE"))
		return;
	for (const struct node *node = cluster->nodes; node; node = node->next)
		if (node->process.running)
			return;
	for (struct operation *op = cluster->operations; op; op = op->next)
		if (op->running && op->type->urgent)
			operation_abort(op, "the entire cluster was stopped");
	operation_begin(cluster, &operation_resume, NULL);
}

int reconciler_start(struct control *control)
{
	const char *id;
	json_t *record;

	control->reconcile_timer = (struct loop_timer){ .fire = run_pass, .user = control };
	json_object_foreach(store_records(control->store, STORE_CLUSTERS), id, record)
		cluster_load(control, record);
	json_object_foreach(store_records(control->store, STORE_OPERATIONS), id, record) {
		struct cluster *cluster = cluster_find(control, cluster_record_get_id,
						       operation_record_get_cluster_id(record));

		if (cluster && operation_load(cluster, record) != OK)
			return E_VERSION;
	}
	for (struct cluster *cluster = control->clusters; cluster; cluster = cluster->next) {
		if (cluster_is_allocated(cluster) && control->launcher->calls->open_cluster)
			control->launcher->calls->open_cluster(control->launcher, cluster);
		if (cluster_is_allocated(cluster))
			monitor_open(cluster);
		published_follow_host(cluster);
		resume_if_stopped(cluster);
	}
	channel_driver_start(control);
	history_sweep(control);		/* an earlier release may have deleted a cluster */
	reconciler_wake(control);
	return OK;
}

void reconciler_wake(struct control *control)
{
	control->loop->calls->timer_set(control->loop, &control->reconcile_timer, 0);
}
