/* clusters_rebalancing.c - `moldau clusters set-rebalancing-rules`; see clusters.h. */
#include "base/strings.h"
#include "clusters.h"
#include "json/record.h"
#include "tools/printable.h"

/* A new array of all that --exclude names, or NULL if one is not UTF-8. */
static json_t *collect_patterns(const struct cli *c)
{
	json_t *patterns = json_array();
	const char *list;

	for (int i = 0; (list = cli_values(c, "exclude", i)) != NULL; i++)
		for (struct str rest = str_of(list); rest.len > 0;) {
			struct str pattern = str_next_field(&rest, ',');

			if (json_array_append_new(patterns, json_stringn(pattern.p, (size_t)pattern.len)) != 0) {
				json_decref(patterns);
				return NULL;
			}
		}
	return patterns;
}

/* NULL after a message. */
static json_t *build_request(const struct cli *c)
{
	json_t *request = json_object();
	const char *hours = cli_value(c, "copy-hours", NULL);

	if ((!hours || json_object_set_new(request, "copyHours", json_string(hours)) == 0) &&
	    (!cli_has(c, "exclude") || json_object_set_new(request, "excludedTopics", collect_patterns(c)) == 0))
		return request;
	cli_error("an argument is not valid UTF-8", NULL, NULL);
	json_decref(request);
	return NULL;
}

void clusters_print_rebalancing_rules(const json_t *rules)
{
	const json_t *patterns = record_get(rules, "excludedTopics");

	if (!rules)
		return;
	printable_line(stdout, "%-10s may start only during the hours %s UTC", "copies", record_text(rules,
												     "copyHours"));
	for (size_t i = 0; i < json_array_size(patterns); i++)
		printable_line(stdout, "%-10s %s", "excluded", json_string_value(json_array_get(patterns, i)));
}

int clusters_set_rebalancing_rules(const struct clusters_command *cmd)
{
	if (!cli_has(cmd->cli, "exclude") && !cli_has(cmd->cli, "copy-hours")) {
		char hint[CLUSTERS_HINT_BYTES];

		(void)snprintf(hint, sizeof hint,
			       "`moldau clusters describe %.300s` shows the current rules.",
			       cmd->name);
		cli_error("set-rebalancing-rules needs --exclude or --copy-hours", NULL, hint);
		return CLI_USAGE;
	}
	json_t *request = build_request(cmd->cli), *cluster = NULL, *response = NULL;
	int status = request ? clusters_find(cmd, &cluster) : CLI_USAGE;

	if (status == CLI_OK)
		status = msk_call(&cmd->client, "PUT",
				  msk_target("/v1/clusters/", record_text(cluster, "clusterArn"), "/rebalancing/rules"),
				  json_incref(request), &response);
	if (status == CLI_OK && !response) {
		cli_error("the cluster no longer exists", NULL, NULL);
		status = CLI_FAILED;
	}
	if (status == CLI_OK && cli_json(cmd->cli))
		cli_print_json(json_incref(response), JSON_INDENT(2));
	else if (status == CLI_OK)
		clusters_print_rebalancing_rules(response);
	json_decref(response);
	json_decref(cluster);
	json_decref(request);
	return status;
}
