/* clusters.h - what the files of `moldau clusters` share. Functions return the exit status, and print their errors. */
#ifndef TOOLS_CLUSTERS_H
#define TOOLS_CLUSTERS_H

#include "msk_client.h"

#define CLUSTERS_HINT_BYTES 512	/* for a hint that names the cluster */

struct clusters_command {
	const struct cli *cli;
	struct msk_client client;
	const char *name;		/* the argument: a cluster's name or ARN */
};

/* *ret is a new array of the ClusterInfos whose names begin with the argument. */
int clusters_list_by_name(const struct clusters_command *cmd, json_t **ret);
/* *ret is the new ClusterInfo of the cluster that the argument names. */
int clusters_find(const struct clusters_command *cmd, json_t **ret);
/* Prints the operation's current step unless it is in `previous` already. *ret, if wanted, is its new description. */
int clusters_show_progress(const struct clusters_command *cmd, const char *arn, char *previous, size_t cap,
			   json_t **ret);

/* A new CreateClusterRequest with the options that are given, and perhaps defaults. NULL after a message. */
json_t *clusters_build_create_request(const struct clusters_command *cmd, bool with_defaults);
/* Waits for a new cluster and describes it. A restore takes as long as it needs, unless --timeout is given. */
int clusters_follow_creation(const struct clusters_command *cmd, const char *arn, bool is_restore);

/* clusters_backup.c */
/* Adds the member that --backup and --backup-retention stand for. Returns false if one is not valid. */
bool clusters_add_backup(const struct cli *c, json_t *request);
/* From a ClusterInfo: a line of its description, and a note after its deletion. */
void clusters_print_backup(const json_t *cluster);
void clusters_print_kept_backup(const json_t *cluster);
/* As clusters_find(), but fails with a message if the backup stays behind and --force is not given. */
int clusters_find_deletable(const struct clusters_command *cmd, json_t **ret);
int clusters_set_backup(const struct clusters_command *cmd);
int clusters_list_backups(const struct clusters_command *cmd);
int clusters_verify_backup(const struct clusters_command *cmd);
int clusters_delete_backup(const struct clusters_command *cmd);
int clusters_restore(const struct clusters_command *cmd);

/* clusters_original.c: for a backup whose cluster the control plane does not know. `contents` is its report. */
/* Adds to a restore's request the original's size, version and backups, except where options replace them. */
void clusters_keep_original(const struct cli *c, const json_t *contents, json_t *request);
/* Adds to the report's differences what the new cluster will lack. */
void clusters_add_differences(json_t *contents);

/* clusters_update.c */
int clusters_scale(const struct clusters_command *cmd);
int clusters_set_type(const struct clusters_command *cmd);
int clusters_set_version(const struct clusters_command *cmd);
int clusters_set_storage(const struct clusters_command *cmd);
int clusters_set_auto_scaling(const struct clusters_command *cmd);
/* Prints the line of a description for moldauAutoScaling, which may be NULL. */
void clusters_print_auto_scaling(const json_t *scaling, int64_t size_gib);
int clusters_set_tiered(const struct clusters_command *cmd);
int clusters_set_monitoring(const struct clusters_command *cmd);
int clusters_set_rebalancing(const struct clusters_command *cmd);
int clusters_reboot(const struct clusters_command *cmd);
int clusters_upgrade(const struct clusters_command *cmd);
int clusters_cancel(const struct clusters_command *cmd);
/* Takes over the request, which is NULL if an argument was not UTF-8. path follows the cluster's. */
int clusters_run_update(const struct clusters_command *cmd, const char *method, const char *path, json_t *request);
/* Whether a response of the control plane has a side effect that no option allows. It prints nothing. */
bool clusters_is_refused(const struct cli *c, const json_t *response);
/* To the harms in a response of the control plane. A dry run only shows them. */
int clusters_get_consent(const struct cli *c, const json_t *response);
/* *ret is the whole new response of DescribeCluster, with what the nodes run with, or NULL. */
int clusters_read_back(const struct clusters_command *cmd, json_t **ret);

/* clusters_configure.c */
int clusters_configure(const struct clusters_command *cmd);
/* Stores a configuration that turns the schema registry on, and adds it to the CreateClusterRequest. */
int clusters_add_registry(const struct clusters_command *cmd, json_t *request);

/* clusters_rebalancing.c */
int clusters_set_rebalancing_rules(const struct clusters_command *cmd);
/* Prints the lines of a description for moldauRebalancingRules, which may be NULL. */
void clusters_print_rebalancing_rules(const json_t *rules);

/* clusters_attach.c */
#define CLUSTERS_ATTACHED_PATH "/moldau/v1/attached-clusters"
struct client_config;
/* A new request for that path. region may be NULL. NULL after a message. */
json_t *clusters_build_attach_request(const struct cli *c, const char *name, const char *region,
				      struct client_config *config);
int clusters_attach(const struct clusters_command *cmd);
int clusters_detach(const struct clusters_command *cmd);
int clusters_list_attached(const struct clusters_command *cmd);
int clusters_set_registry(const struct clusters_command *cmd);

/* clusters_security.c */
/* Adds the members that --encryption, --auth and --client-ca stand for. Returns false if one is not valid. */
bool clusters_add_security(const struct cli *c, bool creating, json_t *request);
/*
 * Adds to a restore's request what keeps the new cluster as closed as the original, except where options replace that.
 * That includes the configuration of an original that the control plane does not know. `backup` is from the control
 * plane's list, and `contents` is the backup's report. Returns an exit code.
 */
int clusters_keep_security(const struct cli *c, const json_t *backup, const json_t *contents, json_t *request);
int clusters_set_security(const struct clusters_command *cmd);
int clusters_import_ca(const struct clusters_command *cmd);

#endif
