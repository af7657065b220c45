/* edits.c - see edits.h. */
#include "edits.h"

#include <string.h>

#include "base/properties_edit.h"
#include "base/strings.h"
#include "differences.h"
#include "on_host/host_files.h"
#include "os/disk/fs_os.h"
#include "remote.h"
#include "rollout/decisions.h"
#include "tools/admin/record_settings.h"

struct versions {			/* of one settings file of a host */
	struct properties installed, edited;
};

struct merge {
	const struct directory *d;
	const struct survey *survey;
	const struct hosts_names *overwritten;
	struct versions brokers[INVENTORY_HOSTS_MAX];	/* of the hosts that have sent their files */
	int brokers_n, conflicts;
};

static bool is_dropped(const struct merge *m, const char *name)
{
	const char *option;

	for (int i = 0; (option = cli_values(m->d->cli, "overwrite", i)) != NULL; i++)
		if (strcmp(option, name) == 0)
			return true;
	return false;
}

static void report_conflict(struct merge *m, const char *name, const char *description)
{
	if (hosts_names_have(m->overwritten, name))
		return;
	printable_line(stderr, "conflict: %s", description);
	m->conflicts++;
}

/* ---- settings ---- */

static bool agree(const struct properties *a, const struct properties *b, const char *name)
{
	const struct property *in_a = properties_find(a, name), *in_b = properties_find(b, name);

	if (!in_a || !in_b)
		return in_a == in_b;
	return strcmp(in_a->value, in_b->value) == 0;
}

static const char *find_value(const struct properties *file, const char *name)
{
	const struct property *setting = properties_find(file, name);

	return setting ? setting->value : NULL;
}

static enum merge_result merge_setting(const struct properties *own, const struct versions *file, const char *name)
{
	return decide_merge(find_value(own, name), find_value(&file->installed, name), find_value(&file->edited, name));
}

static struct hosts_names list_edits(const struct versions *file)
{
	struct hosts_names names = { 0 };

	for (uint32_t i = 0; i < file->edited.n; i++)
		if (!agree(&file->installed, &file->edited, file->edited.v[i].name))
			hosts_names_add(&names, file->edited.v[i].name);
	for (uint32_t i = 0; i < file->installed.n; i++)
		if (!properties_find(&file->edited, file->installed.v[i].name))
			hosts_names_add(&names, file->installed.v[i].name);
	return names;
}

static void take_setting(struct merge *m, const char *path, const struct versions *file, const char *name,
			 const char *where)
{
	struct properties own = hosts_read_settings(path);
	const struct property *edit = properties_find(&file->edited, name);
	const char *old = differences_format_value(properties_find(&own, name)), *new = differences_format_value(edit);
	enum merge_result result = merge_setting(&own, file, name);

	if (result == MERGE_KEEP || is_dropped(m, name))
		return;
	if (result == MERGE_CONFLICT) {
		report_conflict(m, name, hosts_format("%s is %s in %s, but %s on %s", name, old, path, new, where));
		return;
	}
	hosts_write(path, hosts_adopt(properties_edit_set(hosts_read(path), name, edit ? edit->value : NULL)));
	hosts_say(m->d->cli, "%s: %s: %s -> %s, as edited on %s", path + strlen(m->d->path) + 1, name, old, new, where);
}

static struct properties parse_record(const struct surveyed_host *found, const char *text)
{
	const char *path = hosts_path(found->files, ".record");

	hosts_write(path, text);
	return hosts_read_settings(path);
}

static void take_settings(struct merge *m, const struct inventory_host *host, const struct surveyed_host *found,
			  const char *name, const char *record)
{
	const char *path = directory_host_file(m->d, host, name), *on_host = hosts_path(found->files, name);

	if (!record) {
		hosts_warn("host %d cannot tell which settings were edited there; compare them yourself", host->node);
		differences_show(m->d->cli, hosts_format("from host %d to %s", host->node, path), on_host, path, NULL);
		return;
	}
	struct versions file = { parse_record(found, record), hosts_read_settings(on_host) };
	struct hosts_names edits = list_edits(&file);

	for (int i = 0; i < edits.n; i++)
		take_setting(m, path, &file, edits.v[i], "the host");
	if (strcmp(name, HOSTS_BROKER_CONF) == 0)
		m->brokers[m->brokers_n++] = file;
}

/* ---- edits that a host has changed or undone since they were taken ---- */

static const char *locate_last_read(const struct directory *d, int node, const char *name)
{
	return hosts_format("%s/" EDITS_LAST_READ "/%d-%s", d->path, node, name);
}

