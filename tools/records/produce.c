/* produce.c - moldau produce: lines of the standard input become records. man/moldau-produce.1 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/be.h"
#include "default_schemas.h"
#include "produce.h"
#include "base/text_file.h"
#include "os/clock_os.h"
#include "sender.h"
#include "tools/command.h"
#include "tools/route.h"
#include "topic_sample.h"
#include "wire/batch.h"
#include "wire/codec.h"
#include "wire/topic_name.h"

/* options: moldau-produce.1 */
static const struct cli_option options[] = {
	{ "topic", true, "TOPIC", "an alternative to the TOPIC argument" },
	{ "partition", true, "N", "send to this partition" },
	{ "partitioner", true, "HASH", PARTITIONER_NAMES " (default: as the topic's records are partitioned)" },
	{ "key-separator", true, "TEXT", "split each line into key and value at TEXT" },
	{ "key", true, "KEY", "the key for records that have none" },
	{ "header", true, "NAME=VALUE", "add this header to each record; may be given several times" },
	{ "tombstones", false, NULL, "send an empty value as null" },
	{ "timestamp", true, "TIME", "the timestamp of all records, such as 2026-12-23T10:30:00 (UTC) or 15m (ago)" },
	{ "input", true, "FORMAT", "lines (default), or json as \"moldau consume --output json\" prints it" },
	{ "repartition", false, NULL, "ignore the partition numbers in JSON input" },
	{ "registry", true, "URL", "the schema registry in which to look up subjects" },
	{ "value-schema", true, "SCHEMA",
	  "encode JSON values with this schema: SUBJECT[:VERSION], or a .avsc, .proto or .json file" },
	{ "key-schema", true, "SCHEMA", "the same for keys" },
	{ "value-message", true, "NAME", "the message of a Protobuf schema (default: that of the topic's records)" },
	{ "key-message", true, "NAME", "the same for keys" },
	{ "proto-path", true, "DIRECTORY", "where to look for .proto imports; may be given several times" },
	{ "value-type", true, "TYPE", "encode values as Kafka's serializer for " PRIMITIVE_NAMES " does" },
	{ "key-type", true, "TYPE", "the same for keys" },
	{ "raw", false, NULL, "send the input's own bytes: use no schema, and ignore key_decoded and value_decoded" },
	{ "force", false, NULL, "write to " TOPIC_SCHEMAS ", although a schema registry keeps its state there" },
	{ "acks", true, "N", "all (default), 1 or 0" },
	{ "compression", true, "CODEC", "none (default), gzip, snappy, lz4 or zstd" },
	{ "batch", true, "RECORDS", "maximum number of records per batch (default 1000)" },
	CLI_COMMON
};

#define BATCH_BYTES (900 << 10)
#define LINGER_MS 10			/* a pipe is empty for moments, also while its writer is busy */
#define INPUT_BYTES (1 << 20)		/* room for the longest line */
#define JSON_INPUT_BYTES (256 << 20)	/* the same with --input json, which copies records of any size */

struct producer {
	struct kc *k;
	const struct cli *c;		/* of `moldau produce`; NULL with a plan */
	const struct produce_plan *plan;	/* NULL without one */
	bool takes_large_records;
	struct sender sender;
	int32_t parts;
	int32_t turn;			/* where records without a key go */
	int64_t batch_max;
	struct batch_builder *b;
	struct line_range *batch_lines;	/* by partition, like b */
	uint64_t aborted, lines;
	uint64_t due_ms;		/* what was read is sent then, if the input pauses; 0: all has been sent */
	struct record_input input;
	int32_t partition;		/* of --partition; -1: none */
	bool repartitions;
	enum partitioner partitioner;	/* PARTITIONERS_N: `keys` decides */
	struct key_sample keys;
	uint64_t inferred;		/* tombstones whose keys were not in that sample */
	bool deletes_keys;		/* the input may have tombstones, and the topic may be compacted */
};

/* Ends the partition's batch. */
static int queue_batch(struct producer *p, int32_t part)
{
	if (p->b[part].records == 0)
		return CLI_OK;
	if (part == p->turn)
		p->turn = (p->turn + 1) % p->parts;
	return sender_add(&p->sender, part, &p->b[part], p->batch_lines[part]);
}

