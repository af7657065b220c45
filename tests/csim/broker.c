/*
 * broker.c - one simulated broker: its machine, and what its supervisor does.
 *
 * The supervisor's decisions are the production policy (super.c), and each child is a production role inside a
 * production runner. This file stands in for the system calls of main_super.c, main_open.c and main_role.c.
 */
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/mem.h"
#include "broker/agent/agent.h"
#include "careless/careless.h"
#include "damage/aborted_index.h"
#include "doubt/doubt.h"
#include "ipc/fetchers.h"
#include "ipc/volume_load.h"
#include "log/log.h"
#include "mirror/mirrors.h"
#include "spares/spares.h"
#include "tiers.h"

#define TICK_US (50 * MS)
#define NAME_BYTES 256
#define FLOOR_MARGIN 100
#define PAGES_PATH RUN_DIR "/pages"
#define BOOT_ID_PATH "/proc/sys/kernel/random/boot_id"

static const struct part_limits limits = { .parts = 32, .producers = 1024 };
static const struct role_listener listener = { "PLAINTEXT", "PLAINTEXT", 0 };

static uint64_t now_ms(struct broker *b)
{
	return b->host->clock.mono_us(&b->host->clock) / MS;
}

static void trace_broker(const struct broker *b, const char *what)
{
	trace(b->name, "%s", what);
}

#define VOLUME_REQUEST_BYTES 512	/* the sizes of broker/storage/saturation.h, scaled to the records here */

/* ---- the disk ---- */

static void note_name(void *ctx, const char *name)
{
	snprintf(ctx, NAME_BYTES, "%s", name);
}

/* Durably, as rm -r and sync would. Does nothing when `dir` is a file. */
static void remove_contents(struct broker *b, const char *dir) /* NOLINT(misc-no-recursion): two levels deep */
{
	struct disk *d = &b->disk.disk;

	for (;;) {
		char name[NAME_BYTES] = "", path[LOG_PATH_MAX];

		if (d->calls->list(d, dir, note_name, name) != OK)
			return;
		if (name[0] == 0)
			break;
		snprintf(path, sizeof path, "%s/%s", dir, name);
		remove_contents(b, path);
		must(d->calls->unlink(d, path) == OK);
	}
	must(d->calls->sync_dir(d, dir) == OK);
}

static void clear_run_dir(struct broker *b)
{
	sim_tmpfs_remove(&b->tmpfs, "");
	remove_contents(b, RUN_DIR);
}

/* The run directory is empty after a boot, and the kernel has a new boot id. */
static void boot(struct broker *b)
{
	static const char *const dirs[] = { LOG_DIR, RUN_DIR, "/proc", "/proc/sys", "/proc/sys/kernel",
					    "/proc/sys/kernel/random" };
	struct disk *d = &b->disk.disk;
	char id[32];
	struct disk_piece piece = { id, (size_t)snprintf(id, sizeof id, "boot-%d-%u\n", b->id, ++b->boots) };
	struct sim_fs_faults *faults = sim_fs_faults(b->fs);
	int file;

	faults->eio_write = faults->eio_sync = 0;
	broker_free_disk(b);
	b->disk_failed = false;
	for (size_t i = 0; i < sizeof dirs / sizeof dirs[0]; i++)
		(void)d->calls->mkdir(d, dirs[i]);
	must(d->calls->sync_dir(d, "/") == OK);
	clear_run_dir(b);
	must(d->calls->open(d, BOOT_ID_PATH, DISK_CREATE | DISK_TRUNC, &file) == OK);
	must(d->calls->pwritev(d, file, &piece, 1, 0) == OK);
	d->calls->close(d, file);
}

static void on_disk_call(void *ctx, const char *what)
{
	(void)ctx;
	if (strcmp(what, "write_back") == 0)
		count(syncs_in_turn);
	process_at_point(what);
}

static void on_disk_write(void *ctx)
{
	(void)ctx;
	process_at_point("the middle of a write");
}

/* ---- the ports of a child ---- */

static struct child *child_of(struct role_env *env)
{
	return CONTAINER(env->lock, struct child, lock.port);
}

