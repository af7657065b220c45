/* prometheus.h - writes Prometheus's text format. A line is begun, given labels, and ended with its value. */
#ifndef BROKER_AGENT_PROMETHEUS_H
#define BROKER_AGENT_PROMETHEUS_H

#include "base/buf.h"
#include "base/str.h"

enum metric {
#define SUBJECT(heading)
#define METRIC(id, name, type, labels, help) METRIC_##id,
#include "proto/metrics.def"
#undef METRIC
#undef SUBJECT
};

const char *metric_name(enum metric metric);
const char *metric_help(enum metric metric);
/* The HELP and TYPE lines, which stand before a metric's series. */
void prometheus_describe(struct buf *page, enum metric metric);
/* Those two lines and the value, for a metric without labels. */
void prometheus_put(struct buf *page, enum metric metric, int64_t value);

/* The HELP and TYPE lines of a row of counters.def or series.def. */
void prometheus_family(struct buf *page, const char *name, const char *type, const char *help);
void prometheus_begin(struct buf *page, const char *name);
/* The value may hold any bytes. Those that are not UTF-8, which would make Prometheus refuse the page, become \xNN. */
void prometheus_label(struct buf *page, const char *name, struct str value);
void prometheus_label_number(struct buf *page, const char *name, int64_t value);
void prometheus_end(struct buf *page, int64_t value);
void prometheus_end_double(struct buf *page, double value);
void prometheus_end_seconds(struct buf *page, uint64_t us);

#endif
