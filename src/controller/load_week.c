/* load_week.c - see load_week.h. */
#include "controller/load_week.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/be.h"
#include "base/minmax.h"
#include "base/search.h"
#include "base/vector.h"

#define TOLERANCE 0.08			/* of a broker's mean load */
#define PEAK_FACTOR 4			/* times its mean: a broker's load in a peak */
#define TOTAL_FACTOR 1.25
#define TODAY_ENTRIES_MAX (1u << 20)	/* those of deleted topics stay until the day ends */
#define VALUE_MAX 1e18f
#define VALUES_BYTES 12
#define ENTRY_BYTES (8 + VALUES_BYTES)

struct load_entry {
	uint64_t key;
	float mean[LOAD_VALUES];
	float weight;			/* only while a day is condensed */
};

/* ---- one day ---- */

/* FNV-1a. It is stored, so it must not change. */
static uint64_t key_of(const struct survey_partition *p)
{
	const uint64_t prime = UINT64_C(0x100000001b3);
	uint64_t hash = UINT64_C(0xcbf29ce484222325);

	for (int32_t i = 0; i < p->topic.len; i++)
		hash = (hash ^ (uint8_t)p->topic.p[i]) * prime;
	for (int shift = 24; shift >= 0; shift -= 8)
		hash = (hash ^ (uint8_t)(p->index >> shift)) * prime;
	return hash;
}

static int compare_keys(const void *left, const void *right)
{
	const struct load_entry *a = left, *b = right;

	return (a->key > b->key) - (a->key < b->key);
}

static int compare_weights(const void *left, const void *right)
{
	const struct load_entry *a = left, *b = right;

	if (a->weight != b->weight)
		return a->weight < b->weight ? 1 : -1;
	return compare_keys(a, b);
}

static struct load_entry *find_entry(const struct load_day *day, uint64_t key)
{
	uint32_t at = lower_bound(i, day->entries_n, day->entries[i].key < key);

	return at < day->entries_n && day->entries[at].key == key ? &day->entries[at] : NULL;
}

static const float *find_means(const struct load_day *day, uint64_t key)
{
	const struct load_entry *entry = find_entry(day, key);

	return entry ? entry->mean : day->others;
}

static void clear_day(struct load_day *day)
{
	mem_free(day->entries);
	*day = (struct load_day){ .number = 0 };
}

static void weigh_entries(struct load_day *day)
{
	double totals[LOAD_VALUES] = { 0 };

	for (uint32_t i = 0; i < day->entries_n; i++)
		for (enum load_value v = 0; v < LOAD_VALUES; v++)
			totals[v] += day->entries[i].mean[v];
	for (uint32_t i = 0; i < day->entries_n; i++) {
		day->entries[i].weight = 0;
		for (enum load_value v = 0; v < LOAD_VALUES; v++)
			if (totals[v] > 0)
				day->entries[i].weight += (float)(day->entries[i].mean[v] / totals[v]);
	}
}

static void condense_day(struct load_day *day)
{
	if (day->entries_n <= LOAD_DAY_ENTRIES_MAX)
		return;
	weigh_entries(day);
	qsort(day->entries, day->entries_n, sizeof *day->entries, compare_weights);
	for (enum load_value v = 0; v < LOAD_VALUES; v++) {
		double sum = 0;

		for (uint32_t i = LOAD_DAY_ENTRIES_MAX; i < day->entries_n; i++)
			sum += day->entries[i].mean[v];
		day->others[v] = (float)(sum / (day->entries_n - LOAD_DAY_ENTRIES_MAX));
	}
	day->entries_n = LOAD_DAY_ENTRIES_MAX;
	vector_resize(day->entries, day->entries_n);
	qsort(day->entries, day->entries_n, sizeof *day->entries, compare_keys);
}

static void add_missing_entries(struct load_day *day, const struct survey *s)
{
	uint32_t n = day->entries_n;

	for (const struct survey_partition *p = s->partitions; p < array_end(s->partitions, s->partitions_n); p++) {
		if (find_entry(day, key_of(p)))
			continue;
		if (n == day->entries_n)
			vector_resize(day->entries, (size_t)n + s->partitions_n);
		day->entries[n] = (struct load_entry){ .key = key_of(p) };
		memcpy(day->entries[n++].mean, day->others, sizeof day->others);
	}
	memset(day->others, 0, sizeof day->others);
	if (n == day->entries_n)
		return;
	qsort(day->entries, n, sizeof *day->entries, compare_keys);
	day->entries_n = 1;
	for (uint32_t i = 1; i < n; i++)	/* two partitions with the same key share an entry */
		if (day->entries[i].key != day->entries[day->entries_n - 1].key)
			day->entries[day->entries_n++] = day->entries[i];
}

