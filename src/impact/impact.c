/* impact.c - the list of harms, and the verdict on it. See impact.h. */
#include "impact/impact.h"

#include "base/plural.h"
#include "base/strings.h"

struct harm *impact_add(struct impact *impact, enum harm_kind kind, enum harm_cause cause, struct str name,
			const char *text)
{
	const struct harm harm = {
		.kind = kind,
		.cause = cause,
		.name = pool_copy(impact->arena, name),
		.text = text,
		.retention_ms = -1,
		.records = -1,
		.records_lost = -1,
		.topics = -1,
	};

	pool_push(impact->arena, impact->harms, impact->harms_n, harm);
	return &impact->harms[impact->harms_n - 1];
}

void impact_of_topic_deletion(struct impact *impact, struct str topic)
{
	const char *text = "all of its records and committed offsets are deleted";

	impact_add(impact, HARM_DATA_LOSS, HARM_ASKED_FOR, topic, text)->scope = HARM_OF_TOPIC;
}

void impact_of_subject_deletion(struct impact *impact, struct str subject)
{
	const char *text = "its versions are soft-deleted, and producers no longer find them";

	impact_add(impact, HARM_DATA_LOSS, HARM_ASKED_FOR, subject, text)->scope = HARM_OF_SUBJECT;
}

void impact_of_new_password(struct impact *impact, struct str user)
{
	const char *text = pool_printf(impact->arena, "the user %.*s exists, and its present password stops working",
				       (int)user.len, user.p);

	impact_add(impact, HARM_LOCKOUT, HARM_ASKED_FOR, user, text);
}

void impact_of_user_deletion(struct impact *impact, struct str user, bool is_caller)
{
	const char *text = pool_printf(impact->arena, "the user %.*s can then no longer log in%s", (int)user.len,
				       user.p, is_caller ? ", and this command runs as that user" : "");

	impact_add(impact, HARM_LOCKOUT, HARM_ASKED_FOR, user, text);
}

/* ---- the verdict (IMPACT-CONSENT) ---- */

static bool matches_name(struct str pattern, struct str name)
{
	if (pattern.len > 0 && pattern.p[pattern.len - 1] == '*')
		return str_has_prefix(name, (struct str){ pattern.p, pattern.len - 1 });
	return str_eq(name, pattern);
}

static bool is_allowed(const struct harm *harm, const struct impact_consent *consent)
{
	if (harm->kind == HARM_LOCKOUT)
		return consent->lockout;
	if (harm->kind == HARM_OPEN_ACCESS)
		return consent->open_access;
	for (int i = 0; harm->kind == HARM_DATA_LOSS && i < consent->data_loss_n; i++)
		if (matches_name(str_of(consent->data_loss[i]), harm->name))
			return true;
	return false;
}

enum impact_verdict impact_judge(struct impact *impact, const struct impact_consent *consent)
{
	enum impact_verdict verdict = IMPACT_PROCEED;

	for (int32_t i = 0; i < impact->harms_n; i++) {
		struct harm *harm = &impact->harms[i];

		harm->is_allowed = is_allowed(harm, consent);
		if (harm->is_allowed)
			continue;
		if (harm->cause == HARM_SIDE_EFFECT)
			verdict = IMPACT_REFUSE;
		if (harm->cause == HARM_ASKED_FOR && verdict == IMPACT_PROCEED)
			verdict = IMPACT_CONFIRM;
	}
	return verdict;
}

/* ---- wording ---- */

static const char *describe_size(struct arena *arena, const struct harm *harm)
{
	if (harm->records_lost >= 0)
		return pool_printf(arena, " (now about %lld of %lld record%s)", (long long)harm->records_lost,
				   (long long)harm->records, plural_ending(harm->records));
	if (harm->records >= 0)
		return pool_printf(arena, " (it has about %lld record%s)", (long long)harm->records,
				   plural_ending(harm->records));
	if (harm->topics >= 0)
		return pool_printf(arena, " (now %lld topic%s)", (long long)harm->topics, plural_ending(harm->topics));
	return "";
}

const char *harm_describe(struct arena *arena, const struct harm *harm)
{
	const char *size = describe_size(arena, harm);

	if (harm->scope == HARM_OF_CLUSTER)
		return pool_printf(arena, "%s%s", harm->text, size);
	return pool_printf(arena, "%s %s: %s%s", harm->scope == HARM_OF_TOPIC ? "topic" : "subject", harm->name.p,
			   harm->text, size);
}

const char *harm_kind_name(enum harm_kind kind)
{
	static const char *const names[HARM_KIND_N] = { "data_loss", "open_access", "lockout", "outage" };

	return names[kind];
}

const char *harm_name_option(struct arena *arena, const struct harm *harm)
{
	if (harm->kind == HARM_OUTAGE)
		return NULL;
	if (harm->kind == HARM_LOCKOUT)
		return "--allow-lockout";
	if (harm->kind == HARM_OPEN_ACCESS)
		return "--allow-open-access";
	if (str_is(harm->name, IMPACT_ALL))
		return "--allow-data-loss '" IMPACT_ALL "'";
	return pool_printf(arena, "--allow-data-loss %s", harm->name.p);
}