static int flush_all(struct producer *p)
{
	int st = CLI_OK;

	for (int32_t i = 0; st == CLI_OK && i < p->parts; i++)
		st = queue_batch(p, i);
	p->due_ms = 0;
	return st == CLI_OK ? sender_flush(&p->sender) : st;
}

/* The records before the line are still sent, so that the user can go on from it. */
static int refuse_line(struct producer *p, uint64_t line, const char *why, const char *hint)
{
	char what[64];
	int st = flush_all(p);

	snprintf(what, sizeof what, "line %llu was not sent, nor any after it", (unsigned long long)line);
	cli_error(what, why, hint);
	return st == CLI_OK ? CLI_FAILED : st;
}

static int too_long(struct producer *p, uint64_t line)
{
	return refuse_line(p, line, p->takes_large_records ? "it is longer than 256 MiB" :
						       "the line is longer than the maximum batch size "
						       "(900 KiB)", NULL);
}

/* The topic is read only when the first key needs a partition. */
static struct key_placement place_key(struct producer *p, struct bytes key, bool is_tombstone)
{
	if (p->partitioner != PARTITIONERS_N || p->parts == 1) {
		enum partitioner partitioner = p->parts == 1 ? PARTITIONER_MURMUR2 : p->partitioner;

		return (struct key_placement){ KEY_HASHED, partitioner_apply(partitioner, key, p->parts), -1 };
	}
	if (p->keys.partitions == 0) {
		p->keys.partitions = p->parts;
		p->deletes_keys = (p->input.has_tombstones || p->input.is_json) &&
				  topic_sample_may_be_compacted(p->k, p->sender.topic);
		if (topic_sample_keys(p->k, p->sender.topic, p->deletes_keys, &p->keys) == SAMPLE_OF_NOTHING)
			printable_line(stderr, "moldau: warning: the topic cannot be read, so keys are hashed as Java "
					       "does. Give --partitioner to choose " PARTITIONER_NAMES);
	}
	/* A later tombstone of this run must meet the value, so in a grown topic both follow the key. */
	return key_sample_place(&p->keys, key, p->deletes_keys && (is_tombstone || p->keys.has_grown));
}

static int refuse_tombstone(struct producer *p, struct key_placement placement)
{
	char why[128];

	if (placement.basis == KEY_UNKNOWN)
		return refuse_line(p, p->lines, "the topic's records do not show which partition contains this key",
				   "The topic may be compacted, and a tombstone in another partition would delete "
				   "nothing. Give --partition, or the producers' hash with "
				   "--partitioner: " PARTITIONER_NAMES ".");
	snprintf(why, sizeof why, "this key has records in partitions %d and %d", placement.partition,
		 placement.other_partition);
	return refuse_line(p, p->lines, why, "Send a tombstone to each of them with --partition.");
}

static int choose_partition(struct producer *p, const struct input_record *r, int32_t *ret)
{
	*ret = p->partition;
	if (*ret < 0 && !p->repartitions)
		*ret = r->partition;
	if (*ret < 0 && r->parts[PART_KEY].len < 0)
		*ret = p->turn;
	if (*ret >= 0)
		return CLI_OK;
	bool is_tombstone = r->parts[PART_VALUE].len < 0;
	const struct key_placement placement = place_key(p, r->parts[PART_KEY], is_tombstone);

	if (p->deletes_keys && is_tombstone && !key_placement_suits_tombstone(placement))
		return refuse_tombstone(p, placement);
	p->inferred += p->deletes_keys && is_tombstone && placement.basis == KEY_INFERRED;
	*ret = placement.partition;
	return CLI_OK;
}

static bool add_to_batch(struct producer *p, int32_t part, const struct input_record *r)
{
	if (p->b[part].records >= p->batch_max)
		return false;
	if (batch_builder_add(&p->b[part], r->timestamp, r->parts[PART_KEY], r->parts[PART_VALUE], r->headers,
			      r->headers_n) != OK)
		return false;
	if (p->b[part].records == 1)
		p->batch_lines[part].first = p->lines;
	p->batch_lines[part].last = p->lines;
	return true;
}

/* Whether it is too large is up to the topic's max.message.bytes. */
static int send_alone(struct producer *p, int32_t part, const struct input_record *r)
{
	batch_builder_release(&p->b[part]);
	batch_builder_init(&p->b[part], JSON_INPUT_BYTES);
	int st = add_to_batch(p, part, r) ? queue_batch(p, part) : too_long(p, p->lines);

	batch_builder_release(&p->b[part]);
	batch_builder_init(&p->b[part], BATCH_BYTES);
	return st;
}

