/* admin.c - see admin.h. Error codes are those of Kafka's ReplicationControlManager. */
#include "controller/admin.h"

#include "base/assert.h"
#include "base/minmax.h"
#include "controller/handover.h"
#include "controller/partition.h"
#include "controller/restore.h"
#include "meta/admin/refuse.h"
#include "meta/balancing.h"
#include "meta/spares/spares.h"
#include "wire/kafka_error.h"

#define ELECTION_PREFERRED 0
#define ELECTION_UNCLEAN 1

typedef struct elect_leaders_response_replica_election_result election_topic;
typedef struct alter_partition_reassignments_request_reassignable_topic reassigned_topic;
typedef struct list_partition_reassignments_response_ongoing_topic_reassignment listed_topic;

/* The partitions that a request has named so far: a second write to one would conflict with the first. */
struct named {
	struct control *x;
	struct control_set topics;
	int32_t *first;			/* for each topic of the request, the first entry with its name */
	bool **partitions;		/* by that entry */
};

static void *new_array(struct control *x, int32_t n, size_t size)
{
	return control_alloc(x, (size_t)max(n, 0), size);
}

static struct named track_names(struct control *x, const struct str *names, int32_t n)
{
	struct named named = { .x = x, .partitions = (bool **)new_array(x, n, sizeof(bool *)) };

	named.first = control_set(x, names, max(n, 0), &named.topics);
	return named;
}

/* entry: the topic's place in the request. */
static int16_t check_partition(struct named *named, int32_t entry, const struct meta_topic *t, int32_t index,
			       struct str *ret_message)
{
	bool **seen = &named->partitions[named->first[entry]];

	if (!t || t->version < 0 || index < 0 || index >= t->parts_n || t->parts[index].version < 0)
		return refuse(ret_message, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
			      STR("This server does not host this topic-partition."));
	if (control_full(named->x))
		return refuse(ret_message, KAFKA_INVALID_REQUEST, CONTROL_TOO_MUCH);
	if (!*seen)
		*seen = new_array(named->x, t->parts_n, sizeof **seen);
	if ((*seen)[index])
		return refuse(ret_message, KAFKA_INVALID_REQUEST, STR("The request names this partition twice."));
	(*seen)[index] = true;
	return KAFKA_NONE;
}

/* ---- ElectLeaders ---- */

static int16_t elect_preferred(const struct meta *m, struct meta_part *p)
{
	int32_t preferred = p->replicas.v[0];

	if (p->leader == preferred)
		return KAFKA_ELECTION_NOT_NEEDED;
	if (!meta_ids_has(&p->isr, preferred) || !meta_broker_eligible(meta_broker(m, preferred)))
		return KAFKA_PREFERRED_LEADER_NOT_AVAILABLE;

	/* The controller would take the leadership away again at once. */
	if (!partition_is_as_well_connected(p, m, preferred))
		return KAFKA_PREFERRED_LEADER_NOT_AVAILABLE;
	handover_begin(p, m, preferred);
	return KAFKA_NONE;
}

static int16_t elect_any(const struct meta *m, struct meta_part *p)
{
	const struct meta_broker *leader = meta_broker(m, p->leader);
	int32_t clean = partition_clean_leader(p, m), unclean = partition_unclean_leader(p, m);

	if (leader && meta_broker_alive(leader))
		return KAFKA_ELECTION_NOT_NEEDED;
	if (unclean < 0)
		return KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE;

	/* It is a sole replica, or the controller has yet to replace it, which may well be possible without a loss. */
	if (p->leader >= 0)
		return KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE;

	/* The request allows a loss, but does not ask for one. */
	if (clean >= 0)
		partition_elect(p, clean);
	else
		partition_elect_unclean(p, unclean);
	return KAFKA_NONE;
}

static int16_t elect(struct control *x, int8_t type, const struct meta_topic *t, int32_t index)
{
	struct meta_part p = t->parts[index];
	int16_t error = type == ELECTION_PREFERRED ? elect_preferred(x->m, &p) : elect_any(x->m, &p);

	if (error == KAFKA_NONE)
		(void)partition_propose(x, t, index, &p);
	return error;
}

