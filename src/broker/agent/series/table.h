/*
 * table.h - writes the series of proto/series.def, a little at a time, since 50,000 partitions give half a million.
 *
 * A row's shape is GAUGE or TOTAL for a series with the family's name, QUANTILES for Strimzi's label `quantile`, or
 * TOTAL_AND_RATE. MSK's shapes are those of Kafka's MBeans, whose attributes are appended to the family: VALUE, RATES,
 * METER (Count and RATES), HISTOGRAM (Count, Mean, Min, Max and the percentiles) and TIMER (both).
 */
#ifndef BROKER_AGENT_SERIES_TABLE_H
#define BROKER_AGENT_SERIES_TABLE_H

#include "base/buf.h"
#include "broker/agent/series/sources.h"

enum series_set {
	SERIES_OWN = 1,
	SERIES_MSK = 2,
	SERIES_STRIMZI = 4,
	SERIES_ASKED = 8,		/* the query has named one of those two */
};

#define SERIES_NAME_BYTES 128

struct series_writer {			/* zero but for sets */
	unsigned sets;
	size_t family, row;		/* indexes of rows: the family's first, and the current one */
	int attribute;
	struct series_cursor cursor;
	char name[SERIES_NAME_BYTES];	/* of the last series */
};

/* Appends series until the deadline (monotonic). True: all are written. */
bool series_write_some(struct series_writer *writer, const struct series_inputs *in, uint64_t deadline_us,
		       struct buf *page);
/* Appends the lines of `text` whose families the table does not have in these sets. */
void series_copy_others(unsigned sets, struct str text, struct buf *page);

#endif
