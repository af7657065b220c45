/* table.c - see table.h. */
#include "broker/agent/series/table.h"

#include <stdio.h>

#include "base/strings.h"
#include "broker/agent/prometheus.h"

#define SERIES_PER_CLOCK_READING 32
#define EXACT_MAX 9e15			/* a double holds every integer below it */

enum series_shape {
	SHAPE_GAUGE = 1 << 0,
	SHAPE_TOTAL = 1 << 1,
	SHAPE_QUANTILES = 1 << 2,
	SHAPE_TOTAL_AND_RATE = 1 << 3,
	SHAPE_VALUE = 1 << 4,
	SHAPE_COUNT = 1 << 5,
	SHAPE_RATES = 1 << 6,
	SHAPE_SPREAD = 1 << 7,
	SHAPE_METER = SHAPE_COUNT | SHAPE_RATES,
	SHAPE_HISTOGRAM = SHAPE_COUNT | SHAPE_SPREAD,
	SHAPE_TIMER = SHAPE_METER | SHAPE_SPREAD,
};

enum reading {
	READ_VALUE,
	READ_MEAN_RATE,
	READ_RATE,
	READ_MEAN,
	READ_QUANTILE,
};

static const struct attribute {
	enum series_shape shape;
	const char *suffix, *type;
	enum reading reading;
	double parameter;		/* the window or the quantile */
	const char *label;		/* the value of `quantile`, or NULL */
} attributes[] = {
	{ SHAPE_GAUGE, "", "gauge", READ_VALUE, 0, NULL },
	{ SHAPE_TOTAL, "", "counter", READ_VALUE, 0, NULL },
	{ SHAPE_QUANTILES, "", "gauge", READ_QUANTILE, 0.5, "0.50" },
	{ SHAPE_QUANTILES, "", "gauge", READ_QUANTILE, 0.75, "0.75" },
	{ SHAPE_QUANTILES, "", "gauge", READ_QUANTILE, 0.95, "0.95" },
	{ SHAPE_QUANTILES, "", "gauge", READ_QUANTILE, 0.98, "0.98" },
	{ SHAPE_QUANTILES, "", "gauge", READ_QUANTILE, 0.99, "0.99" },
	{ SHAPE_QUANTILES, "", "gauge", READ_QUANTILE, 0.999, "0.999" },
	{ SHAPE_QUANTILES, "_count", "counter", READ_VALUE, 0, NULL },
	{ SHAPE_TOTAL_AND_RATE, "_total", "counter", READ_VALUE, 0, NULL },
	{ SHAPE_TOTAL_AND_RATE, "_rate", "gauge", READ_RATE, METER_1_MINUTE, NULL },
	{ SHAPE_VALUE, "_Value", "untyped", READ_VALUE, 0, NULL },
	{ SHAPE_COUNT, "_Count", "untyped", READ_VALUE, 0, NULL },
	{ SHAPE_RATES, "_MeanRate", "untyped", READ_MEAN_RATE, 0, NULL },
	{ SHAPE_RATES, "_OneMinuteRate", "untyped", READ_RATE, METER_1_MINUTE, NULL },
	{ SHAPE_RATES, "_FiveMinuteRate", "untyped", READ_RATE, METER_5_MINUTES, NULL },
	{ SHAPE_RATES, "_FifteenMinuteRate", "untyped", READ_RATE, METER_15_MINUTES, NULL },
	{ SHAPE_SPREAD, "_Mean", "untyped", READ_MEAN, 0, NULL },
	{ SHAPE_SPREAD, "_Min", "untyped", READ_QUANTILE, 0, NULL },
	{ SHAPE_SPREAD, "_50thPercentile", "untyped", READ_QUANTILE, 0.5, NULL },
	{ SHAPE_SPREAD, "_75thPercentile", "untyped", READ_QUANTILE, 0.75, NULL },
	{ SHAPE_SPREAD, "_95thPercentile", "untyped", READ_QUANTILE, 0.95, NULL },
	{ SHAPE_SPREAD, "_98thPercentile", "untyped", READ_QUANTILE, 0.98, NULL },
	{ SHAPE_SPREAD, "_99thPercentile", "untyped", READ_QUANTILE, 0.99, NULL },
	{ SHAPE_SPREAD, "_999thPercentile", "untyped", READ_QUANTILE, 0.999, NULL },
	{ SHAPE_SPREAD, "_Max", "untyped", READ_QUANTILE, 1, NULL },
};
#define ATTRIBUTES_N ((int)(sizeof attributes / sizeof attributes[0]))

enum {
	OWN = SERIES_OWN,
	MSK = SERIES_MSK,
	STRIMZI = SERIES_STRIMZI,
	ASKED = SERIES_ASKED,
};

