/* prometheus.h - writes Prometheus's text format. A line is begun, given labels, and ended with its value. */
#ifndef BROKER_AGENT_PROMETHEUS_H
#define BROKER_AGENT_PROMETHEUS_H

#include "base/buf.h"
#include "base/str.h"

void prometheus_family(struct buf *page, const char *name, const char *type, const char *help);
void prometheus_begin(struct buf *page, const char *name);
/* The value may hold any bytes. Those that are not UTF-8, which would make Prometheus refuse the page, become \xNN. */
void prometheus_label(struct buf *page, const char *name, struct str value);
void prometheus_label_number(struct buf *page, const char *name, int64_t value);
void prometheus_end(struct buf *page, int64_t value);
void prometheus_end_double(struct buf *page, double value);
void prometheus_end_seconds(struct buf *page, uint64_t us);

#endif
