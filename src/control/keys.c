/* keys.c - see keys.h. */
#include "control/keys.h"

#include <stdio.h>
#include <string.h>

#include "control/record.h"
#include "os/fs_os.h"

#define ID_CHARS 20
#define SECRET_CHARS 40			/* 200 random bits */

static const char *find_root(const struct store *store)
{
	const char *id;
	json_t *key;

	json_object_foreach(store_records(store, STORE_KEYS), id, key)
		if (json_is_true(record_get(key, "root")))
			return id;
	return NULL;
}

const char *keys_ensure_root(struct store *store)
{
	char id[ID_CHARS + 1] = "MLDA", secret[SECRET_CHARS + 1];

	if (!find_root(store)) {
		record_random_text(id + 4, ID_CHARS - 4);
		record_random_text(secret, SECRET_CHARS);
		json_t *key = json_pack("{s:s, s:o, s:b}", "secret", secret, "creationTime", record_now(), "root", 1);

		store_put(store, STORE_KEYS, id, key);
		json_decref(key);
	}
	return find_root(store);
}

const char *keys_find_secret(const struct store *store, const char *id)
{
	return json_string_value(json_object_get(json_object_get(store_records(store, STORE_KEYS), id), "secret"));
}

int keys_write_env_file(const struct store *store, const char *id, const char *region, const char *endpoint,
			const char *path)
{
	const char *quote = strchr(endpoint, '[') ? "'" : "";	/* to a shell, an IPv6 address is a pattern */
	char text[1024];

	snprintf(text, sizeof text, "export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n"
		 "export AWS_DEFAULT_REGION=%s\nexport AWS_ENDPOINT_URL=%s%s%s\n",
		 id, keys_find_secret(store, id), region, quote, endpoint, quote);
	return fs_replace_file(path, text, 0600);
}
