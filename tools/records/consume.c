/* consume.c - moldau consume: prints the records of topics. man/moldau-consume.1 */
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/conf.h"
#include "base/minmax.h"
#include "consume.h"
#include "last_records.h"
#include "member.h"
#include "os/clock_os.h"
#include "tools/command.h"
#include "tools/topic_selection.h"
#include "wire/kafka_error.h"

/* options: moldau-consume.1 */
static const struct cli_option options[] = {
	{ "topic", true, "TOPIC", "an alternative to the TOPIC argument" },
	{ "group", true, "GROUP", "join this consumer group, and resume from its committed offsets" },
	{ "from-beginning", false, NULL, "start at the oldest record" },
	{ "offset", true, "N", "start at offset N (needs --partition); also beginning, end, or -N from the end" },
	{ "from", true, "TIME", "start at this time, as 2026-12-23T10:30:00 (UTC) or 15m (ago)" },
	{ "until", true, "TIME", "stop before this time" },
	{ "last", true, "N", "print the newest N records, and exit" },
	{ "partition", true, "N", "only this partition, or these: 0,2,5-7" },
	{ "count", true, "N", "stop after this many records" },
	{ "exit-at-end", false, NULL, "stop at the end of all partitions" },
	{ "isolation", true, "LEVEL", "uncommitted (default), or committed to omit aborted and open transactions" },
	{ "filter", true, "EXPRESSION", "only records that match, such as 'value.total > 100 and headers.trace'" },
	{ "match-key", true, "REGEX", "only records whose key matches" },
	{ "match-value", true, "REGEX", "only records whose value matches" },
	{ "match-header", true, "NAME[=REGEX]", "only records with a matching header" },
	{ "keys", false, NULL, "print the key and a tab before the value" },
	{ "show", true, "LIST",
	  "fields to print before the value: all, or any of topic,partition,offset,timestamp,headers,key" },
	{ "format", true, "FORMAT", "the output template, as in kcat and rpk: '%t %p %o %D %h %k %s\\n'" },
	{ "registry", true, "URL", "decode Avro, Protobuf and JSON Schema with this schema registry" },
	{ "value-schema", true, "FILE",
	  "decode values with this .avsc, .proto or .json file, or with another topic's subject" },
	{ "key-schema", true, "FILE", "the same for keys" },
	{ "value-message", true, "NAME", "the message of that .proto file (default: the first)" },
	{ "key-message", true, "NAME", "the same for keys" },
	{ "proto-path", true, "DIRECTORY", "where to look for .proto imports; may be given several times" },
	{ "value-type", true, "TYPE", "decode values written by Kafka's serializer for " PRIMITIVE_NAMES },
	{ "key-type", true, "TYPE", "the same for keys" },
	{ "raw", false, NULL, "do not decode keys or values" },
	CLI_COMMON
};

#define TOPICS_MAX 4096
#define COMMIT_S 1			/* what was printed in it is printed again after a kill */
#define IDLE_MS 500
#define NO_TOPIC_MS 50			/* between searches while there is no topic to read */
#define LOOK_S 5			/* partitions may be added meanwhile */

struct part {
	struct cursor cursor;
	int64_t committed;		/* --group */
};

struct range {				/* what the options say of where to begin and to end */
	enum { AT_END, AT_BEGINNING, AT_OFFSET, BEFORE_END, AT_TIME } start;
	int64_t number;			/* that offset, distance or time */
	int64_t until_ms;		/* -1: none */
	bool exits_at_end;
};

struct consumer {
	struct kc *k;
	const struct cli *c;		/* of `moldau consume`; NULL with a plan */
	const struct consume_plan *plan;	/* NULL without one */
	const char *group;
	int64_t active_ms;		/* when the last record came, or the reading began */
	bool has_records, has_failed, was_idle;
	struct topic_selection topics[TOPICS_MAX];
	const char *names[TOPICS_MAX];
	int32_t known[TOPICS_MAX];	/* partitions that each had when we came */
	int topics_n;
	struct range range;
	struct part *part;
	int n;
	int first;			/* the part with which a round begins */
	struct reader reader;
	struct printer *printer;
	int64_t left;			/* records still to print; -1: no limit */
	struct member *member;		/* NULL: of no group */
};

