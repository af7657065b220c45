/* prometheus.c - see prometheus.h. */
#include "broker/agent/prometheus.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "base/text.h"

static const struct {
	const char *name, *type, *help;
} metrics[] = {
#define SUBJECT(heading)
#define METRIC(id, name, type, labels, help) { name, type, help },
#include "proto/metrics.def"
#undef METRIC
#undef SUBJECT
};

static void put(struct buf *page, const char *text)
{
	buf_put(page, text, strlen(text));
}

static void put_number(struct buf *page, int64_t value)
{
	char digits[24];
	struct text text = text_open(digits, sizeof digits);

	text_i64(&text, value);
	put(page, digits);
}

void prometheus_family(struct buf *page, const char *name, const char *type, const char *help)
{
	const char *const pieces[] = { "# HELP ", name, " ", help, "\n# TYPE ", name, " ", type, "\n" };

	for (size_t i = 0; i < sizeof pieces / sizeof pieces[0]; i++)
		put(page, pieces[i]);
}

const char *metric_name(enum metric metric)
{
	return metrics[metric].name;
}

const char *metric_help(enum metric metric)
{
	return metrics[metric].help;
}

void prometheus_describe(struct buf *page, enum metric metric)
{
	prometheus_family(page, metrics[metric].name, metrics[metric].type, metrics[metric].help);
}

void prometheus_put(struct buf *page, enum metric metric, int64_t value)
{
	prometheus_describe(page, metric);
	prometheus_begin(page, metrics[metric].name);
	prometheus_end(page, value);
}

void prometheus_begin(struct buf *page, const char *name)
{
	put(page, name);
}

/* No name ends in a quote, and every label does. */
static bool has_labels(const struct buf *page)
{
	return page->len > 0 && page->p[page->len - 1] == '"';
}

static void begin_label(struct buf *page, const char *name)
{
	put(page, has_labels(page) ? "," : "{");
	put(page, name);
	put(page, "=\"");
}

/* Bytes of the character at the start of p, or 0 if it is NUL or not well-formed UTF-8. */
static int32_t character_length(const uint8_t *p, int32_t left)
{
	static const uint32_t least[] = { 0, 0, 0x80, 0x800, 0x10000 };
	int32_t len = p[0] >= 0xf0 ? 4 : p[0] >= 0xe0 ? 3 : 2;
	uint32_t code = p[0] & (0x7fu >> len);

	if (p[0] < 0x80)
		return p[0] != 0;
	if (p[0] < 0xc0 || p[0] >= 0xf8 || len > left)
		return 0;
	for (int32_t i = 1; i < len; i++) {
		if ((p[i] & 0xc0) != 0x80)
			return 0;
		code = code << 6 | (p[i] & 0x3fu);
	}
	return code >= least[len] && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff) ? len : 0;
}

void prometheus_label(struct buf *page, const char *name, struct str value)
{
	const uint8_t *p = (const uint8_t *)value.p;
	int32_t copied = 0;
	char escape[8];

	begin_label(page, name);
	for (int32_t at = 0, len; at < value.len; at += len > 0 ? len : 1) {
		len = character_length(p + at, value.len - at);
		if (len == 0)
			snprintf(escape, sizeof escape, "\\\\x%02x", p[at]);
		else if (p[at] == '"' || p[at] == '\\' || p[at] == '\n')
			snprintf(escape, sizeof escape, "\\%c", p[at] == '\n' ? 'n' : p[at]);
		else
			continue;
		buf_put(page, p + copied, (size_t)(at - copied));
		put(page, escape);
		copied = at + 1;
	}
	if (copied < value.len)
		buf_put(page, p + copied, (size_t)(value.len - copied));
	put(page, "\"");
}

void prometheus_label_number(struct buf *page, const char *name, int64_t value)
{
	begin_label(page, name);
	put_number(page, value);
	put(page, "\"");
}

void prometheus_end(struct buf *page, int64_t value)
{
	put(page, has_labels(page) ? "} " : " ");
	put_number(page, value);
	put(page, "\n");
}

void prometheus_end_seconds(struct buf *page, uint64_t us)
{
	char text[40];

	snprintf(text, sizeof text, "%" PRIu64 ".%06" PRIu64 "\n", us / 1000000, us % 1000000);
	put(page, has_labels(page) ? "} " : " ");
	put(page, text);
}

void prometheus_end_double(struct buf *page, double value)
{
	char text[40];

	snprintf(text, sizeof text, "%.15g\n", value);
	put(page, has_labels(page) ? "} " : " ");
	put(page, isnan(value) ? "NaN\n" : isinf(value) ? (value > 0 ? "+Inf\n" : "-Inf\n") : text);
}
