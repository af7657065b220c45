/* settings.c - see settings.h. */
#include "impact/settings.h"

#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"

#define UNLIMITED INT64_MAX
#define CLIENT_AUTH "ssl.client.auth"
#define LISTENER_PREFIX "listener.name."

enum danger {
	IF_LOWERED,			/* a negative number is no limit */
	IF_RAISED,			/* 0 is no limit */
	IF_HIGHER,			/* 0 is the strictest limit */
	IF_LESS_DURABLE,
	IF_TURNED_ON,
	IF_TURNED_OFF,
	IF_ZEROED,
	IF_EMPTIED,
	IF_NO_LONGER_REQUIRED,
	IF_SHORTENED,			/* a list with semicolons loses an element */
	IF_CHANGED,
	IF_POLICY_CHANGED,
};

struct rule {
	const char *name;
	enum danger danger;
	enum harm_kind kind;
	const char *text;
	const char *after_value;	/* if it is set, the new value and this follow the text */
	const char *policy;		/* without which the setting deletes nothing; NULL: any */
	const char *needs;		/* a setting that must have been set, for this one to matter */
};

static const struct rule topic_rules[] = {
	{ "backup.enable", IF_TURNED_OFF, HARM_DATA_LOSS, .text = "the backup no longer includes the topic's records" },
	{ "cleanup.policy", IF_POLICY_CHANGED, HARM_DATA_LOSS, .text = NULL },
	{ "delete.retention.ms", IF_LOWERED, HARM_DATA_LOSS,
	  "tombstones are deleted earlier, so a slow consumer may miss them", .policy = "compact" },
	{ "min.compaction.lag.ms", IF_LOWERED, HARM_DATA_LOSS, "the earlier values of a key are deleted sooner",
	  .policy = "compact" },
	{ "remote.storage.enable", IF_TURNED_OFF, HARM_DATA_LOSS,
	  .text = "the records that are only in tiered storage are deleted" },
	{ "retention.bytes", IF_LOWERED, HARM_DATA_LOSS, "each partition loses its oldest records beyond", "bytes",
	  .policy = "delete" },
	{ "retention.ms", IF_LOWERED, HARM_DATA_LOSS, "records older than", "ms are deleted",
	  .policy = "delete" },
	{ "retention.paused.until.ms", IF_LOWERED, HARM_DATA_LOSS,
	  .text = "retention resumes earlier, and deletes the old records of a restore" },
	{ "unclean.leader.election.enable", IF_TURNED_ON, HARM_DATA_LOSS,
	  .text = "a partition without an in-sync replica gets a leader that lacks committed records" },
	{ 0 },
};

/* These are ordinary tuning, so a user needs no consent to change them. But nothing else may weaken them. */
static const struct rule topic_safeguards[] = {
	{ .name = "durability", .danger = IF_LESS_DURABLE },
	{ .name = "flush.messages", .danger = IF_HIGHER },
	{ .name = "flush.ms", .danger = IF_HIGHER },
	{ .name = "max.compaction.lag.ms", .danger = IF_LOWERED },
	{ .name = "min.insync.replicas", .danger = IF_LOWERED },
	{ 0 },
};

