/* mirror.c - moldau mirror. man/moldau-mirror.1 */
#include "mirror.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "auth/encoding.h"
#include "base/conf.h"
#include "os/clock_os.h"
#include "tools/admin/admin_command.h"
#include "wire/kafka_error.h"

#define POLL_MS 200
#define PROGRESS_MS 2000
#define PATTERNS_MAX 64			/* as many options as a command line has */
#define REASON_BYTES 600

/* options: moldau-mirror.1 */
static const struct cli_option options[] = {
	{ "source-config", true, "FILE", "create, alter: the source's client properties, with bootstrap.servers" },
	{ "topics", true, "REGEX", "create, alter: the topics to copy (default: all); may be repeated" },
	{ "exclude-topics", true, "REGEX", "create, alter: topics to leave out; may be repeated" },
	{ "groups", true, "REGEX", "create, alter: the groups to copy offsets of (default: all); may be repeated" },
	{ "exclude-groups", true, "REGEX", "create, alter: groups to leave out; may be repeated" },
	{ "throttle", true, "RATE", "create, alter: bytes a second for the whole mirror, such as 50M; 0: no limit" },
	{ "prefix", true, "TEXT", "create: put this before the names of topics" },
	{ "from-latest", false, NULL, "create: copy only records that are written from now on" },
	{ "no-acls", false, NULL, "create: do not copy the ACLs of topics" },
	{ "dry-run", false, NULL, "create: check the source, and print what would be copied" },
	{ "partitions", false, NULL, "describe: list all partitions, not only those in trouble" },
	{ "force", false, NULL, "promote: do not wait for the source; what is not copied yet stays there" },
	CLI_COMMON
};

static const struct cli_verb verbs[] = {
	{ "create", 1, 1, "NAME --source-config FILE" }, { "list", 0, 0, "" }, { "describe", 1, 1, "NAME" },
	{ "alter", 1, 1, "NAME" }, { "promote", 1, 62, "NAME [TOPIC]..." }, { "delete", 1, 1, "NAME" },
};

/* ---- calls ---- */

