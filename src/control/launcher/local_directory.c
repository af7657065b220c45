/*
 * local_directory.c - whose directory is whose, for the local launcher; see local.h.
 *
 * A directory has the name of its cluster, and names are used again. So a store that was lost or restored can have a
 * cluster whose name is that of another's directory. The cluster id in the brokers' volumes tells them apart.
 */
#include "control/launcher/local_in.h"

#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "control/store/record.h"
#include "os/disk/file_os.h"
#include "os/log_os.h"

struct findings {
	const char *kafka_id;		/* that counts as ours; "" for a cluster that is yet to be created */
	int own_volumes, foreign_volumes, processes;
	char foreign[LOCAL_PATH_BYTES];	/* the last such volume */
	int signo;			/* for the processes; 0: none */
};

typedef void entry_visitor(const char *path, struct findings *findings);

static void visit_entries(const char *directory, const char *subdirectory, entry_visitor *visit,
			  struct findings *findings)
{
	char path[LOCAL_PATH_BYTES];

	snprintf(path, sizeof path, "%.380s/%s", directory, subdirectory);
	DIR *dir = opendir(path);

	for (const struct dirent *entry; dir && (entry = readdir(dir));)
		if (entry->d_name[0] != '.' &&
		    snprintf(path, sizeof path, "%s/%s/%s", directory, subdirectory, entry->d_name) < (int)sizeof path)
			visit(path, findings);
	if (dir)
		closedir(dir);
}

static void inspect_volume(const char *volume, struct findings *findings)
{
	char path[LOCAL_PATH_BYTES + 16], why[CONTROL_WHY_BYTES];
	struct properties list = { 0 };

	snprintf(path, sizeof path, "%s/meta.properties", volume);
	const struct property *id = file_read_properties(&list, path, why, sizeof why) == OK ?
				    properties_find(&list, "cluster.id") : NULL;

	if (id && strcmp(id->value, findings->kafka_id) == 0) {
		findings->own_volumes++;
	} else if (id) {
		findings->foreign_volumes++;
		snprintf(findings->foreign, sizeof findings->foreign, "%s", volume);
	}
	properties_release(&list);
}

static void inspect_process(const char *pid_file, struct findings *findings)
{
	struct spawn process;

	spawn_find(&process, pid_file);
	findings->processes += process.pid != 0;
	if (findings->signo != 0)
		spawn_signal(&process, findings->signo);
	spawn_release(&process);
}

static const char *format_directory(const struct launcher *l, const char *name, char ret[LOCAL_PATH_BYTES])
{
	snprintf(ret, LOCAL_PATH_BYTES, "%s/clusters/%s", ((const struct local_launcher *)l)->options.directory, name);
	return ret;
}

const char *local_cluster_directory(const struct launcher *l, const struct cluster *cluster, char ret[LOCAL_PATH_BYTES])
{
	return format_directory(l, cluster->has_name_conflict ? cluster->id : cluster_local_name(cluster), ret);
}

bool local_is_name_free(struct launcher *l, const struct control *control, const char *name, char *why)
{
	struct findings findings = { .kafka_id = "" };
	char directory[LOCAL_PATH_BYTES];

	(void)control;
	format_directory(l, name, directory);
	visit_entries(directory, "volumes", inspect_volume, &findings);
	visit_entries(directory, "run", inspect_process, &findings);
	snprintf(why, CONTROL_WHY_BYTES, "%s %.400s", findings.processes > 0 ? "its nodes run in" : "its data is in",
		 directory);
	return findings.foreign_volumes + findings.processes == 0;
}

static void inspect_cluster(const char *directory, struct findings *findings)
{
	visit_entries(directory, "volumes", inspect_volume, findings);
}

bool local_has_clusters(struct launcher *l, char *why)
{
	struct findings findings = { .kafka_id = "" };

	visit_entries(((const struct local_launcher *)l)->options.directory, "clusters", inspect_cluster, &findings);
	snprintf(why, CONTROL_WHY_BYTES, "found volume %.400s", findings.foreign);
	return findings.foreign_volumes > 0;
}

void local_find_directory(struct launcher *l, struct cluster *cluster)
{
	struct findings findings = { .kafka_id = cluster_get_kafka_cluster_id(cluster) };
	char directory[LOCAL_PATH_BYTES];

	format_directory(l, cluster_local_name(cluster), directory);
	visit_entries(directory, "volumes", inspect_volume, &findings);
	cluster->has_name_conflict = findings.foreign_volumes > 0 && findings.own_volumes == 0;
	if (cluster->has_name_conflict)
		log_os("control", LOG_OS_WARN, "a cluster's directory belongs to another of the same name", directory,
		       "It is left alone. The state is older than that cluster: restore a newer backup.");
}

int local_find_highest_broker(struct launcher *l, const struct cluster *cluster)
{
	char directory[LOCAL_PATH_BYTES], volume[LOCAL_PATH_BYTES + 32], why[CONTROL_WHY_BYTES];
	int id = CLUSTER_BROKERS_MAX;

	local_cluster_directory(l, cluster, directory);
	for (; id > 0; id--) {
		snprintf(volume, sizeof volume, "%s/volumes/broker-%d", directory, id);
		if (access(volume, F_OK) == 0 && local_check_volume_is_own(cluster, volume, why) == OK)
			break;
	}
	return id;
}

int local_check_volume_is_own(const struct cluster *cluster, const char *volume, char *why)
{
	struct findings findings = { .kafka_id = cluster_get_kafka_cluster_id(cluster) };

	inspect_volume(volume, &findings);
	snprintf(why, CONTROL_WHY_BYTES,
		 "%.400s contains the data of another cluster; move it elsewhere, and try again", volume);
	return findings.foreign_volumes == 0 ? OK : E_FOREIGN;
}

int local_vacate_directory(struct launcher *l, const struct cluster *cluster, char *why)
{
	struct findings findings = { .kafka_id = cluster_get_kafka_cluster_id(cluster), .signo = SIGKILL };
	char directory[LOCAL_PATH_BYTES];

	local_cluster_directory(l, cluster, directory);
	visit_entries(directory, "volumes", inspect_volume, &findings);
	visit_entries(directory, "set-aside", inspect_volume, &findings);
	if (findings.foreign_volumes > 0)
		return local_check_volume_is_own(cluster, findings.foreign, why);
	visit_entries(directory, "run", inspect_process, &findings);
	snprintf(why, CONTROL_WHY_BYTES, "waiting for brokers that are not in the control plane's state to exit");
	return findings.processes == 0 ? OK : E_AGAIN;
}
