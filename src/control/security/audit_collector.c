/* audit_collector.c - see audit_collector.h. */
#include "control/security/audit_collector.h"

#include <stdlib.h>
#include <string.h>

#include "auth/audit_changes.h"
#include "auth/audit_line.h"
#include "base/conf.h"
#include "base/mem.h"
#include "base/strings.h"
#include "control/security/audit.h"
#include "control/store/record.h"
#include "control/store/store.h"

#define INTERVAL_MS 1000
#define BUSY_INTERVAL_MS 100		/* while there are events */

static json_t *convert_field(struct str name, const char *value)
{
	if (str_is(name, "time"))
		return record_time(strtoll(value, NULL, 10));
	if (str_is(name, "dropped") || str_is(name, "onlyInBrokerLog"))
		return json_integer(strtoll(value, NULL, 10));
	return record_string(value);
}

static void take_line(struct cluster *cluster, long long broker, struct str line)
{
	json_t *entry = json_pack("{s:n, s:s, s:s, s:I}", "time", "via", "kafka", "cluster", cluster->arn,
				  "broker", broker);
	char value[AUDIT_VALUE_MAX + 1];
	struct str name;

	while (audit_line_next(&line, &name, value))
		json_object_setn_new(entry, name.p, (size_t)name.len, convert_field(name, value));
	audit_append(cluster->control,
		     audit_may_have_changed(record_text(entry, "result")) ? AUDIT_CHANGE : AUDIT_ACCESS, entry);
}

static void take_node(struct cluster *cluster, const struct q_node *node)
{
	struct str name = node->path;
	struct bytes lines;
	int64_t broker = -1;

	if (!str_skip_prefix(&name, AUTH_AUDIT_PATH "/") || !auth_decode_blob(node->value, &lines))
		return;
	(void)conf_parse_int(str_next_field(&name, '-'), &broker);
	for (struct str rest = str_of_bytes(lines); rest.len > 0;)
		take_line(cluster, broker, str_next_field(&rest, '\n'));
}

static void on_deleted(void *ctx, int err, int64_t zxid, const struct q_op_result *results, uint32_t n)
{
	(void)err, (void)zxid, (void)results, (void)n;
	((struct audit_collector *)ctx)->quorum = NULL;
}

static int compare_by_age(const void *a, const void *b)
{
	int64_t x = ((const struct q_node *)a)->czxid, y = ((const struct q_node *)b)->czxid;

	return (x > y) - (x < y);
}

/* nodes[0] is the directory. */
static void on_listed(void *ctx, int err, int64_t zxid, const struct q_node *nodes, uint32_t n)
{
	struct audit_collector *c = ctx;

	if (err != OK || n <= 1 || !c->cluster) {
		c->quorum = NULL;
		return;
	}
	struct q_node *sorted = memcpy(mem_alloc(n * sizeof *sorted), nodes, n * sizeof *sorted);
	struct q_op *deletions = mem_alloc(n * sizeof *deletions);
	int64_t taken = cluster_get_audit_zxid(c->cluster);
	uint32_t deletions_n = 0;

	if (taken > zxid)		/* the quorum was restored from a backup */
		taken = 0;
	qsort(sorted + 1, n - 1, sizeof *sorted, compare_by_age);
	for (uint32_t i = 1; i < n; i++) {
		if (sorted[i].czxid <= taken)
			deletions[deletions_n++] = (struct q_op){ .kind = Q_DELETE, .path = sorted[i].path,
								  .version = -1 };
		else
			take_node(c->cluster, &sorted[i]);
	}
	if (sorted[n - 1].czxid > taken) {
		cluster_put_audit_zxid(c->cluster, json_integer(sorted[n - 1].czxid));
		cluster_save(c->cluster);
		c->revision = store_revision(c->cluster->control->store);
	}
	c->next_ms = control_now_ms() + BUSY_INTERVAL_MS;
	if (deletions_n > 0)
		q_multi(c->quorum, deletions, deletions_n, on_deleted, c);
	else
		c->quorum = NULL;
	mem_free(sorted);
	mem_free(deletions);
}

void audit_collector_update(struct audit_collector *c, struct qclient *quorum)
{
	if (c->quorum || q_state(quorum) != Q_READY || control_now_ms() < c->next_ms ||
	    !store_is_durable(c->cluster->control->store, c->revision))
		return;
	c->quorum = quorum;
	c->next_ms = control_now_ms() + INTERVAL_MS;
	q_get(quorum, STR(AUTH_AUDIT_PATH), true, on_listed, c);
}
