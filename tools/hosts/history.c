/* history.c - see history.h. */
#include "history.h"

#include "base/strings.h"
#include "inventory.h"

#define FORMAT 1
#define ID_LENGTH 16
#define IDS_MAX 1000			/* a host that is further behind takes an archive only after a `pull` */

static bool decode_names(const json_t *array, struct hosts_names *ret)
{
	for (size_t i = 0; i < json_array_size(array); i++) {
		const char *name = json_string_value(json_array_get(array, i));

		if (!name || !inventory_is_name(name))
			return false;
		hosts_names_add(ret, hosts_format("%s", name));
	}
	return json_is_array(array);
}

bool history_is_too_new(const json_t *object)
{
	return json_integer_value(json_object_get(object, "format")) > FORMAT;
}

bool history_decode(json_t *object, struct history *ret)
{
	json_t *ids, *revoked;
	int format;

	if (!object)
		return true;
	if (history_is_too_new(object))
		return false;
	if (json_unpack(object, "{s:i, s:i, s:o, s:o}", "format", &format, "origin", &ret->origin, "ids", &ids,
			"revoked", &revoked) != 0)
		return false;
	return decode_names(ids, &ret->ids) && decode_names(revoked, &ret->revoked) && ret->ids.n > 0;
}

static json_t *encode_names(const struct hosts_names *names, int first)
{
	json_t *array = json_array();

	for (int i = first; i < names->n; i++)
		json_array_append_new(array, json_string(names->v[i]));
	return array;
}

json_t *history_encode(const struct history *history)
{
	int forgotten = history->ids.n > IDS_MAX ? history->ids.n - IDS_MAX : 0;

	if (history->ids.n == 0)
		return NULL;
	return json_pack("{s:i, s:i, s:o, s:o}", "format", FORMAT, "origin", history->origin, "ids",
			 encode_names(&history->ids, forgotten), "revoked", encode_names(&history->revoked, 0));
}

void history_append(struct history *history, const char *digest)
{
	const char *parent = history->ids.n > 0 ? history->ids.v[history->ids.n - 1] : "";

	hosts_names_add(&history->ids,
			hosts_format("%.*s", ID_LENGTH, hosts_hash(hosts_format("%s %s", parent, digest))));
}
