/* printer.c - see printer.h. */
#define PCRE2_CODE_UNIT_WIDTH 8

#include "printer.h"

#include <pcre2.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "record_format.h"
#include "record_json.h"
#include "schema/filter.h"
#include "schema/json_text.h"

#define FILTERS_MAX 64			/* cli.h: options of a line */
#define WARNINGS_MAX 10
#define LAZY_STEPS_MAX 500000000	/* about as long as the default limit allows greedy repeats */

struct pattern_filter {
	enum record_part part;		/* PARTS: a header */
	struct str header;
	pcre2_code *pattern;		/* NULL: the header only has to be there */
	pcre2_match_context *limits;	/* NULL: the library's */
};

enum verdict { REJECTED, UNSEARCHED, ACCEPTED };

struct printer {
	const struct cli *c;
	bool is_json, is_raw;
	bool has_noted_abort, has_noted_long_keys, has_noted_registry;
	struct record_format format;
	char own_format[64];
	struct pattern_filter filters[FILTERS_MAX];
	int filters_n;
	struct filter *expressions[FILTERS_MAX];
	int expressions_n;
	pcre2_match_data *match;
	struct schemas schemas;
	bool uses_text[PARTS];
	int64_t undecoded, unsearched;

	/* The next records, which were decoded in one batch. A result is null if there is none. */
	struct bytes results[READER_GROUP_MAX][PARTS];
	size_t results_n, results_used;
	struct buf responses;

	/* Of the record at hand. */
	const struct fetched_record *fetched;
	struct field fields[PARTS];
	char unsearched_why[SCHEMA_WHY_BYTES + 64];
	struct buf out, scratch;
};

/* ---- messages ---- */

static bool has_room_for_warning(const struct printer *p)
{
	return p->undecoded + p->unsearched <= WARNINGS_MAX;
}

static void report_undecoded(void *printer, const char *name, const char *why)
{
	struct printer *p = printer;

	p->undecoded++;
	if (has_room_for_warning(p))
		printable_line(stderr, "moldau: the %s at offset %lld of %s-%d is %s: %s", name,
			       (long long)p->fetched->record.offset, p->fetched->topic, p->fetched->partition,
			       p->is_json ? "not decoded" : "shown in hex", why);
}

static void report_unsearched(struct printer *p)
{
	p->unsearched++;
	if (has_room_for_warning(p))
		printable_line(stderr, "moldau: the record at offset %lld of %s-%d was not searched: %s",
			       (long long)p->fetched->record.offset, p->fetched->topic, p->fetched->partition,
			       p->unsearched_why);
}

static void note_once(bool *has_noted, const char *what, const char *hint)
{
	if (!*has_noted)
		cli_error(what, NULL, hint);
	*has_noted = true;
}

int printer_finish(const struct printer *p)
{
	if (p->undecoded > 0)
		(void)fprintf(stderr, "moldau: %lld of the keys and values could not be decoded\n",
			      (long long)p->undecoded);
	if (p->unsearched > 0)
		(void)fprintf(stderr, "moldau: %lld of the records could not be searched, so matches may be missing\n",
			      (long long)p->unsearched);
	return p->undecoded + p->unsearched > 0 ? CLI_FAILED : CLI_OK;
}

/* ---- decoding ---- */

static struct field *get_field(struct printer *p, enum record_part part)
{
	struct field *field = &p->fields[part];

	if (field_decode(field) == FIELD_PLAIN && field->unexplained_keys > 0)
		note_once(&p->has_noted_long_keys, "some keys seem to start with a schema id, but are probably numbers",
			  "They are printed as they are. --key-type long shows the numbers.");
	return field;
}

/* Marks the record's results with an empty one if they are in the batch. Returns false if one does not get in. */
static bool add_to_batch(struct printer *p, const struct fetched_record *fetched, struct bytes ret[PARTS])
{
	bool is_whole = true;

	for (int part = 0; part < PARTS; part++) {
		const struct field *field = &p->fields[part];

		ret[part] = BYTES_NULL;
		if (!p->uses_text[part])
			continue;
		const struct envelope envelope = field_open_envelope(field, fetched->topic, fetched->record);

		if (!field_needs_schema(field, &envelope))
			continue;
		if (serde_add_to_batch(field->serde, field->schema, &envelope))
			ret[part].len = 0;
		else
			is_whole = false;
	}
	return is_whole;
}

