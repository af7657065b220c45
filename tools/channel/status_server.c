/* status_server.c - see status_server.h. */
#include "tools/channel/status_server.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "auth/json.h"
#include "os/clock_os.h"
#include "os/http/http_server_os.h"
#include "os/log_os.h"
#include "os/net/net_os.h"

#define FILE_INTERVAL_US 500000
#define PAGE_BYTES_MAX (1u << 20)
#define STALLED_MS 120000		/* every call of a port ends sooner, unless a large upload is very slow */
#define HUNG_MS 1800000

static struct {
	pthread_mutex_t lock;
	json_t *status;
	int64_t put_ms;			/* monotonic */
	int64_t silent_ms;		/* since then, by the timer, which stands while the process is paused */
	const char *file;
	struct loop_os *loop;
	struct loop_timer timer;
} server = { .lock = PTHREAD_MUTEX_INITIALIZER };

static const struct {
	const char *member, *name, *type, *help;
	int divisor;
} metrics[] = {
	{ "lag", "lag_offsets", "gauge", "Offsets that are not delivered yet.", 1 },
	{ "freshness_ms", "data_freshness_seconds", "gauge", "For how long the oldest of them has waited.", 1000 },
	{ "rows", "rows_total", "counter", "Records that were delivered.", 1 },
	{ "dead_letters", "dead_letters_total", "counter", "Records that could not be converted.", 1 },
	{ "redelivered", "redelivered_total", "counter", "Dead letters that were redelivered as rows.", 1 },
	{ "missed_offsets", "missed_offsets_total", "counter", "Offsets that could not be read.", 1 },
	{ "commits", "commits_total", "counter", "Commits.", 1 },
	{ "bytes_in", "bytes_in_total", "counter", "Bytes of the batches that were fetched.", 1 },
	{ "bytes_processed", "bytes_processed_total", "counter", "Bytes of their keys and values.", 1 },
	{ "bytes_out", "bytes_out_total", "counter", "Bytes of the files that were committed.", 1 },
	{ "dead_letter_objects", "dead_letter_objects_total", "counter", "Objects with dead letters.", 1 },
};

void status_server_put(json_t *status)
{
	pthread_mutex_lock(&server.lock);
	json_decref(server.status);
	server.status = status;
	server.silent_ms = 0;
	server.put_ms = clock_read(clock_os()).mono_ms;
	pthread_mutex_unlock(&server.lock);
}

/* A new value, brought up to now; NULL before the channel's first report. */
static json_t *copy_status(void)
{
	pthread_mutex_lock(&server.lock);
	json_t *status = json_deep_copy(server.status);
	struct clock_reading now = clock_read(clock_os());
	json_int_t age_ms = now.mono_ms - server.put_ms;

	pthread_mutex_unlock(&server.lock);
	if (!status)
		return NULL;
	json_t *freshness = json_object_get(status, "freshness_ms");

	if (json_integer_value(freshness) > 0)
		json_integer_set(freshness, json_integer_value(freshness) + age_ms);
	if (age_ms > STALLED_MS)
		json_array_append_new(json_object_get(status, "problems"),
				      json_pack("{ss ss ss sI}", "code", "stalled", "message",
						"the channel has waited for one request for minutes", "hint",
						"Check the speed of the bucket, the catalog and the registry.",
						"since_ms", now.wall_ms - age_ms));
	json_object_set_new(status, "pid", json_integer(getpid()));
	json_object_set_new(status, "updated_ms", json_integer(now.wall_ms));
	return status;
}

/* Without a sync, which twice a second for each channel would slow the brokers on the same disk. */
static bool write_file(const json_t *status)
{
	char temporary[PATH_MAX];

	(void)snprintf(temporary, sizeof temporary, "%s.%d.tmp", server.file, (int)getpid());
	if (json_dump_file(status, temporary, JSON_COMPACT) == 0 && rename(temporary, server.file) == 0)
		return true;
	int reason = errno;

	(void)unlink(temporary);
	errno = reason;
	return false;
}

/* This thread would go on reporting for a channel that hangs, so nobody else would ever restart the process. */
static void end_if_hung(void)
{
	pthread_mutex_lock(&server.lock);
	server.silent_ms += FILE_INTERVAL_US / 1000;
	bool hangs = server.silent_ms > HUNG_MS;

	pthread_mutex_unlock(&server.lock);
	if (!hangs)
		return;
	log_os("channel", LOG_OS_ERROR, "the channel has not returned from a request for half an hour, and exits", NULL,
	       "Its next process continues from the last commit.");
	_exit(1);
}

static void on_timer(struct loop_timer *timer)
{
	struct loop *loop = loop_os_port(server.loop);
	json_t *status = server.file ? copy_status() : NULL;

	end_if_hung();
	if (status)
		(void)write_file(status);
	loop->calls->timer_set(loop, timer, status || !server.file ? FILE_INTERVAL_US : FILE_INTERVAL_US / 10);
	json_decref(status);
}

