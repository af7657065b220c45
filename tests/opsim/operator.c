/* operator.c - the calls of the API, and what else an operator does. */
#include <stdio.h>

#include "auth/encoding.h"
#include "base/assert.h"
#include "control/catalog.h"
#include "control/operations/update.h"
#include "control/store/record.h"
#include "meta/level.h"
#include "world.h"

#define GOOD_CONFIGURATIONS 8
#define OVERRIDE_MS 777000000

static const char *const configurations[] = {
	"num.partitions=1",
	"log.retention.hours=8760",
	"log.retention.ms=31536000000",
	"log.retention.ms=-1\nnum.partitions=2",
	"log.retention.minutes=600000\nlog.retention.hours=1\nnum.partitions=2",
	"log.retention.ms=999000000\nlog.retention.hours=2\nnum.partitions=3",
	"log.retention.hours=2\nnum.partitions=3",
	"log.retention.ms=888000000",
	"log.retention.ms=555000000\nnum.partitions=" CRASHES_AT_START,
	"log.retention.hours=5000\nnum.partitions=" CRASHES_AT_START,
	"log.retention.hours=6000\nnum.partitions=" CRASHES_LATER,
	"num.partitions=" NEVER_REGISTERS,
};
#define CONFIGURATIONS_N (sizeof configurations / sizeof configurations[0])

static int64_t override_ms;

int64_t operator_override(void)
{
	return override_ms;
}

int operator_call(const char *method, const char *suffix, json_t *body, json_t **ret_output)
{
	struct buf path;

	buf_init(&path, 1024);
	buf_put(&path, "/v1/clusters/", strlen("/v1/clusters/"));
	percent_encode(&path, w.cluster->arn, strlen(w.cluster->arn), "");
	buf_put(&path, suffix, strlen(suffix) + 1);
	int status = control_call(method, (const char *)path.p, body, ret_output);

	buf_release(&path);
	return status;
}

static int call_cluster(const char *method, const char *suffix, json_t *body)
{
	return operator_call(method, suffix, body, NULL);
}

static bool update(const char *suffix, json_t *body)
{
	if (strcmp(suffix, "/reboot-broker") != 0)
		json_object_set(body, "currentVersion", record_get(w.cluster->record, "currentVersion"));
	if (call_cluster("PUT", suffix, body) != 200)
		return false;
	count(C_UPDATE);
	return true;
}

static json_t *choose_configuration(size_t among)
{
	size_t i = rng_below(&w.rng, (uint32_t)among);
	struct buf text;
	json_t *output;

	note("operator: chooses configuration %zu", i);
	buf_init(&text, 1024);
	base64_append(&text, BASE64_STANDARD,
		      (struct bytes){ (const uint8_t *)configurations[i], (int32_t)strlen(configurations[i]) });
	json_t *body = json_pack("{s:o, s:s%}", "name", json_sprintf("c%zu-%d", i, ++w.serials), "serverProperties",
				 text.p, text.len);

	must(control_call("POST", "/v1/configurations", body, &output) == 200);
	buf_release(&text);
	return json_pack("{s:O, s:i}", "arn", record_get(output, "arn"), "revision", 1);
}

static int create_cluster(void)
{
	int brokers = random_percent(60) && !w.has_pattern ? 3 : 6;
	json_t *body = json_pack("{s:s, s:s, s:i, s:{s:s, s:[s, s, s]}, s:o}", "clusterName", "c",
				 "kafkaVersion", "3.6.0", "numberOfBrokerNodes", brokers,
				 "brokerNodeGroupInfo", "instanceType", "kafka.m5.large",
				 "clientSubnets", "a", "b", "c",
				 "configurationInfo", choose_configuration(GOOD_CONFIGURATIONS));

	if (w.balances)
		json_object_set_new(body, "rebalancing", json_pack("{s:s}", "status", "ACTIVE"));
	return control_call("POST", "/v1/clusters", body, NULL);
}

void operator_create_cluster(void)
{
	must(create_cluster() == 200);
}