/*
 * The first line of the saved copy of a host's settings, which identifies the installed archive. After another archive
 * or a rollback the copy no longer matches, so those changes are not taken for edits on the host.
 */
static const char *format_heading(const struct surveyed_host *found)
{
	const char *manifest = hosts_read(hosts_path(found->files, HOSTS_MANIFEST));
	const char *broker = found->installed_broker ? found->installed_broker : "";
	const char *quorum = found->installed_quorum ? found->installed_quorum : "";

	return hosts_format("# %s\n", hosts_hash(hosts_format("%s %s %s", manifest, broker, quorum)));
}

/* Returns false if the file has not been read since the host's last archive. */
static bool read_since_last(const struct directory *d, const struct surveyed_host *found, const char *name,
			    struct versions *ret)
{
	const char *path = locate_last_read(d, found->node, name), *on_host = hosts_path(found->files, name);
	const char *text = hosts_read_if_exists(path);

	if (!text || !fs_exists(on_host) || !str_has_prefix(str_of(text), str_of(format_heading(found))))
		return false;
	*ret = (struct versions){ hosts_read_settings(path), hosts_read_settings(on_host) };
	return true;
}

/* A retention that was shortened for an hour would otherwise stay in the directory, and return with the next change. */
static void follow_settings(struct merge *m, const struct inventory_host *host, const struct surveyed_host *found,
			    const char *name)
{
	const char *path = directory_host_file(m->d, host, name);
	struct versions file;

	if (!read_since_last(m->d, found, name, &file))
		return;
	struct properties own = hosts_read_settings(path);
	struct hosts_names edits = list_edits(&file);

	for (int i = 0; i < edits.n; i++)
		if (merge_setting(&own, &file, edits.v[i]) == MERGE_TAKE)
			take_setting(m, path, &file, edits.v[i], "the host");
}

static void remember_settings(const struct directory *d, const struct surveyed_host *found, const char *name)
{
	const char *text = hosts_read_if_exists(hosts_path(found->files, name));

	if (text)
		hosts_write(locate_last_read(d, found->node, name), hosts_format("%s%s", format_heading(found), text));
}

void edits_remember(const struct directory *d, const struct survey *survey)
{
	hosts_make_directory(directory_file(d, EDITS_LAST_READ));
	for (int i = 0; i < d->inventory->n; i++) {
		const struct surveyed_host *found = survey_find(survey, &d->inventory->hosts[i]);

		/* The settings of an interrupted change may still go back, which is no edit. */
		if (!found || !found->inventory || found->is_provisional)
			continue;
		remember_settings(d, found, HOSTS_BROKER_CONF);
		remember_settings(d, found, HOSTS_QUORUM_CONF);
	}
}

/* ---- other files ---- */

static const char *hash_file(const char *path)
{
	return fs_exists(path) ? hosts_hash_bytes(hosts_read_bytes(path)) : "";
}

/* NULL: it is unknown. An earlier release may have installed another archive since the digests were written. */
static const char *find_installed_hash(const struct surveyed_host *found, const char *name)
{
	struct properties digests = parse_record(found, found->digests ? found->digests : "");
	const char *manifest = hash_file(hosts_path(found->files, HOSTS_MANIFEST));

	if (!str_is(str_of(hosts_setting(&digests, HOSTS_MANIFEST)), manifest))
		return NULL;
	return hosts_setting(&digests, name);
}

static void copy_file(const struct merge *m, const struct inventory_host *host, const char *from, const char *name)
{
	hosts_write_bytes(directory_host_file(m->d, host, name), hosts_read_bytes(from));
	hosts_say(m->d->cli, "host-%d/%s: as edited on the hosts", host->node, name);
}

static bool have_all_hosts(const struct survey *survey, const char *name, const char *hash)
{
	for (int i = 0; i < survey->n; i++)
		if (survey->hosts[i].files && strcmp(hash_file(hosts_path(survey->hosts[i].files, name)), hash) != 0)
			return false;
	return true;
}

