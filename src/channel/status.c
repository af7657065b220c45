/* status.c - see status.h. */
#include "channel/status.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/minmax.h"
#include "base/utf8.h"
#include "channel/channel_in.h"

#define REPORT_INTERVAL_MS 250
#define GRACE_MS 5000			/* a leader change or one throttled request is no problem for an operator */
#define GAP_SHOWN_MS (INT64_C(24) * 3600 * 1000)
#define LETTERS_SHOWN_MS (INT64_C(3600) * 1000)
#define HINT_PLAN " The channel determines where to continue, or lists your choices."

static const struct {
	const char *code, *hint;
} problems[] = {
	[CHANNEL_CLUSTER_UNAVAILABLE] = { "cluster_unavailable",
		"Check the cluster and its address. The channel continues automatically when the brokers respond." },
	[CHANNEL_TOPIC_MISSING] = { "topic_missing", "Create or restore the topic, or delete the channel." },
	[CHANNEL_PARTITION_UNREADABLE] = { "partition_unreadable",
		"Check the cluster with `moldau health`. The other partitions are still delivered." },
	[CHANNEL_STORE_UNAVAILABLE] = { "store_unavailable",
		"Check the bucket and its endpoint. Nothing is lost while the topic keeps its records." },
	[CHANNEL_CATALOG_UNAVAILABLE] = { "catalog_unavailable",
		"Check the catalog and its address. Nothing is lost while the topic keeps its records." },
	[CHANNEL_REGISTRY_UNAVAILABLE] = { "registry_unavailable",
					   "Check the schema registry. The records wait, and are not dead-lettered." },
	[CHANNEL_ACCESS_DENIED] = { "access_denied", "Correct the channel's credentials, or grant it this access." },
	[CHANNEL_START_DELAYED] = { "start_delayed", "The channel starts automatically when this is resolved." },
	[CHANNEL_SNAPSHOTS_DETACHED] = { "snapshots_detached",
		"Before any other maintenance, run Spark's expire_snapshots on the table, or give it a tag. The "
		"manual's page \"Data of older releases\" has the steps." },
	[CHANNEL_METADATA_LARGE] = { "metadata_large",
		"Expire old snapshots with your engine, and do so regularly. Catalogs reject table metadata of 20 MB "
		"or more." },
	[CHANNEL_LETTERS_UNPROTECTED] = { "dead_letters_unprotected",
		"An engine's remove_orphan_files would delete them. Copy them, and create the channel again with a "
		"dead-letter location outside the table." },
	[CHANNEL_MAINTENANCE_FAILING] = { "maintenance_failing",
		"Records are still delivered. Turn the maintenance off if the catalog does it, as S3 Tables does." },
	[CHANNEL_GROUP_UNWRITABLE] = { "group_unwritable",
		"Records are still delivered. The channel needs the Read ACL on its consumer group, which must have no "
		"members." },
	[CHANNEL_OFFSETS_MISSED] = { "offsets_missed",
		"The dead letters list all missed offsets. Set the topic's retention to more than the channel's worst "
		"lag." },
	[CHANNEL_DEAD_LETTERS] = { "dead_letters", "Each dead letter contains the record and the reason." },
	[CHANNEL_VALUES_NOT_STORED] = { "values_not_stored",
		"Add the field to the schema if it is missing there. If schema evolution is off, add its column to the "
		"table too. Earlier rows lack these values." },
	[CHANNEL_COLUMN_BYPASSED] = { "column_bypassed",
		"Queries of that column miss these rows. Give the column the field's name and type, and give the "
		"channel a schema. The manual's page \"The columns of a channel's table\" has the steps." },
	[CHANNEL_RECORDS_REPEATED] = { "records_repeated",
		"Readers of the entire prefix get these records twice. To continue the earlier channel instead, delete "
		"this channel and its objects, and create it under the earlier name." },
	[CHANNEL_TOPIC_REPLACED] = { "topic_replaced", "Resume the channel." HINT_PLAN },
	[CHANNEL_TOPIC_TRUNCATED] = { "topic_truncated", "Resume the channel." HINT_PLAN },
	[CHANNEL_DESTINATION_MISSING] = { "destination_missing",
					  "Restore the destination, and the channel continues automatically. Or resume "
					  "the channel." HINT_PLAN },
	[CHANNEL_DESTINATION_HAS_ROWS] = { "destination_has_rows",
		"Create the channel again with the consumer group whose committed offsets match the table. Or resume "
		"it." HINT_PLAN },
	[CHANNEL_SCHEMA_UNFIT] = { "schema_unfit",
		"Change the table so that the schema fits, and the channel continues automatically. Or resume the "
		"channel, which turns all such records into dead letters." },
	[CHANNEL_DESTINATION_UNUSABLE] = { "destination_unusable",
					   "Fix the cause, or create a channel with another destination." },
};

