/* dead_letters.c - checks and records who changes a group's dead-letter settings; see meta/dead_letters.h. */
#include "meta/dead_letters.h"

#include "base/strings.h"
#include "meta/admin/admin.h"
#include "meta/level.h"
#include "wire/kafka_error.h"

#define AUTHOR_BYTES_MAX 32768

static bool is_author(struct str name)
{
	return str_is(name, DEAD_LETTERS_TOPIC_AUTHOR) || str_is(name, DEAD_LETTERS_COPY_AUTHOR);
}

uint32_t control_remove_authors(struct str *kv, uint32_t pairs)
{
	size_t kept = 0;

	for (size_t i = 0; i < pairs; i++) {
		if (is_author(kv[2 * i]))
			continue;
		kv[2 * kept] = kv[2 * i];
		kv[2 * kept++ + 1] = kv[2 * i + 1];
	}
	return (uint32_t)kept;
}

struct str control_check_dead_letter_topic(struct control *x, struct str topic)
{
	struct str why = STR_NULL;

	if (str_has_prefix(topic, STR("__")))
		return STR(DEAD_LETTERS_TOPIC " must not begin with __.");
	if (topic.len > 0 && control_check_name(x, topic, &why) != KAFKA_NONE)
		return control_text(x, DEAD_LETTERS_TOPIC " is not a valid topic name: ", why, "");
	return STR_NULL;
}

static struct str find_value(const struct group_change *change, const char *name)
{
	for (size_t i = 0; i < change->pairs; i++)
		if (str_is(change->kv[2 * i], name))
			return conf_trim(change->kv[2 * i + 1]);
	return STR_NULL;
}

static bool is_set_now(const struct group_change *change, const char *name)
{
	for (int32_t i = 0; i < change->named_n; i++)
		if (str_is(change->named[i], name))
			return find_value(change, name).len >= 0;
	return false;
}

static struct str encode_caller(struct control *x)
{
	struct buf encoded;

	if (x->identity.len <= 0)
		return STR_NULL;
	buf_init(&encoded, AUTHOR_BYTES_MAX);
	percent_encode(&encoded, (const char *)x->identity.p, (size_t)x->identity.len, "");
	struct str author = control_text(x, "", str_of_bytes(bytes_of_buf(&encoded)), "");

	buf_release(&encoded);
	return author;
}

static void add_author(struct control *x, struct group_change *change, const char *name, const char *author_name)
{
	const char *stored = meta_conf_get(x->m, "groups", change->key, author_name);
	struct str author = stored ? control_text(x, "", str_of(stored), "") : STR_NULL;

	if (is_set_now(change, name))
		author = encode_caller(x);
	if (author.len < 0 || find_value(change, name).len < 0)
		return;
	change->kv[2 * (size_t)change->pairs] = str_of(author_name);
	change->kv[2 * (size_t)change->pairs++ + 1] = author;
}

int16_t control_authorize_dead_letters(struct control *x, struct group_change *change, struct str *ret_msg)
{
	struct str topic = find_value(change, DEAD_LETTERS_TOPIC);
	bool sets_topic = is_set_now(change, DEAD_LETTERS_TOPIC);

	if (sets_topic && topic.len > 0 && x->may_write && !x->may_write(x, topic)) {
		*ret_msg = control_text(x, "Sending dead-letter records to ", topic, " needs the permission "
										     "Write on it.");
		return KAFKA_TOPIC_AUTHORIZATION_FAILED;
	}
	struct str *kv = control_alloc(x, 2 * ((size_t)change->pairs + 2), sizeof *kv);

	for (size_t i = 0; i < 2 * (size_t)change->pairs; i++)
		kv[i] = change->kv[i];
	change->kv = kv;
	add_author(x, change, DEAD_LETTERS_TOPIC, DEAD_LETTERS_TOPIC_AUTHOR);
	add_author(x, change, DEAD_LETTERS_COPY, DEAD_LETTERS_COPY_AUTHOR);
	return KAFKA_NONE;
}
