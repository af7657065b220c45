/* iam_command.h - what `moldau access-keys`, `moldau roles` and `moldau ca` share. */
#ifndef TOOLS_IAM_COMMAND_H
#define TOOLS_IAM_COMMAND_H

#include "tools/cli.h"
#include "msk_client.h"

#define IAM_COLUMNS_MAX 5

/* Ends a table of options. */
#define IAM_COMMON \
	{ "endpoint-url", true, "URL", "the control plane (default $AWS_ENDPOINT_URL, or http://127.0.0.1:9080)" }, \
	{ "ca-bundle", true, "FILE", "the CA of an https endpoint (default $AWS_CA_BUNDLE, or the system's)" }, \
	{ "output", true, "FORMAT", "table (default) or json" }, \
	{ "timeout", true, "SECONDS", "how long to wait for a response (default 30)" }, \
	{ "help", false, NULL, "this text" }, \
	{ NULL, false, NULL, NULL }

struct iam_listing {
	const char *path, *member;
	const char *heads[IAM_COLUMNS_MAX], *cells[IAM_COLUMNS_MAX];	/* cells: members of an item */
};

/* Each returns a new value, or NULL after an error message. */
json_t *iam_read_file(const struct cli *c, const char *option);
/* By --policy, --read-only or --full-access. */
json_t *iam_read_policy(const struct cli *c);
/* By --tag KEY=VALUE; perhaps empty. */
json_t *iam_read_tags(const struct cli *c);

/* Each returns an exit code. */
int iam_list(const struct cli *c, const struct msk_client *client, const struct iam_listing *listing);
/* Takes over target and input, and prints the response, or `done` and its ARN. */
int iam_change(const struct cli *c, const struct msk_client *client, const char *method, json_t *target, json_t *input,
	       const char *done);

#endif
