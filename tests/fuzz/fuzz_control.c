/*
 * fuzz_control.c - requests to moldau-control: the target, the signature, the body, and the handler that takes them.
 * A body also serves as a value of custom.advertised.listeners, as a range of ports and as a root key.
 *
 * The input is requests with lines "--" between them. Each is "METHOD TARGET\n", lines "Name:value\n", an empty line,
 * and the body. One with the header X-Service is signed (control_plane.h), and must succeed as it is in the corpus.
 * @one and @two stand for the ARNs of the clusters, @version for the version of the first, and @{member} for the text
 * of that member in the latest response that had it.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "control/advertised.h"
#include "control/api/sigv4.h"
#include "control/api/target.h"
#include "control/cluster.h"
#include "control/published.h"
#include "control/security/keys.h"
#include "tests/fuzz/control/control_plane.h"
#include "replay.h"

#define HEADERS_MAX 100
#define REQUESTS_MAX 24
#define REQUEST_BYTES_MAX (1u << 20)
#define SEPARATOR "\n--\n"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* Cuts the text before the separator off and returns it. */
static char *take_until(char **cursor, const char *separator)
{
	char *start = *cursor, *end = start + strcspn(start, separator);

	*cursor = end + (*end != 0);
	*end = 0;
	return start;
}

static void check_signature(const struct http_request *request)
{
	char authorization[SIGV4_HEADER_BYTES];
	struct sigv4 auth;

	if (sigv4_parse(request, &auth).type)
		return;
	must(sigv4_verify(request, &auth, "a secret that has signed nothing", auth.time_s).type != NULL);
	if (sigv4_sign(request, &auth, "secret", authorization))
		must(strstr(authorization, auth.signed_headers) != NULL);
}

static void check_options(const char *text)
{
	struct chosen_key key;
	int first, last;

	if (published_parse_range(text, &first, &last))
		must(first >= 1 && first <= last && last <= UINT16_MAX);
	if (!keys_parse_chosen(text, &key))
		must(key.id[0] && key.secret[0] && strncmp(text, key.id, strlen(key.id)) == 0);
}

/* The value of the placeholder at the start of *text, which is then removed; or null. */
static struct str take_placeholder(struct str *text, const struct control *control, const json_t *members)
{
	const struct cluster *one = cluster_find(control, cluster_record_get_name, "one");

	if (str_skip_prefix(text, "@one"))
		return str_of(one->arn);
	if (str_skip_prefix(text, "@two"))
		return str_of(cluster_find(control, cluster_record_get_name, "two")->arn);
	if (str_skip_prefix(text, "@version"))
		return str_of(json_string_value(json_object_get(one->record, "currentVersion")));
	if (!str_skip_prefix(text, "@{"))
		return STR_NULL;
	struct str name = str_next_field(text, '}');
	const char *value = json_string_value(json_object_getn(members, name.p, (size_t)name.len));

	return str_of(value ? value : "");
}

/* In the first line, values are percent-encoded. */
static void expand_placeholders(struct buf *out, struct str text, const struct control *control, const json_t *members)
{
	for (bool is_first_line = true; text.len > 0;) {
		struct str value = take_placeholder(&text, control, members);

		if (value.len < 0) {
			is_first_line &= text.p[0] != '\n';
			buf_u8(out, (uint8_t)text.p[0]);
			text = (struct str){ text.p + 1, text.len - 1 };
		} else if (is_first_line) {
			percent_encode(out, value.p, (size_t)value.len, "");
		} else {
			buf_put_str(out, value);
		}
	}
	buf_u8(out, 0);
}

static void call_api(const struct http_request *request, json_t *members)
{
	struct api_response response = control_plane_call(request);

	if (replay_is_of_corpus && http_find_header(request, "X-Service") && response.status >= 300) {
		fprintf(stderr, "%s %s: status %d\n", request->method, request->target, response.status);
		json_dumpf(response.body, stderr, 0);
		abort();
	}
	must(response.status >= 200 && response.status != 500);
	json_object_update_new(members, response.body);
}

/* text has len bytes and a final 0. */
static void run_request(char *text, size_t len, json_t *members)
{
	struct http_header headers[HEADERS_MAX];
	struct http_request request = { .headers = headers };
	struct target target;
	char why[CONTROL_WHY_BYTES] = "", *cursor = text;

	request.method = take_until(&cursor, " ");
	request.target = take_until(&cursor, "\n");
	for (char *line; *(line = take_until(&cursor, "\n")) && request.headers_n < HEADERS_MAX;) {
		const char *name = take_until(&line, ":");

		headers[request.headers_n++] = (struct http_header){ name, line };
	}
	request.body = cursor;
	request.body_len = len - (size_t)(cursor - text);
	if (target_parse(request.target, &target)) {
		must(json_array_size(target.segments) > 0);
		target_release(&target);
	}
	check_signature(&request);
	check_options(cursor);
	must(advertised_check_value(cursor, why) == (why[0] == 0));
	call_api(&request, members);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	const struct control *control = control_plane_open();
	json_t *members = json_object();

	for (size_t at = 0, i = 0; at < n && i < REQUESTS_MAX; i++) {
		const uint8_t *end = memmem(p + at, n - at, SEPARATOR, strlen(SEPARATOR));
		size_t len = end ? (size_t)(end - p) - at : n - at;
		struct buf text;

		buf_init(&text, REQUEST_BYTES_MAX);
		expand_placeholders(&text, (struct str){ (const char *)p + at, (int32_t)len }, control, members);
		if (!text.bad)
			run_request((char *)text.p, text.len - 1, members);
		buf_release(&text);
		at += len + strlen(SEPARATOR);
	}
	json_decref(members);
	control_plane_close();
	return 0;
}
