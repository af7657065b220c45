/* store_pool_os.c - see store_pool_os.h. */
#include "os/store/store_pool_os.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "os/clock_os.h"
#include "os/store/link_pace_os.h"
#include "os/limit_os.h"

#define STACK_BYTES (1 << 20)
#define IDLE_US 15000000		/* S3 would close the thread's connection soon after */
#define UPLOAD_NICE 5			/* a third of a worker's share when both want the processor */
#define READ_AHEAD_BYTES (UINT64_C(1) << 20)
#define PIECES_PER_S 10			/* at least, under a rate limit: a connection must not look idle */
#define REPLACEMENTS_MAX 48		/* of a lane's hung threads; enough for an outage of weeks */
#define PROBE_PAUSE_SHARE 4		/* of how long something has hung, before it is tried again */
#define SYNC_BYTES_PER_MS 10000		/* a file system may take longer after a large body */
#define WATCH_US 100000
#define TRIM_US 10000000
#define HINT_HUNG "Check the file system of rsm.config.storage.root, or raise rsm.config.storage.root.timeout.ms."

enum lane_kind { LANE_GET, LANE_PUT, LANE_OTHER, LANES };

static const unsigned threads_max[LANES] = { [LANE_GET] = 32, [LANE_PUT] = 16, [LANE_OTHER] = 8 };
/*
 * A request to S3 takes some 40 ms whatever its size, and a backup makes thousands in each round. The puts are enough
 * for a backup's 56 and for the largest number of uploads (broker/tier/runner.c), so that neither waits for the other.
 */
static const unsigned remote_threads_max[LANES] = { [LANE_GET] = 32, [LANE_PUT] = 184, [LANE_OTHER] = 32 };

struct queue {
	struct store_job *first, **tail;
};

struct lane {
	struct pool *pool;
	struct queue waiting;
	unsigned threads_max, threads, hung;	/* threads includes the hung ones */
	struct thread *all;
	uint64_t responded_us;		/* when a request last returned */
	struct thread *idle;		/* the last one first: its connection is the most likely to be open */
};

struct thread {
	struct lane *lane;
	struct thread *next, *next_idle;
	pthread_cond_t wake;
	struct store_job *job;
	void *state;			/* the backend's */
	uint8_t *piece;			/* STORE_PIECE_BYTES, for a get */
};

struct store_job {
	struct store_job *next;		/* in lane.waiting or pool.events */
	struct lane *lane;
	struct store_op *op;		/* the caller's; NULL once the job has hung */
	struct store_op copy;		/* the backend's */
	char key[STORE_KEY_BYTES], after[STORE_KEY_BYTES];
	struct thread *thread;		/* NULL: not running */
	_Atomic bool cancelled;
	bool finished;
	bool uses_caller;		/* its file, its memory or its on_data, at this moment */
	bool key_has_recovered;		/* since it has hung */
	_Atomic uint64_t progress_us;
	uint64_t hung_us;
	int err;
	size_t piece_len;
	uint64_t body_at, body_started_us;
	uint64_t read_ahead_at;		/* in the body */
	struct link_pace_os_upload link;
	uint32_t body_crc;
};

struct pool {
	struct store store;		/* first member: the port */
	struct store_backend *backend;
	pthread_mutex_t mutex, backend_mutex;
	struct lane lanes[LANES];
	struct queue events;		/* jobs that have finished */
	int event_fd;
	struct loop *loop;		/* may be NULL */
	struct loop_timer watch;
	bool is_watching;
	unsigned in_flight;
	_Atomic uint64_t trimmed_us;
};

static void push(struct queue *queue, struct store_job *job)
{
	job->next = NULL;
	*(queue->first ? queue->tail : &queue->first) = job;
	queue->tail = &job->next;
}

static void unlink_job(struct queue *queue, struct store_job *job)
{
	struct store_job **link = &queue->first;

	while (*link != job)
		link = &(*link)->next;
	*link = job->next;
	if (!job->next)
		queue->tail = link;
}

/* With the mutex held. */
static void finish(struct store_job *job, int err)
{
	struct pool *pool = job->lane->pool;
	uint64_t one = 1;

	job->err = err;
	job->finished = true;
	job->thread = NULL;
	push(&pool->events, job);
	if (write(pool->event_fd, &one, sizeof one) < 0)
		must(errno == EAGAIN);
}

/* ---- for backends ---- */

