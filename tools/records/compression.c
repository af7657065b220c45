/* compression.c - see compression.h. */
#include "compression.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "wire/batch.h"
#include "wire/codec.h"

#define THREADS_MAX 8
#define THREAD_BYTES (128 << 10)	/* for less, starting a thread takes longer than the fast codecs */

struct shared_work {
	unsigned codec;
	struct bytes *const *batches;
	uint32_t n;
	_Atomic uint32_t next;
	_Atomic int err;
};

static int compress_batch(struct bytes *batch, unsigned codec, struct batch_port *port)
{
	struct batch_checked checked = { .verdict = BATCH_OK };
	struct buf packed;
	int err = batch_parse(batch->p, (size_t)batch->len, &checked.head);

	buf_init(&packed, INT32_MAX);
	if (err == OK)
		err = batch_recode(batch->p, &checked, batch->p, codec, BATCH_STAMP.level, INT32_MAX, port, &packed);
	if (err == OK) {
		mem_free((void *)(uintptr_t)batch->p);
		/* A copy, because the buffer has room for 64 KiB more, and a round may have thousands of batches. */
		*batch = (struct bytes){ (uint8_t *)mem_strdup((char *)packed.p, packed.len), (int32_t)packed.len };
	}
	buf_release(&packed);
	return err;
}

/* caller is NULL on the other threads. */
static void compress_remaining(struct shared_work *work, const struct compression *caller)
{
	struct codec *codec = codec_new(&CODEC_LIMITS);

	for (uint32_t i; (i = atomic_fetch_add(&work->next, 1)) < work->n;) {
		if (caller)
			caller->on_pause(caller->ctx);
		int err = compress_batch(work->batches[i], work->codec, codec_port(codec));

		if (err != OK)
			work->err = err;
	}
	codec_free(codec);
}

static void *run_thread(void *work)
{
	compress_remaining(work, NULL);
	return NULL;
}

static size_t choose_threads(const struct compression *compression, struct bytes *const *batches, uint32_t n)
{
	size_t bytes = 0, limit = min(compression->threads_max, n);

	for (uint32_t i = 0; i < n; i++)
		bytes += (size_t)batches[i]->len;
	limit = min(limit, (size_t)THREADS_MAX);
	return min(bytes / THREAD_BYTES, limit);
}

int compression_run(const struct compression *compression, struct bytes *const *batches, uint32_t n)
{
	struct shared_work work = { .codec = compression->codec, .batches = batches, .n = n };
	size_t wanted = choose_threads(compression, batches, n), started = 0;
	pthread_t threads[THREADS_MAX];

	/* A thread that cannot be started leaves more for the others. */
	while (started + 1 < wanted && pthread_create(&threads[started], NULL, run_thread, &work) == 0)
		started++;
	compress_remaining(&work, compression);
	while (started > 0)
		(void)pthread_join(threads[--started], NULL);
	return work.err;
}