static void log_line(struct role_env *env, int level, const char *msg, const char *detail, const char *hint)
{
	(void)hint;
	trace(child_of(env)->process.name, "%s%s %s", level > 1 ? "! " : "", msg, detail ? detail : "");
	if (strstr(msg, "durable records are damaged") && !child_of(env)->broker->disk_ever_failed &&
	    careless.kind == CARELESS_NONE && !world.empties_directories)
		violation("NO-FALSE-ALARM", "%s says that %s: %s", child_of(env)->process.name, msg, detail);
	if (strstr(msg, "an index of aborted transactions is damaged"))
		aborted_index_check_alarm(child_of(env)->broker, detail);
}

static void hold_descriptor(struct role_env *env, int fd)
{
	struct broker *b = child_of(env)->broker;

	if (fd >= 0)
		b->held_fd = fd;
	else
		sim_host_release_before(b->host, b->held_fd);
}

static void ring_bell(struct bell_port *port, unsigned proc)
{
	struct broker *b = CONTAINER(port, struct broker, bell_port);

	for (int i = 0; i < b->policy.n; i++)
		if (b->children[i].proc == proc)
			process_wake(&b->children[i].process);
}

static void submit_work(struct work_port *port, struct work *w)
{
	struct child *c = CONTAINER(port, struct child, work);
	struct work **at = &c->work_queue;

	while (*at)
		at = &(*at)->next;
	w->next = NULL;
	*at = w;
	sim_at(&world.sim, &c->work_done, random_between(10, 5 * MS));
}

static void end_blocked_work(struct disk_op *op, int err)
{
	struct work *w = op->buf;

	(void)err;
	mem_free(op);
	w->done(w);
}

/* The work is done when its paced reads and writes would have ended. */
static void end_work(struct child *c, struct work *w)
{
	struct disk *disk = &c->process.disk.disk;
	struct disk_op blocked = sim_disk_take_blocking_io(&c->process.disk);

	if (blocked.len == 0) {
		w->done(w);
		return;
	}
	struct disk_op *op = mem_alloc(sizeof *op);

	*op = blocked;
	op->buf = w;
	op->done = end_blocked_work;
	disk->calls->submit(disk, op);
}

static void run_work(void *arg)
{
	struct child *c = arg;
	struct work *w = c->work_queue;

	c->work_queue = w->next;
	if (c->work_queue)
		sim_at(&world.sim, &c->work_done, random_between(10, 5 * MS));
	w->run(w);
	end_work(c, w);
}

static void on_work_done(struct sim_event *e)
{
	struct child *c = CONTAINER(e, struct child, work_done);

	if (!host_postpones(c->process.host, e))
		process_run(&c->process, run_work, c);
}

/* ---- the life of a child ---- */

/* Only a stall makes it wait. */
static struct disk_probe_result poll_probe(struct disk_probe *probe)
{
	struct child *c = CONTAINER(probe, struct child, probe);
	uint64_t now = world.sim.now_us, stalled_until = sim_fs_faults(c->broker->fs)->stalled_until_us;
	struct disk_probe_result result = {
		.waited_us = (now < c->probe_ends_us ? now : c->probe_ends_us) - c->probe_began_us,
	};

	if (now >= c->probe_ends_us) {
		c->probe_began_us = now;
		c->probe_ends_us = stalled_until > now ? stalled_until : now;
	}
	return result;
}

static void on_role_started(struct runner *r)
{
	/* The history has an entry for each offset, also in a gap. */
	if (child_of(&r->env)->proc == PROC_AGENT)
		((struct agent *)r->env.role)->isr.floor_margin = FLOOR_MARGIN;
}

