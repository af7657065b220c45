/* summary.h - adds up the reports of a broker's workers, and makes of them what one client may see. */
#ifndef BROKER_WORKER_TRAFFIC_SUMMARY_H
#define BROKER_WORKER_TRAFFIC_SUMMARY_H

#include "wire/traffic_sum.h"

struct req;

struct summary {
	struct arena arena;
	struct traffic_sum sum;
	struct slot_sum *slots;
	uint32_t slots_n;
	struct writer_list *writers;
};

void summary_init(struct summary *s, uint32_t slots_end);
void summary_release(struct summary *s);
/* Takes what report_write() wrote. False: it is malformed, or there is no room for it. */
bool summary_add_report(struct summary *s, struct bytes report);
/* Completes s->sum.response for the client of q, which must still be connected. False: there is no room. */
bool summary_finish(struct summary *s, struct req *q, const struct describe_traffic_request *request,
		    bool shows_clients);

#endif
