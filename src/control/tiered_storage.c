/* tiered_storage.c - see tiered_storage.h. */
#include "control/tiered_storage.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "control/backups/backups.h"
#include "control/store/records.h"
#include "control/store/store.h"
#include "meta/tiers.h"
#include "os/disk/fs_os.h"
#include "os/disk/file_os.h"
#include "os/log_os.h"
#include "os/shm_os.h"
#include "store/check.h"
#include "store/open.h"
#include "store/purge.h"
#include "tier/claim.h"

#define SWITCH "remote.log.storage.system.enable"
#define ROOT "rsm.config.storage.root"
#define CHECK_TIMEOUT_MS 4000
#define RETRY_US 2000000
#define FIRST_RECHECK_US 2000000	/* it doubles */
#define RECHECK_US_MAX 600000000
#define WATCH_MS 3600000		/* after the last call for a cluster */
#define CLAIMS_MAX 16			/* a store has two or three */

_Static_assert(CONF_ERR_BYTES <= CONTROL_WHY_BYTES && TIER_KEY_MAX <= STORE_KEY_BYTES, "they fit");

struct tiered_storage {
	struct conf *conf;
	struct store_settings settings;
	json_t *broker_settings;
	char identity[STORE_MESSAGE_BYTES];
	bool is_embedded;
	struct loop_os *loop;
	struct store *objects;		/* NULL until it is needed */
	struct removal *removals;
};

struct removal {			/* of one cluster's objects */
	struct store_purge purge;	/* first member */
	struct removal *next;
	struct control *control;
	char id[TIER_KEY_MAX];		/* of its record: the prefix without the slash */
	struct uuid cluster_id;
	struct loop_timer timer;
	uint64_t wanted_ms, recheck_us;
	bool was_empty, has_failed;
	bool is_last;			/* this purge has begun after WATCH_MS */
	json_t *claim;			/* of the cluster's record; may be NULL */
	bool is_forced;			/* claims are ignored until the prefix has been empty */
	bool is_foreign;		/* another cluster may own the objects, and nothing more is deleted */
	struct store_op listing;
	char claims_prefix[TIER_KEY_MAX];
	struct store_entry claims[CLAIMS_MAX];
};

/* ---- settings ---- */

/* A broker's settings are on its command line, where others can read them, and it runs in another directory. */
static const char *find_problem(const char *name, const char *value)
{
	const struct conf_def *def = conf_def(str_of(name));
	bool is_path = strcmp(name, ROOT) == 0 || strstr(name, ".file");

	if (!def || (strncmp(name, "rsm.config.", strlen("rsm.config.")) != 0 && strcmp(name, SWITCH) != 0))
		return "is not one of the rsm.config.* settings of moldau-broker.conf(5)";
	if (def->type == CONF_PASSWORD)
		return "would be visible to others; use rsm.config.storage.aws.credentials.file";
	return is_path && value[0] && value[0] != '/' ? "must be an absolute path" : NULL;
}

static bool set(struct tiered_storage *tiered, const char *name, const char *text, char *why)
{
	struct str value = conf_trim(str_of(text));
	const char *problem = find_problem(name, value.p);

	if (problem)
		snprintf(why, CONTROL_WHY_BYTES, "%.200s %s", name, problem);
	if (problem || conf_set(tiered->conf, str_of(name), value, why) < 0)
		return false;
	json_object_set_new(tiered->broker_settings, name, json_stringn_nocheck(value.p, (size_t)value.len));
	return true;
}

static struct tiered_storage *create(const struct properties *list, char *why)
{
	struct tiered_storage *tiered = mem_alloc(sizeof *tiered);
	const struct store_settings *s = &tiered->settings;
	bool ok = true;

