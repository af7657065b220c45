/*
 * fuzz_state_copy.c - the copies of the control plane's state in the bucket. Each input is tried as an object, as the
 * content of one, and as a key. A copy opens only with its own secret, and not after any change or cut.
 */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/rng.h"
#include "control/store/copy_format.h"
#include "replay.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* The corpus has a copy for each, which every later release must open. */
#define SECRETS ((struct copy_secrets){ STR("of the file"), STR("of the root key") })

/* The block has exactly that size, so that ASan sees a read beyond it. */
static json_t *open_copy(const uint8_t *p, size_t n, struct copy_secrets secrets)
{
	uint8_t *block = mem_resize(NULL, n);
	const char *problem = NULL;

	if (n > 0)
		memcpy(block, p, n);
	json_t *backup = copy_unseal(block, n, &secrets, &problem);

	must(backup || problem);
	mem_free(block);
	return backup;
}

static void try_as_object(const uint8_t *p, size_t n)
{
	json_t *backup = open_copy(p, n, SECRETS);
	bool is_intact_copy = replay_is_of_corpus && n > 0 && p[0] == 'M';

	must(!backup || json_integer_value(json_object_get(backup, "format")) == 1);
	must(backup || !is_intact_copy);
	json_decref(backup);
}

static void try_with_both_secrets(struct str text, struct rng *rng)
{
	const struct copy_secrets both = SECRETS;
	const struct copy_secrets each[] = { { .key_file = both.key_file }, { .root_key = both.root_key } };
	size_t bytes;
	uint8_t *sealed = copy_seal_for_all(text, &both, &bytes);
	json_t *expected = json_loadb(text.p, (size_t)text.len, 0, NULL);
	json_t *opened = open_copy(sealed, bytes, each[rng_below(rng, 2)]);

	must(expected ? json_equal(opened, expected) : !opened);
	must(!open_copy(sealed, bytes, (struct copy_secrets){ 0 }));
	must(!open_copy(sealed, bytes, (struct copy_secrets){ both.root_key, both.key_file }));
	must(!open_copy(sealed, rng_below(rng, (uint32_t)bytes), both));
	json_decref(expected);
	json_decref(opened);
	mem_free(sealed);
}

static void try_as_content(struct str text, struct rng *rng)
{
	bool uses_file = rng_below(rng, 2);
	size_t bytes;
	uint8_t *sealed = copy_seal(text, uses_file ? COPY_BY_KEY_FILE : COPY_BY_ROOT_KEY,
				    uses_file ? SECRETS.key_file : SECRETS.root_key, &bytes);
	json_t *expected = json_loadb(text.p, (size_t)text.len, 0, NULL), *opened = open_copy(sealed, bytes, SECRETS);

	try_with_both_secrets(text, rng);
	must(expected ? json_equal(opened, expected) : !opened);
	must(!open_copy(sealed, bytes, (struct copy_secrets){ SECRETS.root_key, SECRETS.key_file }));
	must(!open_copy(sealed, bytes, (struct copy_secrets){ STR(""), STR("") }));
	must(!open_copy(sealed, rng_below(rng, (uint32_t)bytes), SECRETS));
	uint32_t at = rng_below(rng, (uint32_t)bytes);

	sealed[at] ^= (uint8_t)(1 + rng_below(rng, 255));
	must(!open_copy(sealed, bytes, SECRETS));
	json_decref(expected);
	json_decref(opened);
	mem_free(sealed);
}

/* The bucket lists by name, so the numbers must be in the order of the names. */
static void try_as_key(const char *key)
{
	int64_t sequence = copy_parse_sequence(key);
	char digits[32];

	snprintf(digits, sizeof digits, "/%012lld", (long long)sequence);
	must(sequence >= 0);
	must(sequence == 0 || strncmp(strrchr(key, '/'), digits, strlen(digits)) == 0);
	must(sequence > 0 || !replay_is_of_corpus || key[0] != 'c');
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	char *text = mem_alloc(n + 1);
	uint64_t seed = n;
	struct rng rng;

	for (size_t i = 0; i < n; i++) {
		text[i] = (char)p[i];
		seed = seed * 31 + p[i];
	}
	rng_init(&rng, seed);
	try_as_object(p, n);
	try_as_content(str_of(text), &rng);
	try_as_key(text);
	mem_free(text);
	return 0;
}
