/* backups.c - see backups.h. */
#include "control/backups/backups.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "control/backups/kept.h"
#include "control/monitor.h"
#include "control/store/store.h"
#include "control/tiered_storage.h"
#include "meta/backups.h"
#include "os/disk/file_os.h"
#include "os/disk/fs_os.h"
#include "os/log_os.h"

#define INTERVAL "backup.interval.ms"
#define RETENTION "backup.retention.ms"
#define DEFAULT_RETENTION_MS 604800000
#define KEY_BYTES 32			/* and the fewest characters that a broker accepts */

/* ---- the key ---- */

bool backups_check_key_file(const char *path, char *why)
{
	char *text = file_read_text(path, NULL);
	bool is_usable = text && conf_trim(str_of(text)).len >= KEY_BYTES;

	if (!is_usable)
		snprintf(why, CONTROL_WHY_BYTES, "backup-key-file %.300s: %s", path,
			 text ? "the key must have at least 32 characters; `openssl rand -hex 32` makes one" :
				strerror(errno));
	mem_free(text);
	return is_usable;
}

static bool has_any_backup(const struct control *control)
{
	for (const struct cluster *cluster = control->clusters; cluster; cluster = cluster->next)
		if (spec_get_backup(cluster_get_spec(cluster)))
			return true;
	return json_object_size(store_records(control->store, STORE_BACKUPS)) > 0;
}

void backups_generate_key(char ret[BACKUP_KEY_TEXT_BYTES])
{
	_Static_assert(BACKUP_KEY_TEXT_BYTES == 2 * KEY_BYTES + 1, "a key is written in hexadecimal");
	uint8_t key[KEY_BYTES];

	os_random(key, sizeof key);
	record_hex(key, sizeof key, ret);
}

static void create_key(const char *path)
{
	char text[BACKUP_KEY_TEXT_BYTES];

	backups_generate_key(text);
	if (fs_replace_file(path, text, 0600) == OK)
		log_os("control", LOG_OS_INFO, "created the backup key", path,
		       "Keep a copy on another machine. Users cannot be restored without it.");
	else
		log_os("control", LOG_OS_ERROR, "cannot create the backup key", path, strerror(errno));
}

void backups_ensure_key(const struct control *control)
{
	const char *path = control->backup.key_file;
	char *old = control->backup.creates_key ? file_read_text(path, NULL) : NULL;
	bool is_missing = control->backup.creates_key && !old && errno == ENOENT;

	if (is_missing && has_any_backup(control))
		log_os("control", LOG_OS_ERROR, "the backup key is missing, so users are not backed up", path,
		       "Put it back. If it is lost, write a new one there with `openssl rand -hex 32`.");
	else if (is_missing)
		create_key(path);
	mem_free(old);
}

/* A broker would not start with a file that has gone. */
const char *backups_key_file(const struct control *control)
{
	char why[CONTROL_WHY_BYTES];

	return control->backup.key_file && backups_check_key_file(control->backup.key_file, why) ?
		       control->backup.key_file :
		       NULL;
}

/* ---- settings ---- */

bool backups_allow(const struct control *control, const json_t *spec, char *why)
{
	int64_t interval_ms = spec_get_backup_interval_ms(spec);

	if (interval_ms > 0 && interval_ms < BACKUP_INTERVAL_MS_MIN)
		snprintf(why, CONTROL_WHY_BYTES, "The backup interval must be at least %d ms, or 0 for none.",
			 BACKUP_INTERVAL_MS_MIN);
	else if (spec_get_backup(spec) && !control->tiered_storage)
		snprintf(why, CONTROL_WHY_BYTES, "Backups need a bucket. An operator names it with the setting "
			 "tiered-storage of moldau-control, or tieredStorage of the Helm chart.");
	else
		return true;
	return false;
}

void backups_add_key_setting(const struct cluster *cluster, json_t *settings)
{
	const char *path = spec_get_backup(cluster_get_spec(cluster)) ? backups_key_file(cluster->control) : NULL;

	if (path)
		json_object_set_new(settings, "backup.secrets.key.file", json_string_nocheck(path));
}

void backups_add_live_settings(const json_t *spec, json_t *settings)
{
	if (spec_get_backup(spec))
		json_object_set_new(settings, INTERVAL,
				    json_sprintf("%lld", (long long)spec_get_backup_interval_ms(spec)));
	if (spec_json_backup_retention_ms(spec))
		json_object_set_new(settings, RETENTION,
				    json_sprintf("%lld", (long long)spec_get_backup_retention_ms(spec)));
}

/* A new integer, or NULL. */
static json_t *take_number(json_t *settings, const char *name)
{
	const char *text = json_string_value(json_object_get(settings, name));
	int64_t value;
	json_t *number = text && conf_parse_int(str_of(text), &value) ? json_integer(value) : NULL;

	json_object_del(settings, name);
	return number;
}

void backups_adopt_live_settings(json_t *spec, json_t *settings)
{
	if (json_object_get(settings, INTERVAL))
		spec_put_backup(spec, json_pack("{s:o*, s:o*}", "intervalMs", take_number(settings, INTERVAL),
						"retentionMs", take_number(settings, RETENTION)));
}

/* ---- observations ---- */

static int64_t find_highest_setting(const struct cluster *cluster, const struct meta *meta, const char *name)
{
	static struct conf *defaults;
	int64_t highest = 0;

	defaults = defaults ? defaults : conf_open();
	for (int id = 1; id <= cluster_count_brokers(cluster); id++) {
		int64_t value = meta_broker_number(meta, defaults, id, name);

		highest = max(highest, value);
	}
	return highest;
}