static void add_to_day(struct load_day *day, const struct survey *s, uint64_t ms)
{
	if (day->entries_n > TODAY_ENTRIES_MAX)
		condense_day(day);
	add_missing_entries(day, s);
	day->measured_ms += ms;
	double part = (double)ms / (double)day->measured_ms;

	for (uint32_t i = 0; i < day->entries_n; i++)
		for (enum load_value v = 0; v < LOAD_VALUES; v++)
			day->entries[i].mean[v] = (float)(day->entries[i].mean[v] * (1 - part));
	for (const struct survey_partition *p = s->partitions; p < array_end(s->partitions, s->partitions_n); p++) {
		struct load_entry *entry = find_entry(day, key_of(p));

		must(entry != NULL);
		entry->mean[LOAD_IN_RATE] += (float)((double)p->in_rate * part);
		entry->mean[LOAD_OUT_RATE] += (float)((double)p->out_rate * part);
		entry->mean[LOAD_BYTES] += (float)((double)p->bytes * part);
	}
}

static void encode_values(const float *values, struct buf *out)
{
	for (enum load_value v = 0; v < LOAD_VALUES; v++) {
		float value = min(values[v], VALUE_MAX);
		uint32_t bits;

		memcpy(&bits, &value, sizeof bits);
		buf_be32(out, bits);
	}
}

void load_day_encode(const struct load_day *day, struct buf *out)
{
	struct load_day copy = *day;

	copy.entries = mem_alloc((day->entries_n + 1) * sizeof *copy.entries);
	for (uint32_t i = 0; i < day->entries_n; i++)
		copy.entries[i] = day->entries[i];
	condense_day(&copy);
	encode_values(copy.others, out);
	for (uint32_t i = 0; i < copy.entries_n; i++) {
		buf_be64(out, copy.entries[i].key);
		encode_values(copy.entries[i].mean, out);
	}
	clear_day(&copy);
}

static bool decode_values(const uint8_t *p, float *ret)
{
	for (size_t v = 0; v < LOAD_VALUES; v++) {
		uint32_t bits = be32_get(p + 4 * v);

		memcpy(&ret[v], &bits, sizeof bits);
		if (!(ret[v] >= 0 && ret[v] <= VALUE_MAX))
			return false;
	}
	return true;
}

bool load_day_decode(struct bytes data, struct load_day *ret)
{
	if (data.len < VALUES_BYTES || data.len > LOAD_DAY_BYTES_MAX || (data.len - VALUES_BYTES) % ENTRY_BYTES != 0)
		return false;
	bool is_valid = decode_values(data.p, ret->others);

	ret->entries_n = (uint32_t)(data.len - VALUES_BYTES) / ENTRY_BYTES;
	ret->entries = mem_alloc((ret->entries_n + 1) * sizeof *ret->entries);
	for (size_t i = 0; i < ret->entries_n && is_valid; i++) {
		const uint8_t *p = data.p + VALUES_BYTES + i * ENTRY_BYTES;

		ret->entries[i].key = be64_get(p);
		is_valid = decode_values(p + 8, ret->entries[i].mean) &&
			   (i == 0 || ret->entries[i - 1].key < ret->entries[i].key);
	}
	if (!is_valid)
		clear_day(ret);
	return is_valid;
}

/* ---- profiles ---- */

static double *allocate_profile(const struct survey *s)
{
	return mem_alloc(((size_t)s->brokers_n * BALANCE_MEASURES + 1) * sizeof(double));
}

static void add_to_profile(double *profile, const struct survey *s, const struct survey_partition *p, const float *mean)
{
	for (int32_t i = 0; i < p->replicas.n; i++) {
		double *sums = &profile[(survey_find_broker(s, p->replicas.v[i]) - s->brokers) * BALANCE_MEASURES];

		sums[BALANCE_CLIENTS] += mean[LOAD_IN_RATE] + mean[LOAD_OUT_RATE];
		sums[BALANCE_WRITES] += mean[LOAD_IN_RATE];
		sums[BALANCE_BYTES] += mean[LOAD_BYTES];
	}
}

