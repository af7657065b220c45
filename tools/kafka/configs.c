/* configs.c - the command line of kafka-configs. man/moldau-kafka-tools.1 */
#include "configs.h"

#include "base/conf.h"
#include "base/strings.h"
#include "connection.h"
#include "dispatch.h"

/* options: moldau-kafka-tools.1 */
static const struct cli_option options[] = {
	{ "describe", false, NULL, "show the dynamic configs" },
	{ "all", false, NULL, "with --describe, show all configs" },
	{ "alter", false, NULL, "change configs" },
	{ "add-config", true, "A=1,B=[2,3]", "the configs to set" },
	{ "add-config-file", true, "FILE", "the same from a properties file" },
	{ "delete-config", true, "A,B...", "the configs to remove" },
	{ "entity-type", true, "TYPE...",
	  "topics, brokers, broker-loggers, groups, client-metrics, users, clients or ips" },
	{ "entity-name", true, "NAME...", "the entity of that type" },
	{ "entity-default", false, NULL, "the default entity of that type" },
	{ "topic", true, "NAME", "short for --entity-type topics --entity-name NAME" },
	{ "broker", true, "ID", "the same for a broker" },
	{ "broker-logger", true, "ID", "the same for a broker's log levels" },
	{ "group", true, "ID", "the same for a group" },
	{ "client-metrics", true, "NAME", "the same for a subscription to client metrics" },
	{ "user", true, "NAME", "the same for a user" },
	{ "client", true, "ID", "the same for a client id" },
	{ "ip", true, "ADDRESS", "the same for an address" },
	{ "broker-defaults", false, NULL, "short for --entity-type brokers --entity-default" },
	{ "user-defaults", false, NULL, "the same for users" },
	{ "client-defaults", false, NULL, "the same for client ids" },
	{ "ip-defaults", false, NULL, "the same for addresses" },
	{ "force", false, NULL, "no effect, as in Kafka 3" },
	{ NULL, false, NULL, NULL },
};

/* The numbers are those of ConfigResource.Type and ConfigSource. */
static const struct entity_type entity_types[] = {
	{ "topics", "topic", NULL, 2, 1, NULL },
	{ "clients", "client", "client-defaults", 0, 0, "client-id" },
	{ "users", "user", "user-defaults", 0, 0, "user" },
	{ "brokers", "broker", "broker-defaults", 4, 2, NULL },
	{ "broker-loggers", "broker-logger", NULL, 8, 6, NULL },
	{ "ips", "ip", "ip-defaults", 0, 0, "ip" },
	{ "client-metrics", "client-metrics", NULL, 16, 7, NULL },
	{ "groups", "group", NULL, 32, 8, NULL },
};

#define TYPES (sizeof entity_types / sizeof *entity_types)

/* ---- entities ---- */

static bool is_user_and_client(const struct entity_type *a, const struct entity_type *b)
{
	return strcmp(a->name, "users") == 0 && strcmp(b->name, "clients") == 0;
}

static void add_entity(struct config_job *job, const struct entity_type *type, const char *name)
{
	const struct entity_type *first = job->entities[0].type;

	if (job->entities_n == 2 || (first && !is_user_and_client(first, type) && !is_user_and_client(type, first)))
		arguments_refuse(job->c, "only the entity types users and clients can be given together, each once");
	job->entities[job->entities_n++] = (struct entity){ type, name };
}

static const struct entity_type *find_type(const struct cli *c, const char *name)
{
	for (size_t i = 0; i < TYPES; i++)
		if (strcmp(entity_types[i].name, name) == 0)
			return &entity_types[i];
	arguments_refuse(c, "--entity-type must be topics, brokers, broker-loggers, groups, client-metrics, users, "
			    "clients or ips, not \"%s\"",
			 name);
}

/* The names belong to the types in the order of the command line. */
static void read_long_form(struct config_job *job)
{
	const struct cli *c = job->c;
	const char *type;
	int named = 0;

	for (int i = 0; (type = cli_values(c, "entity-type", i)) != NULL; i++)
		add_entity(job, find_type(c, type), NULL);
	for (int i = 0; i < c->n_set; i++) {
		bool is_name = strcmp(c->set[i].name, "entity-name") == 0;

		if (!is_name && strcmp(c->set[i].name, "entity-default") != 0)
			continue;
		if (named == job->entities_n)
			arguments_refuse(c, "each --entity-name or --entity-default needs an --entity-type");
		/* A variable that is not set would otherwise change the default of all entities. */
		if (is_name && !c->set[i].value[0])
			arguments_refuse(c, "--entity-name is empty; the default entity is --entity-default");
		job->entities[named++].name = c->set[i].value;
	}
}