static void start_runner(void *arg)
{
	struct child *c = arg;
	struct broker *b = c->broker;
	struct sim_host *h = c->process.host;
	struct runner *r = mem_alloc(sizeof *r);

	r->env = (struct role_env){
		.conf = b->conf,
		.loop = &h->loop,
		.net = &h->net,
		.disk = &c->process.disk.disk,
		.work = &c->work,
		.housekeeping = &c->housekeeping.port,
		.lock = &c->lock.port,
		.clock = &b->host->clock,
		.proc = c->proc,
		.bells = bell_attach(b->pages, bell_bytes(limits.parts), c->proc, &b->bell_port),
		.workers = (int)conf_int(b->conf, "workers"),
		.memory_bytes = UINT64_C(1) << 30,
		.request_bytes = world.limits_volumes ? VOLUME_REQUEST_BYTES : 0,
		.loaded_bytes_per_s = VOLUME_REQUEST_BYTES,
		.node_id = b->id,
		.log_dir = LOG_DIR,
		.run_dir = RUN_DIR,
		.listeners = &listener,
		.n_listeners = 1,
		.log = log_line,
		.hold = hold_descriptor,
		.receive_bytes = world.receive_bytes,
	};
	for (int i = 0; i <= CLEANER_THREADS_MAX; i++)	/* the steps of several rounds interleave in one queue */
		r->env.cleaners[i] = &c->work;
	sim_disk_set_background(&c->process.disk, bell_background(r->env.bells),
				(uint64_t)PACER_PIECE_REQUESTS * r->env.request_bytes);
	rng_init(&r->env.rng, random_bits());
	r->env.store = tiers_open_store(c);
	r->calls = runner_role(c->proc);
	r->shm = &c->shm.port;
	r->table_path = TABLE_PATH;
	r->limits = limits;
	r->on_started = on_role_started;
	c->runner = r;
	if (c->proc == PROC_AGENT)
		agent_disk_start(mem_alloc(sizeof(struct agent_disk)), &r->env, &c->probe);
	runner_start(r);
}

static void drain_runner(void *arg)
{
	runner_drain(arg);
}

static void on_term(struct sim_event *e)
{
	struct child *c = CONTAINER(e, struct child, term);

	if (c->spawn.queued)
		sim_at(&world.sim, e, MS);
	else if (!host_postpones(c->process.host, e))
		process_run(&c->process, drain_runner, c->runner);
}

static void release_child(struct child *c, bool power_lost)
{
	sim_lock_died(&c->lock);
	sim_shm_reset(&c->shm);
	sim_cancel(&world.sim, &c->spawn);
	sim_cancel(&world.sim, &c->term);
	sim_cancel(&world.sim, &c->work_done);
	c->work_queue = NULL;
	housekeeping_thread_end(&c->housekeeping);
	c->runner = NULL;
	process_end(&c->process, power_lost);
}

static uint64_t full_until_us[BROKERS_MAX];	/* a process may be between a failed call and its exit meanwhile */

void child_end(struct child *c, int status)
{
	struct broker *b = c->broker;
	bool bad_disk = b->disk_failed || sim_fs_faults(b->fs)->nospc > 0 || sim_fs_faults(b->fs)->capacity_bytes > 0 ||
			c->process.event_began_us < full_until_us[b->id - 1];

	if ((status > 0 && !bad_disk) || (status == 0 && !b->policy.draining))
		violation("NO-CRASH", "%s exits with status %d", c->process.name, status);
	release_child(c, false);
	c->exit_status = status;
	c->unreaped = true;
	sim_at(&world.sim, &b->tick, random_between(100, 5 * MS));
}

struct sim_host *broker_acceptor(struct broker *b, const char *socket)
{
	struct sim_host *found = b->host;
	uint32_t candidates = 0;

	for (int i = 0; i < b->policy.n; i++) {
		const struct runner *r = b->children[i].runner;
		const char *wanted = socket ? socket : "worker";

		if (r && r->started && strncmp(wanted, r->calls->name, strlen(r->calls->name)) == 0 &&
		    one_in(++candidates))
			found = b->children[i].process.host;
	}
	return found;
}

void child_accept(struct child *c, int fd)
{
	if (c->runner->calls->peer)
		c->runner->calls->peer(&c->runner->env, fd);
	else
		worker_adopt(&c->runner->env, fd, 0);
}

/* ---- the supervisor ---- */

static void stop_supervisor(struct broker *b, bool power_lost)
{
	inspect_broker(b);
	inspect_detach(b);
	for (int i = 0; i < b->policy.n; i++) {
		b->children[i].unreaped = false;
		release_child(&b->children[i], power_lost);
	}
	sim_host_down(b->host, power_lost);
	sim_cancel(&world.sim, &b->tick);
	mem_free(b->bells);
	sim_shm_reset(&b->pages_shm);
	b->bells = b->pages = NULL;
	b->running = false;
}

