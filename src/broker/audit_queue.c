/* audit_queue.c - see audit_queue.h. */
#include "broker/audit_queue.h"

#include <stdatomic.h>

#include "base/text.h"
#include "broker/security.h"

#define RING_BYTES (256u << 10)
#define PATH_BYTES 600

struct audit_ring {
	_Atomic uint64_t appended, consumed;	/* bytes, ever */
	char data[RING_BYTES];
};

int audit_queue_rings(const struct role_env *env)
{
	return env->workers + conf_has_registry(env->conf);
}

/* NULL: the run directory is full. */
static struct audit_ring *find_ring(struct role_env *env, int worker)
{
	struct security *s = env->security;
	size_t bytes = (size_t)audit_queue_rings(env) * sizeof(struct audit_ring);
	char path[PATH_BYTES];
	struct text t = text_open(path, sizeof path);
	void *memory;
	int handle;

	if (!s->audit_rings && !s->audit_rings_failed) {
		text_printf(&t, "%s/audit", env->run_dir);
		s->audit_rings_failed = s->shm->calls->map(s->shm, path, bytes, true, &memory, &handle) != OK ||
					s->shm->calls->grow(s->shm, handle, 0, bytes) != OK;
		s->audit_rings = s->audit_rings_failed ? NULL : memory;
	}
	return s->audit_rings ? &s->audit_rings[worker] : NULL;
}

bool audit_queue_append(struct role_env *env, struct str line, bool important)
{
	struct audit_ring *ring = find_ring(env, env->proc == PROC_REGISTRY ? env->workers : env->idx);

	if (!ring)
		return false;
	uint64_t at = atomic_load(&ring->appended);

	if (at - atomic_load(&ring->consumed) + (uint64_t)line.len >= (important ? RING_BYTES : RING_BYTES / 2))
		return false;
	for (int32_t i = 0; i < line.len; i++)
		ring->data[at++ % RING_BYTES] = line.p[i];
	ring->data[at++ % RING_BYTES] = '\n';
	atomic_store(&ring->appended, at);
	return true;
}

void audit_queue_peek(struct role_env *env, int worker, size_t max_bytes, struct buf *lines)
{
	struct audit_ring *ring = find_ring(env, worker);

	if (!ring)
		return;
	uint64_t at = atomic_load(&ring->consumed), end = atomic_load(&ring->appended);

	if (end - at > max_bytes)
		end = at + max_bytes;
	while (end > at && ring->data[(end - 1) % RING_BYTES] != '\n')
		end--;
	while (at < end)
		buf_u8(lines, (uint8_t)ring->data[at++ % RING_BYTES]);
}

void audit_queue_consume(struct role_env *env, int worker, size_t bytes)
{
	atomic_fetch_add(&find_ring(env, worker)->consumed, bytes);
}
