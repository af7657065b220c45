/* complete.c - see complete.h. Options come from the command's table, and verbs from its synopsis. */
#include "complete.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "json/record.h"
#include "tools/admin/groups.h"
#include "tools/control/channels.h"
#include "tools/control/msk_client.h"
#include "tools/profile/profile_file.h"
#include "tools/records/registry_client.h"

#define OFFER_FILES 1
#define VERBS_MAX 32
#define VERB_BYTES 32

struct completion {
	struct cli c;			/* the words before the current one */
	const char *current;
	char verbs[VERBS_MAX][VERB_BYTES];
	int verbs_n;
};

static struct {
	int argc;
	char **argv;
} line;

/* Any client may name a group, so what a terminal would act on is left out. */
static void offer(const struct completion *s, struct str word)
{
	char *text = mem_strdup(word.p, (size_t)word.len), *printable = printable_copy(text);

	if (text[0] && strncmp(text, s->current, strlen(s->current)) == 0 && strcmp(text, printable) == 0)
		puts(text);
	mem_free(printable);
	mem_free(text);
}

static void offer_topics(const struct completion *s)
{
	struct kc *k = kc_open(&s->c);
	struct metadata_response metadata = { 0 };

	if (k && kc_metadata(k, NULL, &metadata) == OK)
		for (int32_t i = 0; i < metadata.topics_n; i++)
			if (!metadata.topics[i].is_internal || s->current[0])
				offer(s, metadata.topics[i].name);
}

static void offer_groups(const struct completion *s)
{
	struct kc *k = kc_open(&s->c);
	json_t *names = k ? groups_list_names(k) : NULL;

	for (size_t i = 0; i < json_array_size(names); i++)
		offer(s, str_of(json_string_value(json_array_get(names, i))));
	json_decref(names);
}

static void offer_subjects(const struct completion *s)
{
	char why[SCHEMA_WHY_BYTES];
	struct registry *registry;
	struct kc *k;

	if (registry_client_require(&s->c, &registry, &k) != CLI_OK)
		return;
	json_t *names = registry_list_subjects(registry, why);

	for (size_t i = 0; i < json_array_size(names); i++)
		offer(s, str_of(json_string_value(json_array_get(names, i))));
	json_decref(names);
	registry_free(registry);
}

static void offer_clusters(const struct completion *s)
{
	struct msk_client client;
	json_t *clusters = NULL;

	if (msk_client_init(&client, &s->c) == CLI_OK)
		(void)msk_list(&client, json_string("/api/v2/clusters?maxResults=100"), "clusterInfoList", &clusters);
	for (size_t i = 0; i < json_array_size(clusters); i++)
		offer(s, str_of(record_text(json_array_get(clusters, i), "clusterName")));
	json_decref(clusters);
}

static void offer_channels(const struct completion *s)
{
	json_t *channels = NULL;

	(void)channels_list_for(&s->c, &channels);
	for (size_t i = 0; i < json_array_size(channels); i++)
		offer(s, str_of(record_text(json_array_get(channels, i), "channelName")));
	json_decref(channels);
}

static void offer_profiles(const struct completion *s)
{
	json_t *file = profile_file_read(), *profiles = json_object_get(file, "profiles");

	for (void *it = json_object_iter(profiles); it; it = json_object_iter_next(profiles, it))
		offer(s, str_of(json_object_iter_key(it)));
	json_decref(file);
}

static void offer_files(const struct completion *s)
{
	(void)s;
	exit(OFFER_FILES);
}

/* The first row that matches "COMMAND VERB POSITION" or "COMMAND --OPTION" counts. */
static const struct {
	const char *pattern;
	void (*offer)(const struct completion *s);
	const char *words;
} sources[] = {
	{ "* --topic", offer_topics, NULL },
	{ "* --group", offer_groups, NULL },
	{ "* --cluster", offer_clusters, NULL },
	{ "* --profile", offer_profiles, NULL },
	{ "* --output", NULL, "table json" },
	{ "channels --@(start|from)", NULL, "earliest latest" },
	{ "channels --values", NULL, "raw string json schema" },
	{ "channels --keys", NULL, "raw schema" },
	{ "channels --partition", NULL, "hour day none" },
	{ "channels --format", NULL, "records parquet" },
	{ "channels --compression", NULL, "none gzip snappy zstd" },
	{ "* --compression", NULL, "none gzip snappy lz4 zstd" },
	{ "* --acks", NULL, "all 1 0" },
	{ "* --isolation", NULL, "committed uncommitted" },
	{ "* --input", NULL, "lines json" },
	{ "consume --offset", NULL, "beginning end" },
	{ "top --sort", NULL, "bytes requests errors throttled" },
	{ "@(top|clients) --@(broker|limit|interval|since|principal|client-id|address)", NULL, "" },
	{ "consume --filter", NULL, "" },
	{ "@(apply|export) --only", NULL, "topics access subjects" },
	{ "apply --allow-data-loss", offer_topics, NULL },
	{ "schemas --type", NULL, "avro protobuf json" },
	{ "schemas --set", NULL,
	  "BACKWARD BACKWARD_TRANSITIVE FORWARD FORWARD_TRANSITIVE FULL FULL_TRANSITIVE NONE default" },
	{ "schemas --@(version|id|reference|registry)", NULL, "" },
	{ "* --*", offer_files, NULL },
	{ "@(topics|clusters|channels|profile) @(create|attach|list*) *", NULL, "" },
	{ "groups list *", NULL, "" },
	{ "@(topics|produce|consume|perf) *", offer_topics, NULL },
	{ "schemas * 1", offer_subjects, NULL },
	{ "schemas @(register|check) 2", offer_files, NULL },
	{ "groups import 2", offer_files, NULL },
	{ "groups *", offer_groups, NULL },
	{ "clusters @(import-ca 1|configure 2)", offer_files, NULL },
	{ "clusters * 1", offer_clusters, NULL },
	{ "channels * 1", offer_channels, NULL },
	{ "profile * 1", offer_profiles, NULL },
	{ "@(log|apply) *", offer_files, NULL },
	{ "hosts * 1", offer_files, NULL },
};

