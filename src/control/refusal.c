/* refusal.c - see refusal.h. */
#include "control/refusal.h"

#include <stdio.h>

#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/notices.h"
#include "os/log_os.h"

void refusal_update(struct cluster *cluster)
{
	struct launcher *launcher = cluster->control->launcher;
	const struct meta *meta = monitor_metadata(cluster);
	char detail[CONTROL_WHY_BYTES];

	if (!launcher->calls->find_refusal)
		return;
	const char *refusal = launcher->calls->find_refusal(launcher, cluster);
	bool is_new = refusal && !cluster->refusal[0];

	notices_copy_printable(cluster->refusal, sizeof cluster->refusal, refusal ? refusal : "");
	if (is_new) {
		snprintf(detail, sizeof detail, "cluster=%s: %s", cluster->name, cluster->refusal);
		log_os("control", LOG_OS_WARN, "Kubernetes refuses an object of a cluster", detail, NULL);
	}
	if (meta && cluster_is_in_state(cluster, "ACTIVE"))
		notices_set(cluster, meta, META_LAUNCHER, META_LAUNCHER_REFUSAL,
			    cluster->refusal[0] ? cluster->refusal : NULL);
}