static int report_refusal(const char *what, int16_t code, struct str message)
{
	char detail[REASON_BYTES];

	/* kc_refused() would speak of topic settings, or advise to create the topic. */
	if ((code == KAFKA_INVALID_CONFIG || code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) && message.len > 0) {
		snprintf(detail, sizeof detail, "%.*s", (int)message.len, message.p);
		cli_error(what, detail, code == KAFKA_INVALID_CONFIG ? "Check the file of --source-config." :
			  "\"moldau mirror describe\" lists its topics, and those that are not copied.");
		return CLI_FAILED;
	}
	if (code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
		message = STR("reading mirrors needs the ACL Describe on the cluster; changing them needs Write on the "
			      "cluster, or kafka-cluster:AlterMirror");
	return code == KAFKA_NONE ? CLI_OK : kc_refused(what, code, message);
}

static struct str get_name(const struct cli *c)
{
	return str_of(c->args[1]);
}

/* It is repeated while brokers are away. name NULL: all. Refusals are left in the response. */
static int describe(struct kc *k, struct str name, bool with_partitions, struct describe_mirrors_response *ret)
{
	const struct describe_mirrors_request request = { &name, name.len < 0 ? -1 : 1, with_partitions };
	struct kafka_route route = { .kind = KAFKA_ROUTE_ANY };
	int16_t code;

	arena_reset(kc_arena(k));
	int err = kc_route(k, &route, KC_RETRY, KAFKA_DESCRIBE_MIRRORS, 0, &request, ret, &code);

	if (err == OK && code != KAFKA_NONE)
		ret->error_code = code;
	else if (err == OK && name.len >= 0 && ret->mirrors_n != 1)
		err = E_BAD;
	return err == OK ? CLI_OK : kc_fail(k, "cannot describe mirrors", err);
}

static int describe_or_report(struct kc *k, struct str name, bool with_partitions,
			      struct describe_mirrors_response *ret)
{
	int status = describe(k, name, with_partitions, ret);

	return status != CLI_OK ? status :
	       report_refusal("cannot describe mirrors", ret->error_code, ret->error_message);
}

static int list_mirrors(struct kc *k, const struct cli *c)
{
	struct describe_mirrors_response response;
	int status = describe_or_report(k, STR_NULL, false, &response);

	if (status == CLI_OK)
		mirror_print_list(c, &response);
	return status;
}

static int describe_mirror(struct kc *k, const struct cli *c)
{
	struct describe_mirrors_response response;
	int status = describe_or_report(k, get_name(c), true, &response);

	if (status == CLI_OK)
		mirror_print_description(c, &response.mirrors[0]);
	return status;
}

/* ---- create and alter ---- */

/* -1: the option is not given. */
static int64_t parse_throttle(const struct cli *c)
{
	static const char units[] = "KMG";
	const char *text = cli_value(c, "throttle", NULL);

	if (!text)
		return -1;
	struct str digits = { text, (int32_t)strspn(text, "0123456789") };
	const char *rest = text + digits.len, *unit = rest[0] && !rest[1] ? strchr(units, rest[0]) : NULL;
	int shift = unit ? 10 * (int)(unit - units + 1) : 0;
	int64_t rate;

	if ((unit || !rest[0]) && conf_parse_int(digits, &rate) && rate <= INT64_MAX >> shift)
		return rate << shift;
	cli_error("--throttle is a number of bytes a second, which K, M or G may follow", text, "For example: 50M");
	exit(CLI_USAGE);
}

/* Leaves the list alone if the option is not given. An empty value adds nothing, so that a list can be emptied. */
static void read_patterns(struct kc *k, const struct cli *c, const char *option, struct str **list, int32_t *n)
{
	if (!cli_has(c, option))
		return;
	*list = admin_command_alloc(k, PATTERNS_MAX, sizeof **list);
	*n = 0;
	for (int i = 0; cli_values(c, option, i); i++)
		if (cli_values(c, option, i)[0])
			(*list)[(*n)++] = str_of(cli_values(c, option, i));
}

#define READ_SELECTION(k, c, request) do { \
	read_patterns(k, c, "topics", &(request).include_topics, &(request).include_topics_n); \
	read_patterns(k, c, "exclude-topics", &(request).exclude_topics, &(request).exclude_topics_n); \
	read_patterns(k, c, "groups", &(request).include_groups, &(request).include_groups_n); \
	read_patterns(k, c, "exclude-groups", &(request).exclude_groups, &(request).exclude_groups_n); \
} while (0)

static int create_mirror(struct kc *k, const struct cli *c)
{
	static const char what[] = "cannot create the mirror";
	json_t *source = mirror_read_source(cli_value(c, "source-config", NULL)), *value;
	struct create_mirror_request request;
	struct create_mirror_response response;
	struct str all = STR(".*");
	const char *name;

	wire_init(&wire_create_mirror_request, &request);
	request.name = get_name(c);
	request.include_topics = request.include_groups = &all;
	request.include_topics_n = request.include_groups_n = 1;
	READ_SELECTION(k, c, request);
	request.topic_prefix = str_of(cli_value(c, "prefix", ""));
	request.start_at_latest = cli_has(c, "from-latest");
	request.throttle = cli_has(c, "throttle") ? parse_throttle(c) : 0;
	request.copy_acls = !cli_has(c, "no-acls");
	request.validate_only = cli_has(c, "dry-run");
	request.source = admin_command_alloc(k, json_object_size(source), sizeof *request.source);
	json_object_foreach(source, name, value)
		request.source[request.source_n++] =
			(struct create_mirror_request_property){ str_of(name),
								 bytes_of_str(str_of(json_string_value(value))) };
	int status = admin_command_call(k, KC_ANY, KAFKA_CREATE_MIRROR, &request, &response, what);

	json_decref(source);
	if (status == CLI_OK)
		status = report_refusal(what, response.error_code, response.error_message);
	if (status == CLI_OK)
		mirror_print_created(c, &response);
	return status;
}

