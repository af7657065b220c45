/*
 * loss.h - what `moldau brokers accept-loss` does to bring an offline partition back, given a survey (survey.h).
 *
 * It does no I/O. The caller makes the call, surveys again, and repeats while the partition is given up.
 */
#ifndef CONTROLLER_LOSS_H
#define CONTROLLER_LOSS_H

#include "controller/survey.h"

struct loss {
	int32_t broker;
	bool is_gone;			/* it is down for good; otherwise it runs with another log directory */
	int32_t timeout_ms;		/* of the requests */
	/* private: the request of loss_next_call() */
	int32_t index;
	struct meta_ids target;
	struct elect_leaders_request_topic_partitions elected;
	struct elect_leaders_request election;
	struct alter_partition_reassignments_request_reassignable_partition moved;
	struct alter_partition_reassignments_request_reassignable_topic moved_topic;
	struct alter_partition_reassignments_request reassignment;
};

/* Whether the partition is offline, and goes on without the broker's copy. */
bool loss_gives_up(const struct loss *loss, const struct survey *s, const struct survey_partition *p);
/* The replicas on brokers that run. Without one the partition begins again, empty, on other brokers. */
struct meta_ids loss_running_replicas(const struct survey *s, const struct survey_partition *p);
/* An unclean election, or first the reassignment that it needs. False: no broker runs. */
bool loss_next_call(struct loss *loss, struct survey *s, const struct survey_partition *p, struct survey_call *ret);
/* The error in the response to that call. */
int16_t loss_read_error(const struct survey_call *call, const void *response, struct str *ret_message);

#endif