/* The batch ends with a record whose schema is still to be looked up, so that the next one can have those like it. */
static void decode_ahead(struct printer *p, const struct fetched_record *first)
{
	bool is_open = true;

	p->results_used = 0;
	for (p->results_n = 0; is_open && p->results_n <= first->following; p->results_n++)
		is_open = add_to_batch(p, first + p->results_n, p->results[p->results_n]);
	converter_run_batch(&p->schemas.serde.converter, &p->responses);
	struct bytes responses = bytes_of_buf(&p->responses);

	for (size_t i = 0; i < p->results_n; i++)
		for (int part = 0; part < PARTS; part++)
			if (p->results[i][part].len == 0)
				p->results[i][part] = converter_take_result(&responses);
}

static void take_record(struct printer *p, const struct fetched_record *fetched)
{
	if (p->results_used == p->results_n || fetched != p->fetched + 1)
		decode_ahead(p, fetched);
	const struct bytes *results = p->results[p->results_used++];

	p->fetched = fetched;
	for (int part = 0; part < PARTS; part++) {
		const struct envelope envelope = field_open_envelope(&p->fields[part], fetched->topic, fetched->record);

		field_set(&p->fields[part], &envelope);
		if (results[part].len >= 0)
			field_set_decoded(&p->fields[part], results[part]);
	}
}

static struct bytes get_printed_text(void *printer, enum record_part part)
{
	struct printer *p = printer;
	struct field *field = get_field(p, part);

	if (field->state != FIELD_FAILED)
		return field_get_text(field);
	report_undecoded(p, part_names[part], field->why);
	buf_reset(&p->scratch);
	char *hex = (char *)buf_room(&p->scratch, 2 * (size_t)field->envelope.whole.len + 1);

	hex_encode(field->envelope.whole, hex);
	return bytes_of_str(str_of(hex));
}

/* ---- options ---- */

/*
 * A greedy ".*" runs to the end of the record and then backtracks, although a filter only asks whether there is a
 * match. Lazy repeats find one for the same texts, and stop at the first. That does not hold within atomic groups or
 * lookarounds, and the option would turn ".*?" greedy, so it is only for patterns without "(" and "?".
 */
static bool can_be_lazy(const char *pattern)
{
	return !strpbrk(pattern, "(?");
}

/*
 * Compiled code counts each byte of a lazy repeat as a step, but a greedy run only as one, so the default limit would
 * end searches of long records that take milliseconds. The interpreter counts both alike, and keeps the default.
 */
static pcre2_match_context *make_lazy_limits(void)
{
	pcre2_match_context *limits = pcre2_match_context_create(NULL);

	must(limits != NULL);
	(void)pcre2_set_match_limit(limits, LAZY_STEPS_MAX);
	return limits;
}

static bool add_filter(struct printer *p, enum record_part part, const char *text)
{
	size_t name_len = part == PARTS ? strcspn(text, "=") : 0;
	const char *pattern = part != PARTS ? text : text[name_len] ? text + name_len + 1 : NULL;
	struct pattern_filter *filter = &p->filters[p->filters_n++];
	PCRE2_UCHAR why[200];
	PCRE2_SIZE at;
	int error;

	*filter = (struct pattern_filter){ part, { text, (int32_t)name_len }, NULL, NULL };
	if (part != PARTS)
		p->uses_text[part] = true;
	if (!pattern)
		return true;
	bool is_lazy = can_be_lazy(pattern);
	uint32_t options = PCRE2_DOLLAR_ENDONLY | (is_lazy ? PCRE2_UNGREEDY : 0);

	filter->pattern = pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED, options, &error, &at, NULL);
	if (filter->pattern) {
		/* Where this fails, as without executable memory, the interpreter runs the pattern. */
		bool is_compiled = pcre2_jit_compile(filter->pattern, PCRE2_JIT_COMPLETE) == 0;

		if (is_compiled && is_lazy)
			filter->limits = make_lazy_limits();
		return true;
	}
	pcre2_get_error_message(error, why, sizeof why);
	cli_error("a filter is not a valid regular expression", pattern, (const char *)why);
	return false;
}

static bool add_expression(struct printer *p, const char *text)
{
	char why[SCHEMA_WHY_BYTES], what[SCHEMA_WHY_BYTES + 32];
	struct filter *filter = filter_parse(str_of(text), why);

	if (!filter) {
		(void)snprintf(what, sizeof what, "--filter is not valid: %s", why);
		cli_error(what, text, "An example: --filter 'value.total > 100 and headers.source == \"shop\"'");
		return false;
	}
	p->uses_text[PART_KEY] |= filter_reads_key(filter);
	p->uses_text[PART_VALUE] |= filter_reads_value(filter);
	p->expressions[p->expressions_n++] = filter;
	return true;
}

static bool read_filters(struct printer *p)
{
	static const char *const options[] = { "match-key", "match-value", "match-header" };
	const char *text;

	for (int part = 0; part <= PARTS; part++)
		for (int i = 0; (text = cli_values(p->c, options[part], i)) != NULL; i++)
			if (!add_filter(p, (enum record_part)part, text))
				return false;
	for (int i = 0; (text = cli_values(p->c, "filter", i)) != NULL; i++)
		if (!add_expression(p, text))
			return false;
	return true;
}

