/* cache.c - see cache.h: which runs are downloaded next, and which are evicted for them. */
#include "broker/tier/cache.h"

#include "base/assert.h"
#include "base/conf.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/text.h"
#include "broker/limit.h"
#include "broker/throttle.h"
#include "broker/tier/cache_download.h"
#include "broker/tier/read_failure.h"

#define FILES_MAX 2048
#define DOWNLOADS_MAX 28		/* the store runs 32 gets at once, and manifests and footers need some */
#define DOWNLOADS_AHEAD_MAX 24		/* the rest is kept for readers that wait */
/* Runs that are read ahead of one reader: enough that the downloads go on while it reads those that came together. */
#define WINDOW_MAX (2 * DOWNLOADS_AHEAD_MAX)
#define WINDOW_AT_START 6		/* of one who begins where a run does, as at the start of the log */
#define WINDOW_GROWTH 4
#define FREE_SPACE_SHARE 4		/* the cache takes at most a quarter of what the disk has left, */
#define VOLUME_SHARE 10			/* and a tenth of log.dirs.max.bytes */
#define DISK_RETRY_US 10000000		/* after a write to the disk has failed */
#define FINISHED_SHARE 8		/* of the capacity; more would only displace the logs from the page cache */
#define SEARCH_LEASE_US 250000
#define TURN_US 10000000		/* after which a run makes room for readers that wait, leased or not */
#define AHEAD_LEASE_US 10000000
/* A finished run is removed before the kernel would write it to the disk, where it would compete with the logs. */
#define KEEP_FINISHED_US 15000000
#define KEEP_US 300000000
#define TICK_US 100000
#define IDLE_TICK_US 1000000

enum run_state { RUN_QUEUED, RUN_LOADING, RUN_READY };

struct cached_run {
	struct tier_cache *cache;
	struct tier_key key;
	struct tier_run run;
	struct tier_file file;
	enum run_state state;
	bool requested;			/* by a reader; otherwise it is read ahead */
	bool finished;			/* its last reader has gone on to the next run */
	uint32_t window;		/* of that reader */
	bool is_topic_deleted;
	uint64_t lease_us;		/* counts from used_us */
	uint64_t used_us, ready_us;
	struct tier_cache_wait *waiting;
	struct tier_download *download;
	struct cached_run *next;	/* in the order in which they were added */
};

struct tier_cache {
	struct role_env *env;
	const struct uuid *cluster_id;
	struct cached_run *runs;
	uint64_t size;			/* the setting */
	uint64_t volume_bytes, rate;	/* 0: no limit */
	uint64_t capacity;
	uint64_t run_dir_room, disk_retry_us;
	bool prefers_memory;
	uint64_t bytes, memory_bytes;	/* of the runs that are not queued */
	uint32_t files_n, downloads_n;
	_Atomic uint64_t paid_until_us;
	uint64_t measured_us;
	uint64_t next_failure_log_us, next_disk_log_us, next_memory_log_us, next_wait_log_us;
	bool ticking;			/* the timer is set */
	struct loop_timer timer;
};

static void schedule(struct tier_cache *c);

static uint64_t now_us(const struct tier_cache *c)
{
	return c->env->clock->mono_us(c->env->clock);
}

static void count(const struct tier_cache *c, enum counter counter, uint64_t n)
{
	atomic_fetch_add_explicit(&bell_counters(c->env->bells, c->env->proc)[counter], n, memory_order_relaxed);
}

static void set_bytes(struct tier_cache *c, uint64_t bytes)
{
	c->bytes = bytes;
	atomic_store(bell_word(c->env->bells, BELL_TIER_CACHE_BYTES), bytes);
}

/* ---- runs ----------------------------------------------------------------------------------- */

static bool is_of_partition(const struct cached_run *r, const struct tier_key *key)
{
	return r->key.partition == key->partition && uuid_eq(&r->key.topic_id, &key->topic_id);
}

static struct cached_run *find_run(const struct tier_cache *c, const struct tier_run_ref *ref)
{
	struct cached_run *r = c->runs;

	while (r && !(r->run.start == ref->run->start && tier_name_eq(r->key.name, ref->key.name) &&
		      is_of_partition(r, &ref->key)))
		r = r->next;
	return r;
}

static void name_file(const struct tier_cache *c, struct cached_run *r)
{
	struct text t = text_open(r->file.name, sizeof r->file.name);
	char key[TIER_KEY_MAX];

	tier_key_format(c->cluster_id, &r->key, key);
	for (const char *p = strchr(key, '/') + 1; *p; p++)
		text_put(&t, *p == '/' ? "-" : p, 1);
	text_printf(&t, ".%lld", (long long)r->run.position);
}