static volatile sig_atomic_t ended;	/* the user wants an end, by this signal */

static int64_t now_ms(void)
{
	return (int64_t)(clock_os()->mono_us(clock_os()) / 1000);
}

/* How long a fetch may wait for records. */
static int32_t choose_wait_ms(const struct consumer *s)
{
	if (!s->plan || s->plan->idle_ms < 0)
		return IDLE_MS;
	return (int32_t)clamp(s->plan->idle_ms - (now_ms() - s->active_ms), 0, IDLE_MS);
}

/* After a round of fetches. Time in which records were printed does not count as idle. */
static bool has_idled(struct consumer *s)
{
	if (s->has_records)
		s->active_ms = now_ms();
	else if (s->plan && s->plan->idle_ms >= 0)
		s->was_idle = now_ms() - s->active_ms >= s->plan->idle_ms;
	s->has_records = false;
	return s->was_idle;
}

static bool on_planned_record(void *ctx, const struct fetched_record *fetched)
{
	struct consumer *s = ctx;

	s->has_records = true;
	s->has_failed = !s->plan->on_record(s->plan->ctx, fetched);
	s->left -= s->left > 0;
	return s->left != 0 && !s->has_failed && !ended;
}

static bool on_record(void *ctx, const struct fetched_record *fetched)
{
	struct consumer *s = ctx;
	struct bytes text;

	if (printer_format(s->printer, fetched, &text)) {
		if (text.len > 0)
			fwrite(text.p, 1, (size_t)text.len, stdout);
		s->left -= s->left > 0;
	}
	return s->left != 0 && !ended;
}

static int out_of_range(struct consumer *s, struct cursor *p)
{
	char what[128], range[128];
	int64_t first = -1, end = -1;
	int16_t code;

	snprintf(what, sizeof what, "partition %d has no offset %lld", p->route.partition, (long long)p->next);
	bool known = route_list_offset(s->k, &p->route, ROUTE_EARLIEST, &code, &first) == OK && code == 0 &&
		     route_list_offset(s->k, &p->route, ROUTE_LATEST, &code, &end) == OK && code == 0;

	snprintf(range, sizeof range, "its offsets range from %lld to %lld", (long long)first,
		 (long long)end - 1);
	if (first == end)
		snprintf(range, sizeof range, "it is empty, and its next record will get offset %lld", (long long)end);
	cli_error(what, known ? range : NULL, "Give a valid offset, or use --from-beginning instead of --offset.");
	return CLI_FAILED;
}

/* Records that still exist are never skipped: only an offset past the end moves to the end. */
static int reset_offset(struct consumer *s, struct cursor *p)
{
	int64_t end = 0;
	int st = reader_find_offset(&s->reader, p, ROUTE_LATEST, &end);

	if (st != CLI_OK)
		return st;
	if (p->next <= end || s->plan->resets_to_earliest)
		return reader_skip_to_start(&s->reader, p);
	p->next = end;
	return CLI_OK;
}

static int fetch(struct consumer *s, struct cursor *p, int32_t wait_ms)
{
	int16_t code;
	int err = reader_fetch(&s->reader, p, wait_ms, &code);

	if (err == OK && code == KAFKA_OFFSET_OUT_OF_RANGE) {
		p->end = -1;		/* retention was faster than the group, or than we: there is more to read */
		if (s->plan)
			return reset_offset(s, p);
		return s->range.start == AT_OFFSET ? out_of_range(s, p) : reader_skip_to_start(&s->reader, p);
	}
	if (err != OK || code != 0 || (s->range.exits_at_end && reader_is_stalled(&s->reader, p)))
		return reader_fail(&s->reader, p, "cannot fetch", err, code);
	return s->has_failed ? CLI_FAILED : CLI_OK;
}