int store_fail(struct store_op *op, int err, const char *hint, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(op->message, sizeof op->message, format, args);
	va_end(args);
	op->hint = hint;
	return err;
}

bool store_job_is_cancelled(const struct store_job *job)
{
	return atomic_load(&job->cancelled);
}

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

void store_job_note_progress(struct store_job *job)
{
	job->progress_us = now_us();
}

static struct timespec time_after(uint64_t us)
{
	struct timespec until;

	clock_gettime(CLOCK_MONOTONIC, &until);
	us += (uint64_t)until.tv_nsec / 1000;
	until.tv_sec += (time_t)(us / 1000000);
	until.tv_nsec = (long)(us % 1000000) * 1000;
	return until;
}

bool store_job_sleep(struct store_job *job, uint64_t us)
{
	pthread_mutex_t *mutex = &job->lane->pool->mutex;
	const struct timespec until = time_after(us);

	pthread_mutex_lock(mutex);
	while (!job->cancelled && pthread_cond_clockwait(&job->thread->wake, mutex, CLOCK_MONOTONIC, &until) == 0)
		continue;
	pthread_mutex_unlock(mutex);
	return !job->cancelled;
}

void **store_job_thread_state(struct store_job *job)
{
	return &job->thread->state;
}

void store_job_lock(struct store_job *job)
{
	pthread_mutex_lock(&job->lane->pool->backend_mutex);
}

void store_job_unlock(struct store_job *job)
{
	pthread_mutex_unlock(&job->lane->pool->backend_mutex);
}

void store_job_rewind(struct store_job *job)
{
	job->body_at = 0;
	job->body_crc = 0;
	job->read_ahead_at = 0;
}

static struct disk *paced_disk;		/* NULL: nothing is paced */
static struct background *paced_background;

void store_pool_set_pacing(struct disk *disk, struct background *background)
{
	paced_disk = disk;
	paced_background = background;
}

void store_job_note_round_trip(struct store_job *job, uint64_t us)
{
	job->link.round_trip_us = us;
}

static uint64_t find_link_rest_us(struct store_job *job, size_t len)
{
	/* Only records come from a file. A manifest or a restore point must not wait behind them. */
	if (job->body_at >= job->copy.put.file_len)
		return 0;
	if (!paced_background || !background_is_paced(paced_background))
		return 0;
	return link_pace_os_send(&job->link, len, job->copy.put.urgency.percent);
}

/* Waits until these bytes are due, so that the average since the first byte stays within the limit. */
static bool pace(struct store_job *job, size_t len)
{
	uint64_t rate = job->copy.put.bytes_per_s, now = now_us();

	if (job->body_at == 0)
		job->body_started_us = now;
	uint64_t due = rate > 0 ? job->body_started_us + (job->body_at + len) * 1000000 / rate : 0;

	due = max(due, now + find_link_rest_us(job, len));
	return due > now ? store_job_sleep(job, due - now) : !job->cancelled;
}

static int read_body(struct store_job *job, void *buf, size_t cap, size_t *ret_len)
{
	struct store_op *op = &job->copy;
	const struct store_put *put = &op->put;
	uint64_t total = put->file_len + put->memory_len, at = job->body_at;
	uint64_t len = (at < put->file_len ? put->file_len : total) - at;

	if (put->bytes_per_s > 0 && cap > put->bytes_per_s / PIECES_PER_S)
		cap = put->bytes_per_s / PIECES_PER_S + 1;
	len = min(len, cap);
	if (!pace(job, len))
		return E_CLOSED;
	if (at < put->file_len) {
		ssize_t got = pread(put->file, buf, len, (off_t)(put->file_off + at));

		if (got <= 0)
			return store_fail(op, E_IO, NULL, "cannot read the local file for %s: %s", op->key,
					  got < 0 ? strerror(errno) : "it ends too early");
		len = (uint64_t)got;
	} else if (len > 0) {
		memcpy(buf, (const uint8_t *)put->memory + (at - put->file_len), len);
	}
	job->body_at += len;
	job->body_crc = put->has_crc ? crc32c(job->body_crc, buf, len) : 0;
	if (put->has_crc && job->body_at == total && job->body_crc != put->crc)
		return store_fail(op, E_IO, NULL, "the local data for %s changed after it was checked", op->key);
	*ret_len = len;
	return OK;
}

static void set_uses_caller(struct store_job *job, bool uses_caller)
{
	pthread_mutex_lock(&job->lane->pool->mutex);
	job->uses_caller = uses_caller;
	store_job_note_progress(job);
	pthread_mutex_unlock(&job->lane->pool->mutex);
}

