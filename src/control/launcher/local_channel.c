/*
 * local_channel.c - the processes of channels, for the local launcher; see local.h.
 *
 * The file `run` has the address of the status and the digest of the configuration with which the last process was
 * started. It is written before the start, so a later control plane knows both of the process that it adopts.
 */
#include "control/launcher/local_in.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/channels/configuration.h"
#include "control/launcher/exit_reason.h"
#include "os/disk/file_os.h"
#include "os/disk/fs_os.h"
#include "os/net/net_os.h"
#include "os/shm_os.h"

#define ANY_PORT "127.0.0.1:0"
#define LISTENER_BYTES sizeof "127.0.0.1:65535"

struct local_channel {
	struct local_node daemon;
	char listener[LISTENER_BYTES], digest[CHANNEL_DIGEST_BYTES];	/* of the last process */
	bool was_asked_to_stop;
	json_t *configuration;		/* for the next one; may be NULL */
	char wanted_digest[CHANNEL_DIGEST_BYTES];
};

static const struct local_options *options_of(const struct launcher *l)
{
	return &((const struct local_launcher *)l)->options;
}

/* file "": the directory. */
static const char *format_path(const struct launcher *l, const struct managed_channel *channel, const char *file,
			       char ret[LOCAL_PATH_BYTES])
{
	snprintf(ret, LOCAL_PATH_BYTES, "%s/channels/%s%s%s", options_of(l)->directory, channel->id, file[0] ? "/" : "",
		 file);
	return ret;
}

static void adopt_process(struct launcher *l, const struct managed_channel *channel, struct local_channel *local)
{
	char path[LOCAL_PATH_BYTES];
	char *run = file_read_text(format_path(l, channel, "run", path), NULL);

	spawn_find(&local->daemon.process, format_path(l, channel, "channel.pid", path));
	if (!run || sscanf(run, "%15s %32s", local->listener, local->digest) != 2)
		local->listener[0] = local->digest[0] = 0;
	mem_free(run);
}

static struct local_channel *open_channel(struct launcher *l, struct managed_channel *channel)
{
	if (!channel->launcher_data) {
		channel->launcher_data = mem_alloc(sizeof(struct local_channel));
		adopt_process(l, channel, channel->launcher_data);
	}
	return channel->launcher_data;
}

static void describe_log(struct launcher *l, const struct managed_channel *channel, char *ret)
{
	format_path(l, channel, "channel.log", ret);
}

static void poll_channel(struct launcher *l, struct managed_channel *channel, struct channel_process *ret)
{
	struct local_channel *local = open_channel(l, channel);
	char log[CONTROL_WHY_BYTES];

	*ret = (struct channel_process){ .run = "" };
	describe_log(l, channel, log);
	local_poll_daemon(&local->daemon, log, &ret->last);
	if (!ret->last.running) {
		ret->has_refused_settings = local->daemon.process.exit_code == CHANNEL_EXIT_USAGE;
		return;
	}
	snprintf(ret->run, sizeof ret->run, "%d", ret->last.pid);
	snprintf(ret->listener, sizeof ret->listener, "%s", local->listener);
	ret->is_outdated = local->configuration && strcmp(local->digest, local->wanted_digest) != 0;
}

static int prepare_channel(struct launcher *l, struct managed_channel *channel, json_t *configuration, char *why)
{
	struct local_channel *local = open_channel(l, channel);

	if (!options_of(l)->channel_program) {
		snprintf(why, CONTROL_WHY_BYTES,
			 "moldau-channel is not installed. Put it in the same directory as moldau-control, and restart "
			 "moldau-control.");
		return E_NOENT;
	}
	json_decref(local->configuration);
	local->configuration = json_incref(configuration);
	channel_configuration_digest(configuration, local->wanted_digest);
	return OK;
}

/* It keeps its port if that is free. Then no file changes, and a restart also works on a full disk. */
static int choose_listener(struct local_channel *local, char *why)
{
	int fd = local->listener[0] ? net_os_listen(local->listener, why, CONTROL_WHY_BYTES) : -1;

	if (fd < 0)
		fd = net_os_listen(ANY_PORT, why, CONTROL_WHY_BYTES);
	if (fd < 0)
		return E_IO;
	snprintf(local->listener, sizeof local->listener, "127.0.0.1:%u", net_os_port(fd));
	close(fd);
	return OK;
}

static int write_files(struct launcher *l, const struct managed_channel *channel, struct local_channel *local,
		       char *why)
{
	char path[LOCAL_PATH_BYTES];

	if (shm_mkdir(format_path(l, channel, "", path)) != OK)
		return local_fail(why, "create", path);
	json_t *files = channel_configuration_render(local->configuration, path, local->listener), *text;
	const char *name;
	int err = OK;

	json_object_set_new(files, "run", json_sprintf("%s %s\n", local->listener, local->wanted_digest));
	json_object_foreach(files, name, text)
		if (err == OK &&
		    fs_ensure_file(format_path(l, channel, name, path), json_string_value(text), 0600) != OK)
			err = local_fail(why, "write", path);
	json_decref(files);
	return err;
}

static int start_channel(struct launcher *l, struct managed_channel *channel, char *why)
{
	struct local_channel *local = open_channel(l, channel);
	char settings[LOCAL_PATH_BYTES], pid_file[LOCAL_PATH_BYTES], log[CONTROL_WHY_BYTES];
	const char *const argv[] = { options_of(l)->channel_program,
				     format_path(l, channel, CHANNEL_SETTINGS_FILE, settings), NULL };

	/* A previous moldau-control may have forked it just before it was killed. */
	adopt_process(l, channel, local);
	local->was_asked_to_stop = false;
	if (spawn_poll(&local->daemon.process))
		return OK;
	int err = choose_listener(local, why);

	if (err == OK)
		err = write_files(l, channel, local, why);
	if (err != OK)
		return err;
	memcpy(local->digest, local->wanted_digest, sizeof local->digest);
	describe_log(l, channel, log);
	return local_spawn_daemon(&local->daemon, &(struct spawn_options){
		.argv = argv, .pid_file = format_path(l, channel, "channel.pid", pid_file), .log_file = log }, why);
}

static void stop_channel(struct launcher *l, struct managed_channel *channel, bool force)
{
	struct local_channel *local = open_channel(l, channel);

	if (force || !local->was_asked_to_stop)
		spawn_signal(&local->daemon.process, force ? SIGKILL : SIGTERM);
	local->was_asked_to_stop = true;
}

static int destroy_channel(struct launcher *l, struct managed_channel *channel, bool force, char *why)
{
	struct local_channel *local = open_channel(l, channel);
	char path[LOCAL_PATH_BYTES];

	stop_channel(l, channel, force);
	if (spawn_poll(&local->daemon.process)) {
		snprintf(why, CONTROL_WHY_BYTES, "waiting for its process to commit and exit");
		return E_AGAIN;
	}
	if (fs_remove_tree(format_path(l, channel, "", path)) != OK)
		return local_fail(why, "remove", path);
	mem_free(local->daemon.last_output);
	json_decref(local->configuration);
	mem_free(local);
	channel->launcher_data = NULL;
	return OK;
}

const struct channel_calls local_channel_calls = {
	.poll = poll_channel,
	.prepare = prepare_channel,
	.start = start_channel,
	.stop = stop_channel,
	.destroy = destroy_channel,
	.describe_log = describe_log,
};