double *load_profile_new(const struct survey *s)
{
	double *profile = allocate_profile(s);

	for (const struct survey_partition *p = s->partitions; p < array_end(s->partitions, s->partitions_n); p++)
		add_to_profile(profile, s, p,
			       (const float[]){ (float)p->in_rate, (float)p->out_rate, (float)p->mean_bytes });
	return profile;
}

/* As if the replicas had been where they are now. */
static double *profile_day(const struct load_day *day, const struct survey *s)
{
	double *profile = allocate_profile(s);

	for (const struct survey_partition *p = s->partitions; p < array_end(s->partitions, s->partitions_n); p++)
		add_to_profile(profile, s, p, find_means(day, key_of(p)));
	return profile;
}

static double mean_of(const double *profile, uint32_t brokers_n, enum balance_measure measure)
{
	double mean = 0;

	for (size_t i = 0; i < brokers_n; i++)
		mean += profile[i * BALANCE_MEASURES + measure] / brokers_n;
	return mean;
}

bool load_profiles_differ(const double *a, const double *b, uint32_t brokers_n)
{
	for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++) {
		double mean_a = mean_of(a, brokers_n, m), mean_b = mean_of(b, brokers_n, m);

		if (mean_a > mean_b * TOTAL_FACTOR || mean_b > mean_a * TOTAL_FACTOR)
			return true;
		for (size_t i = m; i < (size_t)brokers_n * BALANCE_MEASURES && mean_a > 0; i += BALANCE_MEASURES) {
			double change = a[i] / mean_a - b[i] / mean_b;

			if (change > TOLERANCE || change < -TOLERANCE)
				return true;
		}
	}
	return false;
}

struct day_profile {
	double *measured;
	double most;			/* the factor by which a peak in its gaps would raise it */
};

/*
 * Whether each broker's traffic lies between the least and the most that it has on the other days. A gap that hides a
 * peak would make that day look quiet and the next one busy, and each would have replicas copied.
 */
static bool is_within(const struct day_profile *day, const struct day_profile *others, uint32_t others_n,
		      uint32_t brokers_n)
{
	for (enum balance_measure m = 0; m < BALANCE_BYTES; m++) {	/* logs that only grow would never be */
		double margin = 0;

		for (uint32_t k = 0; k < others_n; k++)
			margin += TOLERANCE * mean_of(others[k].measured, brokers_n, m) / others_n;
		for (size_t i = m; i < (size_t)brokers_n * BALANCE_MEASURES; i += BALANCE_MEASURES) {
			bool has_lower = false, has_higher = false;

			for (uint32_t k = 0; k < others_n; k++) {
				has_lower |= others[k].measured[i] <= day->measured[i] * day->most + margin;
				has_higher |= others[k].measured[i] * others[k].most >= day->measured[i] - margin;
			}
			if (!has_lower || !has_higher)
				return false;
		}
	}
	return true;
}

/* ---- the week ---- */

void load_week_release(struct load_week *week)
{
	clear_day(&week->today);
	for (int i = 0; i < LOAD_WEEK_DAYS; i++)
		clear_day(&week->days[i]);
}

static struct day_profile describe_day(const struct load_week *week, const struct load_day *day,
				       const struct survey *s)
{
	double gap = 1 - (double)day->measured_ms / (double)week->day_ms;

	return (struct day_profile){ .measured = profile_day(day, s), .most = 1 + gap * (PEAK_FACTOR - 1) };
}

/* WEEK-2 and WEEK-3, before today takes the place of the same day of the week before. */
static int64_t choose_first_day(const struct load_week *week, const struct survey *s)
{
	struct day_profile today = describe_day(week, &week->today, s), earlier[LOAD_WEEK_DAYS];
	const struct day_profile *week_before = NULL;
	int64_t first_day = week->first_day;
	uint32_t n = 0;

	for (int i = 0; i < LOAD_WEEK_DAYS; i++) {
		if (week->days[i].measured_ms == 0)
			continue;
		earlier[n++] = describe_day(week, &week->days[i], s);
		if (i == week->today.number % LOAD_WEEK_DAYS)
			week_before = &earlier[n - 1];
	}
	if (week_before && is_within(&today, week_before, 1, s->brokers_n))
		first_day = 0;
	else if (!is_within(&today, earlier, n, s->brokers_n))
		first_day = week->today.number + 1;
	while (n > 0)
		mem_free(earlier[--n].measured);
	mem_free(today.measured);
	return first_day;
}

