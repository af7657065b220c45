/*
 * admin.h - administrators' requests about leaders, replicas and brokers, decided as in meta/admin/admin.h: request and
 * cache give a response and one conditional batch. The controller finishes what they begin.
 */
#ifndef CONTROLLER_ADMIN_H
#define CONTROLLER_ADMIN_H

#include "meta/admin/admin.h"

void admin_elect_leaders(struct control *x, const struct elect_leaders_request *q, struct elect_leaders_response *ret);
/* Whether a leader that the request has asked to hand over has not done so yet. */
bool admin_awaits_handover(const struct meta *m, const struct elect_leaders_response *response);
/* Returns Kafka's error if something else would undo a move of this topic's partitions. */
typedef int16_t admin_move_check(struct control *x, struct str topic, struct str *ret_message);
/* check may be NULL. */
void admin_alter_reassignments(struct control *x, const struct alter_partition_reassignments_request *q,
			       admin_move_check *check, struct alter_partition_reassignments_response *ret);
/* Changes *p, or returns Kafka's error. */
int16_t admin_cancel_reassignment(const struct meta *m, struct meta_part *p, struct str *ret_message);
void admin_list_reassignments(struct control *x, const struct list_partition_reassignments_request *q,
			      struct list_partition_reassignments_response *ret);
/* Only a broker that is down, and that no partition counts on, can be forgotten. */
void admin_unregister_broker(struct control *x, const struct unregister_broker_request *q,
			     struct unregister_broker_response *ret);

#endif
