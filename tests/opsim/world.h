/*
 * world.h - the simulator of the control plane's operations (docs/internals/simulator.md).
 *
 * The API's handlers, the reconciler with all operations, the monitor, the controller and the Kubernetes launcher are
 * the production objects. Machines, volumes, Kubernetes, the local launcher, the store and the connections to a cluster
 * are the models declared here.
 */
#ifndef OPSIM_WORLD_H
#define OPSIM_WORLD_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/mem.h"
#include "base/rng.h"
#include "meta/state.h"

#define QUORUM_NODES 3
#define BROKERS_MAX 9
#define MACHINES (QUORUM_NODES + BROKERS_MAX)
#define VOLUMES_MAX 64			/* of one machine, in one run */
#define TOPICS_MAX 4			/* their names begin with 'a' to 'd' */
#define TOPIC_PARTITIONS 4
#define PARTITIONS_MAX (TOPICS_MAX * TOPIC_PARTITIONS)
#define PUBLISHED_HOST "published"
#define FIRST_PUBLISHED_PORT 9100
#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define TRIAL_SERVING_MS (20 * SECOND)
#define SHORT_DAY_MS (12 * SECOND)	/* the balancer's, so that it copies replicas during the faults */
#define PATTERN_DAY_MS (6 * MINUTE)	/* the same in the seeds of patterns.c */

/* Values of num.partitions, and an instance type, with which brokers do not work. */
#define CRASHES_AT_START "13"
#define CRASHES_LATER "14"
#define NEVER_REGISTERS "15"
#define UNSCHEDULABLE_TYPE "kafka.m5.24xlarge"

#define COUNTERS(X) \
	X(C_KUBERNETES, "seeds on Kubernetes") X(C_OLD_RELEASE, "clusters of the old release") \
	X(C_PUBLISHED, "starts at a published port") \
	X(C_KILL, "processes killed") X(C_KILL_BURST, "bursts of kills") X(C_FREEZE, "processes frozen") \
	X(C_CUT, "brokers cut off") X(C_REBOOT, "reboots of everything") X(C_MACHINE_DOWN, "machines down") \
	X(C_VOLUME_LOST, "volumes lost") X(C_VOLUME_CORRUPT, "volumes corrupted") X(C_BAD_DISK, "bad disks") \
	X(C_CLAIM_DELETED, "claims deleted") X(C_STRANDED, "machines lost with their volume") \
	X(C_LAUNCHER_OUTAGE, "outages of the launcher") X(C_STORE_FULL, "full stores") \
	X(C_THROTTLE, "stalls of replication") X(C_CLOCK_STEP, "clock steps") \
	X(C_CONTROL_CRASH, "crashes of the control plane") X(C_CRASH_IN_PASS, "of those inside a pass") \
	X(C_UPDATE, "changes accepted") X(C_CANCEL, "cancellations accepted") X(C_OVERRIDE, "dynamic overrides") \
	X(C_DELETE, "clusters deleted") X(C_COMPLETED, "operations completed") X(C_ROLLED_BACK, "changes rolled back") \
	X(C_TIMEOUT, "deadlines reached") X(C_VOLUME_GIVEN_UP, "working volumes given up") \
	X(C_STORE_OLDER, "older stores restored") X(C_STORE_LOST, "stores lost") \
	X(C_CAUGHT_UP, "records brought up to date") X(C_STOP_WITHDRAWN, "stops withdrawn") \
	X(C_CLAIM_RETAINED, "claims kept by their finalizer") X(C_CLAIM_RESCUED, "of those bound again") \
	X(C_LINKS, "brokers with broken links") X(C_LINKS_RESTART, "restarts of those") \
	X(C_OVERLOAD, "overloads") \
	X(C_DRAIN, "pods evicted by a drain") X(C_EVICTION, "pods evicted by the control plane") \
	X(C_EVICTION_REFUSED, "evictions refused") X(C_POD_REFUSED, "seeds with a pod refused") \
	X(C_TEMPLATE_CHANGE, "changes of the pod template") X(C_BAD_REVISION, "pods with a bad revision") \
	X(C_TEMPLATE_UNDONE, "templates undone") X(C_MACHINE_REPLACED, "lost machines replaced") \
	X(C_MACHINE_RETURNS, "lost machines that return") X(C_OLD_CLAIM_DELETED, "their claims deleted when filled") \
	X(C_CORDON, "machines cordoned") X(C_NODE_DELETED, "pods of deleted Nodes") \
	X(C_PLACE_RELEASED, "next claims not needed") X(C_ONE_MACHINE, "seeds that end on one machine") \
	X(C_OUT_OF_MEMORY, "brokers out of memory") X(C_STORE_POD_REMOVED, "pods of the store removed") \
	X(C_GROWTH, "volumes grown by auto-scaling") X(C_GROWTH_BESIDE, "operations beside those") \
	X(C_AT_MAXIMUM, "seeds that end at the maximum") X(C_NO_ROOM, "seeds that end without room") \
	X(C_BALANCE_LEADER, "leaderships moved for load") X(C_BALANCE_COPY, "replicas moved for load") \
	X(C_BALANCE_CANCEL, "of those cancelled") X(C_BALANCE_REST, "balancers that came to rest") \
	X(C_BALANCE_STUCK, "copies that get stuck") X(C_TOPIC_RESTORE, "restores of a topic") \
	X(C_CLUSTER_RESTORE, "restores of the cluster") X(C_GROWTH_IN_RESTORE, "volumes grown during those") \
	X(C_RESTORE, "clusters restored from a backup") X(C_RESTORE_RESUMED, "failed restores resumed") \
	X(C_LAST_POINT, "deletions with a last point") X(C_DELETION_WAITS, "deletions that wait for a bucket") \
	X(C_VOLUME_RATIONED, "volumes modified after six hours") \
	X(C_VOLUME_UNMOUNTED, "volumes modified without a pod") \
	X(C_PATTERN_DAILY, "daily patterns") X(C_PATTERN_WEEKLY, "weekly patterns") \
	X(C_PATTERN_COPY, "replicas moved early in those") \
	X(C_SECURED, "stores restored from before a cluster was secured") \
	X(C_ENDS_OFFLINE, "seeds that end with data lost")

