/* test_machines.c - which machines a cluster can lose, and when the next one may be drained. */
#include <criterion/criterion.h>

#include "control/kubernetes/launcher_in.h"
#include "control/kubernetes/pod_status.h"
#include "control/kubernetes/stop_plan.h"
#include "control/launcher/launcher.h"
#include "control/operations/machines/lost_machine.h"
#include "control/operations/machines/placement.h"
#include "control/operations/machines/pool_upgrade.h"

#define GB UINT64_C(1000000000)

static uint64_t broker_bytes;
static char text[CONTROL_WHY_BYTES];

static uint64_t get_used_bytes(struct launcher *l, struct node *node)
{
	(void)l, (void)node;
	return broker_bytes;
}

static const struct launcher_calls calls = { .volume_used_bytes = get_used_bytes };
static struct launcher launcher = { .calls = &calls };
static struct control control = { .launcher = &launcher, .lost_machine_ms = 900000, .drain_timeout_ms = 3600000 };

/* Each letter is the machine of a node: three quorum nodes, then the brokers. */
static struct cluster *make_cluster(const char *machines)
{
	json_t *nodes = json_array();

	for (int i = 0; machines[i]; i++)
		json_array_append_new(nodes, json_pack("{s:s, s:i, s:s#}", "kind", i < 3 ? "quorum" : "broker", "id",
						       i < 3 ? i + 1 : i - 2, "machine", machines + i, 1));
	struct cluster *cluster = cluster_load(&control, json_pack("{s:s, s:o}", "id", machines, "nodes", nodes));

	for (struct node *node = cluster->nodes; node; node = node->next)
		node->serving = node->process.running = node->process.has_local_volume = true;
	return cluster;
}

static bool depends_on_one_machine(const char *machines, int min_isr)
{
	struct meta_part part = { .min_isr = (int16_t)min_isr };
	struct meta_topic topic = { .name = "t", .parts = &part, .parts_n = 1 }, *topics = &topic;

	for (; machines[3 + part.isr.n]; part.isr.n++)
		part.isr.v[part.isr.n] = part.isr.n + 1;
	return placement_describe_fatal_machine(make_cluster(machines),
						&(struct meta){ .topics = &topics, .topics_n = 1 }, text);
}

Test(machines, a_shared_machine_is_fatal_if_too_few_replicas_would_be_left)
{
	cr_assert(depends_on_one_machine("abcabb", 2));
	cr_assert_str_eq(text, "b runs broker-2 and broker-3, and t-0 has too few in-sync replicas without them");
	cr_assert(depends_on_one_machine("abcaaa", 1));
	cr_assert(depends_on_one_machine("abaabc", 1));
	cr_assert_not(depends_on_one_machine("abcabb", 1));
	cr_assert_not(depends_on_one_machine("abcabbc", 2));
	cr_assert_not(depends_on_one_machine("abcabc", 3), "no move would help");
}

Test(machines, only_a_deleted_machine_is_not_waited_for)
{
	cr_assert(lost_machine_is_wait_over(&control, control_now_ms(), true));
	cr_assert_not(lost_machine_is_wait_over(&control, control_now_ms(), false));
	cr_assert(lost_machine_is_wait_over(&control, control_now_ms() - 900000, false));
	control.lost_machine_ms = 0;
	cr_assert_not(lost_machine_is_wait_over(&control, control_now_ms(), true));
}

Test(machines, a_stranded_node_holds_the_next_drain_but_not_its_own)
{
	struct cluster *cluster = make_cluster("abcabc");
	struct node *broker = cluster_find_node(cluster, NODE_BROKER, 1);

	broker->stranded_ms = 1;
	cr_assert_not(plan_holds_budget(broker, NODE_QUORUM));
	cluster->nodes->process.running = false;
	cr_assert(plan_holds_budget(broker, NODE_QUORUM));
}

Test(machines, an_unmounted_node_holds_every_drain)
{
	struct node *broker = cluster_find_node(make_cluster("abcabc"), NODE_BROKER, 1);

	broker->stranded_ms = 1;
	broker->process.is_unmounted = true;
	cr_assert(plan_holds_budget(broker, NODE_QUORUM));
}

Test(machines, an_only_copy_on_a_lost_machine_holds_the_drains_of_brokers)
{
	struct node *broker = cluster_find_node(make_cluster("abcabc"), NODE_BROKER, 1);

	cr_assert_not(plan_holds_budget(broker, NODE_BROKER));
	broker->has_left_only_copy = true;
	cr_assert(plan_holds_budget(broker, NODE_BROKER));
	cr_assert_not(plan_holds_budget(broker, NODE_QUORUM));
}

Test(machines, health_warns_of_a_single_replica_on_a_local_volume)
{
	struct meta_part parts[] = {
		{ .replicas = { .n = 2, .v = { 1, 2 } } },
		{ .replicas = { .n = 1, .v = { 2 } } },
	};
	struct meta_topic topic = { .name = "t", .parts = parts, .parts_n = 2 }, *topics = &topic;
	struct meta meta = { .topics = &topics, .topics_n = 1 };
	struct cluster *cluster = make_cluster("abcabc");

	cr_assert(pool_upgrade_describe_risk(cluster, &meta, text));
	cr_assert_str_eq(text, "the machine of broker-2 would be deleted with the only replica of t-1");
	cluster_find_node(cluster, NODE_BROKER, 2)->process.has_local_volume = false;
	cr_assert_not(pool_upgrade_describe_risk(cluster, &meta, text));
}

