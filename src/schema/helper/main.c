/* main.c - moldau-schema: serves the requests of schema/protocol.h on its standard input. man/moldau-schema.8 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/be.h"
#include "base/mem.h"
#include "os/helper_os.h"
#include "schema/helper/format.h"

#define BATCH_ROW_BYTES_MAX (1 << 20)
#define KEPT_RESULT_BYTES (512 << 10)	/* were it freed, the heap would shrink and grow again for each batch */

static bool send_response(bool is_done, const void *payload, size_t len)
{
	uint8_t header[SCHEMA_RESPONSE_HEADER_BYTES] = { is_done };

	be32_put(header + 1, (uint32_t)len);
	return helper_os_write(STDOUT_FILENO, header, sizeof header) && helper_os_write(STDOUT_FILENO, payload, len);
}

/*
 * The parent sends a request that has no response here once more. That is so for one whose result finds no room, since
 * it may fit when it is alone.
 */
static bool run_batch(struct loaded_schema slots[SCHEMA_SLOTS], struct conversion *batch)
{
	struct buf *out = batch->out;
	struct conversion c = { .out = out };

	for (size_t at = 0; batch->in_len - at >= SCHEMA_REQUEST_HEADER_BYTES;) {
		const uint8_t *header = batch->in + at;
		size_t before = out->len, start = before + SCHEMA_RESPONSE_HEADER_BYTES;

		c.in = header + SCHEMA_REQUEST_HEADER_BYTES;
		c.in_len = be32_get(header + 2);
		at += SCHEMA_REQUEST_HEADER_BYTES + c.in_len;
		if (at > batch->in_len)
			return format_fail(batch, "the batch is not valid");
		if (schema_operation_makes_row(header[0]) && before > BATCH_ROW_BYTES_MAX)
			break;
		bool is_done = buf_room(out, SCHEMA_RESPONSE_HEADER_BYTES) &&
			       format_run(&slots[header[1]], header[0], &c);

		if (!is_done && !out->bad) {
			out->len = start;
			buf_put(out, c.why, strlen(c.why));
		}
		if (out->bad) {
			out->len = before;
			break;
		}
		out->p[before] = is_done;
		be32_put(out->p + before + 1, (uint32_t)(out->len - start));
	}
	return true;
}

static bool run_request(struct loaded_schema slots[SCHEMA_SLOTS], const uint8_t *header, struct conversion *c)
{
	if (header[0] == SCHEMA_PING)
		return true;
	return header[0] == SCHEMA_BATCH ? run_batch(slots, c) : format_run(&slots[header[1]], header[0], c);
}

/* The first request has been read, but nothing has been parsed. */
static bool confine(const uint8_t *header, const struct conversion *c)
{
	uint64_t heap_mib = header[0] == SCHEMA_PING && c->in_len == 4 ? be32_get(c->in) : SCHEMA_MEMORY_MIB;

	return helper_os_confine((uint64_t)SCHEMA_MEMORY_MIB << 20, heap_mib << 20);
}

static bool serve_request(struct loaded_schema slots[SCHEMA_SLOTS], struct buf *out)
{
	static bool is_confined;
	uint8_t header[SCHEMA_REQUEST_HEADER_BYTES];

	if (!helper_os_read(STDIN_FILENO, header, sizeof header) || be32_get(header + 2) > SCHEMA_PAYLOAD_BYTES_MAX)
		return false;
	uint8_t *payload = mem_alloc(be32_get(header + 2) + 1);
	struct conversion c = { payload, be32_get(header + 2), .out = out };
	bool is_open = helper_os_read(STDIN_FILENO, payload, c.in_len);

	if (is_open && !is_confined)
		is_confined = confine(header, &c);
	buf_reset(out);
	helper_os_limit_cpu(SCHEMA_CPU_S);
	if (!is_confined)
		format_fail(&c, "moldau-schema may not set its limits or its seccomp filter");
	if (is_open && is_confined && run_request(slots, header, &c))
		is_open = send_response(true, out->p, out->len);
	else if (is_open)
		is_open = send_response(false, c.why, strlen(c.why));
	if (out->cap > KEPT_RESULT_BYTES)
		buf_release(out);
	mem_free(payload);
	return is_open;
}

/*
 * jansson reports a failed allocation only by results that also mean "absent", so a member would silently be missing
 * from a schema, or a whole text be empty. The process ends instead, and its parent reports that it lacked memory.
 */
static void *allocate_or_end(size_t bytes)
{
	return mem_resize(NULL, bytes);
}

int main(int argc, char **argv)
{
	static struct loaded_schema slots[SCHEMA_SLOTS];
	struct buf out;

	(void)argv;
	if (argc > 1 || isatty(STDIN_FILENO)) {
		(void)fputs("moldau-schema is started by Moldau's other programs; see man moldau-schema.\n", stderr);
		return 2;
	}
	json_set_alloc_funcs(allocate_or_end, free);
	json_object_seed(0);		/* reads /dev/urandom */
	buf_init(&out, SCHEMA_PAYLOAD_BYTES_MAX);
	while (serve_request(slots, &out))
		continue;
	_exit(0);
}
