/* operation.c - see operation.h. */
#include "control/operations/operation.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/launcher/launcher.h"
#include "control/operations/update.h"
#include "control/record.h"
#include "control/store.h"
#include "os/log_os.h"

#define HISTORY_MAX 100			/* finished operations that a cluster keeps */
#define MESSAGE_BYTES 1024

static const struct operation_type *const types[] = {
	&operation_create, &operation_delete, &operation_resume, &operation_heal_broker, &operation_heal_quorum_node,
	&operation_add_brokers, &operation_remove_brokers, &operation_update_type, &operation_update_version,
	&operation_update_configuration, &operation_update_monitoring, &operation_update_broker_storage,
	&operation_update_storage, &operation_update_connectivity, &operation_update_rebalancing,
	&operation_update_security,
	&operation_upgrade_software, &operation_reboot, &operation_create_topic, &operation_update_topic,
	&operation_delete_topic,
};

void operation_save(struct operation *op)
{
	store_put(op->cluster->control->store, STORE_OPERATIONS, record_text(op->record, "id"), op->record);
}

static void log_event(const struct operation *op, enum log_level level, const char *event, const char *text)
{
	char detail[MESSAGE_BYTES];

	snprintf(detail, sizeof detail, "cluster=%s type=%s%s%s%s%s", op->cluster->name, op->type->name,
		 op->node ? " node=" : "", op->node ? op->node->name : "", text[0] ? ": " : "", text);
	log_os("control", level, event, detail, NULL);
}

void operation_release_state(struct operation *op)
{
	if (op->state)
		op->release_state(op->state);
	op->state = NULL;
}

void operation_forget_node(const struct node *node)
{
	for (struct operation *op = node->cluster->operations; op; op = op->next)
		if (op->node == node)
			op->node = NULL;
}

static void forget_operation(struct operation **link)
{
	struct operation *op = *link;

	*link = op->next;
	operation_release_state(op);
	store_delete(op->cluster->control->store, STORE_OPERATIONS, record_text(op->record, "id"));
	mem_free(op);
}

void operation_forget_all(struct cluster *cluster)
{
	while (cluster->operations)
		forget_operation(&cluster->operations);
}

static void trim_history(struct cluster *cluster)
{
	int finished = 0;

	for (struct operation **link = &cluster->operations; *link;) {
		if (!(*link)->running && ++finished > HISTORY_MAX)
			forget_operation(link);
		else
			link = &(*link)->next;
	}
}

static struct operation *insert_operation(struct cluster *cluster, const struct operation_type *type, json_t *record)
{
	struct operation *op = mem_alloc(sizeof *op), **link = &cluster->operations;

	while (*link && record_int((*link)->record, "sequence") > record_int(record, "sequence"))
		link = &(*link)->next;
	*op = (struct operation){ .next = *link, .cluster = cluster, .type = type, .record = record,
				  .running = strcmp(record_text(record, "status"), "IN_PROGRESS") == 0 };
	*link = op;
	for (struct node *node = cluster->nodes; node; node = node->next)
		if (strcmp(node->name, record_text(record, "node")) == 0)
			op->node = node;
	return op;
}

int operation_load(struct cluster *cluster, json_t *record)
{
	for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
		if (strcmp(types[i]->name, record_text(record, "type")) == 0) {
			insert_operation(cluster, types[i], record);
			return OK;
		}
	return E_VERSION;
}

struct operation *operation_begin(struct cluster *cluster, const struct operation_type *type, struct node *node)
{
	struct control *control = cluster->control;
	json_int_t sequence = cluster->operations ? record_int(cluster->operations->record, "sequence") + 1 : 1;
	json_t *steps = json_array();
	char id[RECORD_UUID_BYTES];

	record_uuid(id);
	for (const struct step *step = type->steps; step->name; step++)
		json_array_append_new(steps, json_pack("{s:s, s:s}", "name", step->name, "status", "PENDING"));
	json_t *record = json_pack("{s:s, s:s, s:I, s:s, s:o, s:s, s:o, s:s*}", "id", id, "clusterId", cluster->id,
				   "sequence", sequence, "type", type->name, "startTime", record_now(),
				   "status", "IN_PROGRESS", "steps", steps, "node", node ? node->name : NULL);
	struct operation *op = insert_operation(cluster, type, record);

	operation_save(op);
	json_decref(record);
	op->revision = store_revision(control->store);
	trim_history(cluster);
	if (!node)			/* a healing logs its cause instead */
		log_event(op, LOG_OS_INFO, "operation started", "");
	control->loop->calls->timer_set(control->loop, &control->reconcile_timer, 0);
	return op;
}