static void offer_values(const struct completion *s, const char *place)
{
	for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
		if (fnmatch(sources[i].pattern, place, FNM_EXTMATCH) != 0)
			continue;
		for (const char *word = sources[i].words; word && *word; word += strspn(word, " ")) {
			offer(s, (struct str){ word, (int32_t)strcspn(word, " ") });
			word += strcspn(word, " ");
		}
		if (sources[i].offer)
			sources[i].offer(s);
		return;
	}
}

/* "moldau tier check|discard TOPIC [OPTION]..." before the examples: a verb follows the program or a bar. */
static void read_verbs(struct completion *s, const char *program, const char *synopsis)
{
	int depth = 0;

	for (const char *at = synopsis; *at && strncmp(at, "\n\n", 2) != 0 && s->verbs_n < VERBS_MAX; at++) {
		const char *word = strncmp(at, program, strlen(program)) == 0 ? at + strlen(program) :
				   *at == '|' && depth == 0 ? at + 1 : "";

		depth += (*at == '[') - (*at == ']');
		word += strspn(word, " ");
		if (*word >= 'a' && *word <= 'z')
			(void)snprintf(s->verbs[s->verbs_n++], VERB_BYTES, "%.*s",
				       (int)strspn(word, "abcdefghijklmnopqrstuvwxyz-"), word);
	}
}

static void offer_options(const struct completion *s)
{
	char word[64];

	for (const struct cli_option *o = s->c.options; o->name; o++) {
		bool is_for_some = false;

		for (int i = 0; i < s->verbs_n; i++)
			is_for_some |= cli_option_is_for(o, s->verbs[i]);
		(void)snprintf(word, sizeof word, "--%s", o->name);
		if (!is_for_some || s->c.n_args == 0 || cli_option_is_for(o, s->c.args[0]))
			offer(s, str_of(word));
	}
}

/* Takes the place of cli_parse() in the command's function, and does not return to it. */
static void on_command(const char *program, const char *synopsis, const struct cli_option *options)
{
	static struct completion s;
	static char timeout[] = "--timeout=2";
	const struct cli_option *pending = line.argc > 1 ? cli_find_option(options, line.argv[line.argc - 2]) : NULL;
	char *words[64], place[256];
	int n = 0;

	cli_on_parse = NULL;
	pending = pending && pending->has_value ? pending : NULL;
	for (int i = 0; i < line.argc - 1 - (pending != NULL) && n < 63; i++)
		if (strcmp(line.argv[i], "--help") != 0 && strcmp(line.argv[i], "-h") != 0)
			words[n++] = line.argv[i];
	if (cli_find_option(options, "--timeout"))
		words[n++] = timeout;
	s.current = line.argv[line.argc - 1];
	if (!cli_parse(&s.c, program, synopsis, options, n, words))
		exit(CLI_OK);
	read_verbs(&s, program, synopsis);
	(void)snprintf(place, sizeof place, "%s %s%s %d", program + strlen("moldau "), pending ? "--" : "",
		       pending ? pending->name : s.verbs_n > 0 && s.c.n_args > 0 ? s.c.args[0] : "-", s.c.n_args);
	if (pending)
		*strrchr(place, ' ') = '\0';
	if (!pending && s.current[0] == '-')
		offer_options(&s);
	else if (pending || s.verbs_n == 0 || s.c.n_args > 0)
		offer_values(&s, place);
	else
		for (int i = 0; i < s.verbs_n; i++)
			offer(&s, str_of(s.verbs[i]));
	exit(CLI_OK);
}

void complete_command(int (*run)(int argc, char **argv), int argc, char **argv)
{
	static char help[] = "--help";

	line.argc = argc;
	line.argv = argv;
	cli_on_parse = on_command;
	(void)run(1, (char *[]){ help, NULL });
	exit(CLI_OK);
}