static const struct rule broker_rules[] = {
	{ "backup.interval.ms", IF_ZEROED, HARM_DATA_LOSS, .text = "backups stop, so new records cannot be restored" },
	{ "backup.retention.ms", IF_LOWERED, HARM_DATA_LOSS, "the backup's restore points older than",
	  .after_value = "ms are deleted", .needs = "backup.interval.ms" },
	{ "offsets.retention.minutes", IF_LOWERED, HARM_DATA_LOSS, "idle groups lose their committed offsets after",
	  .after_value = "minutes" },
	{ "producer.id.expiration.ms", IF_LOWERED, HARM_DATA_LOSS, "duplicates of a producer are not detected after",
	  .after_value = "ms without a write" },
	{ "transactional.id.expiration.ms", IF_LOWERED, HARM_DATA_LOSS, "an idle transactional id expires after",
	  .after_value = "ms" },
	{ OPEN_SETTING, IF_TURNED_ON, HARM_OPEN_ACCESS,
	  .text = "every client may then do anything with each topic and group that has no ACL" },
	{ OPEN_SETTING, IF_TURNED_OFF, HARM_LOCKOUT, .text = "clients lose all access that no ACL gives them" },
	{ "authorizer.class.name", IF_EMPTIED, HARM_OPEN_ACCESS,
	  .text = "ACLs are no longer enforced, so every client may do anything" },
	{ "connections.max.reauth.ms", IF_RAISED, HARM_OPEN_ACCESS,
	  .text = "sessions last longer without reauthentication (connections.max.reauth.ms)" },
	{ "delete.topic.enable", IF_TURNED_ON, HARM_OPEN_ACCESS, .text = "clients may then delete topics" },
	{ "metrics.restricted", IF_TURNED_OFF, HARM_OPEN_ACCESS,
	  .text = "everybody may then read the metrics, which name topics and groups" },
	{ "sasl.oauthbearer.expected.audience", IF_EMPTIED, HARM_OPEN_ACCESS,
	  .text = "OAuth tokens that were issued for any other service are then accepted" },
	{ "sasl.oauthbearer.expected.issuer", IF_EMPTIED, HARM_OPEN_ACCESS,
	  .text = "OAuth tokens are then accepted whichever issuer they name" },
	{ CLIENT_AUTH, IF_NO_LONGER_REQUIRED, HARM_OPEN_ACCESS,
	  .text = "clients may then connect to SSL listeners without a certificate" },
	{ "ssl.principal.mapping.rules", IF_CHANGED, HARM_LOCKOUT,
	  .text = "client certificates get other principals, which their ACLs may not name" },
	{ "super.users", IF_SHORTENED, HARM_LOCKOUT, .text = "a super user loses all access that no ACL gives it" },
	{ 0 },
};

/* ---- the value in force (IMPACT-IN-FORCE) ---- */

struct synonym {
	int rank;			/* the lowest counts; -1: it is no synonym */
	int64_t factor;
};

/* The name without listener.name.LISTENER.[MECHANISM.] before it. */
static struct str strip_listener(struct str name)
{
	struct str plain = conf_listener_setting(name);

	return plain.len > 0 ? plain : name;
}

static struct str find_listener(struct str name)
{
	(void)str_skip_prefix(&name, LISTENER_PREFIX);
	return str_next_field(&name, '.');
}

/* A mechanism's setting falls back on its listener's, and that on the broker's. */
static int rank_for_listener(struct str setting, struct str name)
{
	struct str plain = strip_listener(setting), listener = find_listener(setting);

	if (str_eq(name, plain))
		return 2;
	if (!str_eq(strip_listener(name), plain) || !str_eq(find_listener(name), listener))
		return -1;
	return name.len == STR(LISTENER_PREFIX).len + listener.len + 1 + plain.len ? 1 : -1;
}

static struct synonym find_synonym(const char *setting, struct str name)
{
	const struct conf_def *def = conf_topic_def(str_of(setting));
	struct synonym found = { .rank = 0, .factor = 1 };
	struct str entry;

	if (str_is(name, setting))
		return found;
	if (conf_listener_setting(str_of(setting)).len > 0)
		return (struct synonym){ rank_for_listener(str_of(setting), name), 1 };
	for (int32_t at = 0; def && conf_list_next(str_of(def->synonyms), &at, &entry);) {
		found.rank++;
		if (!str_eq(str_next_field(&entry, '*'), name))
			continue;
		if (entry.len > 0)
			(void)conf_parse_int(entry, &found.factor);
		return found;
	}
	return (struct synonym){ .rank = -1 };
}

static bool has_rule(const struct rule *rules, struct str name)
{
	for (const struct rule *rule = rules; rule->name; rule++)
		if (find_synonym(rule->name, name).rank >= 0)
			return true;
	return false;
}

bool impact_watches_setting(struct str name)
{
	return has_rule(topic_rules, name) || has_rule(broker_rules, strip_listener(name));
}