	tiered->conf = conf_open();
	tiered->broker_settings = json_object();
	for (uint32_t i = 0; ok && i < list->n; i++)
		ok = set(tiered, list->v[i].name, list->v[i].value, why);
	ok = ok && set(tiered, SWITCH, "true", why);
	if (ok && !conf_has_store(tiered->conf)) {
		snprintf(why, CONTROL_WHY_BYTES, "it names no bucket or directory. %s",
			 store_settings_missing(tiered->conf));
	} else if (ok && store_settings_read(tiered->conf, &tiered->settings, why) == OK) {
		snprintf(tiered->identity, sizeof tiered->identity, "%s%s/%s", s->root ? "directory:" : "s3://",
			 s->root ? "" : s->bucket, s->prefix);
		return tiered;
	}
	conf_free(tiered->conf);
	json_decref(tiered->broker_settings);
	mem_free(tiered);
	return NULL;
}

struct tiered_storage *tiered_storage_load(const char *path, char *why)
{
	struct properties list = { 0 };
	char reason[CONTROL_WHY_BYTES];
	struct tiered_storage *tiered =
		file_read_properties(&list, path, reason, sizeof reason) == OK ? create(&list, reason) : NULL;

	properties_release(&list);
	if (!tiered)
		snprintf(why, CONTROL_WHY_BYTES, "tiered-storage %.140s: %.350s", path, reason);
	return tiered;
}

struct tiered_storage *tiered_storage_embedded(const char *data_directory)
{
	struct properties list = { 0 };
	char root[PATH_MAX + 8], why[CONTROL_WHY_BYTES];

	snprintf(root, sizeof root, "%s/tier", data_directory);
	properties_set(&list, ROOT, strlen(ROOT), root);
	struct tiered_storage *tiered = create(&list, why);

	must(tiered != NULL);
	properties_release(&list);
	tiered->is_embedded = true;
	snprintf(tiered->identity, sizeof tiered->identity, "DATA-DIR/tier");
	return tiered;
}

void tiered_storage_start(struct tiered_storage *tiered, struct loop_os *loop)
{
	tiered->loop = loop;
}

static struct store *open_objects(struct tiered_storage *tiered)
{
	if (!tiered->objects)
		tiered->objects = object_store_open(tiered->loop, &tiered->settings);
	return tiered->objects;
}

struct store *tiered_storage_open_bucket(struct tiered_storage *tiered)
{
	return tiered && !tiered->is_embedded ? open_objects(tiered) : NULL;
}

bool tiered_storage_check(const struct tiered_storage *tiered, char *why)
{
	struct store_check check;

	store_check_run(&tiered->settings, CHECK_TIMEOUT_MS, &check);
	snprintf(why, CONTROL_WHY_BYTES, "%.280s. %.220s", check.message, check.hint ? check.hint : "");
	return !check.failed;
}

bool tiered_storage_fits(const struct tiered_storage *tiered, const json_t *record)
{
	const char *identity = cluster_record_get_tiered_storage(record);

	return !identity[0] || (tiered && strcmp(identity, tiered->identity) == 0);
}

/* The endpoint does not count, because one service can have many names. */
bool tiered_storage_overlaps(const struct tiered_storage *tiered, const char *location)
{
	const char *mark = strstr(location, "://");

	if (!tiered || tiered->settings.root || !mark)
		return false;
	struct str own = str_of(tiered->identity + strlen("s3://")), other = str_of(mark + strlen("://"));

	while (other.len > 0 && other.p[other.len - 1] == '/')
		other.len--;
	if (str_has_prefix(other, own))
		return true;
	return other.len < own.len && str_has_prefix(own, other) && own.p[other.len] == '/';
}

/* ---- clusters ---- */

bool tiered_storage_is_in_spec(const json_t *spec)
{
	return strcmp(spec_get_storage_mode(spec), "TIERED") == 0;
}

bool tiered_storage_is_used(const struct cluster *cluster)
{
	return cluster_json_tiered_storage(cluster) != NULL;
}

