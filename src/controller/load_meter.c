/* load_meter.c - see load_meter.h. */
#include "controller/load_meter.h"

#include "base/assert.h"
#include "base/minmax.h"

struct rates {
	float in, out;
};

struct load_history {
	uint64_t bytes_in, bytes_out, ms;	/* of the current window */
	struct rates windows[LOAD_WINDOWS];	/* a ring */
};

struct load_streak {			/* windows in a row in which the broker was skewed */
	uint32_t windows[BALANCE_MEASURES];
};

void load_meter_release(struct load_meter *meter)
{
	if (meter->surveys > 0)
		survey_release(&meter->survey);
	mem_free(meter->history);
	mem_free(meter->streaks);
	*meter = (struct load_meter){ .surveys = 0 };
}

static int compare_partitions(const struct survey_partition *a, const struct survey_partition *b)
{
	int order = str_cmp(a->topic, b->topic);

	return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

/* Between the broker's two reports; 0 if it has not made both. */
static uint64_t measure_interval_ms(const struct survey *earlier, const struct survey *s, int32_t broker_id)
{
	const struct survey_broker *then = survey_find_broker(earlier, broker_id);
	const struct survey_broker *now = survey_find_broker(s, broker_id);

	if (!then || !now || then->measured_ms <= 0 || now->measured_ms <= then->measured_ms)
		return 0;
	return (uint64_t)(now->measured_ms - then->measured_ms);
}

/* By the leader's own clock, so that a survey may take any time. 0: the counters cannot be compared. */
static uint64_t elapsed_ms(const struct survey *earlier, const struct survey_partition *was, const struct survey *s,
			   const struct survey_partition *p)
{
	uint64_t ms = measure_interval_ms(earlier, s, p->leader);
	uint64_t former_leaders_ms = measure_interval_ms(earlier, s, was->leader);

	if (was->reporters != p->reporters || was->bytes_in > p->bytes_in || was->bytes_out > p->bytes_out)
		return 0;
	/* After a slow survey, two leaders have counted for different times, and the rate would be far off. */
	if (2 * min(ms, former_leaders_ms) < max(ms, former_leaders_ms))
		return 0;
	return ms;
}

static uint64_t rate_of(uint64_t bytes, uint64_t ms)
{
	double rate = (double)bytes * 1000 / (double)ms;

	return rate < 1e12 ? (uint64_t)rate : UINT64_C(1000000000000);
}

static void measure(const struct survey_partition *was, struct survey_partition *p, uint64_t ms, struct load_history *h)
{
	p->in_rate = ms > 0 ? rate_of(p->bytes_in - was->bytes_in, ms) : was->in_rate;
	p->out_rate = ms > 0 ? rate_of(p->bytes_out - was->bytes_out, ms) : was->out_rate;
	if (ms == 0)
		return;
	h->bytes_in += p->bytes_in - was->bytes_in;
	h->bytes_out += p->bytes_out - was->bytes_out;
	h->ms += ms;
}

/* A broker that reports no traffic would look idle, and be given that of the others. */
static bool is_reported_by_all(const struct survey *s)
{
	for (uint32_t i = 0; i < s->brokers_n; i++)
		if (s->brokers[i].alive && s->brokers[i].measured_ms <= 0)
			return false;
	return true;
}

void load_meter_add(struct load_meter *meter, struct survey *s)
{
	struct load_history *history = mem_alloc((s->partitions_n + 1) * sizeof *history);
	struct load_streak *streaks = mem_alloc((s->brokers_n + 1) * sizeof *streaks);
	const struct survey *earlier = &meter->survey;
	bool has_traffic = is_reported_by_all(s);

	for (uint32_t i = 0, k = 0; i < s->partitions_n && has_traffic; i++) {
		struct survey_partition *p = &s->partitions[i];

		while (k < earlier->partitions_n && compare_partitions(&earlier->partitions[k], p) < 0)
			k++;
		if (k == earlier->partitions_n || compare_partitions(&earlier->partitions[k], p) != 0)
			continue;
		history[i] = meter->history[k];
		measure(&earlier->partitions[k], p, elapsed_ms(earlier, &earlier->partitions[k], s, p), &history[i]);
	}
	for (uint32_t i = 0; i < s->brokers_n; i++) {
		const struct survey_broker *was = survey_find_broker(earlier, s->brokers[i].id);

		if (was)
			streaks[i] = meter->streaks[was - earlier->brokers];
	}
	struct load_meter next = { .survey = *s, .surveys = meter->surveys + 1, .windows = meter->windows,
				   .history = history, .streaks = streaks };

	next.has_rates = meter->surveys > 0 && has_traffic && is_reported_by_all(earlier);
	load_meter_release(meter);
	*meter = next;
}

void load_meter_end_window(struct load_meter *meter)
{
	struct survey *s = &meter->survey;

	must(meter->surveys > 0);
	for (uint32_t i = 0; i < s->partitions_n; i++) {
		struct survey_partition *p = &s->partitions[i];
		struct load_history *h = &meter->history[i];

		if (h->ms > 0) {
			p->in_rate = rate_of(h->bytes_in, h->ms);
			p->out_rate = rate_of(h->bytes_out, h->ms);
		}
		h->windows[meter->windows % LOAD_WINDOWS] = (struct rates){ (float)p->in_rate, (float)p->out_rate };
		h->bytes_in = h->bytes_out = h->ms = 0;
	}
	meter->windows++;
	struct balance *b = balance_new(s, BALANCE_NO_COPIES, 0);

	for (uint32_t i = 0; i < s->brokers_n; i++)
		for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++) {
			uint32_t *streak = &meter->streaks[i].windows[m];

			*streak = balance_loads(b)[i].skewed >> m & 1 ? *streak + 1 : 0;
		}
	balance_free(b);
}

void load_meter_restart(struct load_meter *meter)
{
	if (meter->surveys == 0)
		return;
	memset(meter->history, 0, meter->survey.partitions_n * sizeof *meter->history);
	memset(meter->streaks, 0, meter->survey.brokers_n * sizeof *meter->streaks);
	meter->windows = 0;
}

unsigned load_meter_skewed(const struct load_meter *meter, uint32_t windows)
{
	unsigned skewed = 0;

	for (uint32_t i = 0; i < meter->survey.brokers_n; i++)
		for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++)
			skewed |= (unsigned)(meter->streaks[i].windows[m] >= windows) << m;
	return skewed;
}

static uint64_t median(float a, float b, float c)
{
	float low = min(a, b), high = max(a, b);

	if (c < low)
		return (uint64_t)low;
	return (uint64_t)min(c, high);
}

void load_meter_use_medians(struct load_meter *meter)
{
	_Static_assert(LOAD_WINDOWS == 3, "median()");
	for (uint32_t i = 0; i < meter->survey.partitions_n && meter->windows >= LOAD_WINDOWS; i++) {
		const struct rates *v = meter->history[i].windows;

		meter->survey.partitions[i].in_rate = median(v[0].in, v[1].in, v[2].in);
		meter->survey.partitions[i].out_rate = median(v[0].out, v[1].out, v[2].out);
	}
}