static void take_file(struct merge *m, const struct inventory_host *host, const struct surveyed_host *found,
		      const char *name)
{
	const char *path = directory_host_file(m->d, host, name), *on_host = hosts_path(found->files, name);
	const char *own = hash_file(path), *edited = hash_file(on_host), *installed = find_installed_hash(found, name);

	if (strcmp(own, edited) == 0 || str_is(str_of(installed), edited) || is_dropped(m, name))
		return;
	if (own[0] && !installed) {
		hosts_warn("%s differs from the file on the host, and will replace it", path);
		return;
	}
	if (own[0] && strcmp(own, installed) != 0) {
		report_conflict(m, name, hosts_format("%s was changed both here and on the host", path));
		return;
	}
	copy_file(m, host, on_host, name);
	if (!have_all_hosts(m->survey, name, edited))
		return;
	for (int i = 0; i < m->d->inventory->n; i++) {
		const struct inventory_host *absent = &m->d->inventory->hosts[i];

		if (survey_find(m->survey, absent))
			continue;
		if (strcmp(hash_file(directory_host_file(m->d, absent, name)), own) == 0)
			copy_file(m, absent, on_host, name);
	}
}

/* ---- the hosts ---- */

static bool is_generated(const char *name)
{
	return strcmp(name, HOSTS_MANIFEST) == 0 || strcmp(name, HOSTS_CA) == 0 || strcmp(name, HOSTS_IDENTITY) == 0;
}

static void take_host(struct merge *m, const struct inventory_host *host, const struct surveyed_host *found)
{
	struct hosts_files files = hosts_list_files(found->files);

	follow_settings(m, host, found, HOSTS_BROKER_CONF);
	follow_settings(m, host, found, HOSTS_QUORUM_CONF);
	for (int i = 0; i < files.n; i++) {
		const char *name = files.names[i];

		if (strcmp(name, HOSTS_BROKER_CONF) == 0)
			take_settings(m, host, found, name, found->installed_broker);
		else if (strcmp(name, HOSTS_QUORUM_CONF) == 0)
			take_settings(m, host, found, name, found->installed_quorum);
		else if (!is_generated(name))
			take_file(m, host, found, name);
	}
}

/* A lost host cannot send its edits. */
static void share_edit(struct merge *m, const char *path, const struct versions *file, const char *name)
{
	struct properties own = hosts_read_settings(path);
	const char *present[INVENTORY_HOSTS_MAX] = { NULL };

	if (strstr(name, "listeners"))
		return;
	for (int i = 0; i < m->brokers_n; i++)
		present[i] = find_value(&m->brokers[i].edited, name);
	enum merge_result result = decide_merge_for_absent(find_value(&own, name), find_value(&file->installed, name),
							   find_value(&file->edited, name), present, m->brokers_n);

	if (result == MERGE_TAKE)
		take_setting(m, path, file, name, "all other hosts");
	else if (result == MERGE_CONFLICT && record_settings_include(name))
		report_conflict(
			m, name,
			hosts_format("the other hosts have different values of %s, and %s matches none of them", name,
				     path));
}

static void share_file(struct merge *m, const struct inventory_host *absent, const struct versions *file)
{
	struct hosts_names edits = list_edits(file);

	for (int i = 0; i < edits.n; i++)
		share_edit(m, directory_host_file(m->d, absent, HOSTS_BROKER_CONF), file, edits.v[i]);
}

static void share_edits(struct merge *m, const struct inventory_host *absent)
{
	for (int i = 0; i < m->d->inventory->n; i++) {
		const struct surveyed_host *found = survey_find(m->survey, &m->d->inventory->hosts[i]);
		struct versions file;

		if (found && found->inventory && read_since_last(m->d, found, HOSTS_BROKER_CONF, &file))
			share_file(m, absent, &file);
	}
	for (int i = 0; i < m->brokers_n; i++)
		share_file(m, absent, &m->brokers[i]);
}

void edits_take(const struct directory *d, const struct survey *survey, const struct hosts_names *overwritten)
{
	struct merge m = { .d = d, .survey = survey, .overwritten = overwritten };

	for (int i = 0; i < d->inventory->n; i++) {
		const struct surveyed_host *found = survey_find(survey, &d->inventory->hosts[i]);

		if (found && found->inventory)
			take_host(&m, &d->inventory->hosts[i], found);
	}
	for (int i = 0; i < d->inventory->n; i++)
		if (!survey_find(survey, &d->inventory->hosts[i]))
			share_edits(&m, &d->inventory->hosts[i]);
	edits_remember(d, survey);
	if (m.conflicts > 0)
		hosts_fail(CLI_FAILED, "edits on the hosts conflict with the directory", "No host was changed.",
			   hosts_format("Edit one side to match the other, or run `moldau hosts apply %s` with "
					"--set NAME=VALUE, or with --overwrite NAME to keep the directory's value.",
					hosts_quote(d->path)));
}
