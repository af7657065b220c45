/* replicator.c - see replicator.h. */
#include "control/replicators/replicator.h"

#include <string.h>

#include "control/security/credentials.h"
#include "control/store/records.h"
#include "control/store/store.h"
#include "os/log_os.h"

json_t *replicator_find(const struct control *control, record_key_fn *get_key, const char *value)
{
	const char *id;
	json_t *record;

	json_object_foreach(store_records(control->store, STORE_REPLICATORS), id, record)
		if (strcmp(get_key(record), value) == 0)
			return record;
	return NULL;
}

void replicator_save(struct control *control, json_t *replicator)
{
	store_put(control->store, STORE_REPLICATORS, replicator_get_id(replicator), replicator);
}

bool replicator_is_in_state(const json_t *replicator, const char *state)
{
	return strcmp(replicator_get_state(replicator), state) == 0;
}

bool replicator_has_ended(const json_t *replicator)
{
	return replicator_is_in_state(replicator, "DELETING") || replicator_is_in_state(replicator, "FAILED");
}

static void log_state(const json_t *replicator)
{
	const char *message = replicator_get_state_info_message(replicator);
	json_t *detail = json_sprintf("replicator=%s state=%s", replicator_get_name(replicator),
				      replicator_get_state(replicator));

	log_os("control", message[0] ? LOG_OS_WARN : LOG_OS_INFO, "the state of a replicator has changed",
	       json_string_value(detail), message[0] ? message : NULL);
	json_decref(detail);
}

void replicator_set_state(struct control *control, json_t *replicator, const char *state, const char *code,
			  const char *message)
{
	json_t *info = code ? json_pack("{s:s, s:o}", "code", code, "message", record_string(message)) : NULL;
	const json_t *before = replicator_get_state_info(replicator);

	if (replicator_is_in_state(replicator, state) && (info ? json_equal(info, before) : !before)) {
		json_decref(info);
		return;
	}
	replicator_put_state(replicator, json_string(state));
	replicator_drop_state_info(replicator);
	if (info)
		replicator_put_state_info(replicator, info);
	replicator_save(control, replicator);
	log_state(replicator);
	if (replicator_has_ended(replicator))
		credentials_note_change(control);
}

json_t *replicator_get_source(const json_t *replicator)
{
	return json_array_get(replicator_get_kafka_clusters(replicator),
			      (size_t)replicator_get_source_index(replicator));
}

json_t *replicator_get_target(const json_t *replicator)
{
	return json_array_get(replicator_get_kafka_clusters(replicator),
			      (size_t)replicator_get_target_index(replicator));
}

struct cluster *replicator_find_managed(const struct control *control, const json_t *kafka_cluster)
{
	return cluster_find(control, cluster_record_get_arn, replicated_cluster_get_msk_cluster_arn(kafka_cluster));
}