static bool overlaps(const struct tier_aborted *txn, const struct tier_run *run)
{
	return txn->first_offset < run->end && txn->last_offset >= run->start;
}

static void copy_aborted(struct tier_file *file, const struct tier_run_ref *ref)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < ref->footer->aborted_n; i++)
		n += overlaps(&ref->footer->aborted[i], ref->run);
	file->aborted = n > 0 ? mem_alloc(n * sizeof *file->aborted) : NULL;
	for (uint32_t i = 0; file->aborted_n < n; i++)
		if (overlaps(&ref->footer->aborted[i], ref->run))
			file->aborted[file->aborted_n++] = ref->footer->aborted[i];
}

static struct cached_run *add_run(struct tier_cache *c, const struct tier_run_ref *ref)
{
	struct cached_run **link = &c->runs;
	struct cached_run *r = mem_alloc(sizeof *r);

	*r = (struct cached_run){
		.cache = c, .key = ref->key, .run = *ref->run, .used_us = now_us(c),
		.file = { .start = ref->run->start, .end = ref->run->end, .bytes = ref->run->bytes },
	};
	name_file(c, r);
	copy_aborted(&r->file, ref);
	while (*link)
		link = &(*link)->next;
	*link = r;
	return r;
}

static void free_run(struct cached_run *r)
{
	tier_file_release(&r->file);
	mem_free(r->download);
	mem_free(r);
}

static void remove_run(struct cached_run *r)
{
	struct tier_cache *c = r->cache;
	struct cached_run **link = &c->runs;
	struct log_path path;

	must(!r->waiting);		/* CACHE-3 */
	while (*link != r)
		link = &(*link)->next;
	*link = r->next;
	if (r->state == RUN_READY) {
		tier_file_locate(&path, c->env, &r->file);
		(void)c->env->disk->calls->unlink(c->env->disk, path.s);
		c->memory_bytes -= tier_file_memory_bytes(&r->file);
	}
	if (r->state != RUN_QUEUED) {
		set_bytes(c, c->bytes - r->run.bytes);
		c->files_n--;
	}
	free_run(r);
}

static bool is_leased(const struct cached_run *r, uint64_t now)
{
	return r->state != RUN_READY || (!r->finished && now - r->used_us < r->lease_us);
}

/* ---- room ----------------------------------------------------------------------------------- */

/* The cache's share of the log directory, or of the run directory. */
static uint64_t measure_room(const struct tier_cache *c, bool in_memory)
{
	struct role_env *env = c->env;
	struct disk_space space;

	if (env->disk->calls->space(env->disk, in_memory ? env->run_dir : env->log_dir, &space) != OK)
		return in_memory ? 0 : UINT64_MAX;
	for (const struct cached_run *r = c->runs; r; r = r->next)
		if (r->state != RUN_QUEUED && r->file.in_memory == in_memory)
			space.free_bytes += r->state == RUN_LOADING ? r->download->received : r->run.bytes;
	return space.free_bytes / FREE_SPACE_SHARE;
}

static void measure_capacity(struct tier_cache *c)
{
	if (c->measured_us != 0 && now_us(c) - c->measured_us < TICK_US)
		return;
	c->measured_us = now_us(c);
	bool over_limit = atomic_load(bell_word(c->env->bells, BELL_OVER_LIMIT));
	uint64_t disk_room = over_limit || now_us(c) < c->disk_retry_us ? 0 : measure_room(c, false);
	uint64_t run_dir_max = memory_bound(c->env->budget, MEMORY_TIER_FILES);

	c->run_dir_room = disk_room < run_dir_max ? min(measure_room(c, true), run_dir_max) : 0;
	c->prefers_memory = c->run_dir_room > disk_room;
	c->capacity = c->volume_bytes > 0 ? min(c->size, c->volume_bytes / VOLUME_SHARE) : c->size;
	c->capacity = min(c->capacity, c->prefers_memory ? c->run_dir_room : disk_room);
}

/* Even the one run that is always admitted must leave room in the run directory, where the partition table grows. */
static bool belongs_in_memory(const struct tier_cache *c, const struct cached_run *r)
{
	return c->prefers_memory && r->run.bytes <= 2 * c->run_dir_room;
}

static bool has_room(const struct tier_cache *c, uint64_t bytes)
{
	return c->files_n == 0 ||
	       (c->bytes + bytes <= c->capacity && c->files_n < FILES_MAX &&
		c->memory_bytes < memory_bound(c->env->budget, MEMORY_TIER_INDEXES));
}

