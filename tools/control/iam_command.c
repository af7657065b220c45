/* iam_command.c - see iam_command.h. */
#include "iam_command.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "json/record.h"
#include "os/disk/file_os.h"

#define POLICY(actions) "{\"Version\": \"2012-10-17\", \"Statement\": [{\"Effect\": \"Allow\", \"Action\": [" actions \
	"], \"Resource\": \"*\"}]}"
#define READ_ONLY_POLICY POLICY("\"kafka:Describe*\", \"kafka:Get*\", \"kafka:List*\", \"kafka-cluster:Connect\", " \
	"\"kafka-cluster:Describe*\", \"kafka-cluster:ReadData\"")
#define FULL_POLICY POLICY("\"*\"")

json_t *iam_read_file(const struct cli *c, const char *option)
{
	const char *path = cli_value(c, option, NULL);
	char *text = path ? file_read_text(path, NULL) : NULL, what[80];
	const char *reason = path && !text ? strerror(errno) : NULL;
	json_t *contents = text ? record_string(text) : NULL;

	snprintf(what, sizeof what, path ? "cannot read the file of --%s" : "--%s FILE is missing", option);
	if (!text)
		cli_error(what, reason, NULL);
	mem_free(text);
	return contents;
}

json_t *iam_read_policy(const struct cli *c)
{
	if (cli_has(c, "policy") + cli_has(c, "read-only") + cli_has(c, "full-access") != 1) {
		cli_error("exactly one policy is required",
			  NULL, "Give one of --policy FILE, --read-only and --full-access.");
		return NULL;
	}
	if (cli_has(c, "policy"))
		return iam_read_file(c, "policy");
	return json_string(cli_has(c, "read-only") ? READ_ONLY_POLICY : FULL_POLICY);
}

json_t *iam_read_tags(const struct cli *c)
{
	json_t *tags = json_object();

	for (int i = 0; cli_values(c, "tag", i); i++) {
		const char *tag = cli_values(c, "tag", i), *equals = strchr(tag, '=');

		if (!equals || json_object_setn_new(tags, tag, (size_t)(equals - tag), json_string(equals + 1)) != 0) {
			cli_error("--tag must be KEY=VALUE in UTF-8", tag, NULL);
			json_decref(tags);
			return NULL;
		}
	}
	return tags;
}

int iam_list(const struct cli *c, const struct msk_client *client, const struct iam_listing *listing)
{
	json_t *items = NULL;
	int status = msk_list(client, json_sprintf("%s?maxResults=100", listing->path), listing->member, &items);
	int columns = 0;

	if (status != CLI_OK)
		return status;
	if (cli_json(c)) {
		cli_print_json(items, JSON_INDENT(2));
		return CLI_OK;
	}
	while (columns < IAM_COLUMNS_MAX && listing->heads[columns])
		columns++;
	struct cli_table *table = cli_table_new(columns, listing->heads);

	for (size_t i = 0; i < json_array_size(items); i++) {
		for (int k = 0; k < columns; k++) {
			const char *text = record_text(json_array_get(items, i), listing->cells[k]);

			cli_table_cell(table, "%s", text[0] ? text : "-");
		}
	}
	cli_table_print(table, stdout);
	json_decref(items);
	return CLI_OK;
}

int iam_change(const struct cli *c, const struct msk_client *client, const char *method, json_t *target, json_t *input,
	       const char *done)
{
	json_t *response = NULL;
	int status = msk_call(client, method, target, input, &response);

	if (status == CLI_OK && !response) {
		cli_error("there is no such resource", c->args[1], NULL);
		return CLI_FAILED;
	}
	if (status == CLI_OK && cli_json(c))
		cli_print_json(json_incref(response), JSON_INDENT(2));
	else if (status == CLI_OK)
		printable_line(stdout, "%s%s", done, record_text(response, "arn"));
	json_decref(response);
	return status;
}