static void read_shorthands(struct config_job *job)
{
	const struct cli *c = job->c;

	for (const struct entity_type *type = entity_types; type < entity_types + TYPES; type++) {
		const char *name = cli_value(c, type->option, NULL);

		arguments_exclude(c, type->option, "entity-type");
		if (name && !name[0])
			arguments_refuse(c, "the name after --%s is empty", type->option);
		if (name)
			add_entity(job, type, name);
		if (!type->defaults_option || !cli_has(c, type->defaults_option))
			continue;
		arguments_exclude(c, type->defaults_option, "entity-type");
		add_entity(job, type, "");
	}
}

static void read_entities(struct config_job *job)
{
	read_long_form(job);
	read_shorthands(job);
	if (job->entities_n == 0)
		arguments_refuse(job->c, "name an entity, as with --entity-type topics --entity-name orders");
	for (int i = 0; i < job->entities_n; i++) {
		const struct entity *entity = &job->entities[i];

		if (!entity->name && (cli_has(job->c, "alter") || strcmp(entity->type->name, "broker-loggers") == 0))
			arguments_refuse(job->c, "--entity-type %s needs --entity-name here", entity->type->name);
		if (entity->name && !entity->name[0] && !entity->type->defaults_option)
			arguments_refuse(job->c, "the entity type %s has no default entity", entity->type->name);
	}
}

/* ---- changes ---- */

/* The text up to the first separator that is outside brackets. *rest becomes null after the last field. */
static struct str take_outside_brackets(struct str *rest, char separator)
{
	struct str field = *rest;
	bool is_inside = false;

	for (int32_t i = 0; i < field.len; i++) {
		if (field.p[i] == '[' || field.p[i] == ']')
			is_inside = field.p[i] == '[';
		if (field.p[i] != separator || is_inside)
			continue;
		*rest = (struct str){ field.p + i + 1, field.len - i - 1 };
		return (struct str){ field.p, i };
	}
	*rest = STR_NULL;
	return field;
}

/* The message does not repeat the pair, which may have a password. */
static void add_pair(struct config_job *job, struct str pair)
{
	struct str value = pair, name = conf_trim(take_outside_brackets(&value, '='));

	if (value.len < 0 || name.len == 0)
		arguments_refuse(job->c, "--add-config must be like A=1,B=2, or A=[1,2] for a value with commas");
	value = conf_trim(value);
	if (value.len >= 2 && value.p[0] == '[' && value.p[value.len - 1] == ']')
		value = conf_trim((struct str){ value.p + 1, value.len - 2 });
	char *text = mem_strdup(value.p, (size_t)value.len);

	properties_set(&job->added, name.p, (size_t)name.len, text);
	mem_free(text);
}

static void read_changes(struct config_job *job)
{
	const char *list;

	arguments_read_properties(job->c, "add-config-file", NULL, &job->added);
	for (struct str rest = str_of(cli_value(job->c, "add-config", NULL)); rest.len > 0;)
		add_pair(job, take_outside_brackets(&rest, ','));
	for (int i = 0; (list = cli_values(job->c, "delete-config", i)) != NULL; i++)
		for (struct str rest = str_of(list); rest.len > 0;) {
			struct str name = conf_trim(str_next_field(&rest, ','));

			properties_set(&job->deleted, name.p, (size_t)name.len, "");
		}
	if (job->added.n + job->deleted.n == 0)
		arguments_refuse(job->c, "--alter needs --add-config, --add-config-file or --delete-config");
}

static int alter(struct kc *k, const struct config_job *job)
{
	const struct entity *entity = &job->entities[0];
	const char *type = entity->type->name;
	int status = entity->type->resource ? configs_alter_resource(k, job) : configs_alter_client(k, job);

	if (status != CLI_OK)
		return status;
	if (entity->name[0])
		printable_line(stdout, "Completed updating config for %.*s %s.", (int)strlen(type) - 1, type,
			       entity->name);
	else
		printf("Completed updating default config for %s in the cluster.\n", type);
	return CLI_OK;
}

static int run(struct kc *k, const struct config_job *job)
{
	if (cli_has(job->c, "alter"))
		return alter(k, job);
	return job->entities[0].type->resource ? configs_describe_resources(k, job) : configs_describe_clients(k, job);
}

int kafka_configs(int argc, char **argv)
{
	static const struct tool_syntax syntax = {
		.name = "kafka-configs",
		.synopsis = "--bootstrap-server HOST:PORT --describe|--alter --entity-type TYPE [OPTION]...",
		.options = options,
	};
	struct cli c;
	struct config_job job = { .c = &c };

	arguments_parse(&c, &syntax, argc, argv);
	if (arguments_count(&c, "describe alter") != 1)
		arguments_refuse(&c, "give exactly one action: --describe or --alter");
	arguments_exclude(&c, "describe", "add-config add-config-file delete-config");
	arguments_exclude(&c, "add-config", "add-config-file");
	read_entities(&job);
	if (cli_has(&c, "alter"))
		read_changes(&job);
	struct kc *k = connection_open_admin(&c);
	int status = k ? run(k, &job) : CLI_UNREACHABLE;

	if (k)
		kc_close(k);
	properties_release(&job.added);
	properties_release(&job.deleted);
	return status;
}