static bool has_room_ahead(const struct tier_cache *c, uint64_t bytes)
{
	uint64_t now = now_us(c);
	uint32_t n = 0;

	for (const struct cached_run *r = c->runs; r; r = r->next)
		if (!r->requested && is_leased(r, now)) {
			bytes += r->run.bytes;
			n++;
		}
	return bytes <= c->capacity / 2 && n < FILES_MAX / 2;
}

/* Finished runs go first, and of each kind the least recently used. NULL: all are leased. */
static struct cached_run *choose_victim(const struct tier_cache *c)
{
	uint64_t now = now_us(c);
	struct cached_run *victim = NULL;
	struct cached_run *farthest_ahead = NULL;

	for (struct cached_run *r = c->runs; r; r = r->next) {
		if (r->state == RUN_READY && !r->requested)
			farthest_ahead = r;
		if (!is_leased(r, now) &&
		    (!victim || (r->finished != victim->finished ? r->finished : r->used_us < victim->used_us)))
			victim = r;
	}
	/* Read-ahead has more than its share only after the capacity has shrunk. */
	return victim || has_room_ahead(c, 0) ? victim : farthest_ahead;
}

static bool make_room(struct tier_cache *c, uint64_t bytes)
{
	struct cached_run *victim;

	while (!has_room(c, bytes) && (victim = choose_victim(c)) != NULL)
		remove_run(victim);
	return has_room(c, bytes);
}

/* Otherwise readers that are slow, or repeat one offset, would keep the others out for as long as they fetch. */
static bool end_longest_turn(struct tier_cache *c)
{
	struct cached_run *oldest = NULL;

	for (struct cached_run *r = c->runs; r; r = r->next)
		if (r->state == RUN_READY && (!oldest || r->ready_us < oldest->ready_us))
			oldest = r;
	if (!oldest || now_us(c) - oldest->ready_us < TURN_US)
		return false;
	remove_run(oldest);
	return true;
}

static void remove_unused(struct tier_cache *c)
{
	uint64_t now = now_us(c);

	for (struct cached_run *r = c->runs, *next; r; r = next) {
		uint64_t keep_us = r->state == RUN_QUEUED ? AHEAD_LEASE_US : r->finished ? KEEP_FINISHED_US : KEEP_US;

		next = r->next;
		/* The records may have been erased from the store, and must not outlast that here. */
		if (r->is_topic_deleted)
			keep_us = 0;
		if (r->state != RUN_LOADING && !r->waiting && now - r->used_us >= keep_us)
			remove_run(r);
	}
}

/* ---- downloads ------------------------------------------------------------------------------ */

static void end_waits(struct cached_run *r, const struct tier_file *file)
{
	while (r->waiting) {
		struct tier_cache_wait *wait = r->waiting;

		r->waiting = wait->next;
		wait->done(wait, file);
	}
}

/* After a failure of the disk. False: memory has no room for the run either. */
static bool queue_for_memory(struct cached_run *r)
{
	struct tier_cache *c = r->cache;

	c->disk_retry_us = now_us(c) + DISK_RETRY_US;
	c->measured_us = 0;
	measure_capacity(c);
	if (!belongs_in_memory(c, r))
		return false;
	mem_free(r->download);
	r->download = NULL;
	r->file.blocks_n = 0;
	r->state = RUN_QUEUED;
	set_bytes(c, c->bytes - r->run.bytes);
	c->files_n--;
	return true;
}

static void fail_download(struct cached_run *r)
{
	static const struct limit disk = {
		COUNT_TIER_FETCH_ERRORS, LOG_WARN, "tiered data could not be written to its cache",
		"Consumers of old data wait until the log directory or run.dir has enough free space."
	};
	struct tier_cache *c = r->cache;
	const struct tier_download *d = r->download;

	if (d->fault == TIER_FAULT_DISK && !r->file.in_memory) {
		if (queue_for_memory(r))
			return;
	}
	if (d->fault == TIER_FAULT_DISK)
		limit_report(c->env, &disk, &c->next_disk_log_us, err_text(d->err));
	else
		tier_report_read_failure(c->env, &c->next_failure_log_us, &d->op, d->err, d->fault == TIER_FAULT_BYTES);
	end_waits(r, NULL);
	remove_run(r);
}

static void on_downloaded(struct tier_download *d)
{
	struct cached_run *r = d->user;
	struct tier_cache *c = r->cache;

	c->downloads_n--;
	if (d->fault != TIER_FAULT_NONE) {
		fail_download(r);
	} else {
		must(d->received == r->run.bytes && d->crc == r->run.crc);	/* CACHE-1 */
		mem_free(d);
		r->download = NULL;
		r->state = RUN_READY;
		r->used_us = r->ready_us = now_us(c);
		c->memory_bytes += tier_file_memory_bytes(&r->file);
		count(c, COUNT_TIER_FETCH_BYTES, r->run.bytes);
		end_waits(r, &r->file);
	}
	schedule(c);
}

