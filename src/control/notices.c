/* notices.c - see notices.h. */
#include "control/notices.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/strings.h"
#include "client/quorum.h"
#include "control/monitor.h"

#define INTERVAL_MS 500
#define VALUE_MAX 65536

static void ignore_result(void *ctx, int err, int64_t zxid, const struct q_op_result *results, uint32_t n)
{
	(void)ctx, (void)err, (void)zxid, (void)results, (void)n;
}

/* The other keys stay as they are. */
static void encode_resource(struct buf *out, const struct meta_conf *old, const char *key, const char *detail)
{
	size_t old_n = old ? old->kv_n : 0, n = 0;
	struct str *kv = mem_alloc(2 * (old_n + 1) * sizeof *kv);

	for (size_t i = 0; i < old_n; i++) {
		if (strcmp(old->kv[2 * i], key) == 0)
			continue;
		kv[n++] = str_of(old->kv[2 * i]);
		kv[n++] = str_of(old->kv[2 * i + 1]);
	}
	if (detail) {
		kv[n++] = str_of(key);
		kv[n++] = str_of(detail);
	}
	meta_put_conf(out, kv, (uint32_t)(n / 2));
	mem_free(kv);
}

void notices_copy_printable(char *to, size_t cap, const char *text)
{
	snprintf(to, cap, "%s", text);
	for (char *c = to; *c; c++)
		if ((unsigned char)*c < ' ' || (unsigned char)*c > '~')
			*c = *c == '\n' ? ' ' : '?';
}

bool notices_set(struct cluster *cluster, const struct meta *meta, const char *resource, const char *key,
		 const char *detail)
{
	const struct meta_conf *old = meta_conf(meta, "brokers", str_of(resource));
	const char *old_detail = meta_conf_get(meta, "brokers", str_of(resource), key);
	char path[META_PATH_MAX], printable[CONTROL_WHY_BYTES];
	struct buf value;

	if (detail) {
		notices_copy_printable(printable, sizeof printable, detail);
		detail = printable;
	}
	bool is_current = detail ? old_detail && strcmp(old_detail, detail) == 0 : !old_detail;

	if (is_current || control_now_ms() < cluster->notice_due_ms)
		return false;
	cluster->notice_due_ms = control_now_ms() + INTERVAL_MS;
	snprintf(path, sizeof path, "/config/brokers/%s", resource);
	buf_init(&value, VALUE_MAX);
	encode_resource(&value, old, key, detail);
	q_multi(monitor_quorum_client(cluster),
		&(struct q_op){ .kind = old ? Q_SET : Q_CREATE, .path = str_of(path), .value = bytes_of_buf(&value),
				.version = old ? old->version : -1 },
		1, ignore_result, NULL);
	buf_release(&value);
	return true;
}