static void exit_supervisor(struct broker *b)
{
	bool clean = atomic_load(bell_word(b->bells, BELL_CLEAN)) != 0;

	trace_broker(b, clean ? "has stopped cleanly" : "has stopped");
	stop_supervisor(b, false);
	if (clean)
		clear_run_dir(b);
	sim_at(&world.sim, &b->start, b->downtime_us);
}

static void wipe_table(struct broker *b)
{
	trace_broker(b, "discards its partition table");
	inspect_broker(b);
	inspect_detach(b);
	sim_tmpfs_remove(&b->tmpfs, TABLE_PATH);
	sim_tmpfs_remove(&b->tmpfs, RUN_DIR "/image-");
	atomic_store(bell_word(b->bells, BELL_TABLE_GEN), 0);
	atomic_store(bell_word(b->bells, BELL_IMAGE_GEN), 0);
	atomic_store(bell_word(b->bells, BELL_RESET), 0);
}

/* True: the policy has a new list of effects. */
static bool apply_effect(struct broker *b, const struct super_fx *fx)
{
	struct child *c = &b->children[fx->child < 0 ? 0 : fx->child];

	switch (fx->kind) {
	case SUPER_SPAWN:
		atomic_fetch_add(&bell_life(b->bells, c->proc)->generation, 1);
		sim_at(&world.sim, &c->spawn, random_between(100, 5 * MS) + aborted_index_delay_start_us(c));
		break;
	case SUPER_TERM:
		sim_at(&world.sim, &c->term, 0);
		break;
	case SUPER_KILL:
		world.result->counters[C_hang_kills] += !b->policy.resetting;
		trace(c->process.name, "is killed by its supervisor");
		child_end(c, -SIGKILL);
		break;
	case SUPER_RING_ALL:
		for (int i = 0; i < b->policy.n; i++)
			bell_mark_all(b->bells, b->children[i].proc);
		bell_flush(b->bells);
		break;
	case SUPER_DRAIN:
		atomic_store(bell_word(b->bells, BELL_DRAINING), 1);
		super_term(&b->policy, now_ms(b));
		return true;
	case SUPER_EXIT:
		exit_supervisor(b);
		break;
	case SUPER_WIPE:
		wipe_table(b);
		break;
	case SUPER_SPARE:		/* only saves the time to load the program */
	case SUPER_WAITS:
	case SUPER_ROLLED:
		break;
	}
	return false;
}

static void apply_effects(struct broker *b)
{
	for (int i = 0; i < b->policy.n_fx && b->running;)
		i = apply_effect(b, &b->policy.fx[i]) ? 0 : i + 1;
}

/* An agent that restarts before a new log directory is accepted cannot tell that its table has never been used. */
static bool has_unaccepted_directory(struct broker *b)
{
	const struct meta_broker *known = meta_broker(world.meta, b->id);
	struct log_dir_meta meta;

	return known && log_dir_meta_read(&b->disk.disk, LOG_DIR, &meta) == OK &&
	       !uuid_is_zero(&known->state.storage.directory) &&
	       !uuid_eq(&known->state.storage.directory, &meta.dir_id);
}

static void on_tick(struct sim_event *e)
{
	struct broker *b = CONTAINER(e, struct broker, tick);
	struct super_seen seen[SUPER_CHILDREN_MAX];

	if (host_postpones(b->host, e))
		return;
	sim_at(&world.sim, e, TICK_US);
	if (atomic_exchange(bell_word(b->bells, BELL_RESET), 0) != 0) {
		if (careless.quorum_restores == 0 && !has_unaccepted_directory(b))
			violation("NO-CRASH", "broker %d discards its partition table", b->id);
		super_reset(&b->policy, now_ms(b));
		apply_effects(b);
	}
	for (int i = 0; i < b->policy.n && b->running; i++)
		if (b->children[i].unreaped) {
			b->children[i].unreaped = false;
			super_exited(&b->policy, i, now_ms(b), b->children[i].exit_status);
			apply_effects(b);
		}
	if (!b->running)
		return;
	for (int i = 0; i < b->policy.n; i++) {
		struct bell_life *life = bell_life(b->bells, b->children[i].proc);

		seen[i] = (struct super_seen){
			.beat_ms = bell_last_beat(b->bells, b->children[i].proc),
			.ready = b->children[i].process.alive &&
				 atomic_load(&life->ready) == atomic_load(&life->generation),
		};
	}
	stalls_tick(&b->stalls, now_ms(b), 4 * TICK_US / MS);
	b->policy.overloaded = stalls_show_overload(&b->stalls, now_ms(b));
	b->policy.handover = atomic_load(bell_word(b->bells, BELL_HANDOVER)) != 0;
	super_tick(&b->policy, now_ms(b), seen);
	apply_effects(b);
}