static enum input_result parse_line(struct producer *p, struct str line, struct input_record *ret, const char **ret_why)
{
	if (p->plan) {
		*ret_why = p->plan->parse(p->plan->ctx, line, ret);
		return *ret_why ? INPUT_INVALID : INPUT_RECORD;
	}
	*ret_why = p->input.why;
	return record_input_parse(&p->input, line, ret);
}

static int add(struct producer *p, const char *line, size_t len)
{
	struct input_record r;
	struct timespec now;
	const char *why;
	enum input_result result = parse_line(p, (struct str){ line, (int32_t)len }, &r, &why);

	p->aborted += result == INPUT_ABORTED;
	if (result != INPUT_RECORD)
		return result == INPUT_INVALID ? refuse_line(p, p->lines, why, NULL) : CLI_OK;
	int32_t part;
	int st = choose_partition(p, &r, &part);

	if (st != CLI_OK)
		return st;
	if (part >= p->parts)
		return refuse_line(p, p->lines, "the line names a partition that the topic does not have",
				   "Add partitions, or give --repartition to choose them by key.");
	clock_gettime(CLOCK_REALTIME, &now);
	if (r.timestamp == RECORD_INPUT_NOW)
		r.timestamp = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
	if (add_to_batch(p, part, &r))
		return CLI_OK;
	st = queue_batch(p, part);
	if (st != CLI_OK || add_to_batch(p, part, &r))
		return st;
	return p->takes_large_records ? send_alone(p, part, &r) : too_long(p, p->lines);
}

static int find_topic(struct producer *p)
{
	struct metadata_response m;
	int status = route_describe_topic(p->k, p->sender.topic, &m);

	if (status != CLI_OK)
		return status;
	if (m.topics[0].partitions_n <= 0)
		return kc_fail(p->k, "cannot find the topic", E_BAD);
	p->parts = m.topics[0].partitions_n;
	p->partition = p->c ? (int32_t)cli_number(p->c, "partition", -1, 0, p->parts - 1) : -1;
	p->b = mem_alloc((size_t)p->parts * sizeof *p->b);
	p->batch_lines = mem_alloc((size_t)p->parts * sizeof *p->batch_lines);
	for (int32_t i = 0; i < p->parts; i++)
		batch_builder_init(&p->b[i], BATCH_BYTES);
	arena_reset(kc_arena(p->k));
	return CLI_OK;
}

/* ---- the standard input ---- */

static volatile sig_atomic_t interrupted;	/* by this signal */
static int nothing;				/* /dev/null */

/* An interrupt is the end of the input: what was read is still sent. The next one ends us at once. */
static void on_interrupt(int sig)
{
	int saved = errno;

	interrupted = sig;
	dup2(nothing, STDIN_FILENO);
	errno = saved;
}