/* That of the first record from then on, or the end. */
static int find_time(struct consumer *s, struct cursor *p, int64_t ms, int64_t *ret)
{
	int64_t end;
	int st = reader_find_offset(&s->reader, p, ROUTE_LATEST, &end);

	*ret = -1;
	if (st == CLI_OK && ms >= 0)
		st = reader_find_offset(&s->reader, p, ms, ret);
	if (st == CLI_OK && *ret < 0)
		*ret = end;
	return st;
}

/* Moves the cursor from the partition's end to the offset that --offset -N means. */
static int step_back(struct consumer *s, struct cursor *p)
{
	struct offset_gaps gaps;
	int64_t first, end;
	int16_t code;
	int err = route_list_offset(s->k, &p->route, ROUTE_EARLIEST, &code, &first);

	if (err == OK && code == KAFKA_NONE)
		err = route_list_end(s->k, &p->route, &code, &end, &gaps);
	if (err != OK || code != KAFKA_NONE)
		return reader_fail(&s->reader, p, "cannot list the offsets", err, code);
	p->next = max(offset_gaps_shift(&gaps, p->next, -min(s->range.number, p->next)), first);
	return CLI_OK;
}

static int find_start(struct consumer *s, struct cursor *p, bool is_new)
{
	if (s->range.start == AT_BEGINNING || is_new)	/* all of a new one came after us */
		return reader_find_offset(&s->reader, p, ROUTE_EARLIEST, &p->next);
	p->next = s->range.number;
	if (s->range.start == AT_OFFSET)
		return CLI_OK;
	int st = find_time(s, p, s->range.start == AT_TIME ? s->range.number : -1, &p->next);

	if (st != CLI_OK || s->range.start != BEFORE_END)
		return st;
	return step_back(s, p);
}

static int place(struct consumer *s, struct part *p, bool is_new)
{
	struct cursor *at = &p->cursor;

	at->next = p->committed = s->member ? member_committed(s->member, at->route.key, at->route.partition) : -1;
	int st = at->next >= 0 ? CLI_OK : find_start(s, at, is_new);

	if (st == CLI_OK && (s->range.until_ms >= 0 || (s->c && cli_has(s->c, "last"))))
		st = find_time(s, at, s->range.until_ms, &at->stop);
	return st;
}

static bool reads(const struct consumer *s, const char *topic, int32_t partition)
{
	for (int i = 0; i < s->n; i++)
		if (s->part[i].cursor.route.partition == partition && strcmp(s->part[i].cursor.route.key, topic) == 0)
			return true;
	return false;
}

static struct part *add_part(struct consumer *s, const char *topic, int32_t partition)
{
	s->part = mem_resize(s->part, ((size_t)s->n + 1) * sizeof *s->part);
	s->part[s->n] = (struct part){ cursor_at(topic, partition, 0), -1 };
	return &s->part[s->n++];
}

static int add_topic(struct consumer *s, int t)
{
	const struct topic_selection *wanted = &s->topics[t];
	struct metadata_response m;
	int st = route_describe_topic(s->k, wanted->topic, &m);
	int32_t count = st == CLI_OK ? m.topics[0].partitions_n : 0;

	if (st == CLI_OK && !topic_selection_check(wanted, count))
		return CLI_FAILED;
	if (s->known[t] == 0)
		s->known[t] = count;
	for (int32_t id = 0; id < count && st == CLI_OK; id++)
		if ((s->member ? member_has(s->member, wanted->topic, id) : topic_selection_has(wanted, id)) &&
		    (t == 0 || !reads(s, wanted->topic, id)))
			st = place(s, add_part(s, wanted->topic, id), id >= s->known[t]);
	return st;
}