/* The record of the first step that is not completed, or NULL. */
static json_t *find_current_step(const struct operation *op)
{
	json_t *steps = record_get(op->record, "steps");

	for (size_t i = 0; i < json_array_size(steps); i++)
		if (strcmp(record_text(json_array_get(steps, i), "status"), "COMPLETED") != 0)
			return json_array_get(steps, i);
	return NULL;
}

static void set_status(struct operation *op, json_t *record, const char *status, const char *time_member)
{
	json_object_set_new(record, "status", json_string(status));
	json_object_set_new(record, time_member, record_now());
	operation_save(op);
}

static void end_operation(struct operation *op, bool succeeded)
{
	if (!succeeded && find_current_step(op))
		set_status(op, find_current_step(op), "FAILED", "endTime");
	set_status(op, op->record, succeeded ? "COMPLETE" : "FAILED", "endTime");
	op->running = false;
	operation_release_state(op);
	log_event(op, succeeded ? LOG_OS_INFO : LOG_OS_WARN, succeeded ? "operation completed" : "operation failed",
		  record_text(op->record, "error.message"));
}

/* What the launcher waits for, such as a pod that cannot be scheduled, says more than the step's own detail. */
static bool report_obstacle(struct operation *op)
{
	for (const struct node *node = op->cluster->nodes; node; node = node->next)
		if (node->obstacle[0] && (op->node ? node == op->node : !operation_find_for_node(node))) {
			step_set_detail(op, "%s: %s", node->name, node->obstacle);
			return true;
		}
	return false;
}

static enum step_result run_step(struct operation *op, json_t *record)
{
	const struct step *step = op->type->steps;

	while (step->name && strcmp(step->name, record_text(record, "name")) != 0)
		step++;
	if (!step->name)
		return step_fail(op, "UNKNOWN_STEP", "this release has no step %s", record_text(record, "name"));
	if (op->step_started_ms == 0)
		op->step_started_ms = control_now_ms();
	if (!record_get(record, "startTime"))
		set_status(op, record, "IN_PROGRESS", "startTime");
	enum step_result result = step->run(op);
	uint32_t timeout_s = step->timeout_s * op->cluster->control->launcher->timeout_factor;

	op->is_held_up = result == STEP_WAIT && report_obstacle(op);
	if (result == STEP_WAIT && timeout_s > 0 && step_elapsed_ms(op) > timeout_s * UINT64_C(1000))
		return step_fail(op, "TIMEOUT", "%s did not finish in %u s: %s", step->name, timeout_s,
				 record_text(record, "detail"));
	return result;
}

void operation_advance(struct operation *op)
{
	struct store *store = op->cluster->control->store;

	while (op->running && (op->type->urgent || store_is_durable(store, op->revision))) {
		json_t *step = find_current_step(op);
		enum step_result result = step ? run_step(op, step) : STEP_DONE;

		if (result == STEP_WAIT)
			return;
		if (step && result == STEP_DONE)
			set_status(op, step, "COMPLETED", "endTime");
		op->step_started_ms = 0;
		operation_release_state(op);
		op->revision = store_revision(store);
		if (result == STEP_DONE && find_current_step(op))
			continue;
		end_operation(op, result == STEP_DONE);
		if (op->type->on_end)
			op->type->on_end(op, result == STEP_DONE);
	}
}

void operation_start_over(struct operation *op)
{
	json_t *steps = record_get(op->record, "steps");

	for (size_t i = 0; i < json_array_size(steps); i++)
		json_array_set_new(steps, i, json_pack("{s:s, s:s}", "name", record_text(json_array_get(steps, i),
											 "name"),
						       "status", "PENDING"));
	op->step_started_ms = 0;
	operation_release_state(op);
	operation_save(op);
}

void operation_abort(struct operation *op, const char *message)
{
	step_fail(op, "ABORTED", "%s", message);
	end_operation(op, false);
}

struct operation *operation_find_for_node(const struct node *node)
{
	struct operation *op = node->cluster->operations;

	while (op && !(op->running && op->node == node))
		op = op->next;
	return op;
}

struct operation *operation_find_active(const struct cluster *cluster)
{
	struct operation *oldest = NULL;

	for (struct operation *op = cluster->operations; op; op = op->next)
		if (op->running)
			oldest = op;
	return oldest;
}

/* Progress changes often, so it is written to the store only with the next change of status. */
void step_set_detail(struct operation *op, const char *format, ...)
{
	char text[MESSAGE_BYTES];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	json_object_set_new(find_current_step(op), "detail", record_string(text));
}

enum step_result step_fail(struct operation *op, const char *code, const char *format, ...)
{
	char text[MESSAGE_BYTES];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	json_object_set_new(op->record, "error", json_pack("{s:s, s:o}", "code", code, "message", record_string(text)));
	return STEP_FAILED;
}

uint64_t step_elapsed_ms(const struct operation *op)
{
	return control_now_ms() - op->step_started_ms;
}
