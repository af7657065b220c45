/*
 * local.h - the launcher that runs nodes as processes of this machine, each at a loopback address of its own.
 *
 *   DIRECTORY/clusters/NAME/volumes/broker-1/   the volume, which the daemon locks
 *                          /set-aside/          volumes that healing has replaced
 *                          /run/broker-1.pid    locked while the node runs (os/spawn_os.h)
 *                          /logs/broker-1.log
 *   DIRECTORY/channels/ID/                      a channel's settings, channel.pid and channel.log
 *   DIRECTORY/trash/                            deleted clusters, while their files are being removed
 */
#ifndef CONTROL_LAUNCHER_LOCAL_H
#define CONTROL_LAUNCHER_LOCAL_H

#include "control/launcher/launcher.h"
#include "io/work.h"

#define LOCAL_DIRECTORY_MAX 200		/* bytes; with the longest names below it, a path fits a daemon's settings */

struct local_options {			/* the strings must outlive the launcher */
	const char *directory;		/* absolute */
	const char *broker_program, *quorum_program;
	const char *channel_program;	/* NULL: it is not installed */
	struct work_port *work;		/* removes files off the loop */
	const char *cgroup;		/* the parent of the brokers' cgroups (os/cgroup_os.h); NULL: they get none */
};

struct launcher *local_launcher_open(const struct local_options *options);
/* Shuts down the channels, brokers and quorum nodes below the directory, in that order. Needs no launcher. */
void local_stop_all(const char *directory);

#endif
