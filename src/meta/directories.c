/* directories.c - see directories.h. */
#include "meta/directories.h"

#include "base/mem.h"
#include "base/minmax.h"
#include "base/sip.h"
#include "base/vector.h"

#define SEPARATOR '+'
#define NAME_BYTES_MAX (META_NAME_MAX - 1 - UUID_TEXT)

struct str meta_make_directory(struct str name, const struct uuid *id, char room[META_NAME_MAX + 1])
{
	int32_t len = min(name.len, NAME_BYTES_MAX);

	memcpy(room, name.p, (size_t)len);
	room[len] = SEPARATOR;
	uuid_text(id, room + len + 1);
	return (struct str){ room, len + 1 + UUID_TEXT };
}

static struct str name_in(struct str directory)
{
	const char *separator = directory.len > 0 ? memchr(directory.p, SEPARATOR, (size_t)directory.len) : NULL;

	return separator ? (struct str){ directory.p, (int32_t)(separator - directory.p) } : directory;
}

bool meta_former_name_is(struct str former_name, struct str name)
{
	if (former_name.len == NAME_BYTES_MAX)
		name.len = min(name.len, NAME_BYTES_MAX);
	return str_eq(former_name, name);
}

struct str meta_former_name(const struct meta_topic *t)
{
	struct str first = name_in(str_of(meta_topic_directory(t)));

	return meta_former_name_is(first, str_of(t->name)) ? STR("") : first;
}

struct meta_topic *meta_topic_by_directory(const struct meta *m, struct str directory)
{
	struct meta_topic *t = meta_topic(m, name_in(directory));

	if (t && str_is(directory, meta_topic_directory(t)))
		return t;
	for (uint32_t i = 0; i < m->renamed_n; i++)
		if (str_is(directory, m->renamed[i]->directory))
			return m->renamed[i];
	return NULL;
}

static struct meta_topic *find_id(struct meta_topic *const *topics, uint32_t n, const struct uuid *id)
{
	for (uint32_t i = 0; i < n; i++)
		if (uuid_eq(&topics[i]->id, id))
			return topics[i];
	return NULL;
}

struct meta_topic *meta_topic_once_named(const struct meta *m, struct str name, const struct uuid *id)
{
	struct meta_topic *t = meta_topic(m, name);

	return t && uuid_eq(&t->id, id) ? t : find_id(m->renamed, m->renamed_n, id);
}

struct meta_topic *meta_topic_by_id(const struct meta *m, const struct uuid *id)
{
	return find_id(m->topics, m->topics_n, id);
}

uint64_t meta_names_stamp(const struct meta *m)
{
	uint64_t stamp = 0;

	for (uint32_t i = 0; i < m->renamed_n; i++) {
		struct sip hash = sip_begin(&(struct sip_key){ 0 });

		sip_more(&hash, &m->renamed[i]->id, sizeof m->renamed[i]->id);
		sip_more(&hash, m->renamed[i]->name, strlen(m->renamed[i]->name));
		stamp ^= sip_end(hash);
	}
	return stamp | 1;
}

/* It becomes part of a path. */
bool meta_directory_is_valid(struct str directory)
{
	if (directory.len <= 0 || directory.len > META_NAME_MAX)
		return directory.len == 0;
	return !memchr(directory.p, '/', (size_t)directory.len) && !memchr(directory.p, 0, (size_t)directory.len);
}

static void forget_directory(struct meta *m, struct meta_topic *t)
{
	for (uint32_t i = m->renamed_n; t->directory && i-- > 0;)
		if (m->renamed[i] == t)
			m->renamed[i] = m->renamed[--m->renamed_n];
	mem_free(t->directory);
	t->directory = NULL;
}

void meta_set_directory(struct meta *m, struct meta_topic *t, struct str directory)
{
	forget_directory(m, t);
	if (directory.len == 0 || str_is(directory, t->name))
		return;
	t->directory = mem_strdup(directory.p, (size_t)directory.len);
	if (!str_is(name_in(directory), t->name))
		vector_append(m->renamed, m->renamed_n, t);
}