static int find_parts(struct consumer *s)
{
	int st = CLI_OK;

	s->n = 0;
	for (int t = 0; t < s->topics_n && st == CLI_OK; t++)
		st = add_topic(s, t);
	return st;
}

/* Who read our output is gone: nothing would tell us before the next record. */
static bool unread(void)
{
	struct pollfd p = { .fd = STDOUT_FILENO };

	return poll(&p, 1, 0) > 0 && (p.revents & (POLLERR | POLLNVAL));
}

/* For a pipe or a file, the C library writes 4 KiB at a time. Each round of fetches still ends with a flush. */
static void enlarge_output_buffer(void)
{
	static char buffer[64 << 10];

	if (!isatty(STDOUT_FILENO))
		(void)setvbuf(stdout, buffer, _IOFBF, sizeof buffer);
}

/* Of all partitions; *ret_end: there is nothing more for now. */
static int read_once(struct consumer *s, bool *ret_end)
{
	int st = CLI_OK;

	*ret_end = true;
	for (int i = 0; i < s->n && st == CLI_OK && s->left != 0 && !ended; i++) {
		int index = (s->first + i) % s->n;
		struct cursor *p = &s->part[index].cursor;

		/* Who lags is asked without waiting; the last one of a quiet round waits. */
		bool wait = *ret_end && i == s->n - 1 && !s->range.exits_at_end;
		st = p->next < p->stop ? fetch(s, p, wait ? choose_wait_ms(s) : 0) : CLI_OK;
		*ret_end &= cursor_is_at_end(p);
		/* The next partition would otherwise take the turn that this one has waited for, in every round. */
		if (p->awaits_quota) {
			s->first = index;
			break;
		}
	}
	return fflush(stdout) != 0 || ferror(stdout) ? CLI_FAILED : st;	/* main() says the former */
}

/* Those that were added since, but to a group: that one is given them. The next look finds who is not served yet. */
static void add_new_parts(struct consumer *s, const struct topic_selection *wanted)
{
	struct metadata_response m;

	if (wanted->partitions || kc_metadata(s->k, wanted->topic, &m) != OK || m.topics_n != 1)
		return;
	for (int32_t i = 0; i < m.topics[0].partitions_n; i++) {
		const struct metadata_response_metadata_response_partition *mp = &m.topics[0].partitions[i];
		struct cursor p = cursor_at(wanted->topic, mp->partition_index, 0);
		int16_t code;

		if (!reads(s, wanted->topic, mp->partition_index) && mp->leader_id >= 0 &&
		    route_list_offset(s->k, &p.route, ROUTE_EARLIEST, &code, &p.next) == OK && code == 0)
			add_part(s, wanted->topic, mp->partition_index)->cursor = p;
	}
}

/* *ret_has_grown: the plan has added topics. */
static int find_topics(struct consumer *s, bool *ret_has_grown)
{
	int before = s->topics_n;

	arena_reset(kc_arena(s->k));
	int st = s->plan ? s->plan->find_topics(s->plan->ctx, s->k, s) : CLI_OK;

	*ret_has_grown = s->topics_n > before;
	return st;
}

static int run(struct consumer *s)
{
	int st = find_parts(s);
	time_t looked = time(NULL);
	bool at_end = false, has_grown;

	s->active_ms = now_ms();
	kc_until(s->k, &ended);
	while (st == CLI_OK && s->left != 0 && !ended && !unread() && !(at_end && s->range.exits_at_end)) {
		st = read_once(s, &at_end);
		if (has_idled(s))
			break;
		if (st != CLI_OK || time(NULL) - looked < LOOK_S || s->range.until_ms >= 0)
			continue;
		st = find_topics(s, &has_grown);
		for (int t = 0; t < s->topics_n; t++)
			add_new_parts(s, &s->topics[t]);
		looked = time(NULL);
	}
	return st;
}