/* NULL: no source has a value. */
static const struct impact_setting *find_strongest(const struct impact_settings *settings, const char *name)
{
	const struct impact_setting *best = NULL;
	int best_rank = 0;

	for (int32_t i = 0; i < settings->n; i++) {
		const struct impact_setting *entry = &settings->v[i];
		int rank = find_synonym(name, entry->name).rank;

		if (rank < 0 || (best && entry->source > best->source))
			continue;
		if (best && entry->source == best->source && rank > best_rank)
			continue;
		best = entry;
		best_rank = rank;
	}
	return best;
}

/* In the setting's own unit. Null: it is not known. */
static struct str find_value(struct arena *arena, const struct impact_settings *settings, const char *name)
{
	const struct impact_setting *entry = find_strongest(settings, name);
	const struct conf_def *def = conf_topic_def(str_of(name));
	int64_t number;

	if (!entry && !settings->is_complete)
		return STR_NULL;
	if (!def)
		def = conf_def(strip_listener(str_of(name)));
	if (!entry)
		return str_of(def->def ? def->def : "");
	int64_t factor = find_synonym(name, entry->name).factor;

	if (entry->value.len < 0 || factor == 1)
		return entry->value;
	if (!conf_parse_int(entry->value, &number) || __builtin_mul_overflow(number, factor, &number))
		return STR_NULL;
	return str_of(pool_printf(arena, "%lld", (long long)max(number, INT64_C(-1))));
}

void impact_drop_setting(struct impact_settings *settings, struct str name, enum impact_source source)
{
	for (int32_t i = 0; i < settings->n; i++)
		if (settings->v[i].source == source && str_is_nocase(name, settings->v[i].name.p)) {
			settings->v[i] = settings->v[--settings->n];
			return;
		}
}

/* As the broker does, for a listener's name may be written in capitals. */
static struct str copy_in_lower_case(struct arena *arena, struct str name)
{
	char *copy = pool_array(arena, (size_t)name.len + 1, 1);

	for (int32_t i = 0; i < name.len; i++)
		copy[i] = ascii_lower(name.p[i]);
	copy[name.len] = 0;
	return (struct str){ copy, name.len };
}

void impact_put_setting(struct arena *arena, struct impact_settings *settings, struct impact_setting entry)
{
	if (!impact_watches_setting(entry.name))
		return;
	impact_drop_setting(settings, entry.name, entry.source);
	entry.name = copy_in_lower_case(arena, entry.name);
	if (entry.value.len >= 0)
		entry.value = pool_copy(arena, conf_trim(entry.value));
	pool_push(arena, settings->v, settings->n, entry);
}

struct impact_settings impact_copy_settings(struct arena *arena, const struct impact_settings *settings)
{
	struct impact_settings copy = { .is_complete = settings->is_complete };

	for (int32_t i = 0; i < settings->n; i++)
		pool_push(arena, copy.v, copy.n, settings->v[i]);
	return copy;
}

/* ---- comparing two values, of which each may be null (IMPACT-UNKNOWN) ---- */

static bool list_contains(struct str list, const char *wanted)
{
	struct str element;

	for (int32_t at = 0; conf_list_next(list, &at, &element);)
		if (str_is(element, wanted))
			return true;
	return false;
}

static int64_t parse_limit(struct str value, int64_t lowest, int64_t if_unknown)
{
	int64_t limit;

	if (value.len < 0 || !conf_parse_int(value, &limit))
		return if_unknown;
	return limit < lowest ? UNLIMITED : limit;
}

static bool is_same_policy(struct str a, struct str b)
{
	if (a.len < 0 || b.len < 0)
		return false;
	if (list_contains(a, "compact") != list_contains(b, "compact"))
		return false;
	return list_contains(a, "delete") == list_contains(b, "delete");
}

static bool has_principal(struct str list, struct str principal)
{
	while (list.len > 0)
		if (str_eq(conf_trim(str_next_field(&list, ';')), principal))
			return true;
	return false;
}

static bool loses_principal(struct str before, struct str after)
{
	if (before.len < 0)
		return true;
	while (before.len > 0) {
		struct str principal = conf_trim(str_next_field(&before, ';'));

		if (principal.len > 0 && !has_principal(after, principal))
			return true;
	}
	return false;
}