static void start_download(struct tier_cache *c, struct cached_run *r)
{
	static const struct limit memory = {
		COUNT_LIMIT_TIER_CACHE, LOG_INFO,
		"tiered data is cached in memory, because the log directory has no free space",
		"Consumers of old data are slower until space is freed."
	};
	struct tier_download *d = mem_alloc(sizeof *d);

	must(r->state == RUN_QUEUED && has_room(c, r->run.bytes));	/* CACHE-2 */
	r->file.in_memory = belongs_in_memory(c, r);
	if (r->file.in_memory)
		limit_report(c->env, &memory, &c->next_memory_log_us, NULL);
	*d = (struct tier_download){ .env = c->env, .run = r->run, .file = &r->file, .done = on_downloaded, .user = r };
	tier_key_format(c->cluster_id, &r->key, d->key);
	r->download = d;
	r->state = RUN_LOADING;
	set_bytes(c, c->bytes + r->run.bytes);
	c->files_n++;
	if (!tier_download_start(d)) {
		fail_download(r);
		return;
	}
	c->downloads_n++;
	count(c, COUNT_TIER_FETCH_REQUESTS, 1);
	throttle_charge(&c->paid_until_us, c->rate, r->run.bytes, now_us(c));
}

static struct cached_run *next_queued(const struct tier_cache *c)
{
	struct cached_run *ahead = NULL;

	for (struct cached_run *r = c->runs; r; r = r->next) {
		if (r->state == RUN_QUEUED && r->requested)
			return r;
		if (r->state == RUN_QUEUED && !ahead)
			ahead = r;
	}
	return ahead;
}

static void report_wait(struct tier_cache *c)
{
	static const struct limit limit = {
		COUNT_LIMIT_TIER_CACHE, LOG_INFO, "readers of tiered data wait for space in its cache",
		"If they are too slow, raise rsm.config.fetch.chunk.cache.size."
	};

	limit_report(c->env, &limit, &c->next_wait_log_us, NULL);
}

static void schedule(struct tier_cache *c)
{
	uint64_t delay_us = IDLE_TICK_US;
	struct cached_run *r;

	measure_capacity(c);
	while ((r = next_queued(c)) != NULL && c->downloads_n < (r->requested ? DOWNLOADS_MAX : DOWNLOADS_AHEAD_MAX)) {
		uint64_t now = now_us(c);
		uint64_t open_at_us = throttle_open_at(&c->paid_until_us);

		if (open_at_us > now) {
			delay_us = min(open_at_us - now, IDLE_TICK_US);
			break;
		}
		if (!make_room(c, r->run.bytes)) {
			if (r->requested) {
				if (end_longest_turn(c))
					continue;
				report_wait(c);
			}
			delay_us = TICK_US;
			break;
		}
		start_download(c, r);
	}
	if (c->runs && (delay_us < IDLE_TICK_US || !c->ticking))
		c->env->loop->calls->timer_set(c->env->loop, &c->timer, delay_us);
	c->ticking = c->runs != NULL;
}

static void on_timer(struct loop_timer *timer)
{
	struct tier_cache *c = timer->user;

	c->ticking = false;
	measure_capacity(c);
	remove_unused(c);
	make_room(c, 0);
	schedule(c);
}

/* ---- readers -------------------------------------------------------------------------------- */

static void trim_finished(struct tier_cache *c)
{
	uint64_t bytes = 0;

	for (const struct cached_run *r = c->runs; r; r = r->next)
		bytes += r->finished && r->state == RUN_READY ? r->run.bytes : 0;
	while (bytes > c->capacity / FINISHED_SHARE) {
		struct cached_run *oldest = choose_victim(c);

		bytes -= oldest->run.bytes;
		remove_run(oldest);
	}
}

uint32_t tier_cache_finish(struct tier_cache *c, const struct tier_request *request)
{
	const struct tier_key key = { .topic_id = request->topic_id, .partition = request->partition };
	uint32_t window = 1;

	for (struct cached_run *r = c->runs; r; r = r->next)
		if (r->run.end == request->offset && r->requested && is_of_partition(r, &key)) {
			r->finished = true;
			window = max(window, r->window);
		}
	trim_finished(c);
	schedule(c);
	return window;
}

