/* tier_protocol.c - see tier_protocol.h. A frame is a sequence of msgpack values, the first of which is the version. */
#include "broker/tier_client/tier_protocol.h"

#include "base/assert.h"
#include "base/be.h"
#include "base/mem.h"
#include "base/text.h"
#include "wire/mp.h"

#define VERSION 1
#define ROW_FIELDS 3			/* of a block, and of an aborted transaction */

static void begin_frame(struct buf *b, uint64_t id)
{
	buf_init(b, TIER_FRAME_MAX);
	buf_be32(b, 0);
	mp_put_int(b, VERSION);
	mp_put_int(b, (int64_t)id);
}

static void send_frame(struct net *net, struct net_conn *conn, struct buf *b)
{
	size_t len;

	must(!b->bad);
	uint8_t *p = buf_steal(b, &len);

	be32_put(p, (uint32_t)(len - sizeof(uint32_t)));
	net->calls->send(conn, &(struct net_piece){ .kind = NET_MEM, .mem = p, .len = len, .release = mem_free,
						    .release_ctx = p }, 1);
}

static struct mp_reader open_frame(const uint8_t *p, size_t n, uint64_t *ret_id)
{
	struct mp_reader r = mp_of(p, n);

	if (mp_int(&r) != VERSION)
		r.bad = true;
	*ret_id = (uint64_t)mp_int(&r);
	return r;
}

void tier_request_send(struct net *net, struct net_conn *conn, const struct tier_request *request)
{
	struct buf b;

	begin_frame(&b, request->id);
	mp_put_bin(&b, request->topic_id.b, sizeof request->topic_id.b);
	mp_put_int(&b, request->partition);
	mp_put_int(&b, request->offset);
	mp_put_int(&b, request->timestamp);
	mp_put_int(&b, request->local_start);
	mp_put_bool(&b, request->continues);
	mp_put_bool(&b, request->reload);
	send_frame(net, conn, &b);
}

bool tier_request_decode(const uint8_t *p, size_t n, struct tier_request *ret)
{
	struct mp_reader r = open_frame(p, n, &ret->id);
	struct bytes topic_id = mp_bin(&r);

	if (topic_id.len != (int32_t)sizeof ret->topic_id.b)
		return false;
	memcpy(ret->topic_id.b, topic_id.p, sizeof ret->topic_id.b);
	ret->partition = (int32_t)mp_int(&r);
	ret->offset = mp_int(&r);
	ret->timestamp = mp_int(&r);
	ret->local_start = mp_int(&r);
	ret->continues = mp_bool(&r);
	ret->reload = mp_bool(&r);
	return mp_end(&r);
}

static void put_row(struct buf *b, int64_t first, int64_t second, int64_t third)
{
	mp_put_int(b, first);
	mp_put_int(b, second);
	mp_put_int(b, third);
}

void tier_response_send(struct net *net, struct net_conn *conn, const struct tier_response *response)
{
	const struct tier_file *f = &response->file;
	struct buf b;

	begin_frame(&b, response->id);
	mp_put_bool(&b, response->failed);
	mp_put_int(&b, response->passed);
	mp_put_str(&b, str_of(f->name));
	mp_put_bool(&b, f->in_memory);
	put_row(&b, f->start, f->end, f->bytes);
	mp_put_array(&b, f->blocks_n * ROW_FIELDS);
	for (uint32_t i = 0; i < f->blocks_n; i++)
		put_row(&b, f->blocks[i].end, f->blocks[i].max_timestamp, f->blocks[i].position);
	mp_put_array(&b, f->aborted_n * ROW_FIELDS);
	for (uint32_t i = 0; i < f->aborted_n; i++)
		put_row(&b, f->aborted[i].producer_id, f->aborted[i].first_offset, f->aborted[i].last_offset);
	send_frame(net, conn, &b);
}

static void *alloc_rows(struct mp_reader *r, size_t size, uint32_t *ret_n)
{
	*ret_n = mp_array(r) / ROW_FIELDS;
	return *ret_n > 0 ? mem_alloc(*ret_n * size) : NULL;
}

bool tier_response_decode(const uint8_t *p, size_t n, struct tier_response *ret)
{
	struct mp_reader r = open_frame(p, n, &ret->id);
	struct tier_file *f = &ret->file;
	struct text name = text_open(f->name, sizeof f->name);

	ret->failed = mp_bool(&r);
	ret->passed = mp_int(&r);
	text_str(&name, mp_str(&r));
	f->in_memory = mp_bool(&r);
	f->start = mp_int(&r);
	f->end = mp_int(&r);
	f->bytes = (uint32_t)mp_int(&r);
	f->blocks = alloc_rows(&r, sizeof *f->blocks, &f->blocks_n);
	for (uint32_t i = 0; i < f->blocks_n; i++) {
		f->blocks[i].end = mp_int(&r);
		f->blocks[i].max_timestamp = mp_int(&r);
		f->blocks[i].position = (uint32_t)mp_int(&r);
	}
	f->aborted = alloc_rows(&r, sizeof *f->aborted, &f->aborted_n);
	for (uint32_t i = 0; i < f->aborted_n; i++) {
		f->aborted[i].producer_id = mp_int(&r);
		f->aborted[i].first_offset = mp_int(&r);
		f->aborted[i].last_offset = mp_int(&r);
	}
	if (mp_end(&r) && (f->bytes == 0 || (f->blocks_n > 0 && f->blocks[f->blocks_n - 1].end == f->end)))
		return true;
	tier_file_release(f);
	return false;
}

void tier_file_release(struct tier_file *file)
{
	mem_free(file->blocks);
	mem_free(file->aborted);
	*file = (struct tier_file){ .bytes = 0 };
}

uint64_t tier_file_memory_bytes(const struct tier_file *file)
{
	return file->blocks_n * sizeof *file->blocks + file->aborted_n * sizeof *file->aborted;
}

void tier_file_path(struct log_path *ret, const char *log_dir, const char *name)
{
	log_path_init(ret, log_dir);
	log_path_add(ret, "/" TIER_CACHE_DIRECTORY);
	if (name) {
		log_path_add(ret, "/");
		log_path_add(ret, name);
	}
}

void tier_file_locate(struct log_path *ret, const struct role_env *env, const struct tier_file *file)
{
	if (!file->in_memory) {
		tier_file_path(ret, env->log_dir, file->name);
		return;
	}
	log_path_init(ret, env->run_dir);
	log_path_add(ret, "/" TIER_MEMORY_PREFIX);
	log_path_add(ret, file->name);
}