static int print_last(struct consumer *s)
{
	struct last_records last = { &s->reader, s->printer,
				     .wanted = (size_t)cli_number(s->c, "last", 1, 1, LAST_RECORDS_MAX) };
	int st = find_parts(s);

	for (int i = 0; i < s->n && st == CLI_OK; i++)
		st = last_records_add(&last, &s->part[i].cursor);
	if (st == CLI_OK)
		last_records_print(&last);
	last_records_release(&last);
	return st;
}

/* What was printed. */
static int commit(struct consumer *s)
{
	int st = CLI_OK;

	if (s->plan && !s->plan->commits)
		return CLI_OK;
	for (int i = 0; i < s->n && st == CLI_OK; i++) {
		struct part *p = &s->part[i];

		if (p->cursor.next == p->committed)
			continue;
		st = member_commit(s->member, p->cursor.route.key, p->cursor.route.partition, p->cursor.next);
		p->committed = p->cursor.next;
	}
	return st;
}

/* Until the group shares the partitions anew. */
static int read_shared(struct consumer *s, bool *ret_over, bool *ret_has_grown)
{
	bool at_end, anew = false;
	time_t last = time(NULL), looked = last;
	int st = find_parts(s);

	s->active_ms = now_ms();
	while (st == CLI_OK && !anew && !*ret_over && !*ret_has_grown) {
		st = read_once(s, &at_end);
		if (s->n == 0)
			poll(NULL, 0, IDLE_MS);
		*ret_over = s->left == 0 || ended || unread() || (at_end && s->range.exits_at_end) || has_idled(s);
		if (st == CLI_OK && time(NULL) - looked >= LOOK_S) {
			st = find_topics(s, ret_has_grown);
			looked = time(NULL);
		}
		if (st == CLI_OK && time(NULL) - last >= COMMIT_S) {
			st = commit(s);
			last = time(NULL);
		}
		if (st == CLI_OK)
			st = member_beat(s->member, &anew);
	}
	int committed = st == CLI_OK ? commit(s) : st;

	return st == CLI_OK ? committed : st;
}

static void on_end(int signal)
{
	ended = signal;
}

/* If a signal interrupted a write to a slow reader, the C library would drop its buffer in mid-record. */
static void catch_signals(void)
{
	struct sigaction end = { .sa_handler = on_end, .sa_flags = SA_RESTART };

	sigaction(SIGINT, &end, NULL);
	sigaction(SIGTERM, &end, NULL);
}

static int run_in_group(struct consumer *s)
{
	bool over = false;
	int st = CLI_OK;

	catch_signals();
	s->member = member_new(s->k, s->group, s->names, s->topics_n);
	while (st == CLI_OK && !over) {
		bool has_grown = false;

		kc_until(s->k, &ended);
		st = member_join(s->member);
		kc_until(s->k, NULL);
		over = ended;
		if (st == CLI_OK && !over)
			st = read_shared(s, &over, &has_grown);
		if (has_grown)
			member_subscribe(s->member, s->names, s->topics_n);
	}
	member_leave(s->member);
	return st;
}

/* ---- plans ---- */

bool consume_add_topic(struct consumer *consumer, const char *topic, const char *partitions)
{
	if (consumer->topics_n == TOPICS_MAX) {
		cli_error("more than 4096 topics match", NULL, "Narrow the pattern.");
		return false;
	}
	struct topic_selection *selection = &consumer->topics[consumer->topics_n];

	consumer->names[consumer->topics_n++] = selection->topic;
	return topic_selection_parse(topic, partitions, selection);
}

/* All records of a topic that was created meanwhile came after us, so it is read from its beginning. */
static int wait_for_topics(struct consumer *s)
{
	bool has_topics;
	int st = find_topics(s, &has_topics);

	s->active_ms = now_ms();
	while (st == CLI_OK && !has_topics && !ended && !has_idled(s)) {
		if (s->range.start == AT_END)
			s->range.start = AT_BEGINNING;
		poll(NULL, 0, NO_TOPIC_MS);
		st = find_topics(s, &has_topics);
	}
	return st;
}

