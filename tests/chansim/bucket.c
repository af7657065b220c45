/* bucket.c - a bucket whose requests fail, lose their responses, or take effect long afterwards. See world.h. */
#include <stdio.h>

#include "base/search.h"
#include "base/strings.h"
#include "base/vector.h"
#include "world.h"

#define LATE_MS_MOST 60000

static size_t find_place(const char *url)
{
	return lower_bound(i, world.objects_n, strcmp(world.objects[i].url, url) < 0);
}

const struct object *bucket_find(const char *url)
{
	size_t at = find_place(url);

	return at < world.objects_n && strcmp(world.objects[at].url, url) == 0 ? &world.objects[at] : NULL;
}

static char *copy_text(const char *text)
{
	return text ? mem_strdup(text, strlen(text)) : NULL;
}

void bucket_remove(const char *url)
{
	if (!bucket_find(url))
		return;
	size_t at = find_place(url);
	struct object object = world.objects[at];

	memmove(&world.objects[at], &world.objects[at + 1], (--world.objects_n - at) * sizeof object);
	mem_free(object.url);
	mem_free(object.bytes);
}

void bucket_store(const char *url, struct bytes content)
{
	struct object object = { copy_text(url), (uint8_t *)mem_strdup((const char *)content.p, (size_t)content.len),
				 (size_t)content.len, ++world.versions, world.now_ms };

	bucket_remove(url);
	size_t at = find_place(url);

	vector_make_room(world.objects, world.objects_n, world.objects_capacity);
	memmove(&world.objects[at + 1], &world.objects[at], (world.objects_n++ - at) * sizeof object);
	world.objects[at] = object;
}

static void format_tag(const struct object *object, char *ret)
{
	ret[0] = 0;
	if (object)
		(void)snprintf(ret, OBJECT_TAG_BYTES, "%llu", (unsigned long long)object->version);
}

static int apply_put(const char *url, struct bytes content, const char *if_tag)
{
	char tag[OBJECT_TAG_BYTES];

	format_tag(bucket_find(url), tag);
	if (if_tag && strcmp(if_tag, tag) != 0)
		return E_CONFLICT;
	bucket_store(url, content);
	if (strstr(url, ".progress")) {
		trace("progress %.*s", (int)content.len, (const char *)content.p);
		world.has_progress = true;
	}
	return OK;
}

static int apply_copy(const char *from, const char *to)
{
	const struct object *object = bucket_find(from);

	if (!object)
		return E_NOENT;
	bucket_store(to, (struct bytes){ object->bytes, (int32_t)object->len });
	return OK;
}

/* ---- late requests ---- */

void bucket_add_late(struct late_request request)
{
	request.due_ms = world.now_ms + draw(one_in(2) ? 300 : LATE_MS_MOST);
	vector_push(world.late, world.late_n, world.late_capacity, request);
}

static void release_late(size_t at)
{
	struct late_request *request = &world.late[at];

	mem_free(request->url);
	mem_free(request->other);
	buf_release(&request->content);
	json_decref(request->request);
	*request = world.late[--world.late_n];
}

void bucket_serve_late(void)
{
	for (size_t i = world.late_n; i-- > 0;) {
		const struct late_request *request = &world.late[i];

		if (request->due_ms > world.now_ms)
			continue;
		if (request->kind == LATE_PUT)
			(void)apply_put(request->url, bytes_of_buf(&request->content), request->other);
		else if (request->kind == LATE_COPY)
			(void)apply_copy(request->other, request->url);
		else if (request->kind == LATE_REMOVE)
			bucket_remove(request->url);
		else
			(void)catalog_apply(request->request);
		release_late(i);
	}
}

void bucket_release(void)
{
	while (world.late_n > 0)
		release_late(0);
	while (world.objects_n > 0)
		bucket_remove(world.objects[world.objects_n - 1].url);
	mem_free(world.late);
	mem_free(world.objects);
}

/* ---- the port ---- */

static bool takes_effect(enum fate fate)
{
	return fate == FATE_SERVED || fate == FATE_RESPONSE_LOST;
}

static int get_object(struct buckets *buckets, const char *url, struct buf *ret, char *ret_tag, char *why)
{
	struct process *p = process_of(buckets, buckets);
	enum fate fate = request_begin(p, SERVICE_STORE, why);
	const struct object *object = bucket_find(url);

	if (object)
		buf_put(ret, object->bytes, object->len);
	if (ret_tag)
		format_tag(object, ret_tag);
	return request_end(p, fate, object ? OK : E_NOENT);
}

static int put_object(struct buckets *buckets, const char *url, struct bytes content,
		      const struct object_options *options, char *ret_tag, char *why)
{
	struct process *p = process_of(buckets, buckets);
	enum fate fate = request_begin(p, SERVICE_STORE, why);
	int err = takes_effect(fate) ? apply_put(url, content, options->if_tag) : E_IO;

	if (fate == FATE_LATE) {
		struct late_request late =
			{ .kind = LATE_PUT, .url = copy_text(url), .other = copy_text(options->if_tag) };

		buf_init(&late.content, INT32_MAX);
		buf_put(&late.content, content.p, (size_t)content.len);
		bucket_add_late(late);
	}
	if (ret_tag)
		format_tag(bucket_find(url), ret_tag);
	return request_end(p, fate, err);
}

static int copy_object(struct buckets *buckets, const char *from, const char *to, const struct object_options *options,
		       char *why)
{
	struct process *p = process_of(buckets, buckets);
	enum fate fate = request_begin(p, SERVICE_STORE, why);

	(void)options;
	if (fate == FATE_LATE)
		bucket_add_late((struct late_request){ .kind = LATE_COPY, .url = copy_text(to),
						       .other = copy_text(from) });
	return request_end(p, fate, takes_effect(fate) ? apply_copy(from, to) : E_IO);
}

static int remove_object(struct buckets *buckets, const char *url, char *why)
{
	struct process *p = process_of(buckets, buckets);
	enum fate fate = request_begin(p, SERVICE_STORE, why);

	if (fate == FATE_LATE)
		bucket_add_late((struct late_request){ .kind = LATE_REMOVE, .url = copy_text(url) });
	if (takes_effect(fate))
		bucket_remove(url);
	return request_end(p, fate, OK);
}

static int list_objects(struct buckets *buckets, const char *prefix, size_t limit, json_t *ret_urls, char *why)
{
	struct process *p = process_of(buckets, buckets);
	enum fate fate = request_begin(p, SERVICE_STORE, why);

	for (size_t i = find_place(prefix); i < world.objects_n && json_array_size(ret_urls) < limit; i++) {
		if (strncmp(world.objects[i].url, prefix, strlen(prefix)) != 0)
			break;
		json_array_append_new(ret_urls, json_string_nocheck(world.objects[i].url));
	}
	return request_end(p, fate, OK);
}

const struct buckets_calls bucket_calls = {
	.get = get_object,
	.put = put_object,
	.copy = copy_object,
	.remove = remove_object,
	.list = list_objects,
};