/*
 * A segment may leave the page cache between its check and its upload, and reading it again at full speed would delay
 * producers. The wait for a turn uses a descriptor of its own, so that a cancellation does not have to wait too.
 */
static void read_ahead(struct store_job *job, size_t cap)
{
	const struct store_put *put = &job->copy.put;
	uint64_t at = job->read_ahead_at;

	if (!paced_disk || at >= put->file_len || at >= job->body_at + cap)
		return;
	uint64_t bytes = min(put->file_len - at, max((uint64_t)cap, READ_AHEAD_BYTES));

	job->read_ahead_at += bytes;
	set_uses_caller(job, true);
	int file = job->cancelled ? -1 : fcntl(put->file, F_DUPFD_CLOEXEC, 0);

	set_uses_caller(job, false);
	if (file < 0)
		return;
	paced_disk->calls->read_ahead(paced_disk, file, put->file_off + at, (uint32_t)bytes, put->urgency);
	close(file);
}

int store_job_read_body(struct store_job *job, void *buf, size_t cap, size_t *ret_len)
{
	read_ahead(job, cap);
	set_uses_caller(job, true);
	int err = job->cancelled ? E_CLOSED : read_body(job, buf, cap, ret_len);

	set_uses_caller(job, false);
	return err;
}

void *store_job_room(struct store_job *job, size_t *ret_cap)
{
	const struct store_get *get = &job->copy.get;

	*ret_cap = get->len - get->ret_len;
	if (!job->thread->piece)
		job->thread->piece = mem_alloc(STORE_PIECE_BYTES);
	if (*ret_cap > STORE_PIECE_BYTES - job->piece_len)
		*ret_cap = STORE_PIECE_BYTES - job->piece_len;
	return job->thread->piece + job->piece_len;
}

/* On this thread, whose processor has the piece in its cache. */
static void deliver_piece(struct store_job *job)
{
	set_uses_caller(job, true);
	if (!job->cancelled && !job->copy.get.on_data(job->op, job->thread->piece, job->piece_len))
		job->cancelled = true;
	set_uses_caller(job, false);
}

static void copy_piece(struct store_job *job)
{
	const struct store_get *get = &job->copy.get;

	pthread_mutex_lock(&job->lane->pool->mutex);
	if (job->op)
		memcpy((uint8_t *)get->buf + get->ret_len - job->piece_len, job->thread->piece, job->piece_len);
	pthread_mutex_unlock(&job->lane->pool->mutex);
}

bool store_job_received(struct store_job *job, size_t len)
{
	struct store_get *get = &job->copy.get;

	get->ret_len += len;
	job->piece_len += len;
	store_job_note_progress(job);
	if (get->on_data && job->piece_len < STORE_PIECE_BYTES && get->ret_len < get->len)
		return !job->cancelled;
	if (get->on_data)
		deliver_piece(job);
	else
		copy_piece(job);
	job->piece_len = 0;
	return !job->cancelled;
}

/* ---- threads ---- */

static void assign(struct thread *thread, struct store_job *job)
{
	thread->job = job;
	job->thread = thread;
	store_job_note_progress(job);
}

/* With the mutex held. False: the thread has been idle for too long. */
static bool wait_for_job(struct thread *thread)
{
	const struct timespec until = time_after(IDLE_US);

	while (!thread->job &&
	       pthread_cond_clockwait(&thread->wake, &thread->lane->pool->mutex, CLOCK_MONOTONIC, &until) == 0)
		continue;
	return thread->job != NULL;
}

/* Called with the mutex held, and releases it. */
static void retire(struct thread *thread)
{
	struct lane *lane = thread->lane;
	struct thread **link = &lane->idle;

	while (*link != thread)
		link = &(*link)->next_idle;
	*link = thread->next_idle;
	link = &lane->all;
	while (*link != thread)
		link = &(*link)->next;
	*link = thread->next;
	lane->threads--;
	pthread_mutex_unlock(&lane->pool->mutex);
	if (thread->state)
		lane->pool->backend->free_thread_state(thread->state);
	pthread_cond_destroy(&thread->wake);
	mem_free(thread->piece);
	mem_free(thread);
}

static void free_job(struct store_job *job)
{
	mem_free(job->copy.list.entries);
	mem_free(job->copy.markers.v);
	mem_free(job);
}