static unsigned count_fetchers(const struct broker *b)
{
	return fetchers_choose(conf_int(b->conf, "num.replica.fetchers"), conf_int(b->conf, "workers"));
}

static void init_policy(struct broker *b)
{
	super_init(&b->policy, (int)conf_int(b->conf, "workers"),
		   (uint64_t)conf_int(b->conf, "process.hang.timeout.ms"));
	if (mirrors.is_used)
		super_add_mirror(&b->policy);
	if (conf_has_store(b->conf))
		super_add_tier(&b->policy);
	super_add_fetchers(&b->policy, count_fetchers(b));
}

static void on_start(struct sim_event *e)
{
	struct broker *b = CONTAINER(e, struct broker, start);
	size_t bytes = bell_bytes(limits.parts);
	void *pages = NULL;
	int handle;

	trace_broker(b, "starts");
	sim_host_down(b->host, false);	/* the machine has power again */
	sim_tmpfs_remove(&b->tmpfs, RUN_DIR "/image-");
	sim_tmpfs_remove(&b->tmpfs, PAGES_PATH);
	(void)b->disk.disk.calls->unlink(&b->disk.disk, RUN_DIR "/agent.session");
	must(b->pages_shm.port.calls->map(&b->pages_shm.port, PAGES_PATH, bytes, true, &pages, &handle) == OK);
	b->pages = pages;
	bell_format(b->pages, bytes, limits.parts);
	b->bells = bell_attach(b->pages, bytes, PROC_SUPERVISOR, &b->bell_port);
	atomic_store(bell_word(b->bells, BELL_TABLE_UNVERIFIED), 1);
	atomic_store(bell_word(b->bells, BELL_FETCHERS), count_fetchers(b));
	b->running = true;
	b->stalls = (struct stalls){ 0 };
	b->downtime_us = 100 * MS;	/* as systemd waits, should it end by itself */
	init_policy(b);
	sim_at(&world.sim, &b->tick, 0);
}

static void on_spawn(struct sim_event *e)
{
	struct child *c = CONTAINER(e, struct child, spawn);

	if (!host_postpones(c->broker->host, e))
		process_start(&c->process, start_runner, c);
}

/* ---- faults ---- */

void broker_kill(struct broker *b, unsigned losses, uint64_t downtime_us)
{
	trace_broker(b, losses & LOSE_POWER ? "FAULT: loses power" : "FAULT: is killed");
	stop_supervisor(b, losses & LOSE_POWER);
	if (losses & LOSE_POWER) {
		sim_fs_power_loss(b->fs);
		boot(b);
		journal_faults_count_tears(b);
	}
	if (losses & LOSE_LOG_DIR) {
		trace_broker(b, "FAULT: its log directory is emptied");
		remove_contents(b, LOG_DIR);
		deletions_forget(b, NULL);
	}
	sim_at(&world.sim, &b->start, downtime_us);
}

void broker_restore_disk(struct broker *b, const struct sim_fs *copy)
{
	trace_broker(b, "FAULT: gets an older copy of its disk");
	sim_fs_copy(b->fs, copy);
	deletions_forget(b, NULL);
	boot(b);
}

void broker_shut_down(struct broker *b, uint64_t downtime_us)
{
	if (!b->running || b->policy.draining || sim_host_frozen(b->host))
		return;
	count(shutdowns);
	trace_broker(b, "FAULT: gets SIGTERM");
	b->downtime_us = downtime_us;
	atomic_store(bell_word(b->bells, BELL_STOPPING), 1);
	bell_nudge(b->bells, PROC_AGENT);
	bell_flush(b->bells);
	super_leave(&b->policy, now_ms(b));
}

