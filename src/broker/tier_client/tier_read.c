/* tier_read.c - see tier_read.h. The blocks of a response lead close to a batch, and the headers in the file to it. */
#include "broker/tier_client/tier_read.h"

#include "base/array.h"
#include "base/minmax.h"
#include "base/search.h"
#include "part/tiered_reads.h"

struct cursor {
	const struct tier_response *response;
	struct part_range range;	/* holds the file */
	struct log_walk walk;
	uint64_t position;
	struct log_head head;		/* at the position */
};

static struct part_range empty_range(int64_t next_offset, int64_t passed)
{
	return (struct part_range){ .file = -1, .first_offset = -1, .next_offset = next_offset, .passed = passed,
				    .warm = true, .handle = UINT32_MAX };
}

/* E_AGAIN: the reader has to wait. */
static int open_cursor(const struct tier_query *q, bool urgent, struct cursor *c)
{
	struct role_env *env = tier_client_env(q->client);
	struct log_path path;

	tier_file_locate(&path, env, &c->response->file);
	int err = part_range_open(env->table, path.s, urgent, &c->range);

	if (err == OK)
		log_walk_init(&c->walk, env->disk, c->range.file, c->response->file.bytes, true);
	else if (err != E_LIMIT)
		tier_client_reject(q, c->response, err);
	return err == OK ? OK : E_AGAIN;
}

/* Gives the range to the caller, or after a cold header the bytes to bring in. */
static int close_cursor(const struct tier_query *q, struct cursor *c, int err, struct part_range *ret)
{
	struct role_env *env = tier_client_env(q->client);

	if (err == E_AGAIN) {
		c->range.off = c->position;
		c->range.len = c->response->file.bytes - c->position;
		*ret = c->range;
	} else if (err == OK && c->range.len > 0) {
		c->range.warm = env->disk->calls->is_warm(env->disk, c->range.file, c->range.off, c->range.len);
		*ret = c->range;
	} else {
		part_range_release(env->table, &c->range);
	}
	if (err == OK || err == E_AGAIN)
		return err;
	tier_client_reject(q, c->response, err);
	return E_IO;
}

/* The first block that ends after the offset, which is below the file's end. */
static const struct tier_block *find_block(const struct tier_file *file, int64_t offset)
{
	uint32_t at = lower_bound(i, file->blocks_n - 1, file->blocks[i].end <= offset);

	return &file->blocks[at];
}

static uint32_t end_position(const struct tier_file *file, const struct tier_block *block)
{
	return block + 1 < file->blocks + file->blocks_n ? block[1].position : file->bytes;
}

/* What is on the disk is read there. */
static int64_t clip_to_tier(const struct tier_query *q, int64_t offset)
{
	return min(offset, q->view->local_log_start);
}

/* ---- by offset ------------------------------------------------------------------------------ */

/* Extends the range, which has its first batch, by whole blocks and then by batches. */
static int extend_range(struct cursor *c, const struct tier_block *block, int64_t limit_offset, uint64_t limit_position)
{
	const struct tier_file *file = &c->response->file;
	int err = OK;

	for (; block < file->blocks + file->blocks_n && block->end <= limit_offset &&
	       end_position(file, block) <= limit_position; block++) {
		c->position = end_position(file, block);
		c->range.next_offset = block->end;
	}
	while (c->position < file->bytes && c->position < limit_position) {
		err = log_walk_head(&c->walk, c->position, &c->head);
		if (err != OK || c->head.last_offset >= limit_offset || c->position + c->head.bytes > limit_position)
			break;
		c->position += c->head.bytes;
		c->range.next_offset = c->head.last_offset + 1;
	}
	c->range.len = c->position - c->range.off;
	return err;
}

int tier_read(const struct tier_query *q, int64_t limit_offset, uint32_t max_bytes, bool min_one,
	      struct part_range *ret)
{
	struct cursor c;
	int err = tier_client_lookup(q, TIER_ANY_TIME, &c.response);