/* Otherwise the first reader would keep the room for read-ahead, however slow it has become. */
static uint32_t limit_to_share(const struct tier_cache *c, uint32_t window, uint64_t run_bytes)
{
	uint64_t now = now_us(c);
	uint32_t readers = 0;

	for (const struct cached_run *r = c->runs; r; r = r->next)
		if (r->window > 0 && !r->finished && is_leased(r, now))
			readers++;
	uint64_t share = c->capacity / 2 / run_bytes / (readers > 0 ? readers : 1);

	return (uint32_t)min(window, max(share, 1));
}

uint32_t tier_cache_request(struct tier_cache *c, const struct tier_run_ref *ref, const struct tier_request *request,
			    uint32_t window, struct tier_cache_wait *wait)
{
	struct cached_run *r = find_run(c, ref);
	bool search = request->timestamp != TIER_ANY_TIME;

	if (r && r->state == RUN_READY && request->reload) {
		remove_run(r);
		r = NULL;
	}
	if (!r)
		r = add_run(c, ref);
	if (window > 0 && r->state != RUN_READY)	/* the window grows for as long as its reader has to wait */
		window = (uint32_t)min(WINDOW_GROWTH * (uint64_t)window, WINDOW_MAX);
	if (window == 0 && !search && r->window == 0)
		window = request->offset == r->run.start ? WINDOW_AT_START : 1;
	if (window > 0)
		r->window = window;
	r->lease_us = search && r->window == 0 ? SEARCH_LEASE_US : TIER_LEASE_US;
	r->used_us = now_us(c);
	r->requested = true;
	r->finished = false;
	wait->next = r->waiting;
	r->waiting = wait;
	if (r->state == RUN_READY)
		end_waits(r, &r->file);
	schedule(c);
	return limit_to_share(c, window, ref->footer->runs[0].bytes);	/* a last run may be short */
}

bool tier_cache_read_ahead(struct tier_cache *c, const struct tier_run_ref *ref)
{
	struct cached_run *r = find_run(c, ref);

	if (r) {
		if (!r->requested)
			r->used_us = now_us(c);
		return true;
	}
	if (!has_room_ahead(c, ref->run->bytes))
		return false;
	add_run(c, ref)->lease_us = AHEAD_LEASE_US;
	schedule(c);
	return true;
}

/* ---- start ---------------------------------------------------------------------------------- */

static void remove_old_files(struct role_env *env, const char *directory, const char *prefix)
{
	struct log_path path;
	struct buf names;

	if (log_list(env->disk, directory, &names) != OK)
		return;
	for (size_t at = 0; at < names.len; at += strlen((const char *)names.p + at) + 1) {
		const char *name = (const char *)names.p + at;

		log_path_init(&path, directory);
		log_path_add(&path, "/");
		log_path_add(&path, name);
		if (strncmp(name, prefix, strlen(prefix)) == 0)
			(void)env->disk->calls->unlink(env->disk, path.s);
	}
	buf_release(&names);
}

struct tier_cache *tier_cache_new(struct role_env *env, const struct uuid *cluster_id)
{
	struct tier_cache *c = mem_alloc(sizeof *c);
	int64_t size = conf_int(env->conf, "rsm.config.fetch.chunk.cache.size");
	struct log_path directory;

	c->env = env;
	c->cluster_id = cluster_id;
	c->size = size < 0 ? UINT64_MAX : (uint64_t)size;
	c->timer = (struct loop_timer){ .fire = on_timer, .user = c };
	tier_file_path(&directory, env->log_dir, NULL);
	remove_old_files(env, directory.s, "");
	remove_old_files(env, env->run_dir, TIER_MEMORY_PREFIX);
	set_bytes(c, 0);
	return c;
}

void tier_cache_set_limits(struct tier_cache *c, uint64_t rate, uint64_t volume_bytes)
{
	if (rate != c->rate)
		atomic_store(&c->paid_until_us, 0);
	c->rate = rate;
	c->volume_bytes = volume_bytes;
}

void tier_cache_review_topics(struct tier_cache *c, tier_topic_test *exists, const void *ctx)
{
	for (struct cached_run *r = c->runs; r; r = r->next)
		r->is_topic_deleted = !exists(ctx, &r->key.topic_id);
}

void tier_cache_free(struct tier_cache *c)
{
	c->env->loop->calls->timer_stop(c->env->loop, &c->timer);
	while (c->runs) {
		struct cached_run *r = c->runs;

		c->runs = r->next;
		if (r->state == RUN_LOADING)
			c->env->disk->calls->close(c->env->disk, r->download->handle);
		free_run(r);
	}
	mem_free(c);
}