void broker_pause(struct broker *b, uint64_t us)
{
	if (!b->running)
		return;
	count(broker_pauses);
	trace_broker(b, "FAULT: is paused");
	host_pause(b->host, us);
	for (int i = 0; i < b->policy.n; i++)
		host_pause(b->children[i].process.host, us);
}

/* Either what it deletes makes room again, or somebody else takes that at once. */
void broker_fill_disk(struct broker *b)
{
	if (one_in(2))
		sim_fs_faults(b->fs)->capacity_bytes = sim_fs_used(b->fs) + random_between(1, 4000);
	else
		sim_fs_faults(b->fs)->nospc = 1000000;
}

void broker_free_disk(struct broker *b)
{
	if (sim_fs_faults(b->fs)->capacity_bytes > 0 || sim_fs_faults(b->fs)->nospc > 0)
		full_until_us[b->id - 1] = world.sim.now_us + MS;
	sim_fs_faults(b->fs)->capacity_bytes = sim_fs_faults(b->fs)->nospc = 0;
}

/* ---- creation ---- */

static void init_child(struct broker *b, int i)
{
	struct child *c = &b->children[i];

	c->broker = b;
	c->proc = b->policy.child[i].proc;
	c->work.submit = submit_work;
	housekeeping_thread_init(&c->housekeeping, &c->process);
	c->probe.poll = poll_probe;
	c->work_done.run = on_work_done;
	c->term.run = on_term;
	c->spawn.run = on_spawn;
	sim_lock_init(&c->lock, (uint32_t)i + 1);
	sim_shm_init(&c->shm, &b->tmpfs);
	snprintf(c->process.name, sizeof c->process.name, "b%d.%s%d", b->id, runner_role(c->proc)->name,
		 b->policy.child[i].idx);
	process_init(&c->process, b->host->machine, b->fs);
	c->process.child = c;
	c->process.host->holder = b->host;
	sim_host_budget(c->process.host, world.receive_bytes);
}

void broker_init(struct broker *b, int32_t id, const char *settings)
{
	char text[2200], err[CONF_ERR_BYTES];
	int len = snprintf(text, sizeof text, "%snode.id=%d\n%slisteners=PLAINTEXT://b%d:9092\n",
			   settings, id, spares_settings(id), id);

	b->id = id;
	snprintf(b->name, sizeof b->name, "b%d", id);
	b->conf = conf_open();
	if (conf_parse(b->conf, "settings", text, (size_t)len, err, NULL, NULL) != OK || conf_check(b->conf, err) != OK)
		violation("NO-CRASH", "%s", err);
	b->host = world_add_host(world.n_machines++);
	b->host->clock_us = random_between(SECONDS, 1000 * SECONDS);	/* no two machines booted at the same time */
	b->host->skew_ms = -(int64_t)(b->host->clock_us / MS);
	b->fs = world_add_disk();
	sim_fs_faults(b->fs)->reliable_prefix = RUN_DIR "/";	/* a tmpfs on real machines */
	sim_fs_faults(b->fs)->cuts_at_sectors = true;
	if (world.limits_volumes && !one_in(5))
		sim_fs_faults(b->fs)->bytes_per_s = random_between(100000, 500000);
	sim_fs_on_call(b->fs, on_disk_call, NULL);
	sim_fs_on_write(b->fs, on_disk_write, NULL);
	sim_disk_init(&b->disk, b->fs);
	b->disk.warmed = true;
	b->tmpfs.mem = machine_memory;
	sim_shm_init(&b->shm, &b->tmpfs);
	sim_shm_init(&b->pages_shm, &b->tmpfs);
	sim_lock_init(&b->lock, CHILDREN_MAX + 1);
	b->bell_port.ring = ring_bell;
	b->start.run = on_start;
	b->tick.run = on_tick;
	init_policy(b);
	must(b->policy.n <= CHILDREN_MAX);
	for (int i = 0; i < b->policy.n; i++)
		init_child(b, i);
	boot(b);
	sim_at(&world.sim, &b->start, random_between(0, 200 * MS));
}