json_t *backups_format_id(const struct uuid *id)
{
	char text[UUID_TEXT + 1];

	uuid_text(id, text);
	return json_string(text);
}

struct uuid backups_id(const struct cluster *cluster)
{
	struct uuid id;
	bool has_id = uuid_parse(str_of(cluster_get_backup_id(cluster)), &id) ||
		      uuid_parse(str_of(cluster_get_kafka_cluster_id(cluster)), &id);

	must(has_id);
	return id;
}

static void observe_id(struct cluster *cluster, const struct uuid *seen)
{
	struct uuid known = backups_id(cluster);

	if (uuid_is_zero(seen) || uuid_eq(seen, &known))
		return;
	cluster_put_backup_id(cluster, backups_format_id(seen));
	tiered_storage_assign(cluster);
}

bool backups_is_closed(const struct cluster *cluster)
{
	return json_is_true(restore_get_is_closed(cluster_get_restore(cluster)));
}

/* A failed restore may have finished after all. Or it never began, and an earlier release has let clients in. */
static void observe_failed_restore(struct cluster *cluster, const struct meta *meta)
{
	const struct backup_state *state = meta_backup_state(meta);
	struct uuid id = backups_id(cluster);

	if (!restore_json_error(cluster_get_restore(cluster)) || !meta->backups || state->is_restoring ||
	    !cluster_is_in_state(cluster, "ACTIVE") || (backups_is_closed(cluster) && uuid_is_zero(&state->source_id)))
		return;
	kept_forget(cluster->control, &id);
	cluster_drop_restore(cluster);
	cluster_save(cluster);
}

void backups_observe(struct cluster *cluster)
{
	const struct meta *meta = cluster->monitor ? monitor_metadata(cluster) : NULL;

	if (!meta || !cluster->control->tiered_storage || (!meta->backups && !tiered_storage_is_used(cluster)))
		return;
	observe_id(cluster, &meta_backup_state(meta)->backup_id);
	observe_failed_restore(cluster, meta);
	if (find_highest_setting(cluster, meta, INTERVAL) == 0) {
		if (cluster_drop_backup_retention_ms(cluster) == 0)
			cluster_save(cluster);
		return;
	}
	int64_t retention_ms = find_highest_setting(cluster, meta, RETENTION);

	if (cluster_json_backup_retention_ms(cluster) && cluster_get_backup_retention_ms(cluster) == retention_ms)
		return;
	cluster_put_backup_retention_ms(cluster, json_integer(retention_ms));
	tiered_storage_assign(cluster);
}

static bool are_on(const struct cluster *cluster)
{
	return tiered_storage_is_used(cluster) && (cluster_json_backup_retention_ms(cluster) ||
						   spec_get_backup_interval_ms(cluster_get_spec(cluster)) > 0);
}

/* An unfinished restore has nothing of its own, and must not cost the backup that it has taken over. */
bool backups_outlive(const struct cluster *cluster)
{
	if (cluster_get_restore(cluster))
		return cluster_json_backup_id(cluster) != NULL;
	return are_on(cluster);
}

int64_t backups_retention_ms(const struct cluster *cluster)
{
	const json_t *spec = cluster_get_spec(cluster);
	int64_t ms = DEFAULT_RETENTION_MS;

	if (cluster_json_backup_retention_ms(cluster))
		ms = cluster_get_backup_retention_ms(cluster);
	else if (spec_json_backup_retention_ms(spec))
		ms = spec_get_backup_retention_ms(spec);
	return min(ms, BACKUP_RETENTION_MS_MAX);
}

struct cluster *backups_find_writer(const struct control *control, const struct uuid *id)
{
	for (struct cluster *cluster = control->clusters; cluster; cluster = cluster->next) {
		struct uuid own = backups_id(cluster);

		if (uuid_eq(&own, id))
			return cluster;
	}
	return NULL;
}

struct cluster *backups_find_reader(const struct control *control, const struct uuid *id, bool counts_clones)
{
	for (struct cluster *cluster = control->clusters; cluster; cluster = cluster->next) {
		const json_t *restore = cluster_get_restore(cluster);
		struct uuid source;

		if (uuid_parse(str_of(restore_get_backup_id(restore)), &source) && uuid_eq(&source, id) &&
		    (counts_clones || !json_is_true(restore_get_clone(restore))))
			return cluster;
	}
	return NULL;
}

json_t *backups_describe(const struct cluster *cluster)
{
	if (!are_on(cluster) || cluster_get_restore(cluster))
		return NULL;
	const struct meta *meta = cluster->monitor ? monitor_metadata(cluster) : NULL;
	const json_t *spec = cluster_get_spec(cluster);
	int64_t interval_ms = meta ? find_highest_setting(cluster, meta, INTERVAL) : 0;
	struct backup_age age = { .ms = -1 };
	struct uuid id = backups_id(cluster);

	if (interval_ms > 0)
		age = meta_backup_age(meta, interval_ms, clock_os()->wall_ms(clock_os()));
	else
		interval_ms = spec_get_backup_interval_ms(spec);
	return json_pack("{s:o, s:I, s:I, s:o*, s:b, s:b}", "backupId", backups_format_id(&id), "intervalMs",
			 (json_int_t)interval_ms, "retentionMs", (json_int_t)backups_retention_ms(cluster), "ageMs",
			 age.ms >= 0 ? json_integer(age.ms) : NULL, "isBehind", age.is_behind,
			 "hasUsers", spec_get_backup(spec) && backups_key_file(cluster->control));
}
