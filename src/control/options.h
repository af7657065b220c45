/* options.h - the settings of moldau-control, from its command line and its settings file. See moldau-control(8). */
#ifndef CONTROL_OPTIONS_H
#define CONTROL_OPTIONS_H

#include <stdbool.h>
#include <stdio.h>

#include "base/properties.h"

struct options {			/* a string is NULL if it is not set and has no default */
	const char *data_dir, *listen, *env_file, *region, *account_id;
	const char *tls_certificate, *tls_key;
	const char *allow_http, *strict, *separate_regions;	/* "true" or "false" */
	const char *advertised_host, *port_range, *advertised_ports, *access_key_file;
	const char *aws_only_options;	/* "refuse" or "store" */
	const char *ca_file, *certificate_lifetime_s, *rebalance_after_s, *rebalance_day_s;
	const char *max_brokers, *change_timeout_s, *change_trial_s, *replace_machine_after_s, *drain_timeout_s;
	const char *pid_file, *log_output, *node_log_max_mib;
	const char *backup, *restore, *restore_from_bucket;
	const char *start_afresh;	/* "true" or "false" */
	const char *backup_key_is_generated;	/* "true" or "false" */
	const char *stop_clusters_on_exit;	/* "true" or "false" */
	const char *dev_brokers, *dev_metrics_port, *dev_registry, *console_cluster;
	const char *store, *store_tls_certificate, *store_tls_key, *store_tls_ca, *replica_ip;
	const char *launcher;		/* "local" or "kubernetes" */
	const char *cgroup, *tiered_storage, *backup_interval_ms, *backup_key_file, *channel_defaults;
	struct {
		const char *kubeconfig, *namespace, *installation, *image, *storage_class, *zone_label, *resources;
		const char *pod_spec, *public_service, *public_host, *user, *force_delete, *volume_expansion;
		const char *tiered_volume, *tiered_account, *templates, *key_classes, *create_secrets;
		const char *channel_secret, *channel_account, *reset_store, *pod;
		struct balancer_settings {
			const char *hostname, *annotations, *source_ranges;
		} public_access, private_access;
	} kubernetes;
	bool check_only;		/* -n */
	bool stop_clusters;		/* --stop-clusters */
	struct properties file;		/* owns the values that came from -c */
};

/* Returns false with a message in why (CONTROL_WHY_BYTES). */
bool options_parse(struct options *options, int argc, char **argv, char *why);
bool options_use_kubernetes(const struct options *options);
/* Whether the process is to back up or restore the state, and exit. */
bool options_copy_state(const struct options *options);
void options_print_help(FILE *to);

#endif