int consume_records(struct kc *k, const struct consume_plan *plan, struct consume_end *ret)
{
	struct consumer *s = mem_alloc(sizeof *s);

	s->k = k;
	s->plan = plan;
	s->group = plan->group;
	s->left = plan->count;
	s->range = (struct range){ AT_OFFSET, plan->start, .until_ms = -1 };
	if (plan->start < 0)
		s->range.start = plan->start == ROUTE_EARLIEST ? AT_BEGINNING : AT_END;
	reader_init(&s->reader, k);
	s->reader.only_committed = plan->only_committed;
	s->reader.on_record = on_planned_record;
	s->reader.ctx = s;
	enlarge_output_buffer();
	catch_signals();
	int st = s->left != 0 ? wait_for_topics(s) : CLI_OK;

	if (st == CLI_OK && s->topics_n > 0)
		st = s->group ? run_in_group(s) : run(s);
	*ret = (struct consume_end){ s->was_idle, ended };
	reader_release(&s->reader);
	mem_free(s->part);
	mem_free(s);
	return st;
}

/* ---- options ---- */

static bool refuse(const char *what, const char *detail, const char *hint)
{
	cli_error(what, detail, hint);
	return false;
}

static bool read_topics(struct consumer *s)
{
	const struct cli *c = s->c;
	const char *text;

	for (int i = 0; (text = i < c->n_args ? c->args[i] : cli_values(c, "topic", i - c->n_args)) != NULL; i++) {
		struct topic_selection *topic = &s->topics[s->topics_n];
		bool is_repeated = false;

		if (!topic_selection_parse(text, cli_value(c, "partition", NULL), topic))
			return false;
		if (topic->partitions && cli_has(c, "group"))
			return refuse("the group decides which partitions its members read", NULL,
				      "Leave --partition or --group out.");
		if (!topic->partitions && s->range.start == AT_OFFSET)
			return refuse("--offset needs --partition", "moldau consume TOPIC [OPTION]...", NULL);
		for (int t = 0; t < s->topics_n; t++)
			is_repeated |= !s->topics[t].partitions && strcmp(s->names[t], topic->topic) == 0;
		if (!is_repeated)
			s->names[s->topics_n++] = topic->topic;
	}
	return s->topics_n > 0 || refuse("name at least one topic", "moldau consume TOPIC [OPTION]...", NULL);
}

/* The forms of kcat. "e@" is an end, and not a start. */
static bool read_offset(const char *text, struct range *range, int *starts)
{
	bool is_time = (text[0] == 's' || text[0] == 'e') && text[1] == '@';
	int64_t number;

	*starts += !(is_time && text[0] == 'e');
	if (strcmp(text, "beginning") == 0 || strcmp(text, "start") == 0 || strcmp(text, "end") == 0) {
		range->start = text[0] == 'e' ? AT_END : AT_BEGINNING;
		return true;
	}
	if (!conf_parse_int(str_of(text + (is_time ? 2 : text[0] == '-')), &number) || number < 0)
		return refuse("--offset must be a non-negative number, -N, beginning, end, s@MILLISECONDS or "
			      "e@MILLISECONDS", text,
			      NULL);
	if (is_time && text[0] == 'e') {
		range->until_ms = number;
	} else {
		range->start = is_time ? AT_TIME : text[0] == '-' ? BEFORE_END : AT_OFFSET;
		range->number = number;
	}
	return true;
}