bool admin_awaits_handover(const struct meta *m, const struct elect_leaders_response *response)
{
	for (int32_t i = 0; i < response->replica_election_results_n; i++) {
		const election_topic *results = &response->replica_election_results[i];
		const struct meta_topic *t = meta_topic(m, results->topic);

		for (int32_t k = 0; t && k < results->partition_result_n; k++) {
			int32_t index = results->partition_result[k].partition_id;

			if (results->partition_result[k].error_code == KAFKA_NONE && index < t->parts_n &&
			    t->parts[index].hands_over)
				return true;
		}
	}
	return false;
}

static void elect_in_all_topics(struct control *x, int8_t type, struct elect_leaders_response *ret)
{
	ret->replica_election_results = control_alloc(x, x->m->topics_n, sizeof(election_topic));
	for (uint32_t i = 0; i < x->m->topics_n; i++) {
		const struct meta_topic *t = x->m->topics[i];
		election_topic *out = &ret->replica_election_results[ret->replica_election_results_n++];

		out->topic = control_text(x, "", str_of(t->name), "");
		out->partition_result = new_array(x, t->parts_n, sizeof *out->partition_result);
		for (int32_t k = 0; k < t->parts_n && t->version >= 0 && !control_full(x); k++) {
			int16_t error = t->parts[k].version < 0 ? KAFKA_ELECTION_NOT_NEEDED : elect(x, type, t, k);

			if (error != KAFKA_ELECTION_NOT_NEEDED)
				out->partition_result[out->partition_result_n++] =
					(struct elect_leaders_response_partition_result){ k, error, STR_NULL };
		}
	}
}

void admin_elect_leaders(struct control *x, const struct elect_leaders_request *q, struct elect_leaders_response *ret)
{
	struct str *names = new_array(x, q->topic_partitions_n, sizeof *names);

	wire_init(&wire_elect_leaders_response, ret);
	if (q->election_type != ELECTION_PREFERRED && q->election_type != ELECTION_UNCLEAN) {
		ret->error_code = KAFKA_INVALID_REQUEST;
		return;
	}
	if (q->topic_partitions_n < 0) {
		elect_in_all_topics(x, q->election_type, ret);
		return;
	}
	for (int32_t i = 0; i < q->topic_partitions_n; i++)
		names[i] = q->topic_partitions[i].topic;
	struct named named = track_names(x, names, q->topic_partitions_n);

	ret->replica_election_results = new_array(x, q->topic_partitions_n, sizeof(election_topic));
	for (int32_t i = 0; i < q->topic_partitions_n; i++) {
		const struct elect_leaders_request_topic_partitions *asked = &q->topic_partitions[i];
		const struct meta_topic *t = meta_topic(x->m, asked->topic);
		election_topic *out = &ret->replica_election_results[ret->replica_election_results_n++];

		out->topic = asked->topic;
		out->partition_result = new_array(x, asked->partitions_n, sizeof *out->partition_result);
		for (int32_t k = 0; k < asked->partitions_n; k++) {
			struct elect_leaders_response_partition_result *r =
				&out->partition_result[out->partition_result_n++];

			*r = (struct elect_leaders_response_partition_result){ asked->partitions[k], 0, STR_NULL };
			r->error_code = check_partition(&named, i, t, r->partition_id, &r->error_message);
			if (r->error_code == KAFKA_NONE)
				r->error_code = elect(x, q->election_type, t, r->partition_id);
		}
	}
}

/* ---- reassignments ---- */

static int16_t read_target(struct control *x, const int32_t *ids, int32_t n, struct meta_ids *ret,
			   struct str *ret_message)
{
	if (n < 1 || n > META_REPLICAS_MAX)
		return refuse(ret_message, KAFKA_INVALID_REPLICA_ASSIGNMENT,
			      control_num(x, "A partition needs from 1 to ", META_REPLICAS_MAX, " replicas.", 0, ""));
	for (ret->n = 0; ret->n < n; ret->n++) {
		const struct meta_broker *b = meta_broker(x->m, ids[ret->n]);
		bool known = b && (b->registered || b->state.present);

		if (!known || meta_ids_has(ret, ids[ret->n]))
			return refuse(ret_message, KAFKA_INVALID_REPLICA_ASSIGNMENT,
				      control_num(x, "The manual partition assignment includes broker ", ids[ret->n],
						  known ? " more than once." : ", but no such broker is registered.",
							  0, ""));
		ret->v[ret->n] = ids[ret->n];
	}
	return KAFKA_NONE;
}