/* --show and --keys as a format. */
static bool read_columns(struct printer *p)
{
	static const char *const names[] = { "topic", "partition", "offset", "timestamp", "headers", "key" };
	static const char conversions[] = "tpoDhk";
	unsigned shown = cli_has(p->c, "keys") ? 1U << 5 : 0;
	char *end = p->own_format;

	for (struct str rest = str_of(cli_value(p->c, "show", NULL)); rest.len >= 0;) {
		struct str name = str_next_field(&rest, ',');
		unsigned found = str_is(name, "all") ? ~0U : 0;

		for (unsigned i = 0; i < sizeof names / sizeof *names; i++)
			found |= (unsigned)str_is(name, names[i]) << i;
		if (!found) {
			cli_error("--show takes all, or some of topic, partition, offset, timestamp, headers and key",
				  cli_value(p->c, "show", ""), "Separate them with commas.");
			return false;
		}
		shown |= found;
	}
	for (unsigned i = 0; conversions[i]; i++)
		if (shown & 1U << i)
			end = stpcpy(end, (const char[]){ '%', conversions[i], '\t', '\0' });
	(void)stpcpy(end, "%s\n");
	p->format.text = p->own_format;
	return true;
}

static bool read_format(struct printer *p)
{
	const char *format = cli_value(p->c, "format", NULL);

	p->is_json = cli_json(p->c) || (format && strcmp(format, "json") == 0);
	if (format && (cli_has(p->c, "show") || cli_has(p->c, "keys") || cli_json(p->c))) {
		cli_error("--format cannot be combined with other output options",
			  NULL, "Leave --show, --keys and --output out.");
		return false;
	}
	p->format.text = format;
	if (!format && !read_columns(p))
		return false;
	const char *defect = record_format_check(p->is_json ? "%k%v" : p->format.text, p->uses_text);

	if (defect)
		cli_error("--format has an unknown conversion", defect, "\"man moldau-consume\" lists them.");
	return !defect;
}

struct printer *printer_new(const struct cli *c)
{
	struct printer *p = mem_alloc(sizeof *p);

	p->c = c;
	p->is_raw = cli_has(c, "raw");
	p->match = pcre2_match_data_create(1, NULL);
	p->format = (struct record_format){ .is_for_terminal = isatty(STDOUT_FILENO), .get_text = get_printed_text,
					    .on_mismatch = report_undecoded, .ctx = p };
	buf_init(&p->out, SIZE_MAX / 4);
	buf_init(&p->scratch, SIZE_MAX / 4);
	buf_init(&p->responses, SCHEMA_PAYLOAD_BYTES_MAX);
	if (read_format(p) && read_filters(p))
		return p;
	printer_free(p);
	return NULL;
}

int printer_open_schemas(struct printer *p, struct kc *k)
{
	int status = schemas_open(&p->schemas, p->c, k, false);

	schemas_init_field(&p->schemas, PART_KEY, &p->fields[PART_KEY]);
	schemas_init_field(&p->schemas, PART_VALUE, &p->fields[PART_VALUE]);
	return status;
}

void printer_free(struct printer *p)
{
	for (int i = 0; i < p->filters_n; i++) {
		pcre2_code_free(p->filters[i].pattern);
		pcre2_match_context_free(p->filters[i].limits);
	}
	for (int i = 0; i < p->expressions_n; i++)
		filter_free(p->expressions[i]);
	for (int part = 0; part < PARTS; part++)
		field_release(&p->fields[part]);
	pcre2_match_data_free(p->match);
	schemas_release(&p->schemas);
	buf_release(&p->out);
	buf_release(&p->scratch);
	buf_release(&p->responses);
	mem_free(p);
}

/* ---- filtering ---- */

static enum verdict match_bytes(struct printer *p, const struct pattern_filter *filter, struct bytes text)
{
	PCRE2_SPTR subject = text.len > 0 ? text.p : (PCRE2_SPTR)"";
	int found = pcre2_match(filter->pattern, subject, (size_t)text.len, 0, 0, p->match, filter->limits);

	/* Compiled code has a stack of 32 KiB, which a repeated group can fill in a long record. */
	if (found == PCRE2_ERROR_JIT_STACKLIMIT)
		found = pcre2_match(filter->pattern, subject, (size_t)text.len, 0, PCRE2_NO_JIT, p->match, NULL);
	if (found >= 0 || found == PCRE2_ERROR_NOMATCH)
		return found >= 0 ? ACCEPTED : REJECTED;
	(void)snprintf(p->unsearched_why, sizeof p->unsearched_why, "the regular expression takes too long");
	return UNSEARCHED;
}

