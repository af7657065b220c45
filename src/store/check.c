/* check.c - see check.h. */
#include "store/check.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "os/clock_os.h"
#include "os/crypto/crypto_os.h"
#include "os/store/store_pool_os.h"
#include "store/open.h"

#define BODY_BYTES 256
#define RANGE_START 100
#define RANGE_BYTES 50
#define ATTEMPTS 2
#define IN_FLIGHT 1			/* no enum err */

struct checker {			/* stays allocated if a request never ends */
	struct store_op op;		/* first member */
	struct store *store;
	uint32_t timeout_ms;
	int err;
	char prefix[64], key[80];
	uint8_t body[BODY_BYTES], got[BODY_BYTES];
	struct store_entry entry;
};

static uint64_t now_ms(void)
{
	return clock_os()->mono_us(clock_os()) / 1000;
}

static void on_done(struct store_op *op, int err)
{
	((struct checker *)op)->err = err;
}

/* IN_FLIGHT: it hangs, and no further request can be made. */
static int call(struct checker *c, struct store_op op)
{
	uint64_t deadline_ms = now_ms() + c->timeout_ms + 3000;

	c->op = op;
	c->op.done = on_done;
	c->err = IN_FLIGHT;
	c->store->calls->submit(c->store, &c->op);
	while (c->err == IN_FLIGHT && now_ms() < deadline_ms)
		store_pool_wait(c->store, 100);
	return c->err;
}

static int check_put(struct checker *c)
{
	return call(c, (struct store_op){ .action = STORE_PUT, .key = c->key,
					  .put = { .memory = c->body, .memory_len = BODY_BYTES } });
}

static int get_range(struct checker *c)
{
	return call(c, (struct store_op){ .action = STORE_GET, .key = c->key,
					  .get = { .off = RANGE_START, .buf = c->got, .len = RANGE_BYTES } });
}

static int check_get(struct checker *c)
{
	int err = get_range(c);

	if (err == OK && memcmp(c->got, c->body + RANGE_START, RANGE_BYTES) != 0)
		return store_fail(&c->op, E_IO, "The store must return the bytes of an object unchanged.",
				  "%s differs from what was written", c->key);
	return err;
}

static int check_list(struct checker *c)
{
	int err = call(c, (struct store_op){ .action = STORE_LIST, .key = c->prefix,
					     .list = { .entries = &c->entry, .cap = 1 } });

	if (err == OK && (c->op.list.ret_n != 1 || strcmp(c->entry.key, c->key) != 0))
		return store_fail(&c->op, E_IO, "The store must list an object as soon as it is written.",
				  "%s is not listed", c->key);
	return err;
}

static int check_delete(struct checker *c)
{
	return call(c, (struct store_op){ .action = STORE_DELETE, .key = c->key });
}

static int check_missing(struct checker *c)
{
	int err = get_range(c);

	if (err == OK)
		return store_fail(&c->op, E_IO, "The store must not serve deleted objects from a cache.",
				  "%s can be read after it was deleted", c->key);
	return err == E_NOENT ? OK : err;
}

static const struct {
	const char *name;
	int (*run)(struct checker *c);
	bool leaves_object;		/* if it fails */
} steps[STORE_CHECK_STEPS] = {
	{ "put", check_put, false }, { "get", check_get, true }, { "list", check_list, true },
	{ "delete", check_delete, false }, { "missing", check_missing, false },
};

static void describe_store(const struct store_settings *s, char *ret, size_t cap)
{
	if (s->root)
		snprintf(ret, cap, "directory %.150s/%.200s", s->root, s->prefix);
	else
		snprintf(ret, cap, "s3://%.63s/%.200s at %s://%.100s", s->bucket, s->prefix,
			 s->endpoint.tls ? "https" : "http", s->endpoint.host);
}

static struct checker *open_checker(struct store_settings impatient, uint32_t timeout_ms)
{
	struct checker *c = mem_alloc(sizeof *c);
	uint32_t attempt_ms = impatient.root ? timeout_ms : timeout_ms / ATTEMPTS;
	uint64_t name;

	crypto_os_skip_cleanup();
	impatient.attempts = impatient.falsifies_checksum ? 1 : ATTEMPTS;
	if (impatient.timeout_ms > attempt_ms)
		impatient.timeout_ms = attempt_ms;
	c->store = object_store_open(NULL, &impatient);
	c->timeout_ms = timeout_ms;
	os_random(&name, sizeof name);
	os_random(c->body, sizeof c->body);
	snprintf(c->prefix, sizeof c->prefix, "moldau-check/%016" PRIx64 "/", name);
	snprintf(c->key, sizeof c->key, "%sobject", c->prefix);
	return c;
}

/* The directory store has no transfer that could damage an object. */
bool store_check_takes_damage(const struct store_settings *settings, uint32_t timeout_ms)
{
	struct store_settings falsifying = *settings;

	if (settings->root)
		return false;
	falsifying.falsifies_checksum = true;
	struct checker *c = open_checker(falsifying, timeout_ms);
	int err = check_put(c);
	bool takes_damage = err == OK;

	if (takes_damage)
		err = check_delete(c);
	if (err != IN_FLIGHT)
		mem_free(c);
	return takes_damage;
}

void store_check_run(const struct store_settings *settings, uint32_t timeout_ms, struct store_check *ret)
{
	struct checker *c = open_checker(*settings, timeout_ms);
	int err = OK;

	*ret = (struct store_check){ 0 };
	describe_store(settings, ret->store, sizeof ret->store);
	for (; err == OK && ret->steps_n < STORE_CHECK_STEPS; ret->steps_n++) {
		uint64_t start_ms = now_ms();

		err = steps[ret->steps_n].run(c);
		ret->steps[ret->steps_n] = (struct store_check_step){ steps[ret->steps_n].name, now_ms() - start_ms };
	}
	ret->failed = err != OK;
	if (ret->failed) {
		snprintf(ret->message, sizeof ret->message, "%s",
			 err == IN_FLIGHT ? "the store does not respond" : c->op.message);
		ret->hint = err == IN_FLIGHT ? "Check that the store can be reached." : c->op.hint;
	}
	if (ret->failed && err != IN_FLIGHT && steps[ret->steps_n - 1].leaves_object)
		err = check_delete(c);
	if (err != IN_FLIGHT)
		mem_free(c);
}