#define X(name, text) name,
enum counter { COUNTERS(X) C_N };
#undef X

struct result {
	char invariant[32], detail[1024];	/* "": the seed passed */
	uint64_t hash, counters[C_N];
};

struct volume {
	int serial;			/* unique in the run; 0: it does not exist */
	bool formatted;
	bool corrupt, was_corrupt;	/* no process starts on it */
	bool terminating;		/* its claim was deleted, and goes when no pod uses it */
	bool has_finalizer;		/* the control plane's, which keeps it without a pod */
	bool is_exposed;		/* the control plane has ended its pod while its claim was not deleted */
	int host;			/* kubernetes/hosts.c; 0: its claim is not bound */
	bool stranded;			/* that host is lost */
	bool is_erased;			/* that host was reimaged, and the volume does not mount any more */
	bool is_reserved;		/* its claim was made for a placeholder */
	bool is_left;			/* its node has moved away from its host */
	bool is_kept;			/* it or a later one was left with the only replica of a partition */
	enum meta_disk disk;
	uint64_t repair_ms;		/* when the operator repairs it, or deletes its claim if it is stranded */
	int64_t asked_gib, device_gib, mounted_gib;	/* volumes.c: of the claim, the device and its file system */
	uint64_t modification_due_ms, modified_ms;
	int64_t ends[PARTITIONS_MAX];	/* of its logs */
};

enum process_state { PROCESS_NONE, PROCESS_STARTING, PROCESS_RUNNING, PROCESS_STOPPING };

struct process {
	enum process_state state;
	uint64_t due_ms, started_ms;	/* due: of its next change of state */
	json_t *settings;
	struct conf *conf;
	int volume;
	bool old_release, frozen, cut_off, failed, has_too_little_memory;
	bool stop_asked, kill_asked;	/* by the control plane */
	bool awaits_budget;		/* that stop is planned, and may yet be refused */
	uint64_t silent_ms, recovery_ms;	/* since when it is frozen; until when that or a cut lasts */
};

struct pod {
	int uid;			/* 0: there is none */
	json_t *settings;
	int volume, run;
	bool running, failed, deleting, ready;
	bool ran_out_of_memory;
	json_t *manifest;		/* the template from which it was made */
	int host;			/* 0: the scheduler has found none */
	int grace_s;
	uint64_t probed_ms;
	uint64_t due_ms;		/* of the next start of its container, or of the end of its grace period */
};

