/* store_server.c - see store_server.h. */
#include "control/store/store_server.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/mem.h"
#include "os/disk/fs_os.h"
#include "os/log_os.h"
#include "os/shm_os.h"
#include "os/spawn_os.h"

#define CHECK_US 200000
#define FAILURES_MAX 25			/* checks in a row that find it gone: it cannot start */
#define STOP_POLL_MS 5
#define STOP_TIMEOUT_MS 5000
#define RESERVE_FILE "store/reserve"
#define RESERVE_BYTES (8 << 20)
#define RESERVE_PIECE_BYTES (512 << 10)
#define REFILL_ABOVE_BYTES (64u << 20)	/* of free space */

struct store_server {
	struct loop *loop;
	struct loop_timer timer;
	const char *program;
	struct spawn process;
	int failures;
};

static uint64_t measure_reserve(void)
{
	struct stat st;

	return stat(RESERVE_FILE, &st) == 0 ? (uint64_t)st.st_size : 0;
}

/* Only a piece, because brokers on the same disk may take it first. */
void store_server_make_room(void)
{
	uint64_t bytes = measure_reserve();

	if (bytes >= RESERVE_PIECE_BYTES && fs_free_bytes("store") < RESERVE_PIECE_BYTES / 2)
		fs_allocate_file(RESERVE_FILE, bytes - RESERVE_PIECE_BYTES);
}

/* A file system without fallocate(2) has no reserve. */
static void refill_reserve(void)
{
	if (measure_reserve() < RESERVE_BYTES && fs_free_bytes("store") >= REFILL_ABOVE_BYTES)
		fs_allocate_file(RESERVE_FILE, RESERVE_BYTES);
}

static void keep_running(struct loop_timer *timer)
{
	struct store_server *server = timer->user;
	const char *argv[] = { server->program, "--node-id", "1", "--data-dir", "store/data", "--listen",
			       STORE_SERVER_ADDRESS, "--snapshot-log-bytes", "4194304", NULL };
	struct spawn_options options = { .argv = argv, .pid_file = "store/quorum.pid", .log_file = "store/quorum.log",
					 .dies_with_parent = true };

	server->loop->calls->timer_set(server->loop, timer, CHECK_US);
	if (spawn_poll(&server->process)) {
		server->failures = 0;
		refill_reserve();
		return;
	}
	store_server_make_room();
	if (++server->failures > FAILURES_MAX) {
		log_os("control", LOG_OS_ERROR, "the quorum that holds the control plane's state does not start", NULL,
		       "See store/quorum.log in the data directory.");
		server->loop->calls->stop(server->loop, 1);
	} else if (spawn_start(&server->process, &options) != OK) {
		log_os("control", LOG_OS_ERROR, "cannot start the state store", strerror(errno), NULL);
	}
}

struct store_server *store_server_start(struct loop *loop, const char *program, char *why, size_t cap)
{
	if (shm_mkdir_own("store") != OK || chmod("store", 0700) != 0) {
		snprintf(why, cap,
			 "\"store\" in the data directory must be a directory that only this user can write to");
		return NULL;
	}
	struct store_server *server = mem_alloc(sizeof *server);

	*server = (struct store_server){ .loop = loop, .program = program,
					 .timer = { .fire = keep_running, .user = server } };
	keep_running(&server->timer);
	return server;
}

void store_server_stop(struct store_server *server)
{
	server->loop->calls->timer_stop(server->loop, &server->timer);
	spawn_signal(&server->process, SIGTERM);
	for (int ms = 0; ms < STOP_TIMEOUT_MS && spawn_poll(&server->process); ms += STOP_POLL_MS)
		poll(NULL, 0, STOP_POLL_MS);
	mem_free(server);
}
