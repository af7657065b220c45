/* compat.c - see compat.h. */
#include "schema/helper/compat.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/strings.h"
#include "base/utf8.h"

enum result { RESULT_UNKNOWN, RESULT_COMPATIBLE, RESULT_FAILED_SILENTLY, RESULT_REPORTED };

bool compat_report(struct compat *k, const char *code, const char *message, ...)
{
	char reason[SCHEMA_WHY_BYTES], valid[SCHEMA_WHY_BYTES];
	va_list arguments;

	if (k->is_too_hard || !compat_continues(k, false))
		return false;
	va_start(arguments, message);
	(void)vsnprintf(reason, sizeof reason, message, arguments);
	va_end(arguments);
	format_fail(k->c, "%s", reason);
	int32_t len = utf8_copy_valid(str_of(k->c->why), sizeof valid, valid);
	json_t *text = json_sprintf("%.*s (%s)", (int)len, valid, code);
	bool is_repeated = false;

	for (size_t i = 0; i < json_array_size(k->messages); i++)
		is_repeated |= json_equal(text, json_array_get(k->messages, i));
	if (!is_repeated)
		json_array_append(k->messages, text);
	json_decref(text);
	return false;
}

bool compat_step(struct compat *k)
{
	if (++k->steps > COMPAT_STEPS_MAX || k->depth > COMPAT_DEPTH_MAX)
		k->is_too_hard = true;
	return !k->is_too_hard;
}

static void take_back_successes(struct compat *k, size_t kept)
{
	for (size_t n = json_array_size(k->successes); n > kept; n--) {
		json_object_del(k->results, json_string_value(json_array_get(k->successes, n - 1)));
		json_array_remove(k->successes, n - 1);
	}
}

static bool compare_by_name(struct compat *k, const char *name, bool (*compare)(void *pair), void *pair)
{
	json_int_t known = json_integer_value(json_object_get(k->results, name));
	size_t earlier = json_array_size(k->successes);

	if (known == RESULT_COMPATIBLE)
		return true;
	if (known == RESULT_REPORTED || (known == RESULT_FAILED_SILENTLY && k->attempts > 0) || !compat_step(k))
		return false;
	json_object_set_new_nocheck(k->results, name, json_integer(RESULT_COMPATIBLE));
	json_array_append_new(k->successes, json_string_nocheck(name));
	k->depth++;
	bool is_compatible = compare(pair) && known == RESULT_UNKNOWN;

	k->depth--;
	if (is_compatible)
		return true;
	/* Outside an attempt, the whole check has failed, and a wrong success can only hide a further message. */
	if (k->attempts > 0)
		take_back_successes(k, earlier);
	json_object_set_new_nocheck(k->results, name,
				    json_integer(k->attempts > 0 ? RESULT_FAILED_SILENTLY : RESULT_REPORTED));
	return false;
}

/* The key becomes text, because jansson 2.13 has no names with a NUL in them. */
bool compat_compare_once(struct compat *k, const void *key, size_t key_len, bool (*compare)(void *pair), void *pair)
{
	char *name = mem_alloc(2 * key_len + 1);

	hex_encode((struct bytes){ key, (int32_t)key_len }, name);
	bool is_compatible = compare_by_name(k, name, compare, pair);

	mem_free(name);
	return is_compatible;
}