struct machine {
	bool is_broker;
	int id;
	char name[16];
	struct process process;
	struct volume volumes[VOLUMES_MAX];
	int volume;			/* at its path, or in the template of its StatefulSet */
	int last_made;			/* the highest number of a claim that was ever made */
	uint64_t down_until_ms;
	uint64_t crashes_until_ms;	/* at each start, on any volume */
	int kills_left;
	bool loses_claim_at_stop;
	uint64_t links_broken_until_ms;	/* to all other brokers, but not to the quorum or the control plane */
	bool restart_mends_links;
	/* A broker's session, and its partition table. */
	bool registered, announced_stop;
	uint64_t registered_start_ms;
	struct meta_storage storage;
	int table_volume;		/* the serial that the table describes; 0: the table is gone */
	bool stopped_cleanly;
	/* Kubernetes. */
	json_t *template;		/* NULL: there is no StatefulSet */
	int replicas;
	json_t *manifest, *placeholder_manifest;	/* the templates in the API's form; may be NULL */
	struct pod pod, placeholder;
	/* invariants.c */
	uint64_t unattended_ms, needed_ms, cut_off_ms, shut_out_ms;
	uint64_t links_restart_ms;	/* when it was last stopped for being cut off; 0: that may be forgotten */
	const json_t *earlier_settings[3];	/* from before the store was restored; they stay until a restart */
	bool has_lost_change;		/* a bad one, of which the restored store knows nothing */
	int published_port;		/* at which it first listened, or 0 */
};

struct cluster;
struct control;
struct launcher;
struct loop;
struct loop_timer;
struct node;

struct world {
	struct result *result;
	struct rng rng;
	uint64_t now_ms, changed_ms;	/* the last change keeps the ticks short */
	int64_t clock_offset_ms;
	bool has_clock_stepped;		/* since the control plane started */
	bool faults_on, is_kubernetes, old_image, deleting;
	bool fills_volumes, expands_offline;
	bool balances;			/* it has rebalancing, and its load changes */
	bool has_pattern;		/* the seed is one of patterns.c */
	bool has_backup;		/* the seed is one of backups.c */
	bool has_cloud;			/* the seed is one of kubernetes/cloud.c */
	bool has_store_pods;		/* kubernetes/state_store.c */
	bool store_is_lost;		/* until the operator restores the backup */
	uint32_t fault_mask, lag_max_ms, catch_up_percent;
	uint64_t launcher_outage_until_ms, store_full_until_ms, throttled_until_ms, control_down_until_ms;
	uint64_t record_refused_until_ms;	/* writes of the security record to the quorum fail */
	uint64_t disturbed_ms;		/* the last event that the control plane may not know yet */
	uint64_t trial_timeout_ms, lost_machine_ms;	/* the control plane's settings */
	uint64_t calm_ms;		/* when the faults ended */
	int calls_until_crash;		/* of the control plane, counted in calls of the launcher; 0: never */
	int serials;
	int published_ports;		/* the size of the range; 0: the cluster is on loopback */
	struct machine machines[MACHINES];
	struct meta *truth, *cache;
	struct meta *old_view;		/* the settings that a broker of the old release knows */
	int64_t committed[PARTITIONS_MAX];
	bool has_control;
	struct cluster *cluster;	/* the control plane's; NULL while it is down */
};

extern struct world w;
extern bool tracing;