static int alter_mirror(struct kc *k, const struct cli *c)
{
	static const char what[] = "cannot alter the mirror";
	json_t *source = cli_has(c, "source-config") ? mirror_read_source(cli_value(c, "source-config", NULL)) : NULL;
	struct alter_mirror_request request;
	struct alter_mirror_response response;
	const char *name;
	json_t *value;

	wire_init(&wire_alter_mirror_request, &request);
	request.name = get_name(c);
	READ_SELECTION(k, c, request);
	request.throttle = parse_throttle(c);
	request.source = admin_command_alloc(k, json_object_size(source), sizeof *request.source);
	request.source_n = source ? 0 : -1;
	json_object_foreach(source, name, value)
		request.source[request.source_n++] =
			(struct alter_mirror_request_property){ str_of(name),
								 bytes_of_str(str_of(json_string_value(value))) };
	int status = admin_command_call(k, KC_ANY, KAFKA_ALTER_MIRROR, &request, &response, what);

	json_decref(source);
	if (status == CLI_OK)
		status = report_refusal(what, response.error_code, response.error_message);
	return status == CLI_OK ? describe_mirror(k, c) : status;
}

/* ---- promote and delete ---- */

struct progress {
	int32_t topics, pending, failed;	/* of those that were asked for */
	int64_t lag;
	bool is_done;
	char reason[REASON_BYTES];
};

static bool names_topics(const struct cli *c)
{
	return c->n_args > 2;
}

static bool is_asked_for(const struct cli *c, struct str topic)
{
	for (int i = 2; i < c->n_args; i++)
		if (str_is(topic, c->args[i]))
			return true;
	return !names_topics(c);
}

static bool has_failed(const struct describe_mirrors_response_topic *topic)
{
	return str_is(topic->state, "promoting") && topic->failed_partitions > 0;
}

static struct progress measure_progress(const struct cli *c, const struct describe_mirrors_response_mirror *mirror)
{
	struct progress p = { 0 };
	struct str reason = mirror->last_error;

	for (int32_t i = 0; i < mirror->topics_n; i++) {
		const struct describe_mirrors_response_topic *topic = &mirror->topics[i];

		if (!is_asked_for(c, topic->name))
			continue;
		p.topics++;
		if (str_is(topic->state, "promoted"))
			continue;
		p.pending++;
		p.failed += has_failed(topic);
		if (has_failed(topic))
			continue;
		p.lag += topic->lag > 0 && topic->lag < INT64_MAX - p.lag ? topic->lag : 0;
		reason = reason.len > 0 ? reason : topic->reason;
	}
	/* A whole mirror first takes the topics that the source has got since the last survey. */
	p.is_done = p.pending == 0 && (names_topics(c) || str_is(mirror->state, "promoted"));
	snprintf(p.reason, sizeof p.reason, "%.*s", reason.len > 0 ? (int)reason.len : 0,
		 reason.len > 0 ? reason.p : "");
	return p;
}

/* The hint names one topic: --force for the whole mirror would cut off the others too. */
static int report_failed_topics(struct kc *k, const struct cli *c, const struct progress *progress)
{
	struct describe_mirrors_response response;
	int status = describe_or_report(k, get_name(c), true, &response);

	if (status != CLI_OK)
		return status;
	printable_line(stderr, "moldau: %d of %d topics are writable; the others have failed, and stay read-only",
		       progress->topics - progress->pending, progress->topics);
	for (int32_t i = 0; i < response.mirrors[0].topics_n; i++) {
		const struct describe_mirrors_response_topic *topic = &response.mirrors[0].topics[i];
		int32_t at = 0;

		while (at < topic->partitions_n && !str_is(topic->partitions[at].state, "failed"))
			at++;
		if (at == topic->partitions_n || !is_asked_for(c, topic->name))
			continue;
		struct str reason = topic->partitions[at].reason.len > 0 ? topic->partitions[at].reason : STR("");

		printable_line(stderr, "  %.*s-%d: %.*s", (int)topic->name.len, topic->name.p, at, (int)reason.len,
			       reason.p);
		printable_line(stderr, "    To keep what was copied: moldau mirror promote %s %.*s --force", c->args[1],
			       (int)topic->name.len, topic->name.p);
	}
	return CLI_FAILED;
}