static unsigned begin_day(struct load_week *week, const struct survey *s, int64_t number)
{
	int64_t slot = week->today.number % LOAD_WEEK_DAYS;
	unsigned changed = 0;

	/* A day that was measured only in part may lack its peak, so that of the week before stays (WEEK-1). */
	if (week->today.measured_ms >= week->day_ms / 10 * 9) {
		condense_day(&week->today);
		week->first_day = choose_first_day(week, s);
		clear_day(&week->days[slot]);
		week->days[slot] = week->today;
		changed |= 1u << slot;
	} else {
		clear_day(&week->today);
	}
	week->today = (struct load_day){ .number = number };
	for (int i = 0; i < LOAD_WEEK_DAYS; i++)
		if (week->days[i].measured_ms > 0 && number - week->days[i].number > 2 * (int64_t)LOAD_WEEK_DAYS) {
			clear_day(&week->days[i]);
			changed |= 1u << i;
		}
	return changed;
}

unsigned load_week_add(struct load_week *week, const struct survey *s, int64_t now_ms, uint64_t elapsed_ms)
{
	int64_t day_ms = (int64_t)week->day_ms, from_ms = now_ms - (int64_t)elapsed_ms;
	int64_t passed_ms = week->today.number * day_ms + (int64_t)week->today.measured_ms;
	unsigned changed = 0;

	/* After a clock has gone back, the days go on from where they were. */
	if (week->origin_ms == 0 || from_ms - week->origin_ms < passed_ms)
		week->origin_ms = from_ms - passed_ms;
	while (from_ms < now_ms) {
		int64_t number = (from_ms - week->origin_ms) / day_ms, end_ms = week->origin_ms + (number + 1) * day_ms;
		int64_t to_ms = min(end_ms, now_ms);

		if (number != week->today.number)
			changed |= begin_day(week, s, number);
		add_to_day(&week->today, s, (uint64_t)(to_ms - from_ms));
		from_ms = to_ms;
	}
	return changed;
}

/* -1: there is none. */
static int64_t find_latest_day(const struct load_week *week)
{
	int64_t latest = -1;

	for (const struct load_day *day = week->days; day < week->days + LOAD_WEEK_DAYS; day++)
		if (day->measured_ms > 0 && day->number > latest)
			latest = day->number;
	return latest;
}

bool load_week_is_unusual(const struct load_week *week)
{
	return find_latest_day(week) < week->first_day;
}

bool load_week_is_renewed(const struct load_week *week)
{
	return find_latest_day(week) == week->first_day;
}

/* A bit for each of `days`. */
static unsigned select_days(const struct load_week *week)
{
	int64_t latest = find_latest_day(week), first = min(week->first_day, latest);
	unsigned selected = 0;

	for (int i = 0; i < LOAD_WEEK_DAYS && week->today.number - latest <= 2; i++)
		if (week->days[i].measured_ms > 0 && week->days[i].number >= first)
			selected |= 1u << i;
	return selected;
}

uint32_t load_week_count_days(const struct load_week *week)
{
	unsigned selected = select_days(week);
	uint32_t n = 0;

	for (int i = 0; i < LOAD_WEEK_DAYS; i++)
		n += selected >> i & 1;
	return n;
}

void load_week_use_means(const struct load_week *week, struct survey *s)
{
	uint32_t n = load_week_count_days(week);
	unsigned selected = select_days(week);

	must(n > 0);
	for (struct survey_partition *p = s->partitions; p < array_end(s->partitions, s->partitions_n); p++) {
		double sums[LOAD_VALUES] = { 0 };
		uint64_t key = key_of(p);

		for (int i = 0; i < LOAD_WEEK_DAYS; i++) {
			if (!(selected >> i & 1))
				continue;
			const float *mean = find_means(&week->days[i], key);

			for (enum load_value v = 0; v < LOAD_VALUES; v++)
				sums[v] += mean[v];
		}
		p->in_rate = (uint64_t)(sums[LOAD_IN_RATE] / n);
		p->out_rate = (uint64_t)(sums[LOAD_OUT_RATE] / n);
		p->mean_bytes = (uint64_t)(sums[LOAD_BYTES] / n);
	}
}