static bool has_hung_on(const struct thread *thread, const char *key)
{
	const struct store_job *job = thread->job;

	return job && !job->op && !job->key_has_recovered && strcmp(job->key, key) == 0;
}

/* With the mutex held. */
static void end_job(struct thread *thread, int err)
{
	struct store_job *job = thread->job;
	struct lane *lane = thread->lane;

	thread->job = NULL;
	lane->responded_us = now_us();
	for (struct thread *other = lane->all; lane->hung > 0 && other; other = other->next)
		if (has_hung_on(other, job->key))
			other->job->key_has_recovered = true;
	if (job->op) {
		finish(job, err);
	} else {
		lane->hung--;
		free_job(job);
	}
}

/*
 * Requests have large buffers for a short time. glibc keeps a freed buffer's pages while any block lies above it, in
 * each of the threads' heaps, so the process would slowly grow to the sum of their peaks.
 */
static void trim_heaps_if_due(struct pool *pool)
{
	uint64_t last_us = pool->trimmed_us, now = now_us();

	if (now >= last_us + TRIM_US && atomic_compare_exchange_strong(&pool->trimmed_us, &last_us, now))
		malloc_trim(0);
}

static void *thread_main(void *arg)
{
	struct thread *thread = arg;
	struct lane *lane = thread->lane;
	struct pool *pool = lane->pool;

	if (lane == &pool->lanes[LANE_PUT])
		setpriority(PRIO_PROCESS, (id_t)gettid(), getpriority(PRIO_PROCESS, 0) + UPLOAD_NICE);
	pthread_mutex_lock(&pool->mutex);
	while (wait_for_job(thread)) {
		struct store_job *job = thread->job;

		pthread_mutex_unlock(&pool->mutex);
		trim_heaps_if_due(pool);
		if (job->copy.action == STORE_LIST)
			job->copy.list.entries = mem_alloc(job->copy.list.cap * sizeof(struct store_entry));
		if (store_lists_versions(job->copy.action))
			job->copy.markers.v = mem_alloc(STORE_LIST_MAX * sizeof(struct store_marker));
		int err = pool->backend->run(pool->backend, job, &job->copy);

		pthread_mutex_lock(&pool->mutex);
		end_job(thread, err);
		if (lane->waiting.first) {
			assign(thread, lane->waiting.first);
			unlink_job(&lane->waiting, thread->job);
		} else {
			thread->next_idle = lane->idle;
			lane->idle = thread;
		}
	}
	retire(thread);
	trim_heaps_if_due(pool);
	return NULL;
}

/* Adds an idle thread, if the system allows. It gets no signals but those that it causes. */
static void start_thread(struct lane *lane)
{
	struct thread *thread = mem_alloc(sizeof *thread);
	sigset_t blocked, before;
	pthread_attr_t attributes;
	pthread_t id;

	thread->lane = lane;
	must(pthread_cond_init(&thread->wake, NULL) == 0 && pthread_attr_init(&attributes) == 0);
	pthread_attr_setstacksize(&attributes, STACK_BYTES);
	pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
	sigfillset(&blocked);
	sigdelset(&blocked, SIGSYS);
	sigdelset(&blocked, SIGSEGV);
	sigdelset(&blocked, SIGBUS);
	pthread_sigmask(SIG_SETMASK, &blocked, &before);
	if (pthread_create(&id, &attributes, thread_main, thread) == 0) {
		lane->threads++;
		thread->next = lane->all;
		lane->all = lane->idle = thread;
	} else {
		limit_os_report(LIMIT_OS_THREADS);
		mem_free(thread);
	}
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_attr_destroy(&attributes);
}

/* ---- threads that hang; all with the mutex held ---- */

/*
 * Whether another thread may be risked on what has hung and not responded since: on this key, or with NULL on the whole
 * store. It is tried by one request at a time, after pauses that grow with the outage.
 */
static bool may_probe(const struct lane *lane, const char *key)
{
	uint64_t now = now_us(), first_us = now, last_us = 0;
	bool is_probed = false;

	for (const struct thread *thread = lane->all; thread; thread = thread->next) {
		const struct store_job *job = thread->job;

		if (job && job->op) {
			is_probed |= !key || strcmp(job->key, key) == 0;
		} else if (job && (key ? has_hung_on(thread, key) : job->hung_us > lane->responded_us)) {
			first_us = min(first_us, job->hung_us);
			last_us = max(last_us, job->hung_us);
		}
	}
	return last_us == 0 || (!is_probed && now - last_us >= (last_us - first_us) / PROBE_PAUSE_SHARE);
}