static const struct series_row {
	unsigned sets;
	const char *family, *labels;
	enum series_shape shape;
	enum series_source source;
	int argument;
} rows[] = {
#define SERIES(sets, family, labels, shape, source, argument) \
	{ sets, family, labels, SHAPE_##shape, SOURCE_##source, argument },
#include "proto/series.def"
#undef SERIES
};
#define ROWS_N (sizeof rows / sizeof rows[0])

static const char *describe_row(const struct series_row *row)
{
	if (row->sets == MSK)
		return "As in Amazon MSK";
	if (row->sets == STRIMZI)
		return "As in Strimzi or kafka_exporter";
	if (row->sets != OWN)
		return "As in Amazon MSK and Strimzi";
	switch (row->source) {
	case SOURCE_REPLICAS:
		return metric_help(METRIC_REPLICA_SIZE);
	case SOURCE_LOG_BYTES:
		return metric_help(METRIC_LOG_SIZE);
	case SOURCE_POSITIONS:
		return metric_help(row->argument == LAG_COMMITTED ? METRIC_GROUP_OFFSET : METRIC_GROUP_LAG);
	case SOURCE_POSITION_SUMS:
		return metric_help(METRIC_GROUP_LAG_SUM);
	default:
		return metric_help(METRIC_GROUP_LAG_COMPLETE);
	}
}

static double read_attribute(const struct series_inputs *in, const struct series *series,
			     const struct attribute *attribute)
{
	double weights[LATENCY_WORDS];

	if (attribute->reading == READ_VALUE)
		return series->value;
	if (attribute->reading == READ_MEAN_RATE)
		return series->mean_rate;
	if (attribute->reading == READ_RATE)
		return series->rates[(int)attribute->parameter];
	series_read_times(in, series->times, weights);
	return attribute->reading == READ_MEAN ? meter_mean_ms(weights) :
						 meter_quantile_ms(weights, attribute->parameter);
}

static void write_labels(const struct series_row *row, const struct series *series, struct buf *page)
{
	if (row->labels[0]) {
		buf_put(page, "{", 1);
		buf_put(page, row->labels, strlen(row->labels));
	}
	for (int i = 0; i < series->labels_n; i++) {
		const struct series_label *label = &series->labels[i];

		if (!label->name)
			prometheus_label(page, row->sets == MSK ? "groupId" : "consumergroup", label->text);
		else if (label->text.len >= 0)
			prometheus_label(page, label->name, label->text);
		else
			prometheus_label_number(page, label->name, label->number);
	}
}

static void write_series(struct series_writer *writer, const struct series_inputs *in, const struct series *series,
			 struct buf *page)
{
	const struct attribute *attribute = &attributes[writer->attribute];
	const struct series_row *row = &rows[writer->row];
	double value = read_attribute(in, series, attribute);
	size_t len = strlen(row->family);

	if (strncmp(writer->name, row->family, len) != 0 || strcmp(writer->name + len, attribute->suffix) != 0) {
		snprintf(writer->name, sizeof writer->name, "%s%s", row->family, attribute->suffix);
		prometheus_family(page, writer->name, attribute->type, describe_row(row));
	}
	prometheus_begin(page, writer->name);
	write_labels(row, series, page);
	if (attribute->label)
		prometheus_label(page, "quantile", str_of(attribute->label));
	if (value > -EXACT_MAX && value < EXACT_MAX && (double)(int64_t)value >= value &&
	    (double)(int64_t)value <= value)
		prometheus_end(page, (int64_t)value);
	else
		prometheus_end_double(page, value);
}

/* All series of a name must stand together, so a family's rows are gone through once for each attribute. */
static void advance_row(struct series_writer *writer)
{
	writer->cursor = (struct series_cursor){ 0 };
	if (++writer->row < ROWS_N && strcmp(rows[writer->row].family, rows[writer->family].family) == 0)
		return;
	if (++writer->attribute == ATTRIBUTES_N) {
		writer->attribute = 0;
		writer->family = writer->row;
	}
	writer->row = writer->family;
}

bool series_write_some(struct series_writer *writer, const struct series_inputs *in, uint64_t deadline_us,
		       struct buf *page)
{
	struct series series;

	for (unsigned n = 1; writer->row < ROWS_N && !page->bad; n++) {
		const struct series_row *row = &rows[writer->row];
		bool is_wanted = (row->sets & writer->sets) && (row->shape & attributes[writer->attribute].shape);
		enum series_step step =
			is_wanted ? series_next(in, row->source, row->argument, &writer->cursor, &series) : SERIES_END;

		if (step == SERIES_FOUND)
			write_series(writer, in, &series, page);
		else if (step == SERIES_END)
			advance_row(writer);
		if (n % SERIES_PER_CLOCK_READING == 0 && in->env->clock->mono_us(in->env->clock) > deadline_us)
			return false;
	}
	return true;
}

static bool has_family(unsigned sets, struct str name)
{
	for (size_t i = 0; i < ROWS_N; i++)
		if ((rows[i].sets & sets) && str_is(name, rows[i].family))
			return true;
	return false;
}

/* Each family begins with its HELP line. */
void series_copy_others(unsigned sets, struct str text, struct buf *page)
{
	bool is_replaced = false;

	while (text.len > 0) {
		struct str line = str_next_field(&text, '\n'), rest = line;

		if (str_skip_prefix(&rest, "# HELP "))
			is_replaced = has_family(sets, str_next_field(&rest, ' '));
		if (is_replaced || line.len <= 0)
			continue;
		buf_put(page, line.p, (size_t)line.len);
		buf_put(page, "\n", 1);
	}
}