/* A spare or a replaced broker may keep a replica that it has, and gets no other. */
static int16_t check_roles(struct control *x, const struct meta_part *p, const struct meta_ids *target,
			   struct str *ret_message)
{
	struct meta_ids staying = partition_select_replicas(p, ~(unsigned)p->removing);

	for (int32_t i = 0; i < target->n; i++) {
		struct str refusal = control_check_role(x, target->v[i]);

		if (refusal.len >= 0 && !meta_ids_has(&staying, target->v[i]))
			return refuse(ret_message, KAFKA_INVALID_REPLICA_ASSIGNMENT, refusal);
	}
	return KAFKA_NONE;
}

static bool is_takeover(const struct meta *m, const struct meta_part *p)
{
	struct meta_ids leaving = partition_select_replicas(p, (unsigned)p->removing);

	for (int32_t i = 0; i < leaving.n; i++)
		if (meta_broker_role(m, leaving.v[i]) == BROKER_REPLACED)
			return true;
	return false;
}

/* Kafka would have ended it at once. Here it waits for a leadership transfer, or for syncs (ISR-8). */
static bool is_removal_decided(const struct meta_part *p)
{
	struct meta_part finished = *p;

	if (p->adding != 0)
		return false;
	partition_finish_reassignment(&finished);
	return finished.removing == 0;
}

int16_t admin_cancel_reassignment(const struct meta *m, struct meta_part *p, struct str *ret_message)
{
	struct meta_part cancelled = *p, returning = *p;

	if ((p->adding | p->removing) == 0)
		return refuse(ret_message, KAFKA_NO_REASSIGNMENT_IN_PROGRESS,
			      STR("No partition reassignment is in progress."));
	/* A cancellation leaves such a removal. A second one would cancel that, and keep the new replicas for good. */
	if (is_removal_decided(p))
		return refuse(ret_message, KAFKA_NO_REASSIGNMENT_IN_PROGRESS,
			      STR("The reassignment is ending, and only waits until its replicas can be removed "
				  "safely. To keep them, reassign the partition."));

	/* The controller would begin it again, and what was copied so far would be lost (SPARE-3). */
	if (is_takeover(m, p))
		return refuse(ret_message, KAFKA_INVALID_REPLICA_ASSIGNMENT,
			      STR("The reassignment is part of a spare's takeover, and cannot be cancelled. To use "
				  "another broker, reassign the partition."));
	if (!partition_cancel_reassignment(&cancelled))
		return refuse(ret_message, KAFKA_INVALID_REPLICA_ASSIGNMENT,
			      STR("Unable to revert the assignment: fewer than min.insync.replicas of the original "
				  "replicas are in sync. Wait for them, or reassign the partition."));
	bool fits = partition_reassign(&returning, &cancelled.replicas);

	must(fits);		/* it adds no replica */

	/* An added replica that leads already hands over first, as at the end of a reassignment. */
	bool hands_over = handover_is_possible(p, m, cancelled.leader) && cancelled.isr.n >= p->min_isr;

	/* An added replica that has been in sync may have one of the last durable copies of a record (ISR-8). */
	bool removes_copy = partition_count_removed_copies(p, &cancelled.replicas) > 0;
	bool awaits_syncs = removes_copy && partition_removal_needs_syncs(&returning, m);

	*p = hands_over || awaits_syncs ? returning : cancelled;
	return KAFKA_NONE;
}