static void __attribute__((format(printf, 2, 3))) put_line(struct buf *page, const char *format, ...)
{
	char line[1024];
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(line, sizeof line, format, arguments);
	va_end(arguments);
	buf_put(page, line, strlen(line));
	buf_u8(page, '\n');
}

/* Names of channels and topics have no character that a label would have to escape. */
static void write_metrics(const json_t *status, struct buf *page)
{
	char labels[600];

	(void)snprintf(labels, sizeof labels, "channel=\"%s\",topic=\"%s\"", json_member_str(status, "name").p,
		       json_member_str(status, "topic").p);
	for (size_t i = 0; i < sizeof metrics / sizeof *metrics; i++) {
		const json_t *value = json_object_get(status, metrics[i].member);

		put_line(page, "# HELP moldau_channel_%s %s", metrics[i].name, metrics[i].help);
		put_line(page, "# TYPE moldau_channel_%s %s", metrics[i].name, metrics[i].type);
		if (json_is_integer(value))
			put_line(page, "moldau_channel_%s{%s} %.17g", metrics[i].name, labels,
				 (double)json_integer_value(value) / metrics[i].divisor);
	}
	put_line(page, "# HELP moldau_channel_active 1 if the channel is active, 0 if it is starting or suspended.");
	put_line(page, "# TYPE moldau_channel_active gauge");
	put_line(page, "moldau_channel_active{%s} %d", labels, str_is(json_member_str(status, "state"), "ACTIVE"));
	put_line(page, "# HELP moldau_channel_problems The number of problems in its status.");
	put_line(page, "# TYPE moldau_channel_problems gauge");
	put_line(page, "moldau_channel_problems{%s} %zu", labels, json_array_size(json_object_get(status, "problems")));
}

/* A schema may leave fields out on purpose, and a probe would then restart the channel for ever. */
static bool has_delivery_problem(const json_t *status)
{
	const json_t *problem;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, problem)
		if (!str_is(json_member_str(problem, "code"), "values_not_stored"))
			return true;
	return false;
}

static void on_request(void *ctx, const struct http_request *request, struct http_exchange *exchange)
{
	const char *path = http_exchange_path(exchange);
	json_t *status = copy_status();
	bool is_healthy = str_is(json_member_str(status, "state"), "ACTIVE") && !has_delivery_problem(status);
	bool asks_health = strcmp(path, "/health") == 0;
	struct buf page;

	(void)ctx, (void)request;
	buf_init(&page, PAGE_BYTES_MAX);
	if (!status) {
		http_respond_with_error(exchange, 503);
	} else if (strcmp(path, "/metrics") == 0) {
		write_metrics(status, &page);
		http_respond_with_buffer(exchange, 200, "text/plain; version=0.0.4", &page);
	} else if (asks_health || strcmp(path, "/status") == 0) {
		json_put(&page, status, JSON_INDENT(2));
		buf_u8(&page, '\n');
		http_respond_with_buffer(exchange, asks_health && !is_healthy ? 503 : 200, "application/json", &page);
	} else {
		http_respond_with_error(exchange, 404);
	}
	buf_release(&page);
	json_decref(status);
}

static void *run_thread(void *unused)
{
	(void)loop_os_run(server.loop);
	return unused;
}

static bool check_file(char *why)
{
	char temporary[PATH_MAX];

	(void)snprintf(temporary, sizeof temporary, "%s.%d.tmp", server.file, (int)getpid());
	FILE *probe = fopen(temporary, "we");

	/* A full disk must not stop the delivery, which needs none. */
	if (!probe && errno != ENOSPC && errno != EDQUOT) {
		(void)snprintf(why, CHANNEL_WHY_BYTES, "status.file: %.300s cannot be written: %m", server.file);
		return false;
	}
	if (probe)
		(void)fclose(probe);
	(void)unlink(temporary);
	return true;
}

bool status_server_start(const char *listener, const char *file, char *why)
{
	char reason[CHANNEL_WHY_BYTES - 100] = "the server cannot be started";
	sigset_t all, before;
	pthread_t thread;

	server.file = file;
	server.loop = loop_os_new();
	server.timer.fire = on_timer;
	if (file && !check_file(why))
		return false;
	int fd = listener ? net_os_listen(listener, reason, sizeof reason) : -1;

	if (listener && (fd < 0 || http_server_start_read_only(server.loop, fd, on_request, NULL) != OK)) {
		(void)snprintf(why, CHANNEL_WHY_BYTES, "status.listener: %s", reason);
		return false;
	}
	loop_os_port(server.loop)->calls->timer_set(loop_os_port(server.loop), &server.timer, 0);
	/* Signals are for the channel's thread, whose sleep they end. */
	sigfillset(&all);
	pthread_sigmask(SIG_BLOCK, &all, &before);
	int err = pthread_create(&thread, NULL, run_thread, NULL);

	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (err != 0)
		(void)snprintf(why, CHANNEL_WHY_BYTES, "no thread can be started: %s", strerror(err));
	return err == 0;
}