static bool is_at_risk(const struct cluster *cluster)
{
	return pool_upgrade_describe_risk(cluster, &(struct meta){ 0 }, text);
}

Test(machines, health_warns_of_local_volumes_that_cannot_be_copied_in_time)
{
	struct cluster *cluster = make_cluster("abca");

	broker_bytes = 360 * GB;
	cr_assert_not(is_at_risk(cluster));
	cr_assert(is_at_risk(make_cluster("abcaa")), "the copies take turns");
	broker_bytes++;
	cr_assert(is_at_risk(cluster));
	cr_assert_str_eq(text,
			 "the machine of broker-1 stores more than the 360 GB that can be copied at 100 MB/s "
			 "in 3600 s");
	cluster_find_node(cluster, NODE_BROKER, 1)->process.has_local_volume = false;
	cr_assert_not(is_at_risk(cluster));
}

static enum volume_kind guess_kind(const char *provisioner, const char *class)
{
	json_t *claim = json_pack("{s:{s:{s:s*}}, s:{s:s}}", "metadata", "annotations",
				  "volume.kubernetes.io/storage-provisioner", provisioner, "spec",
				  "storageClassName", class);
	enum volume_kind result = claim_guess_volume_kind(claim);

	json_decref(claim);
	return result;
}

Test(machines, the_clouds_local_disks_and_network_volumes_are_told_apart_by_their_names)
{
	cr_assert_eq(guess_kind("containerstorage.csi.azure.com", "acstor-ephemeraldisk-nvme"), VOLUME_KIND_LOCAL);
	cr_assert_eq(guess_kind("rancher.io/local-path", "standard"), VOLUME_KIND_LOCAL);
	cr_assert_eq(guess_kind(NULL, "static"), VOLUME_KIND_LOCAL);
	cr_assert_eq(guess_kind("ebs.csi.aws.com", "gp3-local-zone"), VOLUME_KIND_NETWORK);
	cr_assert_eq(guess_kind("disk.csi.azure.com", "locally-redundant"), VOLUME_KIND_NETWORK);
	cr_assert_eq(guess_kind("rbd.csi.ceph.com", "fast"), VOLUME_KIND_EITHER);
}

Test(machines, a_claim_that_its_selected_machine_never_provides_is_given_up)
{
	json_t *claim = json_pack("{s:{s:{}}}", "metadata", "annotations");
	uint64_t since_ms = 0;

	cr_assert(!kubernetes_is_place_unusable(&since_ms, claim) && since_ms == 0, "any machine may still take it");
	json_object_set_new(json_object_get(json_object_get(claim, "metadata"), "annotations"),
			    "volume.kubernetes.io/selected-node", json_string("a"));
	cr_assert_not(kubernetes_is_place_unusable(&since_ms, claim));
	since_ms -= 600000;
	cr_assert(kubernetes_is_place_unusable(&since_ms, claim));
	json_decref(claim);
}

static bool blocks_drain(const char *annotation, const char *value)
{
	json_t *pod = json_pack("{s:{s:{s:s}}}", "metadata", "annotations", annotation, value);
	bool result = pod_blocks_drain(pod);

	json_decref(pod);
	return result;
}

Test(machines, health_warns_of_pods_that_karpenter_does_not_evict)
{
	struct cluster *cluster = make_cluster("abcabc");

	cr_assert(blocks_drain("karpenter.sh/do-not-disrupt", "true"));
	cr_assert_not(blocks_drain("karpenter.sh/do-not-disrupt", "false"));
	cr_assert_not(blocks_drain("example.com/owner", "true"));
	cr_assert_not(pod_blocks_drain(NULL));

	for (struct node *node = cluster->nodes; node; node = node->next)
		node->process.has_local_volume = false;
	control.drain_timeout_ms = 0;
	cr_assert_not(is_at_risk(cluster));
	control.store_blocks_drain = true;
	cr_assert(is_at_risk(cluster) && strstr(text, "the state store has the annotation karpenter.sh"));
	control.store_blocks_drain = false;
	cluster_find_node(cluster, NODE_BROKER, 2)->process.blocks_drain = true;
	cr_assert(is_at_risk(cluster) && strstr(text, "broker-2 has the annotation karpenter.sh/do-not-disrupt"));
}

Test(machines, health_names_the_value_that_ends_the_wait)
{
	struct cluster *cluster = make_cluster("abca");

	cluster_find_node(cluster, NODE_BROKER, 1)->process.are_machines_hidden = true;
	cr_assert(is_at_risk(cluster) && strstr(text, "nodes.readMachines=true"));
	broker_bytes = 271 * GB;
	cr_assert(is_at_risk(cluster) && strstr(text, "270 GB"));
	control.lost_machine_ms = 300000;
	cr_assert_not(is_at_risk(cluster));
	broker_bytes = 1000 * GB;
	control.drain_timeout_ms = 0;
	cr_assert_not(is_at_risk(cluster));
}