bool tiered_storage_allows(const struct control *control, const json_t *spec, char *why)
{
	const char *policy = json_string_value(json_object_get(spec_get_server_properties(spec),
							       "log.cleanup.policy"));

	if (!tiered_storage_is_in_spec(spec))
		return true;
	if (!control->tiered_storage)
		snprintf(why, CONTROL_WHY_BYTES, "storageMode TIERED needs a bucket. An operator names it with the "
			 "setting tiered-storage of moldau-control, or tieredStorage of the Helm chart.");
	else if (policy && strstr(policy, "compact"))
		snprintf(why, CONTROL_WHY_BYTES, "storageMode TIERED needs log.cleanup.policy=delete in the cluster's "
			 "configuration. Topics that are not tiered can still set cleanup.policy=compact.");
	else
		return true;
	return false;
}

void tiered_storage_assign(struct cluster *cluster)
{
	const struct tiered_storage *tiered = cluster->control->tiered_storage;

	if (tiered->is_embedded && shm_mkdir(tiered->settings.root) != OK)
		log_os("control", LOG_OS_ERROR, "cannot create the directory of tiered storage", tiered->settings.root,
		       "Create it. Until then, the brokers keep all data on their volumes.");
	cluster_put_tiered_storage(cluster, json_string(tiered->identity));
	cluster_save(cluster);
}

json_t *tiered_storage_broker_settings(const struct tiered_storage *tiered)
{
	return tiered->broker_settings;
}

void tiered_storage_add_settings(const struct cluster *cluster, json_t *settings)
{
	if (tiered_storage_is_used(cluster))
		json_object_update(settings, cluster->control->tiered_storage->broker_settings);
}

/* ---- who owns the objects (broker/tier/owner.h) ---- */

/* Another cluster may have been restored from it, and a state from an old copy knows neither that nor the backup. */
static bool has_embedded_backup(const struct cluster *cluster)
{
	char prefix[TIER_KEY_MAX], path[PATH_MAX + TIER_KEY_MAX + 16];
	struct uuid id = backups_id(cluster);

	tier_key_prefix(&id, NULL, -1, prefix);
	snprintf(path, sizeof path, "%s/%sbackup", cluster->control->tiered_storage->settings.root, prefix);
	return fs_exists(path);
}

bool tiered_storage_needs_claim(const struct cluster *cluster)
{
	return tiered_storage_is_used(cluster) && !cluster_get_tier_claim(cluster) &&
	       (!cluster->control->tiered_storage->is_embedded || backups_outlive(cluster) ||
		has_embedded_backup(cluster));
}

void tiered_storage_record_claim(struct cluster *cluster, const struct meta *meta)
{
	const struct meta_tier_owner *owner = meta ? meta_tier_owner(meta) : NULL;
	struct uuid id = backups_id(cluster);
	char claim[TIER_KEY_MAX], next[TIER_KEY_MAX];

	if (owner) {
		tier_claim_format(&id, (struct tier_name){ owner->claim.counter, owner->claim.random }, claim);
		tier_claim_format(&id, (struct tier_name){ owner->next.counter, owner->next.random }, next);
	}
	cluster_put_tier_claim(cluster, owner ? json_pack("{s:s, s:s}", "key", claim, "next", next) : json_object());
	cluster_save(cluster);
}

/* An earlier claim is this cluster's own, until the prefix has been empty. What cannot be read is not. */
static bool is_foreign_claim(const struct removal *removal, const char *key)
{
	struct tier_known_claims known = { .claim = { 0, 0 } };
	struct tier_name seen;

	if (!tier_claim_parse(&removal->cluster_id, str_of(key), &seen))
		return true;
	if (!tier_claim_parse(&removal->cluster_id, str_of(tier_claim_get_key(removal->claim)), &known.claim))
		known.claim = (struct tier_name){ 0, 0 };
	if (!tier_claim_parse(&removal->cluster_id, str_of(tier_claim_get_next(removal->claim)), &known.next))
		known.next = (struct tier_name){ 0, 0 };
	enum tier_claim_verdict verdict = tier_judge_claim(&known, seen);

	return verdict == TIER_CLAIM_FOREIGN || (verdict == TIER_CLAIM_EARLIER && removal->was_empty);
}

