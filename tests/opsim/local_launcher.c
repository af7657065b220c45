/* local_launcher.c - a model of the launcher for one machine. It follows launcher/local*.c. */
#include <stdio.h>

#include "control/launcher/launcher.h"
#include "control/settings.h"
#include "world.h"

static bool is_out(char *why)
{
	snprintf(why, CONTROL_WHY_BYTES, "the launcher has an outage");
	return w.now_ms < w.launcher_outage_until_ms;
}

static void describe_exit(bool failed, struct node_process *ret)
{
	*ret = (struct node_process){ .failed = failed };
	snprintf(ret->exit, sizeof ret->exit, failed ? "exited with status 1" : "is not running");
}

static int allocate_node(struct launcher *l, struct node *node, char *why)
{
	(void)l;
	why[0] = 0;
	json_object_set_new(node->record, "address", json_string(node->name));
	return OK;
}

static int allocate_cluster(struct launcher *l, struct cluster *cluster, char *why)
{
	for (struct node *node = cluster->nodes; node; node = node->next)
		allocate_node(l, node, why);
	json_object_set_new(cluster->record, "portOffset", json_integer(0));
	return OK;
}

static bool is_name_free(struct launcher *l, const struct control *control, const char *name, char *why)
{
	(void)l, (void)control, (void)name;
	snprintf(why, CONTROL_WHY_BYTES, "its data is on the machines");
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		if (machine_volume(m)->serial)
			return false;
	return true;
}

static bool has_clusters(struct launcher *l, char *why)
{
	return !is_name_free(l, NULL, NULL, why);
}

static int find_highest_broker(struct launcher *l, const struct cluster *cluster)
{
	int id = BROKERS_MAX;

	(void)l, (void)cluster;
	while (id > 0 && machine_find(true, id)->volume == 0)
		id--;
	return id;
}

static int destroy_node(struct launcher *l, struct node *node, char *why)
{
	struct machine *m = machine_of(node);

	(void)l;
	if (is_out(why))
		return E_IO;
	note("%s is destroyed", m->name);
	for (int i = 0; i < VOLUMES_MAX; i++) {
		check_give_up(m, i);
		m->volumes[i] = (struct volume){ 0 };
	}
	m->volume = 0;
	control_crash_point();
	return OK;
}

static int destroy_cluster(struct launcher *l, struct cluster *cluster, char *why)
{
	int err = OK;

	for (struct node *node = cluster->nodes; node && err == OK; node = node->next)
		err = destroy_node(l, node, why);
	return err;
}

static void ignore_node(struct launcher *l, struct node *node)
{
	(void)l, (void)node;
}

static void describe_log(struct launcher *l, const struct node *node, char *ret)
{
	(void)l;
	snprintf(ret, CONTROL_WHY_BYTES, "the log of %s", node->name);
}

static uint64_t volume_used_bytes(struct launcher *l, struct node *node)
{
	(void)l, (void)node;
	return 0;
}

static int local_start(struct launcher *l, struct node *node, char *why)
{
	struct machine *m = machine_of(node);

	(void)l;
	if (m->process.state != PROCESS_NONE)
		return OK;
	if (is_out(why))
		return E_IO;
	process_start(m, settings_for_node(node, 1), m->volume);
	control_crash_point();
	return OK;
}

static void local_stop(struct launcher *l, struct node *node, bool force)
{
	struct machine *m = machine_of(node);

	(void)l;
	machine_note_stop(m, force);
	if (force)
		process_end(m, false);
	else
		process_terminate(m);
	control_crash_point();
}

static void local_poll(struct launcher *l, struct node *node, struct node_process *ret)
{
	const struct process *p = &machine_of(node)->process;

	(void)l;
	*ret = (struct node_process){ .running = true };
	if (p->state == PROCESS_NONE)
		describe_exit(p->failed, ret);
}

static enum volume_state local_volume_state(struct launcher *l, struct node *node)
{
	const struct volume *volume = machine_volume(machine_of(node));

	(void)l;
	return !volume->serial ? VOLUME_MISSING : volume->formatted ? VOLUME_FORMATTED :
								      VOLUME_BLANK;
}

static int local_create_volume(struct launcher *l, struct node *node, char *why)
{
	struct machine *m = machine_of(node);

	(void)l;
	if (is_out(why))
		return E_IO;
	why[0] = 0;
	check_replacement(m, m->volume);
	machine_make_volume(m, ++m->volume, spec_get_volume_size(cluster_get_spec(node->cluster)));
	control_crash_point();
	return OK;
}

struct launcher *model_launcher_open(void)
{
	static const struct launcher_calls calls = {
		.allocate = allocate_cluster,
		.destroy = destroy_cluster,
		.allocate_node = allocate_node,
		.destroy_node = destroy_node,
		.open_node = ignore_node,
		.close_node = ignore_node,
		.describe_log = describe_log,
		.volume_used_bytes = volume_used_bytes,
		.is_name_free = is_name_free,
		.has_clusters = has_clusters,
		.find_highest_broker = find_highest_broker,
		.start = local_start,
		.stop = local_stop,
		.poll = local_poll,
		.volume_state = local_volume_state,
		.create_volume = local_create_volume,
		.shared_free_bytes = storage_free_bytes,
	};
	static struct launcher local = { &calls, .identity = "", .timeout_factor = 1 };

	return &local;
}
