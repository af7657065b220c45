/*
 * otlp.h - reads the OpenTelemetry MetricsData message (protobuf) in which Kafka clients push their metrics [KIP-714].
 *
 * Only gauges and sums are read, which is all that clients send. Nothing is allocated: texts point into the input.
 */
#ifndef WIRE_OTLP_H
#define WIRE_OTLP_H

#include "base/err.h"
#include "base/str.h"

#define OTLP_ATTRIBUTES_MAX 8		/* of a point; further ones are left out */

struct otlp_attribute {
	struct str key;
	struct str text;		/* null: the value is `number` */
	int64_t number;
};

struct otlp_point {
	struct str metric;
	double value;
	struct otlp_attribute attributes[OTLP_ATTRIBUTES_MAX];
	int attributes_n;
};

/* Calls on_point for each data point. E_BAD: the message is malformed; earlier points have been passed on. */
int otlp_read_metrics(struct bytes message, void (*on_point)(void *ctx, const struct otlp_point *point),
		      void *ctx) MUST_CHECK;

#endif
