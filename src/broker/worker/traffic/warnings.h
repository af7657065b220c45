/*
 * warnings.h - which of a client's refusals are warnings of `moldau health`.
 *
 * Those that keep it from logging in, writing or reading are, once they keep coming. They name no topic and no group,
 * because Describe on the cluster is enough to see them.
 */
#ifndef BROKER_WORKER_TRAFFIC_WARNINGS_H
#define BROKER_WORKER_TRAFFIC_WARNINGS_H

#include "broker/worker/traffic/ledger.h"

struct req;
struct worker;

/* `kept` is the ledger's entry. This one is for a client that is not let in, which is named by its address. */
void warnings_note_connection(struct worker *w, struct ledger_refusal *kept, const char *cause);
void warnings_note_request(const struct req *q, struct ledger_refusal *kept, const char *cause);
void warnings_note_error(const struct req *q, struct ledger_refusal *kept, int16_t code);
/* A consumer has asked for an offset that the leader does not have. */
void warnings_note_out_of_range(const struct req *q, int64_t offset, int64_t log_start);

#endif
