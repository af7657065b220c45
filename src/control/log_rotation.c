/* log_rotation.c - see log_rotation.h. */
#include "control/log_rotation.h"

#include <glob.h>

#include "base/mem.h"
#include "os/disk/fs_os.h"
#include "os/work_os.h"

#define INTERVAL_US 10000000

struct rotation {
	struct work work;		/* first member */
	struct work_port *port;
	struct loop *loop;
	struct loop_timer timer;
	uint64_t max_bytes;
};

static void rotate_logs(struct work *work)
{
	const struct rotation *rotation = (const struct rotation *)work;
	glob_t logs;

	if (glob("{clusters/*/logs,channels/*,store}/*.log", GLOB_BRACE | GLOB_NOSORT, NULL, &logs) != 0)
		return;
	for (size_t i = 0; i < logs.gl_pathc; i++)
		fs_rotate_in_place(logs.gl_pathv[i], rotation->max_bytes);
	globfree(&logs);
}

static void on_rotated(struct work *work)
{
	struct rotation *rotation = (struct rotation *)work;

	rotation->loop->calls->timer_set(rotation->loop, &rotation->timer, INTERVAL_US);
}

static void submit_rotation(struct loop_timer *timer)
{
	struct rotation *rotation = timer->user;

	rotation->port->submit(rotation->port, &rotation->work);
}

void log_rotation_start(struct loop_os *loop, uint64_t max_bytes)
{
	if (max_bytes == 0)
		return;
	struct rotation *rotation = mem_alloc(sizeof *rotation);

	*rotation = (struct rotation){ .work = { .run = rotate_logs, .done = on_rotated }, .port = work_os_new(loop),
				       .loop = loop_os_port(loop), .max_bytes = max_bytes,
				       .timer = { .fire = submit_rotation, .user = rotation } };
	submit_rotation(&rotation->timer);
}