static int16_t begin_reassignment(struct control *x, struct meta_part *p, const int32_t *ids, int32_t n,
				  bool may_change_factor, struct str *ret_message)
{
	struct meta_ids target;
	int32_t factor = p->replicas.n - __builtin_popcount(p->removing);
	int16_t error = read_target(x, ids, n, &target, ret_message);

	if (error == KAFKA_NONE)
		error = check_roles(x, p, &target, ret_message);
	if (error != KAFKA_NONE)
		return error;
	if (!may_change_factor && n != factor)
		return refuse(ret_message, KAFKA_INVALID_REPLICATION_FACTOR,
			      control_num(x, "The replication factor is changed from ", factor, " to ", n, "."));
	if (!partition_reassign(p, &target))
		return refuse(ret_message, KAFKA_INVALID_REPLICA_ASSIGNMENT,
			      control_num(x, "The number of old and new replicas together exceeds ", META_REPLICAS_MAX,
					  ": move the partition in two steps.", 0, ""));
	return KAFKA_NONE;
}

/*
 * Rebalancing keeps the number of replicas, so it undoes no change of that. Replacing a replica whose broker is down is
 * a repair, which must not wait for the control plane. A repeated request has the target that is in force.
 */
static bool only_rearranges(const struct meta *m, const struct meta_part *before, const struct meta_part *after)
{
	struct meta_ids from = partition_select_replicas(before, ~(unsigned)before->removing);
	struct meta_ids to = partition_select_replicas(after, ~(unsigned)after->removing);

	if (from.n != to.n)
		return false;
	for (int32_t i = 0; i < from.n; i++) {
		const struct meta_broker *b = meta_broker(m, from.v[i]);
		bool is_alive = b && meta_broker_alive(b);

		if (!is_alive && !meta_ids_has(&to, from.v[i]))
			return false;
	}
	return memcmp(from.v, to.v, (size_t)from.n * sizeof *from.v) != 0;
}

void admin_alter_reassignments(struct control *x, const struct alter_partition_reassignments_request *q,
			       admin_move_check *check, struct alter_partition_reassignments_response *ret)
{
	struct str *names = new_array(x, q->topics_n, sizeof *names);

	for (int32_t i = 0; i < q->topics_n; i++)
		names[i] = q->topics[i].name;
	struct named named = track_names(x, names, q->topics_n);

	wire_init(&wire_alter_partition_reassignments_response, ret);
	ret->error_message = STR_NULL;
	ret->allow_replication_factor_change = q->allow_replication_factor_change;
	ret->responses = new_array(x, q->topics_n, sizeof *ret->responses);
	for (const reassigned_topic *asked = q->topics; ret->responses_n < q->topics_n; asked++) {
		const struct meta_topic *t = meta_topic(x->m, asked->name);
		int32_t entry = ret->responses_n++;
		struct alter_partition_reassignments_response_reassignable_topic_response *out = &ret->responses[entry];

		out->name = asked->name;
		out->partitions = new_array(x, asked->partitions_n, sizeof *out->partitions);
		for (int32_t k = 0; k < asked->partitions_n; k++) {
			int32_t index = asked->partitions[k].partition_index, n = asked->partitions[k].replicas_n;
			struct str message = STR_NULL;
			int16_t error = check_partition(&named, entry, t, index, &message);

			if (error == KAFKA_NONE) {
				struct meta_part p = t->parts[index];

				error = n < 0 ? admin_cancel_reassignment(x->m, &p, &message) :
						begin_reassignment(x, &p, asked->partitions[k].replicas, n,
								   q->allow_replication_factor_change, &message);
				bool moves = error == KAFKA_NONE && n > 0;

				if (moves && check && only_rearranges(x->m, &t->parts[index], &p))
					error = check(x, asked->name, &message);
				if (error == KAFKA_NONE)
					(void)partition_propose(x, t, index, &p);
			}
			out->partitions[k].partition_index = index;
			out->partitions[k].error_code = error;
			out->partitions[k].error_message = message;
			out->partitions_n++;
		}
	}
}

static int32_t *copy_replicas(struct control *x, const struct meta_part *p, unsigned mask, int32_t *ret_n)
{
	struct meta_ids ids = partition_select_replicas(p, mask);
	int32_t *v = new_array(x, ids.n, sizeof *v);

	memcpy(v, ids.v, (size_t)ids.n * sizeof *v);
	*ret_n = ids.n;
	return v;
}