/* ---- the objects of deleted clusters ---- */

static void on_purged(struct store_purge *purge, int err);
static void end_removal(struct removal *removal);

static void on_claims_listed(struct store_op *op, int err)
{
	struct removal *removal = op->user;
	struct control *control = removal->control;

	if (err != OK) {
		removal->purge.hint = op->hint;
		memcpy(removal->purge.message, op->message, sizeof op->message);
		on_purged(&removal->purge, err);
		return;
	}
	for (uint32_t i = 0; i < op->list.ret_n; i++)
		removal->is_foreign |= is_foreign_claim(removal, removal->claims[i].key);
	if (removal->is_foreign) {
		json_t *place = json_sprintf("%s/ in %s", removal->id, control->tiered_storage->identity);

		log_os("control", LOG_OS_WARN, "the objects of a deleted cluster are kept: a copy of it may use them",
		       json_string_value(place), "If none does, delete what is below that prefix.");
		json_decref(place);
		control->loop->calls->timer_set(control->loop, &removal->timer,
						removal->was_empty ? 0 : RECHECK_US_MAX);
	} else if (op->list.ret_more) {
		op->list.after = removal->claims[op->list.ret_n - 1].key;
		removal->purge.store->calls->submit(removal->purge.store, op);
	} else {
		store_purge_run(&removal->purge);
	}
}

/* The embedded store is copied with the control plane, so only a backup can have another user. */
static void purge_if_owned(struct removal *removal)
{
	removal->listing = (struct store_op){
		.action = STORE_LIST, .key = removal->claims_prefix, .done = on_claims_listed, .user = removal,
		.list = { .entries = removal->claims, .cap = CLAIMS_MAX },
	};
	if ((removal->control->tiered_storage->is_embedded && !removal->claim) ||
	    (removal->is_forced && !removal->was_empty))
		store_purge_run(&removal->purge);
	else
		removal->purge.store->calls->submit(removal->purge.store, &removal->listing);
}

static void on_timer(struct loop_timer *timer)
{
	struct removal *removal = timer->user;

	removal->is_last = control_now_ms() - removal->wanted_ms >= WATCH_MS;
	if (removal->is_foreign)
		end_removal(removal);
	else
		purge_if_owned(removal);
}

static void end_removal(struct removal *removal)
{
	struct control *control = removal->control;
	struct removal **link = &control->tiered_storage->removals;

	while (*link != removal)
		link = &(*link)->next;
	*link = removal->next;
	if (removal->was_empty)
		store_delete(control->store, STORE_SWEEPS, removal->id);
	control->loop->calls->timer_stop(control->loop, &removal->timer);
	json_decref(removal->claim);
	mem_free(removal);
}

/* Until the prefix has been empty once, the cluster's record is there, and stands for what is left to do. */
static void on_purged(struct store_purge *purge, int err)
{
	struct removal *removal = (struct removal *)purge;
	struct control *control = removal->control;

	if (err != OK && !removal->has_failed)
		log_os("control", LOG_OS_WARN, "cannot delete the objects of a cluster", purge->message, purge->hint);
	removal->has_failed = err != OK;
	if (removal->is_last && (err == OK || !removal->was_empty)) {
		end_removal(removal);
		return;
	}
	if (err == OK && !removal->was_empty) {
		json_t *record = json_pack("{s:s}", "tieredStorage", control->tiered_storage->identity);

		store_put(control->store, STORE_SWEEPS, removal->id, record);
		json_decref(record);
		removal->was_empty = true;
	}
	control->loop->calls->timer_set(control->loop, &removal->timer,
					removal->was_empty ? removal->recheck_us : RETRY_US);
	if (removal->was_empty && removal->recheck_us < RECHECK_US_MAX)
		removal->recheck_us *= 2;
}