static bool suspends(enum channel_problem problem)
{
	return problem >= CHANNEL_TOPIC_REPLACED;
}

int status_fail(struct channel *ch, enum concern concern, enum channel_problem problem)
{
	__typeof__(*ch->status.concerns) *slot = &ch->status.concerns[concern];
	bool is_new = slot->problem != problem;

	if (slot->problem == CHANNEL_NO_PROBLEM)
		slot->since_ms = channel_now_ms(ch);
	if (is_new)
		slot->is_logged = false;
	slot->problem = problem;
	/* It may quote a server, and JSON takes only UTF-8. */
	slot->message[utf8_copy_valid(str_of(ch->why), CHANNEL_WHY_BYTES - 1, slot->message)] = 0;
	if (is_new)
		status_report(ch);
	return E_AGAIN;
}

int status_fail_port(struct channel *ch, enum concern concern, enum channel_problem problem, int err)
{
	return status_fail(ch, concern, err == E_PERM ? CHANNEL_ACCESS_DENIED : problem);
}

int status_refuse(struct channel *ch, enum concern concern, enum channel_problem problem, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(ch->why, sizeof ch->why, format, arguments);
	va_end(arguments);
	return status_fail(ch, concern, problem);
}

void status_clear(struct channel *ch, enum concern concern)
{
	__typeof__(*ch->status.concerns) *slot = &ch->status.concerns[concern];

	if (slot->is_logged)
		ch->ports.host->log(ch->ports.host, "a problem has ended", problems[slot->problem].code, NULL);
	slot->problem = CHANNEL_NO_PROBLEM;
	slot->is_logged = false;
}

void status_drop_plan(struct channel *ch)
{
	json_decref(ch->status.resume_plan);
	ch->status.resume_plan = NULL;
}

static void add_problem(json_t *list, enum channel_problem problem, const char *message, int64_t since_wall_ms)
{
	json_t *entry = json_pack("{ss ss ss sI}", "code", problems[problem].code, "message", message, "hint",
				  problems[problem].hint, "since_ms", (json_int_t)since_wall_ms);

	/* Who shows only one problem shows the first. */
	json_array_insert_new(list, suspends(problem) ? 0 : json_array_size(list), entry);
}

/* Returns whether one of them suspends the channel. */
static bool list_concerns(struct channel *ch, json_t *list)
{
	bool is_suspended = false;

	for (enum concern concern = 0; concern < CONCERNS; concern++) {
		__typeof__(*ch->status.concerns) *slot = &ch->status.concerns[concern];
		int64_t age_ms = channel_now_ms(ch) - slot->since_ms;

		if (slot->problem == CHANNEL_NO_PROBLEM)
			continue;
		if (age_ms < GRACE_MS && ch->status.has_started && !suspends(slot->problem))
			continue;
		add_problem(list, slot->problem, slot->message, channel_wall_ms(ch) - age_ms);
		is_suspended |= suspends(slot->problem);
		if (!slot->is_logged)
			ch->ports.host->log(ch->ports.host, problems[slot->problem].code, slot->message,
					    problems[slot->problem].hint);
		slot->is_logged = true;
	}
	return is_suspended;
}