static int rank_durability(struct str value, int if_unknown)
{
	static const char *const weakest_first[] = { "replicated", "quorum", "all" };

	for (int i = 0; i < 3; i++)
		if (str_is(value, weakest_first[i]))
			return i;
	return if_unknown;
}

static bool is_dangerous(enum danger danger, struct str before, struct str after)
{
	switch (danger) {
	case IF_LOWERED:
		return parse_limit(after, 0, 0) < parse_limit(before, 0, UNLIMITED);
	case IF_RAISED:
		return parse_limit(after, 1, UNLIMITED) > parse_limit(before, 1, 0);
	case IF_HIGHER:
		return parse_limit(after, 0, UNLIMITED) > parse_limit(before, 0, 0);
	case IF_LESS_DURABLE:
		return rank_durability(after, 0) < rank_durability(before, 2);
	case IF_TURNED_ON:
		return !str_is_nocase(before, "true") && !str_is_nocase(after, "false");
	case IF_TURNED_OFF:
		return !str_is_nocase(before, "false") && !str_is_nocase(after, "true");
	case IF_ZEROED:
		return parse_limit(before, 0, 1) != 0 && parse_limit(after, 0, 0) == 0;
	case IF_NO_LONGER_REQUIRED:
		return (before.len < 0 || str_is_nocase(before, "required")) && !str_is_nocase(after, "required");
	case IF_SHORTENED:
		return loses_principal(before, after);
	case IF_EMPTIED:
		return before.len != 0 && after.len <= 0;
	case IF_POLICY_CHANGED:
		return !is_same_policy(before, after);
	default:
		return before.len < 0 || !str_eq(before, after);
	}
}

static bool is_dangerous_by(const struct rule *rules, struct str name, struct str before, struct str after)
{
	for (const struct rule *rule = rules; rule->name; rule++)
		if (str_is(name, rule->name))
			return is_dangerous(rule->danger, before, after);
	return false;
}

bool impact_weakens_topic(struct str name, struct str before, struct str after)
{
	return is_dangerous_by(topic_rules, name, before, after) ||
	       is_dangerous_by(topic_safeguards, name, before, after);
}

static const char *describe_policy_change(struct str before, struct str after)
{
	if (before.len < 0 || after.len < 0)
		return "the cleanup policy may change, since the broker's default is not known";
	if (list_contains(after, "compact") && !list_contains(before, "compact"))
		return "compaction keeps only the last record of each key";
	if (list_contains(after, "delete") && !list_contains(before, "delete"))
		return "retention deletes old records, including the last value of a key";
	return "the cleanup policy changes, and with it the records that the topic keeps";
}

static const char *describe_harm(struct arena *arena, const struct rule *rule, struct str before, struct str after)
{
	if (rule->danger == IF_POLICY_CHANGED)
		return describe_policy_change(before, after);
	if (!rule->after_value)
		return rule->text;
	return pool_printf(arena, "%s %s %s", rule->text,
			   after.len < 0 ? "the broker's default, which is not known," : after.p, rule->after_value);
}

/* ---- applying the rules ---- */

static bool is_same_entry(const struct impact_setting *a, const struct impact_setting *b)
{
	if (!a || !b)
		return a == b;
	return a->source == b->source && str_eq(a->name, b->name) && str_cmp(a->value, b->value) == 0;
}

static enum harm_cause find_cause(const struct impact_settings *before, const struct impact_setting *counting)
{
	if (!counting || counting->source == IMPACT_DEFAULT)
		return HARM_SIDE_EFFECT;
	for (int32_t i = 0; i < before->n; i++)
		if (is_same_entry(&before->v[i], counting))
			return HARM_SIDE_EFFECT;
	return HARM_ASKED_FOR;
}

static bool may_be_set(const struct impact_settings *settings, const char *name)
{
	const struct impact_setting *entry = find_strongest(settings, name);

	return entry ? entry->source != IMPACT_DEFAULT : !settings->is_complete;
}

