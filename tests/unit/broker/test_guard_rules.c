/* test_guard_rules.c - every served API has a rule of authorization, and every rule fits its API's messages. */
#include <criterion/criterion.h>

#include "broker/worker/api/guard_rules.h"
#include "wire/kafka_api.h"
#include "wire/reflect.h"

/* The type of an array's entries; NULL for strings and numbers. */
static const struct wire_type *entry_type(const struct wire_type *t, int16_t version, const char *array)
{
	const struct wire_field *f = reflect_field(t, version, array);

	cr_assert(f && (f->flags & WIRE_ARRAY), "%s v%d has no array %s", t->name, version, array);
	return f->sub;
}

/* A name that the message does not have would read as null. */
static void check_name(const struct guard_check *c, const struct wire_type *t, int16_t version, const char *api)
{
	if (!c->operation || c->resource == ACL_CLUSTER)
		return;
	if (!c->name) {
		cr_assert_null(t, "%s: the check needs the name of a field", api);
		return;
	}
	if (t && c->selector == GUARD_IF_NOT_NULL)	/* an optional field may be missing from old versions */
		version = t->vmax;
	cr_assert(t && (reflect_field(t, version, c->name) ||
			(c->resource == ACL_TOPIC && reflect_field(t, version, "topic_id"))),
		  "%s v%d has no field %s", api, version, c->name);
}

static void check_rule(const struct guard_rule *rule, const struct kafka_api *api, int16_t version)
{
	const struct wire_type *request = api->request, *response = api->response, *listed = api->response;
	bool decides = (rule->flags & (GUARD_OPEN | GUARD_BY_HANDLER)) || rule->listing.list;

	for (int i = 0; i < GUARD_LEVELS && (i == 0 || rule->levels[i].in); i++) {
		const struct guard_level *l = &rule->levels[i];

		if (l->also_in)
			entry_type(request, version, l->also_in);
		if (i > 0)
			request = entry_type(request, version, l->in);
		if (l->out)
			response = entry_type(response, version, l->out);
		cr_assert(!l->key_in || reflect_field(request, version, l->key_in), "%s", api->name);
		cr_assert(!l->key_out || reflect_field(response, version, l->key_out), "%s", api->name);
		for (int k = 0; k < GUARD_CHECKS; k++)
			check_name(&l->checks[k], request, version, api->name);
		decides |= l->checks[0].operation != 0;
	}
	if (rule->listing.outer)
		listed = entry_type(listed, version, rule->listing.outer);
	if (rule->listing.list)
		check_name(&rule->listing.check, entry_type(listed, version, rule->listing.list), version, api->name);
	cr_assert(decides, "the rule of %s checks nothing", api->name);
}

Test(guard_rules, cover_every_served_api)
{
	for (uint32_t key = 0; key < kafka_apis_n + kafka_own_apis_n; key++) {
		const struct kafka_api *api =
			key < kafka_apis_n ? &kafka_apis[key] : &kafka_own_apis[key - kafka_apis_n];

		for (int16_t version = api->min; version <= api->max; version++) {
			const struct guard_rule *rule = guard_find_rule(api->key, version);

			cr_assert(rule || api->served_by == API_NONE, "%s needs a row in guard_rules.c", api->name);
			if (rule)
				check_rule(rule, api, version);
		}
	}
}