/* indexes NULL: all n partitions of the topic. */
static void list_topic(struct control *x, const struct meta_topic *t, const int32_t *indexes, int32_t n,
		       struct list_partition_reassignments_response *ret)
{
	listed_topic *out = &ret->topics[ret->topics_n];

	for (int32_t k = 0; k < n && !control_full(x); k++) {
		int32_t index = indexes ? indexes[k] : k;

		if (index < 0 || index >= t->parts_n || (t->parts[index].adding | t->parts[index].removing) == 0)
			continue;
		if (!out->partitions) {
			*out = (listed_topic){ .name = control_text(x, "", str_of(t->name), ""),
					       .partitions = new_array(x, n - k, sizeof *out->partitions) };
			ret->topics_n++;
		}
		const struct meta_part *p = &t->parts[index];
		struct list_partition_reassignments_response_ongoing_partition_reassignment *r =
			&out->partitions[out->partitions_n++];

		r->partition_index = index;
		r->replicas = copy_replicas(x, p, ~0u, &r->replicas_n);
		r->adding_replicas = copy_replicas(x, p, p->adding, &r->adding_replicas_n);
		r->removing_replicas = copy_replicas(x, p, p->removing, &r->removing_replicas_n);
		r->is_for_load = meta_balancing_owns(x->m, t, index);
	}
}

void admin_list_reassignments(struct control *x, const struct list_partition_reassignments_request *q,
			      struct list_partition_reassignments_response *ret)
{
	wire_init(&wire_list_partition_reassignments_response, ret);
	ret->error_message = STR_NULL;
	ret->topics = new_array(x, (q->topics_n < 0 ? (int32_t)x->m->topics_n : q->topics_n) + 1, sizeof *ret->topics);
	for (uint32_t i = 0; q->topics_n < 0 && i < x->m->topics_n; i++)
		list_topic(x, x->m->topics[i], NULL, x->m->topics[i]->parts_n, ret);
	for (int32_t i = 0; i < q->topics_n; i++) {
		const struct meta_topic *t = meta_topic(x->m, q->topics[i].name);

		if (t)
			list_topic(x, t, q->topics[i].partition_indexes, q->topics[i].partition_indexes_n, ret);
	}
}

/* ---- UnregisterBroker ---- */

static int64_t count_candidacies(const struct meta *m, int32_t id)
{
	int64_t n = 0;

	for (uint32_t i = 0; i < m->topics_n; i++)
		for (int32_t k = 0; k < m->topics[i]->parts_n; k++)
			n += partition_is_candidate(&m->topics[i]->parts[k], id);
	return n;
}

void admin_unregister_broker(struct control *x, const struct unregister_broker_request *q,
			     struct unregister_broker_response *ret)
{
	const struct meta_broker *b = meta_broker(x->m, q->broker_id);
	int64_t needed = count_candidacies(x->m, q->broker_id);
	bool awaited = meta_restore_state(&x->m->restore, q->broker_id) == RESTORE_AWAITED;

	wire_init(&wire_unregister_broker_response, ret);
	ret->error_message = STR_NULL;
	if (!b || (!b->registered && !b->state.present)) {
		if (awaited) {		/* only other brokers remember it */
			restore_give_up(x, q->broker_id);
			return;
		}
		ret->error_code = refuse(&ret->error_message, KAFKA_BROKER_ID_NOT_REGISTERED,
					 control_num(x, "Broker ID ", q->broker_id, " is not currently registered", 0,
						     ""));
	} else if (b->registered) {
		ret->error_code = refuse(&ret->error_message, KAFKA_INVALID_REQUEST,
					 control_num(x, "Broker ", b->id, " is running: stop it first.", 0, ""));
	} else if (needed > 0) {
		ret->error_code = refuse(&ret->error_message, KAFKA_INVALID_REQUEST,
					 control_num(x, "Broker ", b->id, " holds an eligible copy of ", needed,
						     " partition(s): start and drain it, or delete their topics."));
	} else {
		control_check_topics(x);
		control_op(x, META_DELETE, partition_broker_state_path(x, b->id), NULL, b->state.version);
		if (awaited)
			restore_give_up(x, b->id);
	}
}