/* world.c */
_Noreturn void world_run(uint64_t seed, struct result *result);
_Noreturn void violate(const char *invariant, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds to the trace and to the run's hash, and counts as a change of the world. */
void note(const char *format, ...) __attribute__((format(printf, 1, 2)));
void count(enum counter counter);
uint64_t random_between(uint64_t low, uint64_t high);
bool random_percent(uint32_t percent);
void world_run_until(uint64_t until_ms);
void control_crash(uint64_t down_ms);
/* The launchers call this where the control plane may die. */
void control_crash_point(void);
/* Calls the API. Returns the status; *ret_output, unless ret_output is NULL, is the caller's. Takes over the body. */
int control_call(const char *method, const char *path, json_t *body, json_t **ret_output);

/* store.c */
struct state_store *model_store_open(void);
/* True: a batch was committed. */
bool model_store_step(void);
void model_store_crash(void);
bool model_store_is_settled(void);
/* As moldau-control --backup, which refuses during a change, and then returns false. */
bool model_store_back_up(void);
/* While no control plane runs: the store becomes the last backup, or an empty one. */
void model_store_restore(bool is_empty);
/* The committed record of the cluster, or NULL. */
json_t *model_store_cluster(void);
/* The spec to which a committed operation is about to change the cluster, or NULL. */
json_t *model_store_planned_spec(void);
uint64_t model_store_commits(void);

/* clients.c */
void clients_step(void);
void clients_reset(void);
void clients_note_metadata_change(void);

/* metadata.c */
void metadata_open(void);
void metadata_step(void);
/* As the quorum would; a null value deletes the node. */
void metadata_write(struct str path, struct bytes value, int32_t version);
/* kv: name, value ... NULL deletes the resource. */
void metadata_set_broker_settings(const char *resource, const struct str *kv, uint32_t pairs);
void metadata_create_topic(const char *name, int16_t replicas);
struct meta_topic *metadata_topic(int index);	/* of that partition, or NULL */
struct meta_part *metadata_partition(int index);	/* NULL: there is none */
bool metadata_is_offline(const struct meta_part *part);

/* requests.c */
const void *requests_serve(int16_t key, int16_t version, const void *request, struct arena *arena);
/* value NULL: the dynamic default is removed. */
void requests_set_default(const char *name, const char *value);

/* machines.c */
void machines_open(void);
void machines_step(void);
struct machine *machine_find(bool is_broker, int id);
/* By any text that has its name in it. */
struct machine *machine_find_by_name(const char *text);
struct machine *machine_of(const struct node *node);
void machine_make_volume(struct machine *m, int number, int64_t gib);
/* The control plane has asked its launcher for that. */
void machine_note_stop(struct machine *m, bool force);
struct volume *machine_volume(struct machine *m);
bool machine_is_down(struct machine *m);
bool machine_works(const struct machine *m);
/* The feature level that its process announces. */
int16_t machine_level(const struct machine *m);
bool machine_has_broken_links(const struct machine *m);
bool machine_has_setting(const struct machine *m, const char *name, const char *value);
bool quorum_works(void);
void process_start(struct machine *m, json_t *settings, int volume);
void process_configure(struct machine *m, json_t *settings);
void process_terminate(struct machine *m);
void process_end(struct machine *m, bool failed);
void pod_delete(struct machine *m, uint64_t grace_ms);
void pod_remove(struct machine *m);

/* local_launcher.c */
struct launcher *model_launcher_open(void);

/* kubernetes/ */
struct launcher *kubernetes_open(struct loop *loop);
bool kubernetes_has_timer(const struct loop_timer *timer);
/* Delivers responses and events to the control plane. */
void api_server_step(void);
void api_server_forget_client(void);
/* False during an outage, and until the launcher has tried again. */
bool api_server_is_watched(void);
/* From the broker's StatefulSet and its pod, as if an earlier release had made them. */
void objects_remove_setting(struct machine *m, const char *name);
void hosts_open(void);
void hosts_step(struct machine *m);
/* return_ms 0: it never returns. */
void hosts_lose(int host, uint64_t return_ms);
/* The host was just lost with others, because their switch has failed. It returns intact at return_ms. */
void hosts_blame_switch(int host, uint64_t return_ms);
void hosts_cordon(int host);
/* The host stays cordoned for long, and a node's first spare machine fills up just before its pod gets there. */
void hosts_add_waiting_pods(int host);
bool hosts_is_lost(int host);
/* The kubelet sets up a new pod. False: that fails, and *due_ms is the time of its next attempt. */
bool hosts_set_up_pod(int host, uint64_t *due_ms);
/* Whether it is lost or cordoned, as far as the control plane can know. */
bool hosts_was_just_away(int host);
bool hosts_is_known_as_deleted(int host);
/* The node leaves this volume, because its host is away. */
void hosts_check_move(struct machine *m, int number);
void hosts_check_return(struct machine *m, uint64_t elapsed_ms);
/* As check_difference(). */
const char *hosts_find_difference(void);

/* kubernetes/cloud.c */
#define CLOUD_SEEDS 2000000
void cloud_open(uint64_t seed);
void cloud_run(void);

/* policies.c */
void policies_open(uint64_t seed);
void policies_step(uint64_t elapsed_ms);
void policies_set_budget(bool is_broker, int min_available);
/* By a control plane that knows all nodes. */
void policies_note_budgets_tended(void);
bool policies_allow_eviction(const struct machine *m);
void policies_begin_drain(struct machine *m);
bool policies_admit_pod(void);
/* The number of the operator's present pod template. */
int policies_template(void);
/* The operator's present image. */
const char *policies_image(void);
void policies_break_image(void);
void policies_correct_image(void);
/* Installs another image that works, as `helm upgrade` does. */
void policies_install_patch_release(void);
void policies_correct_template(void);
bool policies_is_bad_image(const char *image);
/* Whether no process serves for long with these settings of a pod or a process, and why; or NULL. */
const char *policies_find_bad_change(const json_t *settings);
bool policies_is_unschedulable(const json_t *settings);
bool policies_never_starts(const json_t *settings);
bool policies_crashes(const json_t *settings);
bool policies_runs_out_of_memory(const json_t *settings);
/* As check_difference(). */
const char *policies_find_difference(void);

/* faults.c */
void faults_inject(void);
/* By its name in the trace. Nothing happens if it is not possible now. */
void faults_inject_named(const char *name, struct machine *m);
void faults_step(void);
void faults_end(void);

/* incidents.c */
#define INCIDENT_SEEDS 1000000
void incidents_open(uint64_t seed);
void incidents_run(void);

/* overload.c */
/* Returns when it is over. */
uint64_t overload_begin(void);
void overload_end(void);
/* At each tick. True: the control plane does not run in it. */
bool overload_holds_control(void);

/* storage.c */
struct describe_log_dirs_response;
void storage_open(void);
void storage_step(uint64_t elapsed_ms);
void storage_describe(const struct machine *m, struct describe_log_dirs_response *ret, struct arena *arena);
int64_t storage_free_bytes(struct launcher *l, const struct cluster *cluster);
/* As check_difference(). */
const char *storage_find_difference(void);
void storage_check_rest(void);
/* Whether auto-scaling wants the broker to have more than its limit, and a volume of that size would give it more. */
bool storage_needs_more(const struct machine *m, int64_t volume_gib);

/* volumes.c */
void volumes_open(void);
void volumes_step(uint64_t elapsed_ms);
/* The claim asks for a larger size. False: that is refused. */
bool volumes_ask(const struct machine *m, struct volume *volume, int64_t gib);
/* As check_difference(). */
const char *volumes_find_difference(void);

/* traffic.c */
void traffic_open(uint64_t seed);
void traffic_step(uint64_t elapsed_ms);
/* Whether the balancer's new replicas of this partition are still being copied. */
bool traffic_is_throttled(int index);
/* The broker's DescribeLogDirsResponse. */
const void *traffic_report(int broker, struct arena *arena);
/* The control plane has changed this partition in the quorum. */
void traffic_check_move(int index, const struct meta_part *before);
/* After the faults: lets time pass under a steady load. */
void traffic_check_rest(void);

/* patterns.c */
void patterns_run(bool is_weekly);
/* Bytes a second that the partition gets now, beyond its steady rate. */
int64_t patterns_extra_rate(int index);
/* The balancer begins this move. */
void patterns_check_move(int index, bool copies);

/* restores.c */
void restores_begin(void);

/* security.c */
void security_run(void (*settle)(void));
void security_check_start(const struct machine *m);

/* backups.c */
/* Restores a cluster, and later deletes it. */
void backups_run(void (*settle)(void));
/* The model of `moldau restore` starts; it has been asked for its state. */
void backups_note_command(const json_t *restore);
void backups_note_poll(bool has_succeeded);
/* While the quorum works: what the brokers do for a backup. */
void backups_step(void);
/* As operator_repair(). */
bool backups_resume_restore(void);
void backups_check_stop(const struct machine *m);

/* operator.c */
/* Calls the API at the cluster's path. Returns the status, and takes over the body. */
int operator_call(const char *method, const char *suffix, json_t *body, json_t **ret_output);
void operator_set_auto_scaling(void);
void operator_create_cluster(void);
void operator_make_cluster_old(void);
void operator_upgrade_old_cluster(void);
void operator_create_topics(void);
void operator_upgrade(void);
void operator_act(void);
/* After the faults: what the manual asks of an operator. True: there was something to do. */
bool operator_repair(void);
void operator_delete_cluster(void);
/* The operator's dynamic default of log.retention.ms, or 0. */
int64_t operator_override(void);

/* invariants.c */
void check_published_port(struct machine *m);
void check_stop(struct machine *m);
/* A pod is ended by a drain, or for a stop that has waited for its budget. */
void check_planned_stop(struct machine *m);
void check_give_up(struct machine *m, int volume);
void check_replacement(struct machine *m, int volume);
/* The claim that a lost machine has left behind is deleted. */
void check_old_claim(struct machine *m, int volume);
/* A control plane starts with an empty store. */
void check_lost_state(const struct control *control);
void check_after_tick(uint64_t elapsed_ms);
void check_forget_settings(void);
/* m has just started. */
void check_releases(const struct machine *m);
/* The control plane may no longer know when it restarted a broker. */
void check_forget_restarts(void);
/* The store goes back in time: what is in force stays so, and what only the store knew is gone. */
void check_note_restore(void);
/* NULL if the cluster is what the API says; otherwise what differs. */
const char *check_difference(void);

#endif