/* With a lost store, as Terraform would. */
static void create_cluster_again(void)
{
	bool has_data = false;

	for (struct machine *m = machine_find(true, 1); m < w.machines + MACHINES; m++)
		has_data |= machine_volume(m)->formatted && !machine_volume(m)->terminating;
	if (has_data && w.has_control && create_cluster() != 409)
		violate("LAST-COPY", "a new cluster takes the name of one that has data");
}

void operator_create_topics(void)
{
	metadata_create_topic("accounts", 3);
	if (random_percent(30))
		metadata_create_topic("both", 2);
	if (random_percent(35) && !w.has_cloud)	/* some clouds add it themselves */
		metadata_create_topic("cache", 1);
}

/*
 * Leaves the cluster as the release without a configuration layer did: the configuration's dynamic settings are broker
 * defaults and on no command line. The operator may have removed such a default.
 */
void operator_make_cluster_old(void)
{
	control_crash(0);
	json_t *record = model_store_cluster(), *properties = record_get(record, "spec.serverProperties");
	const char *retention = json_string_value(json_object_get(properties, "log.retention.ms"));
	const struct str kv[] = { STR("log.retention.ms"), str_of(retention) };

	count(C_OLD_RELEASE);
	json_object_del(record, "hasConfigurationLayer");
	for (size_t i = 0; i < json_array_size(record_get(record, "nodes")); i++)
		json_object_del(json_array_get(record_get(record, "nodes"), i), "servedPod");
	metadata_write(STR(META_LEVEL_PATH), (struct bytes){ NULL, -1 }, 0);
	for (int i = 0; i < QUORUM_NODES; i++)
		w.machines[i].process.old_release = true;
	metadata_set_broker_settings(META_CONFIGURATION, NULL, 0);
	metadata_set_broker_settings("copies", NULL, 0);
	metadata_set_broker_settings("default", kv, retention && random_percent(75));
	for (struct machine *m = machine_find(true, 1); m < w.machines + MACHINES && m->volume; m++) {
		json_object_del(m->process.settings, "log.retention.ms");
		if (w.is_kubernetes)
			objects_remove_setting(m, "log.retention.ms");
		process_configure(m, m->process.settings);
		m->process.old_release = true;
		m->registered_start_ms = 0;	/* so that it registers as such */
	}
	if (w.is_kubernetes)
		policies_install_patch_release();
	w.control_down_until_ms = w.now_ms + 4 * SECOND;
	check_forget_settings();
}