/* Many writers of JSON escape all that is not ASCII. */
static enum verdict match_text(struct printer *p, const struct pattern_filter *filter, struct bytes text)
{
	if (!filter->pattern || text.len < 0)
		return filter->pattern ? REJECTED : ACCEPTED;
	enum verdict verdict = match_bytes(p, filter, text);

	if (verdict == REJECTED && json_text_unescape(str_of_bytes(text), &p->scratch))
		return match_bytes(p, filter, bytes_of_buf(&p->scratch));
	return verdict;
}

static enum verdict match_field(struct printer *p, const struct pattern_filter *filter)
{
	struct field *field = get_field(p, filter->part);
	enum verdict verdict = match_text(p, filter, field_get_text(field));

	if (verdict == REJECTED && !p->is_raw && field_lacks_registry(field))
		note_once(&p->has_noted_registry, "some records have a schema id, and only their bytes were searched",
			  "Give --registry URL or --value-schema to search their decoded text, or --raw to search "
			  "the bytes.");
	if (verdict != REJECTED || field->state != FIELD_FAILED)
		return verdict;
	(void)snprintf(p->unsearched_why, sizeof p->unsearched_why, "its %s cannot be decoded: %s",
		       part_names[filter->part], field->why);
	return UNSEARCHED;
}

static enum verdict match_headers(struct printer *p, const struct pattern_filter *filter, struct batch_record record)
{
	enum verdict best = REJECTED;
	struct batch_header header;

	while (best != ACCEPTED && batch_header_next(&record, &header) == OK) {
		enum verdict verdict = str_eq(header.key, filter->header) ? match_text(p, filter, header.value) :
									    REJECTED;

		best = max(best, verdict);
	}
	return best;
}

static enum verdict match_expression(struct printer *p, struct filter *filter)
{
	enum filter_verdict verdict =
		filter_apply(filter, &p->fetched->record, &p->fields[PART_KEY], &p->fields[PART_VALUE]);

	if (verdict != FILTER_UNKNOWN)
		return verdict == FILTER_ACCEPTED ? ACCEPTED : REJECTED;
	enum record_part part = field_find_obstacle(&p->fields[PART_VALUE]) ? PART_VALUE : PART_KEY;

	(void)snprintf(p->unsearched_why, sizeof p->unsearched_why, "its %s cannot be decoded: %s", part_names[part],
		       field_find_obstacle(&p->fields[part]));
	return UNSEARCHED;
}

static enum verdict apply_filters(struct printer *p)
{
	enum verdict worst = ACCEPTED;

	for (int i = 0; i < p->filters_n && worst != REJECTED; i++) {
		const struct pattern_filter *filter = &p->filters[i];
		enum verdict verdict = filter->part == PARTS ? match_headers(p, filter, p->fetched->record) :
							       match_field(p, filter);

		worst = min(worst, verdict);
	}
	for (int i = 0; i < p->expressions_n && worst != REJECTED; i++) {
		enum verdict verdict = match_expression(p, p->expressions[i]);

		worst = min(worst, verdict);
	}
	return worst;
}

/* ---- printing ---- */

static void put_json(struct printer *p)
{
	struct buf *out = p->format.is_for_terminal ? &p->scratch : &p->out;

	for (enum record_part part = PART_KEY; part < PARTS; part++) {
		struct field *field = get_field(p, part);

		/* The process that wrote it has read untrusted data. */
		if (field->state == FIELD_DECODED && !json_text_is_one_value(str_of_bytes(field_get_text(field)))) {
			(void)snprintf(field->why, sizeof field->why, "it cannot be written as JSON");
			field->state = FIELD_FAILED;
		}
		if (field->state == FIELD_FAILED)
			report_undecoded(p, part_names[part], field->why);
	}
	buf_reset(out);
	record_json_append(p->fetched, p->fields, out);
	if (p->format.is_for_terminal)
		printable_append_json(&p->out, bytes_of_buf(out));
}

bool printer_format(struct printer *p, const struct fetched_record *fetched, struct bytes *ret)
{
	take_record(p, fetched);
	enum verdict verdict = apply_filters(p);

	if (verdict == UNSEARCHED)
		report_unsearched(p);
	if (verdict != ACCEPTED)
		return false;
	buf_reset(&p->out);
	if (!p->is_json)
		record_format_append(&p->format, fetched, &p->out);
	else
		put_json(p);
	if (!p->is_json && fetched->outcome == OUTCOME_ABORTED)
		note_once(&p->has_noted_abort, "some of the records belong to aborted transactions",
			  "--isolation committed leaves them out, and --output json marks them.");
	*ret = bytes_of_buf(&p->out);
	return true;
}