	*ret = empty_range(q->offset, -1);
	if (err == OK)
		err = open_cursor(q, min_one, &c);
	if (err != OK)
		return err == E_AGAIN ? OK : err;
	const struct tier_block *block = find_block(&c.response->file, q->offset);
	int64_t file_end = c.response->file.end;

	c.position = block->position;
	err = log_walk_offset(&c.walk, &c.position, q->offset, &c.head);
	if (err == OK && c.head.last_offset < limit_offset && (min_one || c.head.bytes <= max_bytes)) {
		c.range.off = c.position;
		c.range.first_offset = c.head.base_offset;
		c.range.next_offset = c.head.last_offset + 1;
		c.position += c.head.bytes;
		err = extend_range(&c, block, limit_offset, c.range.off + max_bytes);
	}
	err = close_cursor(q, &c, err, ret);
	if (err == OK && ret->next_offset >= clip_to_tier(q, file_end)) {
		struct tier_query next = *q;

		next.offset = file_end;
		tier_client_continue(&next);
	}
	return err;
}

bool tier_is_readable(const struct tier_query *q)
{
	const struct tier_response *response;

	return tier_client_lookup(q, TIER_ANY_TIME, &response) == OK;
}

int tier_read_aborted(const struct tier_query *q, int64_t to, struct part_aborted *v, uint32_t max, uint32_t *ret_n)
{
	const struct tier_response *response;

	if (tier_client_lookup(q, TIER_ANY_TIME, &response) != OK)
		return E_IO;
	*ret_n = 0;
	for (uint32_t i = 0; i < response->file.aborted_n; i++) {
		const struct tier_aborted *txn = &response->file.aborted[i];

		if (txn->first_offset >= to || txn->last_offset < q->offset)
			continue;
		if (*ret_n == max)
			return E_LIMIT;
		v[(*ret_n)++] = (struct part_aborted){ txn->producer_id, txn->first_offset };
	}
	return OK;
}

/* ---- by time -------------------------------------------------------------------------------- */

static void pass(int64_t *passed, int64_t timestamp)
{
	if (timestamp > *passed)
		*passed = timestamp;
}

static int find_time_in_block(struct cursor *c, const struct tier_block *block, int64_t from, int64_t ts)
{
	for (c->position = block->position; c->position < end_position(&c->response->file, block);
	     c->position += c->head.bytes) {
		int err = log_walk_head(&c->walk, c->position, &c->head);

		if (err != OK)
			return err;
		if (c->head.last_offset < from)
			continue;
		if (c->head.max_timestamp >= ts) {
			c->range.off = c->position;
			c->range.len = c->head.bytes;
			c->range.first_offset = c->head.base_offset;
			c->range.next_offset = c->head.last_offset + 1;
			break;
		}
		pass(&c->range.passed, c->head.max_timestamp);
	}
	return OK;
}

int tier_find_time(const struct tier_query *q, int64_t ts, struct part_range *ret)
{
	struct cursor c;
	int err = tier_client_lookup(q, ts, &c.response);

	*ret = empty_range(q->offset, -1);
	if (err == OK && c.response->file.bytes == 0) {
		*ret = empty_range(clip_to_tier(q, c.response->file.start), c.response->passed);
		return OK;
	}
	if (err == OK)
		err = open_cursor(q, true, &c);
	if (err != OK)
		return err == E_AGAIN ? OK : err;
	const struct tier_file *file = &c.response->file;

	c.range.passed = c.response->passed;
	for (const struct tier_block *block = find_block(file, q->offset);
	     err == OK && c.range.len == 0 && block < array_end(file->blocks, file->blocks_n); block++) {
		if (block->max_timestamp >= ts)
			err = find_time_in_block(&c, block, q->offset, ts);
		else
			pass(&c.range.passed, block->max_timestamp);
	}
	*ret = empty_range(clip_to_tier(q, file->end), c.range.passed);
	return close_cursor(q, &c, err, ret);
}
