/* access.c - see access.h. */
#include "registry/access.h"

#include "base/mem.h"
#include "base/strings.h"
#include "base/vector.h"
#include "wire/topic_name.h"

const char *registry_without_default_context(const char *subject)
{
	return str_has_prefix(str_of(subject), STR(":.:")) ? subject + strlen(":.:") : subject;
}

static bool is_shared(const char *subject)
{
	const char *dash = strrchr(subject, '-');

	return !dash || dash == subject;
}

struct str registry_topic_of(const char *subject)
{
	if (!subject)
		return STR(TOPIC_SCHEMAS);
	if (is_shared(subject))
		return str_of(subject);
	return (struct str){ subject, (int32_t)(strrchr(subject, '-') - subject) };
}

bool registry_allows(const struct registry_caller *caller, enum acl_operation operation, const char *subject)
{
	struct str topic = registry_topic_of(subject);

	if (operation != ACL_READ)
		return caller->allows(caller->ctx, operation, topic);
	if (!subject || (is_shared(subject) && !caller->is_anonymous))
		return true;
	if (caller->allows(caller->ctx, ACL_READ, topic) || caller->allows(caller->ctx, ACL_WRITE, topic))
		return true;
	return caller->allows(caller->ctx, ACL_READ, STR(TOPIC_SCHEMAS));
}

static bool allows_some_subject(const struct registry_caller *caller, const struct registry_schema *schema)
{
	for (const struct registry_version *version = schema->versions; version; version = version->next)
		if (registry_allows(caller, ACL_READ, version->subject->name))
			return true;
	return false;
}

struct search {
	struct registry_schema **pending;
	size_t n, capacity;
	uint64_t visit;
};

static void add_referrers(struct search *search, const struct registry_version *version)
{
	for (const struct registry_reference *r = version->subject->referrers; r; r = r->next) {
		if (r->version != version->number || r->from->visit == search->visit)
			continue;
		r->from->visit = search->visit;
		vector_push(search->pending, search->n, search->capacity, r->from);
	}
}

bool registry_allows_as_reference(const struct registry_caller *caller, struct registry_state *state,
				  const struct registry_version *version)
{
	struct search search = { .visit = ++state->visits };
	bool is_allowed = false;

	add_referrers(&search, version);
	while (search.n > 0 && !is_allowed) {
		const struct registry_schema *referrer = search.pending[--search.n];

		is_allowed = allows_some_subject(caller, referrer);
		for (version = referrer->versions; version && !is_allowed; version = version->next)
			add_referrers(&search, version);
	}
	mem_free((void *)search.pending);
	return is_allowed;
}

bool registry_allows_schema(const struct registry_caller *caller, struct registry_state *state,
			    const struct registry_schema *schema)
{
	if (allows_some_subject(caller, schema))
		return true;
	for (const struct registry_version *version = schema->versions; version; version = version->next)
		if (registry_allows_as_reference(caller, state, version))
			return true;
	return false;
}