static void catch_interrupts(void)
{
	static const int sigs[] = { SIGINT, SIGTERM, SIGHUP };
	struct sigaction now, catch = { .sa_handler = on_interrupt, .sa_flags = (int)SA_RESETHAND };

	nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
	for (size_t i = 0; i < sizeof sigs / sizeof sigs[0]; i++)
		if (sigaction(sigs[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN)	/* nohup */
			sigaction(sigs[i], &catch, NULL);
}

/* A line without its LF becomes a record. The byte order mark of a UTF-8 file is not part of the first. */
static int add_line(struct producer *p, const char *line, size_t len, bool terminated)
{
	size_t skip = p->lines == 0 ? text_file_measure_mark(line, len) : 0;

	p->lines++;
	if (terminated && len > skip && line[len - 1] == '\r')
		len--;
	for (const char *cr; p->plan && (cr = memchr(line + skip, '\r', len - skip)) != NULL; p->lines++) {
		int st = add(p, line + skip, (size_t)(cr - line) - skip);

		if (st != CLI_OK)
			return st;
		skip = (size_t)(cr - line) + 1;
	}
	return terminated || len > skip ? add(p, line + skip, len - skip) : CLI_OK;
}

static void encode_ahead(struct producer *p, const char *from, const char *limit)
{
	for (const char *end; (end = memchr(from, '\n', (size_t)(limit - from))) != NULL; from = end + 1) {
		bool has_return = end > from && end[-1] == '\r';

		if (!record_input_announce(&p->input, (struct str){ from, (int32_t)(end - from) - has_return }))
			break;
	}
	record_input_encode_announced(&p->input);
}

/* Whole lines of what was read become records; *len: what is left of it, at its begin. Its last `fresh` are new. */
static int take_lines(struct producer *p, char *in, size_t *len, size_t fresh)
{
	char *from = in, *end = in + *len - fresh;
	int st = CLI_OK;

	while (st == CLI_OK && (end = memchr(end, '\n', (size_t)(in + *len - end))) != NULL) {
		if (p->lines > 0 && record_input_wants_lines(&p->input))
			encode_ahead(p, from, in + *len);
		st = add_line(p, from, (size_t)(end - from), true);
		from = ++end;
	}
	*len -= (size_t)(from - in);
	if (from != in)
		memmove(in, from, *len);
	bool is_full = *len >= (p->takes_large_records ? JSON_INPUT_BYTES : INPUT_BYTES);

	return st == CLI_OK && is_full ? too_long(p, p->lines + 1) : st;
}

static uint64_t now_ms(void)
{
	return clock_os()->mono_us(clock_os()) / 1000;
}

static int linger_ms(const struct producer *p)
{
	uint64_t now = now_ms();

	return p->due_ms > now ? (int)(p->due_ms - now) : 0;
}

static int send_input(struct producer *p)
{
	struct pollfd more = { .fd = STDIN_FILENO, .events = POLLIN };
	size_t cap = INPUT_BYTES;
	char *in = mem_alloc(cap);
	size_t len = 0;
	ssize_t n = 1;
	int st = CLI_OK, why = 0;

	while (st == CLI_OK && n != 0) {
		if (poll(&more, 1, linger_ms(p)) == 0) {	/* who writes to us pauses: nothing is kept back */
			st = flush_all(p);
			if (st == CLI_OK && p->plan && p->plan->prompt)
				(void)!write(STDOUT_FILENO, p->plan->prompt, strlen(p->plan->prompt));
			if (st != CLI_OK || poll(&more, 1, -1) < 0)
				continue;
		}
		if (len == cap)
			in = mem_resize(in, cap *= 2);
		n = read(STDIN_FILENO, in + len, cap - len);
		if (n > 0) {
			len += (size_t)n;
			p->due_ms = p->due_ms ? p->due_ms : now_ms() + LINGER_MS;
			sender_poll(&p->sender);
			st = take_lines(p, in, &len, (size_t)n);
		} else if (n < 0 && errno != EINTR && errno != EAGAIN) {
			why = errno;
			n = 0;
		}
	}
	if (st == CLI_OK && len > 0 && !interrupted)	/* a last line without an end */
		st = add_line(p, in, len, false);
	mem_free(in);
	if (st == CLI_OK)
		st = flush_all(p);
	if (why == 0)
		return st;
	cli_error("cannot read the standard input", strerror(why), NULL);
	return CLI_FAILED;
}

static int send_to_topic(struct producer *p)
{
	int st = find_topic(p);

	if (st != CLI_OK)
		return st;
	p->sender.k = p->k;
	st = sender_open(&p->sender, p->parts);
	if (st == CLI_OK && p->c)
		st = default_schemas_adopt(&p->input, p->k, p->sender.topic, p->parts);
	if (st == CLI_OK) {
		catch_interrupts();
		st = send_input(p);
	}
	sender_close(&p->sender);
	if (p->sender.unknown > 0)
		fprintf(stderr, "records that were not acknowledged, but may have been stored: %llu. Read the topic "
				"before you send them again.\n", (unsigned long long)p->sender.unknown);
	for (int32_t i = 0; i < p->parts; i++)
		batch_builder_release(&p->b[i]);
	mem_free(p->b);
	mem_free(p->batch_lines);
	key_sample_release(&p->keys);
	return st;
}

/* The parent process is to see that a signal ended us. */
static void raise_interrupt(int st)
{
	if (!interrupted || st != CLI_OK)
		return;
	fflush(stdout);
	raise(interrupted);
}

int produce_lines(struct kc *k, const struct produce_plan *plan)
{
	struct producer p = {
		.k = k, .plan = plan, .takes_large_records = true, .batch_max = plan->batch_records,
		.partitioner = PARTITIONER_MURMUR2,
		.sender = { .topic = plan->topic, .acks = plan->acks, .codec = plan->codec },
	};
	int st = send_to_topic(&p);

	raise_interrupt(st);
	return st;
}

static int run(struct producer *p)
{
	int st = record_input_open_schemas(&p->input, p->k);

	if (st != CLI_OK)
		return st;
	st = send_to_topic(p);
	if (cli_json(p->c))
		printf("{\"sent\":%llu,\"batches\":%llu,\"unknown\":%llu}\n", (unsigned long long)p->sender.sent,
		       (unsigned long long)p->sender.batches, (unsigned long long)p->sender.unknown);
	else
		fprintf(stderr, "sent %llu record%s in %llu batch%s\n", (unsigned long long)p->sender.sent,
			p->sender.sent == 1 ? "" : "s", (unsigned long long)p->sender.batches,
			p->sender.batches == 1 ? "" : "es");
	record_input_report(&p->input);
	if (p->inferred > 0)
		fprintf(stderr, "tombstones placed by the hash of other keys, since the topic is too large: %llu\n",
			(unsigned long long)p->inferred);
	if (p->aborted > 0)
		fprintf(stderr, "skipped records of aborted transactions: %llu\n", (unsigned long long)p->aborted);
	return st;
}

static int run_produce_command(const struct cli *c)
{
	const char *acks = cli_value(c, "acks", "all"), *codec = cli_value(c, "compression", "none");
	int id = strcmp(codec, "none") == 0 ? 0 : codec_by_name(str_of(codec));
	bool has_topic = c->n_args + cli_has(c, "topic") == 1 && !cli_values(c, "topic", 1);
	if (!has_topic || id < 0 || (strcmp(acks, "all") != 0 && strcmp(acks, "1") != 0 && strcmp(acks, "0") != 0)) {
		cli_error(!has_topic ? "name one topic" : id < 0 ?
			  "--compression must be none, gzip, snappy, lz4 or zstd" : "--acks must be all, 1 or 0",
			  !has_topic ? "moldau produce TOPIC [OPTION]..." : id < 0 ? codec : acks, NULL);
		return CLI_USAGE;
	}
	enum partitioner partitioner = partitioner_by_name(cli_value(c, "partitioner", ""));
	if (cli_has(c, "partitioner") && partitioner == PARTITIONERS_N) {
		cli_error("--partitioner must be " PARTITIONER_NAMES, cli_value(c, "partitioner", ""), NULL);
		return CLI_USAGE;
	}
	if (strcmp(cli_value(c, "topic", c->args[0]), TOPIC_SCHEMAS) == 0 && !cli_has(c, "force")) {
		cli_error("nothing was sent: the schema registry keeps its state in " TOPIC_SCHEMAS,
			  "A record from outside can make the registry read-only.",
			  "Change schemas with `moldau schemas`. To copy or repair this topic, add --force.");
		return CLI_USAGE;
	}
	cli_require_single(c, "partition");
	struct producer *p = mem_alloc(sizeof *p);
	p->c = c;
	p->partitioner = partitioner;
	p->sender.topic = cli_value(c, "topic", c->args[0]);
	p->repartitions = cli_has(c, "repartition");
	p->sender.acks = (int16_t)(strcmp(acks, "all") == 0 ? -1 : acks[0] - '0');
	p->sender.codec = (unsigned)id;
	p->batch_max = cli_number(c, "batch", 1000, 1, 1000000);
	bool is_valid = record_input_init(&p->input, c);
	p->takes_large_records = p->input.is_json;
	p->k = is_valid ? kc_open(c) : NULL;
	int st = p->k ? run(p) : is_valid ? CLI_UNREACHABLE : CLI_USAGE;
	record_input_release(&p->input);
	if (p->k)
		kc_close(p->k);
	mem_free(p);
	raise_interrupt(st);
	return st;
}

const struct cli_command cmd_produce = {
	.name = "produce",
	.summary = "send lines from standard input to a topic",
	.args = "TOPIC",
	.options = options,
	.examples = "  echo \"user-1:hello\" | moldau produce orders --key-separator :\n"
		    "  seq 1000 | moldau produce numbers --compression zstd\n"
		    "  echo '{\"id\": 7}' | moldau produce orders --value-schema orders-value -H source=test\n"
		    "  moldau consume orders -o beginning -e --output json | moldau produce copy --input json\n",
	.run = run_produce_command,
};
