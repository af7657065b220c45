/* local_in.h - what the files of the local launcher share. */
#ifndef CONTROL_LAUNCHER_LOCAL_IN_H
#define CONTROL_LAUNCHER_LOCAL_IN_H

#include "control/launcher/channel_launcher.h"
#include "control/launcher/local.h"
#include "os/cgroup_os.h"
#include "os/spawn_os.h"

#define LOCAL_PATH_BYTES 400

struct local_launcher {
	struct launcher launcher;	/* first member */
	struct local_options options;
};

struct local_node {
	struct spawn process;
	uint64_t log_start;		/* the size of its log before its start */
	char *last_output;		/* the end of what it wrote, once it has failed; else NULL */
	uint64_t volume_device, volume_inode;	/* of the volume that the process runs on */
};

/* Writes subdirectory/broker-1<suffix> of the cluster's directory, and returns ret. */
const char *local_node_path(const struct launcher *l, const struct node *node, const char *subdirectory,
			    const char *suffix, char ret[LOCAL_PATH_BYTES]);
/* The directory of a broker's shared memory and sockets. */
const char *local_run_directory(const struct node *node, char ret[LOCAL_PATH_BYTES]);
/* Writes "cannot <action> <path>: <errno's text>" and returns E_IO. */
int local_fail(char *why, const char *action, const char *path);
int local_create_parent_directory(const char *path, char *why) MUST_CHECK;

/* These two are for channels as well. */
int local_spawn_daemon(struct local_node *local, const struct spawn_options *options, char *why) MUST_CHECK;
void local_poll_daemon(struct local_node *local, const char *log_file, struct node_process *ret);

/* local_channel.c */
extern const struct channel_calls local_channel_calls;

/* local_certificates.c */
/* Before a start: writes the node's certificates unless it has good ones. */
int local_prepare_certificates(struct launcher *l, struct node *node, char *why) MUST_CHECK;
int local_renew_certificates(struct launcher *l, struct node *node, char *why) MUST_CHECK;
void local_add_certificate_settings(const struct launcher *l, const struct node *node, json_t *settings);

/* local_cgroup.c */
struct local_cgroups {
	char paths[CGROUP_RESOURCES_N][PATH_MAX];
	const char *files[CGROUP_RESOURCES_N + 1];	/* for spawn_options */
};

/* Before a start. A limit that cannot be set is logged and left out. */
void local_prepare_cgroups(const struct launcher *l, const struct node *node, struct local_cgroups *ret);
/* False: the children of a killed supervisor have not exited yet. */
bool local_remove_cgroups(const struct launcher *l, const struct node *node);

/* local_address.c */
int local_allocate_addresses(struct cluster *cluster, char *why) MUST_CHECK;
int local_allocate_node(struct launcher *l, struct node *node, char *why) MUST_CHECK;
bool local_is_port_free(struct launcher *l, int port);
/* OK, or why one of the node's ports cannot be bound. */
int local_check_ports(const struct node *node, char *why) MUST_CHECK;

/* local_directory.c */
/* Writes DIRECTORY/clusters/NAME, or DIRECTORY/clusters/ID if that is another cluster's, and returns ret. */
const char *local_cluster_directory(const struct launcher *l, const struct cluster *cluster,
				    char ret[LOCAL_PATH_BYTES]);
bool local_is_name_free(struct launcher *l, const struct control *control, const char *name, char *why);
bool local_has_clusters(struct launcher *l, char *why);
void local_find_directory(struct launcher *l, struct cluster *cluster);
int local_find_highest_broker(struct launcher *l, const struct cluster *cluster);
/* E_FOREIGN: it has the data of another cluster. */
int local_check_volume_is_own(const struct cluster *cluster, const char *volume, char *why) MUST_CHECK;
/* Before the directory is deleted: checks all its volumes, and kills what still runs there. */
int local_vacate_directory(struct launcher *l, const struct cluster *cluster, char *why) MUST_CHECK;

/* local_volume.c */
int local_reserve_directory(struct launcher *l, const struct cluster *cluster, char *why) MUST_CHECK;
void local_remember_volume(struct launcher *l, struct node *node);
enum volume_state local_volume_state(struct launcher *l, struct node *node);
int local_create_volume(struct launcher *l, struct node *node, char *why) MUST_CHECK;
int local_destroy(struct launcher *l, struct cluster *cluster, char *why) MUST_CHECK;
int local_destroy_node(struct launcher *l, struct node *node, char *why) MUST_CHECK;
uint64_t local_volume_used_bytes(struct launcher *l, struct node *node);
int64_t local_shared_free_bytes(struct launcher *l, const struct cluster *cluster);
void local_empty_trash(struct launcher *l);

#endif