static uint64_t now_ms(void)
{
	return clock_os()->mono_us(clock_os()) / 1000;
}

/*
 * Polls until the topics are writable. --timeout limits a standstill. omissions: see mirror_note_omissions();
 * NULL for a deletion, which lasts until the mirror is gone.
 */
static int wait_for_topics(struct kc *k, const struct cli *c, json_t *omissions, struct progress *ret)
{
	uint64_t timeout_ms = (uint64_t)cli_number(c, "timeout", 30, 1, 3600) * 1000;
	uint64_t moved_ms = now_ms(), shown_ms = moved_ms;
	struct describe_mirrors_response response;
	bool until_gone = !omissions;

	for (struct progress before = { 0 };; before = *ret) {
		int status = describe(k, get_name(c), false, &response);

		if (status != CLI_OK || (until_gone && response.error_code == KAFKA_RESOURCE_NOT_FOUND))
			return status;
		if (response.error_code != KAFKA_NONE)
			return report_refusal("cannot follow the mirror", response.error_code, response.error_message);
		*ret = measure_progress(c, &response.mirrors[0]);
		if (omissions)
			mirror_note_omissions(omissions, &response.mirrors[0]);
		if (ret->is_done && !until_gone)
			return CLI_OK;
		/* A broker that has not heard of --force or of the deletion yet still reports the failures. */
		if (ret->failed > 0 && ret->failed == ret->pending && !until_gone && !cli_has(c, "force"))
			return report_failed_topics(k, c, ret);
		if (ret->pending != before.pending || ret->lag != before.lag)
			moved_ms = now_ms();
		if (now_ms() - moved_ms > timeout_ms) {
			cli_error("the topics are not all writable yet; the cluster goes on trying",
				  ret->reason[0] ? ret->reason : NULL,
				  until_gone || cli_has(c, "force") ? "See \"moldau health\"." :
				  "See \"moldau mirror describe\". --force keeps only what was copied so far.");
			return CLI_FAILED;
		}
		if (now_ms() - shown_ms >= PROGRESS_MS) {
			shown_ms = now_ms();
			printable_line(stderr, "%d of %d topics are writable; the others lag by %lld offsets%s%s",
				       ret->topics - ret->pending, ret->topics, (long long)ret->lag,
				       ret->reason[0] ? ": " : "", ret->reason);
		}
		nanosleep(&(struct timespec){ .tv_nsec = POLL_MS * 1000000L }, NULL);
	}
}

/* Whoever may promote need not be allowed to describe, so a refusal is left to the requests that follow. */
static int check_promotion(struct kc *k, const struct cli *c, json_t *omissions)
{
	struct describe_mirrors_response response;
	int status = describe(k, get_name(c), false, &response);

	if (status != CLI_OK || response.error_code != KAFKA_NONE)
		return status;
	mirror_note_omissions(omissions, &response.mirrors[0]);
	if (response.mirrors[0].topics_n > 0 || names_topics(c) || cli_has(c, "force"))
		return CLI_OK;
	cli_error("cannot promote the mirror", "It has no topics, so nothing was copied.",
		  "See \"moldau mirror describe\". A pattern of --topics must match a whole name.");
	return CLI_FAILED;
}

