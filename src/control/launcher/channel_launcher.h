/*
 * channel_launcher.h - the calls through which a launcher runs the process of a channel. As in launcher.h, processes
 * outlive the control plane, each call may be repeated, and E_AGAIN means that the work is under way.
 *
 * A channel has no volume and no fixed address, and two processes for it do no harm. So nothing here needs fencing.
 */
#ifndef CONTROL_LAUNCHER_CHANNEL_LAUNCHER_H
#define CONTROL_LAUNCHER_CHANNEL_LAUNCHER_H

#include "base/err.h"
#include "control/cluster.h"

#define CHANNEL_RUN_BYTES 128
#define CHANNEL_EXIT_USAGE 2		/* of moldau-channel, for a wrong file */

struct managed_channel;

struct channel_process {
	char run[CHANNEL_RUN_BYTES];	/* tells the running process from others; "": none runs */
	char listener[CLUSTER_ADDRESS_BYTES];	/* of its status; "": not known */
	bool is_outdated;		/* it does not have what prepare() was last given */
	bool is_vouched_for;		/* the platform gets responses from it, and restarts it otherwise */
	bool has_refused_settings;	/* none runs, because the last one has ended with CHANNEL_EXIT_USAGE */
	struct node_process last;	/* how the last one has ended; `exit` may be "" */
};

struct channel_calls {
	/* The first call for a channel adopts its process. */
	void (*poll)(struct launcher *l, struct managed_channel *channel, struct channel_process *ret);
	/* From OK on, new processes get this configuration (channels/configuration.h). */
	int (*prepare)(struct launcher *l, struct managed_channel *channel, json_t *configuration, char *why);
	/* While none runs. */
	int (*start)(struct launcher *l, struct managed_channel *channel, char *why);
	/* Repeat it until the process has ended. The platform may start another by itself. */
	void (*stop)(struct launcher *l, struct managed_channel *channel, bool force);
	/* Repeat it until OK: ends the process for good, and removes its files and the launcher's memory of it. */
	int (*destroy)(struct launcher *l, struct managed_channel *channel, bool force, char *why);
	/* Where its log is, in words for a message; ret has CONTROL_WHY_BYTES. */
	void (*describe_log)(struct launcher *l, const struct managed_channel *channel, char *ret);
};

#endif