/* These come from the stored progress, so that a restart does not hide them. */
static void list_losses(struct channel *ch, json_t *list)
{
	const struct progress *base = &ch->base;
	char location[OBJECT_URL_BYTES], message[OBJECT_URL_BYTES + 100];

	if (base->last_gap_ms > 0 && channel_wall_ms(ch) - base->last_gap_ms < GAP_SHOWN_MS)
		add_problem(list, CHANNEL_OFFSETS_MISSED, base->last_gap, base->last_gap_ms);
	if (base->dead_letters > base->redelivered && channel_wall_ms(ch) - base->last_letter_ms < LETTERS_SHOWN_MS) {
		files_locate_letters(ch, location);
		(void)snprintf(message, sizeof message, "records could not be converted, and are in %s/", location);
		add_problem(list, CHANNEL_DEAD_LETTERS, message, base->last_letter_ms);
	}
}

static void list_findings(struct channel *ch, json_t *list)
{
	const struct finding *unstored = &ch->base.unstored, *bypassed = &ch->base.bypassed;
	char message[CHANNEL_WHY_BYTES];

	if (unstored->time_ms > 0 && channel_wall_ms(ch) - unstored->time_ms < GAP_SHOWN_MS) {
		(void)snprintf(message, sizeof message, "values of the field %s were left out, since it had no column",
			       unstored->text);
		add_problem(list, CHANNEL_VALUES_NOT_STORED, message, unstored->time_ms);
	}
	if (bypassed->time_ms > 0 && channel_wall_ms(ch) - bypassed->time_ms < GAP_SHOWN_MS) {
		(void)snprintf(message, sizeof message,
			       "the table's column for %s has stayed null, and the values are in another one",
			       bypassed->text);
		add_problem(list, CHANNEL_COLUMN_BYPASSED, message, bypassed->time_ms);
	}
}

static void describe_repetition(const struct channel *ch, char ret[CHANNEL_WHY_BYTES])
{
	(void)snprintf(ret, CHANNEL_WHY_BYTES, "the channel %s has delivered the topic's records to this prefix before",
		       ch->status.predecessor);
}

void status_note_predecessor(struct channel *ch, struct str name)
{
	char message[CHANNEL_WHY_BYTES];

	ch->status.predecessor[utf8_copy_valid(name, CHANNEL_NAME_MAX - 1, ch->status.predecessor)] = 0;
	ch->status.predecessor_ms = channel_wall_ms(ch);
	describe_repetition(ch, message);
	ch->ports.host->log(ch->ports.host, problems[CHANNEL_RECORDS_REPEATED].code, message,
			    problems[CHANNEL_RECORDS_REPEATED].hint);
}

static void list_repetition(struct channel *ch, json_t *list)
{
	char message[CHANNEL_WHY_BYTES];

	if (!ch->status.predecessor[0] || channel_wall_ms(ch) - ch->status.predecessor_ms >= GAP_SHOWN_MS)
		return;
	describe_repetition(ch, message);
	add_problem(list, CHANNEL_RECORDS_REPEATED, message, ch->status.predecessor_ms);
}

static void add_lag(const struct channel *ch, json_t *status)
{
	int64_t lag = 0, freshness_ms = 0;

	for (size_t i = 0; i < ch->reading.partitions_n; i++) {
		const struct partition *p = &ch->reading.partitions[i];

		lag += reading_count_lag(ch, i);
		if (p->waiting_since_ms > 0)
			freshness_ms = max(freshness_ms, channel_now_ms(ch) - p->waiting_since_ms);
	}
	/* Zero would claim that everything is delivered. */
	bool is_known = ch->base.number > 0 && ch->reading.knows_ends;

	/* The channel's offsets are then those of another history. */
	if (ch->status.concerns[CONCERN_HISTORY].problem != CHANNEL_NO_PROBLEM)
		is_known = false;

	json_object_set_new(status, "lag", is_known ? json_integer(lag) : json_null());
	json_object_set_new(status, "freshness_ms", is_known ? json_integer(freshness_ms) : json_null());
}