static struct removal *find_or_start_removal(struct control *control, const char *prefix, json_t *claim,
					     bool is_forced)
{
	struct tiered_storage *tiered = control->tiered_storage;
	struct removal *removal = tiered->removals;

	while (removal && strcmp(removal->purge.prefix, prefix) != 0)
		removal = removal->next;
	if (!removal) {
		removal = mem_alloc(sizeof *removal);
		*removal = (struct removal){
			.purge = { .store = open_objects(tiered), .done = on_purged },
			.next = tiered->removals,
			.control = control,
			.timer = { .fire = on_timer, .user = removal },
			.recheck_us = FIRST_RECHECK_US,
			.claim = json_incref(claim),
			.is_forced = is_forced,
		};
		memcpy(removal->purge.prefix, prefix, strlen(prefix) + 1);
		memcpy(removal->id, prefix, strlen(prefix) - 1);
		if (!tier_key_parse_cluster(prefix, &removal->cluster_id))
			removal->cluster_id = (struct uuid){ .b = { 0 } };
		snprintf(removal->claims_prefix, sizeof removal->claims_prefix, "%.33sowner/", prefix);	/* tier/key.h */
		tiered->removals = removal;
		purge_if_owned(removal);
	}
	removal->wanted_ms = control_now_ms();
	removal->is_last = false;
	return removal;
}

void tiered_storage_resume_sweeps(struct control *control)
{
	char prefix[TIER_KEY_MAX];
	const char *id;
	json_t *record;
	void *next;

	json_object_foreach_safe(store_records(control->store, STORE_SWEEPS), next, id, record) {
		snprintf(prefix, sizeof prefix, "%.32s/", id);
		if (control->tiered_storage && tiered_storage_fits(control->tiered_storage, record) &&
		    store_is_prefix(prefix)) {
			find_or_start_removal(control, prefix, NULL, false)->was_empty = true;
			continue;
		}
		json_t *place = json_sprintf("%s in %s", prefix, cluster_record_get_tiered_storage(record));

		log_os("control", LOG_OS_WARN, "late uploads of a deleted cluster may remain in an earlier bucket",
		       json_string_value(place), "Delete what is below that prefix.");
		json_decref(place);
		prefix[strlen(prefix) - 1] = 0;
		store_delete(control->store, STORE_SWEEPS, prefix);
	}
}

bool tiered_storage_delete_objects(const struct cluster *cluster, uint64_t *ret_deleted, char *why)
{
	char prefix[TIER_KEY_MAX];
	struct uuid id = backups_id(cluster);

	tier_key_prefix(&id, NULL, -1, prefix);
	struct removal *removal =
		find_or_start_removal(cluster->control, prefix, cluster_get_tier_claim(cluster), false);
	const struct store_purge *purge = &removal->purge;

	*ret_deleted = purge->deleted;
	if (removal->is_foreign)
		snprintf(why, CONTROL_WHY_BYTES, "the objects below %s are kept: a copy of the cluster may use them",
			 prefix);
	else if (removal->has_failed && !removal->was_empty)
		snprintf(why, CONTROL_WHY_BYTES, "%.280s. %.220s", purge->message, purge->hint ? purge->hint : "");
	else
		snprintf(why, CONTROL_WHY_BYTES, "%" PRIu64 " objects are deleted", purge->deleted);
	return removal->was_empty || removal->is_foreign;
}

enum purge_state tiered_storage_purge(struct control *control, const struct uuid *id, json_t *claim, bool is_forced)
{
	char prefix[TIER_KEY_MAX];

	tier_key_prefix(id, NULL, -1, prefix);
	struct removal *removal = find_or_start_removal(control, prefix, claim, is_forced);

	if (removal->was_empty && removal->purge.has_old_versions)
		return PURGE_VERSIONED;
	if (removal->was_empty || !removal->is_foreign)
		return removal->was_empty ? PURGE_DONE : PURGE_RUNNING;
	end_removal(removal);
	return PURGE_FOREIGN;
}
