/* cut_off.c - see cut_off.h. */
#include "control/operations/cut_off.h"

#include <stdlib.h>

#include "control/monitor.h"
#include "control/operations/plan.h"
#include "control/operations/readiness.h"
#include "control/store/records.h"

#define LASTING_MS 60000
/* If the fault outlives the restart, the broker may get its leaderships back and have to give way once more. */
#define RESTART_INTERVAL_MS (24 * INT64_C(3600000))

bool cut_off_has_lasted(const struct node *node)
{
	return node->serving && node->cut_off_since_ms > 0 && control_now_ms() - node->cut_off_since_ms >= LASTING_MS;
}

bool cut_off_may_restart(const struct node *node)
{
	const struct meta *meta = monitor_metadata(node->cluster);
	int64_t restarted_ms = node_get_cut_off_restarted_ms(node);

	if (!meta || !cut_off_has_lasted(node) || node->volume_terminating ||
	    control_is_within(node->cluster->control, restarted_ms, RESTART_INTERVAL_MS))
		return false;
	if (readiness_find_in_doubt(node->cluster, meta).node)
		return false;
	return plan_summarize_replicas(meta, node->id).needed == 0;
}

void cut_off_note_restart(struct node *node)
{
	node_put_cut_off_restarted_ms(node, json_integer(control_steady_ms(node->cluster->control)));
	cluster_save(node->cluster);
}