static int request_promotion(struct kc *k, const struct cli *c)
{
	static const char what[] = "cannot promote the mirror";
	struct promote_mirror_request request = {
		get_name(c), admin_command_alloc(k, (size_t)c->n_args, sizeof(struct str)),
		names_topics(c) ? c->n_args - 2 : -1, cli_has(c, "force"),
	};
	struct promote_mirror_response response;

	for (int32_t i = 0; i < request.topics_n; i++)
		request.topics[i] = str_of(c->args[2 + i]);
	int status = admin_command_call(k, KC_ANY, KAFKA_PROMOTE_MIRROR, &request, &response, what);

	return status == CLI_OK ? report_refusal(what, response.error_code, response.error_message) : status;
}

static int promote_mirror(struct kc *k, const struct cli *c)
{
	struct progress progress = { 0 };
	json_t *omissions = json_object();
	int status = check_promotion(k, c, omissions);

	if (status == CLI_OK)
		status = request_promotion(k, c);
	if (status == CLI_OK)
		status = wait_for_topics(k, c, omissions, &progress);
	size_t warnings = mirror_print_omissions(omissions, !names_topics(c));

	json_decref(omissions);
	if (status != CLI_OK || cli_json(c))
		return status == CLI_OK ? describe_mirror(k, c) : status;
	printf("Promoted %d topic%s of the mirror %s. %s\n", progress.topics, progress.topics == 1 ? "" : "s",
	       c->args[1], warnings > 0 ? "Read the warnings before clients move." :
	       "Clients can write to this cluster now.");
	return CLI_OK;
}

static int delete_mirror(struct kc *k, const struct cli *c)
{
	static const char what[] = "cannot delete the mirror";
	struct delete_mirror_response response;
	struct progress progress = { 0 };
	int status = admin_command_call(k, KC_ANY, KAFKA_DELETE_MIRROR, &(struct delete_mirror_request){ get_name(c) },
					&response, what);

	if (status == CLI_OK)
		status = report_refusal(what, response.error_code, response.error_message);
	if (status == CLI_OK)
		status = wait_for_topics(k, c, NULL, &progress);
	if (status == CLI_OK && cli_json(c))
		cli_print_json(json_pack("{s:s, s:b}", "name", c->args[1], "deleted", 1), JSON_INDENT(2));
	else if (status == CLI_OK)
		printf("Deleted the mirror %s. Its topics stay, and are writable.\n", c->args[1]);
	return status;
}

int cmd_mirror(int argc, char **argv)
{
	static int (*const run[])(struct kc *, const struct cli *) = {
		create_mirror, list_mirrors, describe_mirror, alter_mirror, promote_mirror, delete_mirror,
	};
	static const char synopsis[] =
		"moldau mirror create|list|describe|alter|promote|delete [NAME] [OPTION]...\n\n"
		"  moldau mirror create old --source-config source.properties --dry-run\n"
		"  moldau mirror create old --source-config source.properties --topics 'orders.*' --throttle 50M\n"
		"  moldau mirror describe old\n"
		"  moldau mirror promote old";
	struct cli c;

	if (!cli_parse(&c, "moldau mirror", synopsis, options, argc, argv))
		return CLI_USAGE;
	int verb = cli_verb(&c, verbs, sizeof verbs / sizeof verbs[0]);

	if (verb < 0)
		return CLI_USAGE;
	if (run[verb] == create_mirror && !cli_has(&c, "source-config"))
		return admin_command_usage("moldau mirror create needs --source-config FILE",
					   "It has Kafka's client properties, with bootstrap.servers.");
	struct kc *k = kc_open_with_own_id(&c);

	if (!k)
		return CLI_UNREACHABLE;
	int status = CLI_FAILED;

	if (kc_version(k, KAFKA_DESCRIBE_MIRRORS, 0) < 0)
		cli_error("this cluster has no mirrors", "It is Apache Kafka, or an earlier release of Moldau.",
			  "--bootstrap names the target; the source is in --source-config.");
	else
		status = run[verb](k, &c);
	kc_close(k);
	return status;
}