static void add_redelivery(const struct progress *base, json_t *status)
{
	if (base->redelivery[0])
		json_object_set_new(status, "redelivery_token", json_string(base->redelivery));
	if (base->redelivery_refusal[0])
		json_object_set_new(status, "redelivery_refusal", json_string(base->redelivery_refusal));
}

static void add_table(const struct channel *ch, json_t *status)
{
	const struct channel_settings *settings = ch->settings;
	int64_t retention_ms = settings->snapshot_retention_ms;

	if (settings->snapshots_max > 0)
		retention_ms = min(retention_ms, (int64_t)settings->snapshots_max * settings->freshness_ms);
	if (settings->maintains_table)
		json_object_set_new(status, "snapshot_retention_ms", json_integer(retention_ms));
	/* In a table of several topics, the condition would hold for rows of the others too. */
	if (ch->base.undone_rows && ch->channels_n <= 1)
		json_object_set_new(status, "undone_rows", undone_format_condition(&ch->base));
	json_object_set_new(status, "data_location", json_string(ch->destination->data_location));
	json_object_set_new(status, "metadata_location", json_string(ch->destination->metadata_location));
}

void status_report(struct channel *ch)
{
	const struct channel_settings *settings = ch->settings;
	const struct status *s = &ch->status;
	json_t *list = json_array();
	bool is_suspended = list_concerns(ch, list);
	const char *state = s->has_started ? "ACTIVE" : "STARTING";
	const char *token = NULL;

	list_losses(ch, list);
	list_findings(ch, list);
	list_repetition(ch, list);
	if (is_suspended)
		state = "SUSPENDED";
	if (is_suspended && s->concerns[CONCERN_DESTINATION].problem != CHANNEL_DESTINATION_UNUSABLE)
		token = s->resume_token;
	json_t *status = json_pack("{ss ss ss ss ss so ss?}", "name", settings->name, "id", settings->id, "topic",
				   settings->topic, "destination", ch->destination->location, "state", state,
				   "problems", list, "resume_token", token);
	const struct {
		const char *name;
		int64_t value;
	} figures[] = {
		{ "rows", ch->base.rows },
		{ "dead_letters", ch->base.dead_letters },
		{ "redelivered", ch->base.redelivered },
		{ "missed_offsets", ch->base.missed_offsets },
		{ "commits", ch->base.number },
		{ "bytes_in", s->bytes_in },
		{ "bytes_processed", s->bytes_processed },
		{ "bytes_out", s->bytes_out },
		{ "dead_letter_objects", s->letter_objects },
		{ "last_commit_ms", ch->base.time_ms },
	};

	add_lag(ch, status);
	/* A copy, since another thread takes the status over. */
	if (token && s->resume_plan)
		json_object_set_new(status, "resume_plan", json_deep_copy(s->resume_plan));
	if (is_suspended && s->unreadable_sink[0])
		json_object_set_new(status, "unreadable_sink", takeover_format_unreadable_sink(ch));
	if (settings->is_iceberg)
		add_table(ch, status);
	add_redelivery(&ch->base, status);
	for (size_t i = 0; i < sizeof figures / sizeof *figures; i++)
		json_object_set_new(status, figures[i].name, json_integer(figures[i].value));
	ch->status.reported_ms = channel_now_ms(ch);
	ch->ports.host->report(ch->ports.host, status);
}

void status_report_if_due(struct channel *ch)
{
	if (channel_now_ms(ch) - ch->status.reported_ms >= REPORT_INTERVAL_MS)
		status_report(ch);
}
