/* refusal.c - see refusal.h. */
#include "control/refusal.h"

#include <stdio.h>
#include <string.h>

#include "base/strings.h"
#include "client/quorum.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "os/log_os.h"

static void ignore_result(void *ctx, int err, int64_t zxid, const struct q_op_result *results, uint32_t n)
{
	(void)ctx, (void)err, (void)zxid, (void)results, (void)n;
}

static void tell_brokers(struct cluster *cluster, const struct meta *meta)
{
	const struct meta_conf *old = meta_conf(meta, "brokers", STR(META_LAUNCHER));
	const char *told = meta_conf_get(meta, "brokers", STR(META_LAUNCHER), META_LAUNCHER_REFUSAL);
	struct buf value;

	if (strcmp(told ? told : "", cluster->refusal) == 0)
		return;
	buf_init(&value, 2 * sizeof cluster->refusal);
	meta_put_conf(&value, (const struct str[]){ STR(META_LAUNCHER_REFUSAL), str_of(cluster->refusal) },
		      cluster->refusal[0] ? 1 : 0);
	q_multi(monitor_quorum_client(cluster),
		&(struct q_op){ .kind = old ? Q_SET : Q_CREATE, .path = STR("/config/brokers/" META_LAUNCHER),
				.value = bytes_of_buf(&value), .version = old ? old->version : -1 },
		1, ignore_result, NULL);
	buf_release(&value);
}

/* The text is a webhook's own. It must not break a line of the log or of a terminal, or JSON when it is truncated. */
static void copy_printable(char *to, size_t cap, const char *text)
{
	snprintf(to, cap, "%s", text);
	for (char *c = to; *c; c++)
		if ((unsigned char)*c < ' ' || (unsigned char)*c > '~')
			*c = *c == '\n' ? ' ' : '?';
}

void refusal_update(struct cluster *cluster)
{
	struct launcher *launcher = cluster->control->launcher;
	const struct meta *meta = monitor_metadata(cluster);
	char detail[CONTROL_WHY_BYTES];

	if (!launcher->calls->find_refusal)
		return;
	const char *refusal = launcher->calls->find_refusal(launcher, cluster);
	bool is_new = refusal && !cluster->refusal[0];

	copy_printable(cluster->refusal, sizeof cluster->refusal, refusal ? refusal : "");
	if (is_new) {
		snprintf(detail, sizeof detail, "cluster=%s: %s", cluster->name, cluster->refusal);
		log_os("control", LOG_OS_WARN, "Kubernetes refuses an object of a cluster", detail, NULL);
	}
	if (meta && cluster_is_in_state(cluster, "ACTIVE"))
		tell_brokers(cluster, meta);
}