static bool has_old_node(void)
{
	for (const struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		if (m->process.state != PROCESS_NONE && m->process.old_release)
			return true;
	return false;
}

static bool has_upgraded_old_cluster(void)
{
	return w.cluster && !operation_find_active(w.cluster) && w.truth->level.stored == META_LEVEL_NEWEST;
}

/* A node may die before the control plane is back, and the control plane may crash during the upgrade. */
void operator_upgrade_old_cluster(void)
{
	if (random_percent(50))
		process_end(machine_find(random_percent(50), (int)random_between(1, QUORUM_NODES)), false);
	world_run_until(w.now_ms + MINUTE);
	if (update("/software", json_object()))
		violate("ONE-RELEASE", "a rolling upgrade of a cluster that is too old is accepted");
	if (!update("/software", json_pack("{s:b}", "stopAll", true)))
		violate("PROMPT", "the upgrade that stops all nodes is refused");
	for (uint64_t end_ms = w.now_ms + HOUR; !has_upgraded_old_cluster();) {
		if (w.now_ms > end_ms)
			violate("PROMPT", "the upgrade that stops all nodes does not end");
		w.disturbed_ms = w.now_ms;	/* the outage was asked for */
		if (w.cluster && model_store_is_settled() && random_percent(3))
			control_crash(random_between(0, 5 * SECOND));
		world_run_until(w.now_ms + 200);
	}
	if (has_old_node())
		violate("AS-DESCRIBED", "the upgrade has ended, and a node runs the old release");
	w.old_image = false;
}

static void toggle_override(void)
{
	if (!quorum_works())
		return;
	override_ms = override_ms ? 0 : OVERRIDE_MS;
	note("operator: %s a dynamic default", override_ms ? "sets" : "removes");
	count(C_OVERRIDE);
	requests_set_default("log.retention.ms", override_ms ? "777000000" : NULL);
}

static const char *next_version(void)
{
	const char *const *version = catalog_versions;

	while (version[1] && strcmp(*version, record_text(w.cluster->record, "spec.kafkaVersion")) != 0)
		version++;
	return version[1] ? version[1] : *version;
}

void operator_set_auto_scaling(void)
{
	if (random_percent(10))
		call_cluster("DELETE", "/auto-scaling", NULL);
	else
		call_cluster("PUT", "/auto-scaling",
			     json_pack("{s:i, s:i}", "maxVolumeSizeGB", (int)random_between(1000, 5000),
				       "targetPercent", (int)random_between(10, 80)));
}

static int choose_volume_size(void)
{
	return (w.fills_volumes ? (int)spec_get_volume_size(cluster_get_spec(w.cluster)) : 1000) + ++w.serials;
}

void operator_upgrade(void)
{
	update("/software", json_object());
}

static void begin_random_update(void)
{
	static const char *const types[] = { "kafka.m5.large", "kafka.m5.xlarge", "kafka.m5.2xlarge",
					     UNSCHEDULABLE_TYPE };
	uint32_t kind = rng_below(&w.rng, 13);

	if (kind < 4)
		update("/configuration", json_pack("{s:o}", "configurationInfo",
						   choose_configuration(CONFIGURATIONS_N)));
	else if (kind < 7)
		update("/nodes/count", json_pack("{s:i}", "targetNumberOfBrokerNodes", 3 * (int)random_between(1, 3)));
	else if (kind == 7)
		update("/nodes/type", json_pack("{s:s}", "targetInstanceType", types[rng_below(&w.rng, 4)]));
	else if (kind == 8)
		update("/version", json_pack("{s:s, s:o}", "targetKafkaVersion", next_version(), "configurationInfo",
					     choose_configuration(CONFIGURATIONS_N)));
	else if (kind == 9)
		update("/storage", json_pack("{s:i}", "volumeSizeGB", choose_volume_size()));
	else if (kind == 10)
		update("/reboot-broker", json_pack("{s:[o]}", "brokerIds",
						   json_sprintf("%d", (int)random_between(1, 3))));
	else if (kind == 11)
		update("/rebalancing", json_pack("{s:{s:s}}", "rebalancing", "status",
						 random_percent(70) && w.balances ? "ACTIVE" : "PAUSED"));
	else
		operator_upgrade();
}

void operator_act(void)
{
	if (w.store_is_lost)
		create_cluster_again();
	else if (w.fills_volumes && w.cluster && random_percent(25))
		operator_set_auto_scaling();
	else if (w.balances && random_percent(w.fills_volumes ? 25 : 8))
		restores_begin();
	else if (random_percent(10))
		model_store_back_up();
	else if (random_percent(12))
		toggle_override();
	else if (random_percent(6) && quorum_works())
		metadata_create_topic("deliveries", 3);
	else if (w.cluster && !update_find_running(w.cluster))
		begin_random_update();
	else if (w.cluster && random_percent(25) && call_cluster("PUT", "/cancel", json_object()) == 200)
		count(C_CANCEL);
}

/* A claim that holds the only replica of a partition stays until its pod is deleted, and stateInfo says so. */
static bool give_up_kept_volume(struct machine *m)
{
	bool is_needed = false;

	for (int i = 0; i < PARTITIONS_MAX && m->is_broker; i++) {
		const struct meta_part *part = metadata_partition(i);

		is_needed |= part && meta_ids_has(&part->replicas, m->id) &&
			     (meta_replication_factor(part) == 1 || metadata_is_offline(part) ||
			      (part->leader == m->id && !machine_works(m)));
	}
	if (!is_needed || !machine_volume(m)->terminating || m->pod.run == 0 || m->pod.deleting)
		return false;
	note("operator: gives up the volume of %s", m->name);
	w.disturbed_ms = w.now_ms;
	pod_delete(m, SECOND);
	return true;
}

/*
 * As recovery/kubernetes-failures.md says: the volume is reserved for the node's next claim, and the finalizer is
 * removed.
 */
static bool rescue_retained_volume(struct machine *m)
{
	const char *message = record_text(w.cluster->record, "stateInfo.message");
	struct volume *volume = machine_volume(m);

	if (!volume->terminating || !volume->has_finalizer || m->pod.run > 0 ||
	    !(strstr(message, m->name) && strstr(message, "release-claim")))
		return false;
	note("operator: binds the volume of %s to its next claim", m->name);
	count(C_CLAIM_RESCUED);
	machine_make_volume(m, m->volume + 1, 0);
	volume[1] = volume[0];
	volume[1].terminating = volume[1].has_finalizer = volume[1].is_reserved = false;
	volume[0] = (struct volume){ 0 };
	return true;
}

/* Healing could kill it only together with its pod, and so with its volume. */
static bool kill_frozen_container(struct machine *m)
{
	if (!m->process.frozen || !machine_volume(m)->terminating || machine_is_down(m))
		return false;
	note("operator: kills the process of %s", m->name);
	process_end(m, false);
	return true;
}

/*
 * While brokers keep crashing, an update waits an hour for its timeout, which takes more ticks than a run has. An
 * operator who has the cure cancels it.
 */
static bool make_way_for_repair(void)
{
	const struct operation *op = update_find_running(w.cluster);

	if (op && w.now_ms - w.calm_ms > 10 * MINUTE && control_now_ms() - op->progress_ms > 10 * MINUTE)
		call_cluster("PUT", "/cancel", json_object());
	return !op;
}

/* A store that was restored during a change does not know that it must undo it. An upgrade restarts all nodes. */
static bool repeat_upgrade(const struct machine *m)
{
	const char *partitions = json_string_value(json_object_get(m->template, "num.partitions"));
	bool has_bad_image = m->has_lost_change && policies_is_bad_image(record_text(m->template, "image"));
	bool crashes_later = m->template == m->earlier_settings[2] && partitions &&
			     strcmp(partitions, CRASHES_LATER) == 0;

	if (!(has_bad_image || crashes_later))
		return false;
	if (crashes_later ? !make_way_for_repair() : update_find_running(w.cluster) != NULL)
		return false;
	policies_correct_image();
	return update("/software", json_object());
}

/* Nor does such a store know that a template with which a broker serves for a while was still being tried. */
static bool correct_template(const struct machine *m)
{
	if (!m->has_lost_change || !policies_runs_out_of_memory(m->template) || update_find_running(w.cluster))
		return false;
	policies_correct_template();
	return true;
}

bool operator_repair(void)
{
	bool is_overdue = w.now_ms - w.changed_ms > MINUTE || (w.now_ms - w.calm_ms > 3 * MINUTE && random_percent(1));

	if (!w.cluster || w.deleting || !cluster_is_in_state(w.cluster, "ACTIVE"))
		return false;
	if (w.has_backup && backups_resume_restore())
		return true;
	for (struct machine *m = w.machines; m < w.machines + MACHINES && is_overdue; m++)
		if (kill_frozen_container(m) || give_up_kept_volume(m) || rescue_retained_volume(m) ||
		    repeat_upgrade(m) || correct_template(m))
			return true;
	const json_t *properties = record_get(w.cluster->record, "spec.serverProperties");
	const char *partitions = json_string_value(json_object_get(properties, "num.partitions"));

	/* No update can see that brokers crash only later, if it ends before they do. */
	return partitions && strcmp(partitions, CRASHES_LATER) == 0 && make_way_for_repair() &&
	       update("/configuration", json_pack("{s:o}", "configurationInfo",
						  choose_configuration(GOOD_CONFIGURATIONS)));
}

void operator_delete_cluster(void)
{
	begin_random_update();
	w.deleting = true;
	w.calls_until_crash = (int)random_between(0, 30);
	count(C_DELETE);
	must(call_cluster("DELETE", "", NULL) == 200);
	while (!model_store_is_settled()) {	/* as the API does before it responds */
		w.now_ms++;
		model_store_step();
	}
}
