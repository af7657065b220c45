/* check.c - moldau mirror check, and the inventory as verify and promote ask for it. */
#include "json/wire_json.h"
#include "mirror.h"
#include "tools/admin_command.h"

#define ACCEPTED_MAX 64			/* as many options as a command line has */

struct str *mirror_read_accepted(const struct cli *c, int32_t *ret_n)
{
	static struct str entries[ACCEPTED_MAX];

	for (*ret_n = 0; *ret_n < ACCEPTED_MAX && cli_values(c, "accept", *ret_n); ++*ret_n)
		entries[*ret_n] = str_of(cli_values(c, "accept", *ret_n));
	return entries;
}

int mirror_take_inventory(struct kc *k, const struct cli *c, const struct topic_names *names, bool is_quick,
			  struct check_mirror_response *ret)
{
	static const char what[] = "cannot check the mirror";
	struct check_mirror_request request = {
		.name = str_of(c->args[1]),
		.topics = names->v,
		.topics_n = names->n,
		.with_items = cli_has(c, "inventory"),
		.accepts_all = cli_has(c, "accept-not-carried-over"),
		.is_quick = is_quick,
	};

	request.accepted = mirror_read_accepted(c, &request.accepted_n);
	int status = admin_command_call(k, KC_ANY, KAFKA_CHECK_MIRROR, &request, ret, what);

	return status != CLI_OK ? status : mirror_report_refusal(what, ret->error_code, ret->error_message);
}

bool mirror_finding_stops(struct str severity)
{
	return !str_is(severity, "warning") && !str_is(severity, "accepted");
}

void mirror_describe_unsettled(int32_t n, char ret[MIRROR_REASON_BYTES])
{
	snprintf(ret, MIRROR_REASON_BYTES, "%d %s different or unknown", n, n == 1 ? "item is" : "items are");
}

static bool has_severity(const struct check_mirror_response *response, const char *severity)
{
	for (int32_t i = 0; i < response->findings_n; i++)
		if (str_is(response->findings[i].severity, severity))
			return true;
	return false;
}

static bool has_loss_or_obstacle(const struct check_mirror_response *response)
{
	return has_severity(response, "loss") || has_severity(response, "obstacle");
}

static void print_verdict(const struct check_mirror_response *response)
{
	char unsettled[MIRROR_REASON_BYTES];

	mirror_describe_unsettled(response->unsettled, unsettled);
	if (has_loss_or_obstacle(response))
		puts("\nThe check has failed: records would be lost, or a topic cannot be promoted now.");
	else if (response->unsettled != 0)
		printf("\nThe check has failed: %s. " MIRROR_ACCEPT_HINT "\n", unsettled);
	else if (response->findings_n > 0)
		puts("\nNothing blocks a promotion, but read the warnings first.");
	else
		puts("\nNothing would block a promotion, and nothing that the mirror selects would be lost.");
}

static void print_json(const struct cli *c, const struct check_mirror_response *response, const json_t *result,
		       bool is_ready)
{
	int32_t different = 0, unknown = 0;

	for (int32_t i = 0; i < response->totals_n; i++) {
		different += response->totals[i].not_carried_over;
		unknown += response->totals[i].unknown;
	}
	cli_print_json(json_pack("{s:s, s:b, s:i, s:i, s:i, s:O, s:O, s:O*}", "name", c->args[1], "ready", is_ready,
				 "not_carried_over", different, "unknown", unknown, "unsettled", response->unsettled,
				 "findings", json_object_get(result, "findings"),
				 "totals", json_object_get(result, "totals"),
				 "items", cli_has(c, "inventory") ? json_object_get(result, "items") : NULL),
		       JSON_INDENT(2));
}

int mirror_check(struct kc *k, const struct cli *c)
{
	struct topic_names names = mirror_read_topics(c);
	struct check_mirror_response response;
	int status = mirror_take_inventory(k, c, &names, false, &response);

	mirror_release_topics(&names);
	if (status != CLI_OK)
		return status;
	json_t *result = wire_to_json(&wire_check_mirror_response, 0, &response);
	bool is_ready = response.unsettled == 0 && !has_loss_or_obstacle(&response);

	if (cli_json(c)) {
		print_json(c, &response, result, is_ready);
	} else {
		mirror_print_check(c, result);
		print_verdict(&response);
	}
	json_decref(result);
	return is_ready ? CLI_OK : CLI_FAILED;
}
