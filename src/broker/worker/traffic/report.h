/* report.h - one worker's part of a DescribeTraffic response, from its ledger. No ACLs are applied yet. */
#ifndef BROKER_WORKER_TRAFFIC_REPORT_H
#define BROKER_WORKER_TRAFFIC_REPORT_H

#include "base/buf.h"
#include "wire/health_gen.h"

#define REPORT_BYTES_MAX ((size_t)16 << 20)
#define REPORT_RECONNECTS "reconnects"	/* the kind of a refusal that stands for a client's short connections */

struct worker;

/* Appends a DescribeTraffic response and a WorkerTraffic message. False: they do not fit. */
bool report_write(struct worker *w, const struct describe_traffic_request *request, struct buf *out);

#endif