static bool may_start_thread(const struct lane *lane)
{
	return lane->threads < lane->threads_max ||
	       (lane->threads - lane->hung < lane->threads_max &&
		lane->threads < lane->threads_max + REPLACEMENTS_MAX && may_probe(lane, NULL));
}

static void fail_as_hung(struct store_job *job)
{
	finish(job, store_fail(&job->copy, E_TIMEOUT, HINT_HUNG, "the storage directory made no progress for %u ms: %s",
			       job->lane->pool->backend->timeout_ms, job->key));
}

/* The thread keeps the job, and another one takes the failure to the caller. */
static void abandon(struct store_job *job)
{
	struct store_job *result = mem_alloc(sizeof *result);

	result->lane = job->lane;
	result->op = job->op;
	result->op->impl = result;
	result->cancelled = atomic_exchange(&job->cancelled, true);
	memcpy(result->key, job->key, sizeof result->key);
	job->op = NULL;
	job->hung_us = now_us();
	job->lane->hung++;
	fail_as_hung(result);
}

static bool has_timed_out(const struct store_job *job)
{
	if (!job || !job->op || job->uses_caller)
		return false;
	uint64_t progress_us = job->progress_us, sync_ms = job->body_at / SYNC_BYTES_PER_MS;

	return now_us() - progress_us > (job->lane->pool->backend->timeout_ms + sync_ms) * 1000;
}

static void abandon_hung_jobs(struct lane *lane)
{
	for (struct thread *thread = lane->all; thread; thread = thread->next)
		if (has_timed_out(thread->job))
			abandon(thread->job);
	while (lane->waiting.first && lane->hung == lane->threads) {
		struct store_job *job = lane->waiting.first;

		unlink_job(&lane->waiting, job);
		fail_as_hung(job);
	}
}

/* ---- the port ---- */

static void watch(struct pool *pool)
{
	if (pool->backend->timeout_ms == 0)
		return;
	pthread_mutex_lock(&pool->mutex);
	for (int i = 0; i < LANES; i++)
		abandon_hung_jobs(&pool->lanes[i]);
	pthread_mutex_unlock(&pool->mutex);
}

static void keep_watching(struct pool *pool)
{
	if (pool->is_watching || pool->in_flight == 0 || !pool->loop || pool->backend->timeout_ms == 0)
		return;
	pool->is_watching = true;
	pool->loop->calls->timer_set(pool->loop, &pool->watch, WATCH_US);
}

static void on_watch(struct loop_timer *timer)
{
	struct pool *pool = timer->user;

	pool->is_watching = false;
	watch(pool);
	keep_watching(pool);
}

static struct store_job *new_job(struct lane *lane, struct store_op *op)
{
	struct store_job *job = mem_alloc(sizeof *job);

	op->impl = job;
	op->hint = NULL;
	op->is_overloaded = false;
	op->message[0] = 0;
	op->get.ret_len = 0;
	job->lane = lane;
	job->op = op;
	job->copy = *op;
	snprintf(job->key, sizeof job->key, "%s", op->key);
	job->copy.key = job->key;
	job->copy.list = (struct store_list){ .cap = op->list.cap };
	job->copy.markers.v = NULL;
	if (op->action == STORE_LIST && op->list.after) {
		snprintf(job->after, sizeof job->after, "%s", op->list.after);
		job->copy.list.after = job->after;
	}
	return job;
}

/* With the mutex held. */
static void dispatch(struct lane *lane, struct store_job *job)
{
	if (lane->hung > 0 && !may_probe(lane, job->key)) {
		fail_as_hung(job);
		return;
	}
	if (!lane->idle && may_start_thread(lane))
		start_thread(lane);
	if (lane->idle) {
		assign(lane->idle, job);
		lane->idle = lane->idle->next_idle;
		pthread_cond_signal(&job->thread->wake);
	} else if (lane->threads > lane->hung) {
		push(&lane->waiting, job);
	} else if (lane->hung > 0) {
		fail_as_hung(job);
	} else {
		finish(job, store_fail(&job->copy, E_IO, "Raise the limit of processes.", "no thread can be started"));
	}
}