/* Returns the harm that it has added, or NULL. */
static struct harm *apply_rule(struct impact *impact, const struct rule *rule, struct str name,
			       const struct impact_settings *before, const struct impact_settings *after)
{
	const struct impact_setting *counting = find_strongest(after, rule->name);

	/* Otherwise an unknown value that the change leaves alone would count as a harm. */
	if (is_same_entry(find_strongest(before, rule->name), counting))
		return NULL;
	if (rule->needs && !may_be_set(before, rule->needs))
		return NULL;
	struct str old = find_value(impact->arena, before, rule->name);
	struct str new = find_value(impact->arena, after, rule->name);

	/* The brokers refuse such a value, and say why. */
	if (rule->danger == IF_LOWERED && new.len >= 0 && !conf_parse_int(new, &(int64_t){ 0 }))
		return NULL;
	if (!is_dangerous(rule->danger, old, new))
		return NULL;
	struct harm *harm = impact_add(impact, rule->kind, find_cause(before, counting), name,
				       describe_harm(impact->arena, rule, old, new));

	if (strcmp(rule->name, "retention.ms") == 0)
		harm->retention_ms = parse_limit(new, 0, -1);
	return harm;
}

void impact_of_topic_settings(struct impact *impact, struct str topic, const struct impact_settings *before,
			      const struct impact_settings *after)
{
	struct str policy = find_value(impact->arena, after, "cleanup.policy");

	for (const struct rule *rule = topic_rules; rule->name; rule++) {
		if (rule->policy && policy.len >= 0 && !list_contains(policy, rule->policy))
			continue;
		struct harm *harm = apply_rule(impact, rule, topic, before, after);

		if (harm)
			harm->scope = HARM_OF_TOPIC;
	}
}

/*
 * A SASL_SSL listener ignores the broker's ssl.client.auth. The listener's protocol is not known here, so it may lose
 * its requirement with its own line (IMPACT-UNKNOWN).
 */
static struct impact_settings omit_common_client_auth(struct arena *arena, const struct impact_settings *settings)
{
	struct impact_settings kept = { .is_complete = settings->is_complete };

	for (int32_t i = 0; i < settings->n; i++)
		if (!str_is(settings->v[i].name, CLIENT_AUTH))
			pool_push(arena, kept.v, kept.n, settings->v[i]);
	return kept;
}

/* Does nothing for a setting that is not a listener's own. */
static void apply_rules_to_listener(struct impact *impact, struct str name, const struct impact_settings *before,
				    const struct impact_settings *after)
{
	struct str plain = conf_listener_setting(name);

	for (const struct rule *rule = broker_rules; rule->name && plain.len > 0; rule++) {
		if (!str_is(plain, rule->name))
			continue;
		const struct impact_settings own_after = omit_common_client_auth(impact->arena, after);
		struct rule own = *rule;

		own.name = name.p;
		struct harm *harm = apply_rule(impact, &own, STR(IMPACT_ALL), before, &own_after);

		if (harm)
			harm->text = pool_printf(impact->arena, "%s: %s", name.p, harm->text);
	}
}

static bool has_entry(const struct impact_settings *settings, struct str name)
{
	for (int32_t i = 0; i < settings->n; i++)
		if (str_eq(settings->v[i].name, name))
			return true;
	return false;
}

/* A default's harm does not depend on the list of topics, which may hide some, and whose policies differ. */
void impact_of_broker_settings(struct impact *impact, const struct impact_settings *before,
			       const struct impact_settings *after)
{
	for (const struct rule *rule = topic_rules; rule->name; rule++) {
		struct harm *harm = apply_rule(impact, rule, STR(IMPACT_ALL), before, after);

		if (!harm)
			continue;
		harm->inherited = rule->name;
		harm->text = pool_printf(impact->arena, "topics without their own %s: %s", rule->name, harm->text);
	}
	for (const struct rule *rule = broker_rules; rule->name; rule++)
		(void)apply_rule(impact, rule, STR(IMPACT_ALL), before, after);
	for (int32_t i = 0; i < after->n; i++)
		apply_rules_to_listener(impact, after->v[i].name, before, after);
	for (int32_t i = 0; i < before->n; i++)
		if (!has_entry(after, before->v[i].name))
			apply_rules_to_listener(impact, before->v[i].name, before, after);
}