static bool read_range(const struct cli *c, struct range *range)
{
	int starts = cli_has(c, "from-beginning") + cli_has(c, "from"), of_offset = 0;
	const char *text;

	*range = (struct range){ cli_has(c, "from") ? AT_TIME : starts > 0 ? AT_BEGINNING : AT_END,
				 cli_time(c, "from", 0), .until_ms = cli_time(c, "until", -1) };
	for (int i = 0; (text = cli_values(c, "offset", i)) != NULL; i++)
		if (!read_offset(text, range, &of_offset))
			return false;
	starts += of_offset > 0;
	if (starts > 1)
		return refuse("only one start position can be given", NULL,
			      "Use only one of --offset, --from-beginning and --from.");
	bool is_bounded = range->until_ms >= 0 || cli_has(c, "last");

	if (cli_has(c, "group") && (is_bounded || range->start > AT_BEGINNING))
		return refuse("a group resumes from its committed offsets", NULL,
			      "`moldau groups reset` moves them to another offset or to a time.");
	if (cli_has(c, "last") && cli_has(c, "count"))
		return refuse("--last and --count cannot be used together", NULL, "Leave --count out.");
	(void)cli_number(c, "last", 1, 1, LAST_RECORDS_MAX);
	if (starts == 0 && is_bounded)
		range->start = AT_BEGINNING;
	range->exits_at_end = cli_has(c, "exit-at-end") || is_bounded;
	return true;
}

/* Kafka's tools put "read_" in front. */
static bool read_isolation(const struct cli *c, bool *ret_only_committed)
{
	const char *text = cli_value(c, "isolation", "uncommitted");
	const char *level = strncmp(text, "read_", strlen("read_")) == 0 ? text + strlen("read_") : text;

	*ret_only_committed = strcmp(level, "committed") == 0;
	return *ret_only_committed || strcmp(level, "uncommitted") == 0 ||
	       refuse("--isolation must be committed or uncommitted", text, NULL);
}

static int connect_and_run(struct consumer *s, bool only_committed)
{
	s->k = kc_open(s->c);
	if (!s->k)
		return CLI_UNREACHABLE;
	int st = printer_open_schemas(s->printer, s->k);
	const char *level = client_config_get(kc_config(s->k), "isolation.level");

	reader_init(&s->reader, s->k);
	s->reader.only_committed = cli_has(s->c, "isolation") ? only_committed :
				   level && strcmp(level, "read_committed") == 0;
	s->reader.on_record = on_record;
	s->reader.ctx = s;
	enlarge_output_buffer();
	if (st == CLI_OK)
		st = cli_has(s->c, "group") ? run_in_group(s) : cli_has(s->c, "last") ? print_last(s) : run(s);
	reader_release(&s->reader);
	return st;
}

static int run_consume_command(const struct cli *c)
{
	bool only_committed;

	cli_require_single(c, "partition");
	cli_require_single(c, "group");
	struct consumer *s = mem_alloc(sizeof *s);
	int st = CLI_USAGE;

	s->c = c;
	s->group = cli_value(c, "group", NULL);
	s->left = cli_number(c, "count", -1, 1, INT64_MAX);
	if (read_range(c, &s->range) && read_topics(s) && read_isolation(c, &only_committed) &&
	    (s->printer = printer_new(c)) != NULL) {
		st = connect_and_run(s, only_committed);
		int printed = printer_finish(s->printer);

		st = st == CLI_OK ? printed : st;
		printer_free(s->printer);
	}
	if (s->k)
		kc_close(s->k);
	mem_free(s->part);
	mem_free(s);
	return st;
}

const struct cli_command cmd_consume = {
	.name = "consume",
	.summary = "print the records of topics",
	.args = "TOPIC...",
	.options = options,
	.examples = "  moldau consume orders --last 10 --show all\n"
		    "  moldau consume orders --from 15m --match-header trace=77 --isolation committed\n"
		    "  moldau consume orders --last 10 --filter 'value.items[*].sku == \"A-1\"'\n"
		    "  moldau consume orders --group billing --from-beginning\n"
		    "  moldau consume orders -p 0 -o 100 -n 1 -f '%o %k %s\\n'\n",
	.run = run_consume_command,
};