static void submit(struct store *store, struct store_op *op)
{
	struct pool *pool = (struct pool *)store;
	bool is_get = op->action == STORE_GET || op->action == STORE_GET_WHOLE;
	struct lane *lane = &pool->lanes[is_get ? LANE_GET : op->action == STORE_PUT ? LANE_PUT : LANE_OTHER];

	must(!op->impl && (store_takes_prefix(op->action) ? store_is_prefix(op->key) : store_is_key(op->key)));
	must(op->action <= STORE_LIST || store->has_versions);
	must(op->action != STORE_LIST || (op->list.cap >= 1 && op->list.cap <= STORE_LIST_MAX));
	must(!is_get || (op->get.len > 0 && (!op->get.on_data || op->action == STORE_GET)));
	struct store_job *job = new_job(lane, op);

	pthread_mutex_lock(&pool->mutex);
	dispatch(lane, job);
	pthread_mutex_unlock(&pool->mutex);
	pool->in_flight++;
	keep_watching(pool);
}

static void cancel(struct store *store, struct store_op *op)
{
	struct pool *pool = (struct pool *)store;
	struct store_job *job = op->impl;

	if (!job)
		return;
	pthread_mutex_lock(&pool->mutex);
	job->cancelled = true;
	if (job->thread) {
		pthread_cond_signal(&job->thread->wake);
	} else if (!job->finished) {
		unlink_job(&job->lane->waiting, job);
		finish(job, E_CLOSED);
	}
	pthread_mutex_unlock(&pool->mutex);
}

static void deliver_result(struct store_job *job)
{
	struct store_op *op = job->op;
	int err = job->err;

	memcpy(op->message, job->copy.message, sizeof op->message);
	op->hint = job->copy.hint;
	op->is_overloaded = job->copy.is_overloaded;
	op->get.ret_len = job->copy.get.ret_len;
	if (err == OK && op->action == STORE_LIST) {
		op->list.ret_n = job->copy.list.ret_n;
		op->list.ret_more = job->copy.list.ret_more;
		memcpy(op->list.entries, job->copy.list.entries, op->list.ret_n * sizeof *op->list.entries);
	} else if (op->action == STORE_LIST) {
		op->list.ret_n = 0;
	}
	op->lock = job->copy.lock;
	if (err == OK && store_lists_versions(op->action)) {
		memcpy(op->markers.after_version, job->copy.markers.after_version, sizeof op->markers.after_version);
		memcpy(op->markers.after, job->copy.markers.after, sizeof op->markers.after);
		op->markers.ret_n = job->copy.markers.ret_n;
		memcpy(op->markers.v, job->copy.markers.v, op->markers.ret_n * sizeof *op->markers.v);
	}
	if (err != OK && job->cancelled)
		err = store_fail(op, E_CLOSED, NULL, "the request was cancelled");
	job->lane->pool->in_flight--;
	free_job(job);
	op->impl = NULL;
	op->done(op, err);
}

static void on_events(void *ctx, int fd)
{
	struct pool *pool = ctx;
	uint64_t count;

	if (read(fd, &count, sizeof count) < 0)
		return;
	pthread_mutex_lock(&pool->mutex);
	struct store_job *job = pool->events.first;

	pool->events.first = NULL;
	pthread_mutex_unlock(&pool->mutex);
	for (struct store_job *next; job; job = next) {
		next = job->next;
		deliver_result(job);
	}
}

void store_pool_wait(struct store *store, int timeout_ms)
{
	struct pool *pool = (struct pool *)store;

	watch(pool);
	if (poll(&(struct pollfd){ .fd = pool->event_fd, .events = POLLIN }, 1, timeout_ms) > 0)
		on_events(pool, pool->event_fd);
}

struct store *store_pool_new(struct loop_os *loop, struct store_backend *backend)
{
	static const struct store_calls calls = { submit, cancel };
	struct pool *pool = mem_alloc(sizeof *pool);

	pool->store.calls = &calls;
	pool->store.has_versions = backend->has_versions;
	pool->backend = backend;
	pool->trimmed_us = now_us();
	for (int i = 0; i < LANES; i++)
		pool->lanes[i] = (struct lane){
			.pool = pool,
			.threads_max = backend->is_remote ? remote_threads_max[i] : threads_max[i],
		};
	pool->loop = loop ? loop_os_port(loop) : NULL;
	pool->watch = (struct loop_timer){ .fire = on_watch, .user = pool };
	must(pthread_mutex_init(&pool->mutex, NULL) == 0 && pthread_mutex_init(&pool->backend_mutex, NULL) == 0);
	pool->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	must(pool->event_fd >= 0);
	if (loop)
		loop_os_watch(loop, pool->event_fd, on_events, pool);
	return &pool->store;
}
