/* test_plan.c - the reader and the planner of `moldau apply`: examples, and the invariants of plan.h on seeded ACLs. */
#include <criterion/criterion.h>

#include "auth/authorizer.h"
#include "base/array.h"
#include "base/rng.h"
#include "base/strings.h"
#include "base/text.h"
#include "tools/apply/plan.h"

static struct arena arena;

static void begin(void)
{
	pool_init(&arena);
}

static void end(void)
{
	arena_release(&arena);
}

TestSuite(apply, .init = begin, .fini = end);

/* A form feed separates two files. `value` sets the variable v, unless it is NULL. */
static struct spec *read_with(const char *text, const char *value)
{
	struct spec *spec = pool_array(&arena, 1, sizeof *spec);

	spec->errors.arena = &arena;
	if (value)
		spec_set_variable(spec, STR("v"), str_of(value), (struct place){ "option", 1 });
	for (struct str rest = str_of(text); rest.len >= 0;) {
		const struct tree *documents =
			yaml_tree_parse(str_next_field(&rest, '\f'), "f", &spec->weight, &spec->errors);

		if (documents)
			spec_read(spec, "f", documents);
	}
	if (spec->errors.n == 0)
		spec_finish(spec, SPEC_ALL);
	return spec;
}

static struct spec *read_text(const char *text)
{
	return read_with(text, NULL);
}

static struct spec *read_valid(const char *text)
{
	struct spec *spec = read_text(text);

	cr_assert_eq(spec->errors.n, 0, "%s: %s", text, spec->errors.n > 0 ? spec->errors.v->text : "");
	return spec;
}

/* The cluster to which this file was applied, as seen by the user ci. */
static struct live *make_live(const char *text)
{
	const struct spec *spec = read_valid(text);
	struct live *live = pool_array(&arena, 1, sizeof *live);

	*live = (struct live){ &arena, .caller = { IMPACT_CALLER_NAMED, STR("ci"), STR_NULL },
			       .super_users = STR_NULL };
	for (int32_t i = 0; i < spec->topics_n; i++) {
		struct live_topic topic = { spec->topics[i].entry.name, spec->topics[i].partitions, 3, 3, NULL, 0 };

		for (int32_t j = 0; j < spec->topics[i].settings_n; j++)
			pool_push(&arena, topic.settings, topic.settings_n,
				  (struct live_setting){ spec->topics[i].settings[j].name,
							 spec->topics[i].settings[j].value });
		pool_push(&arena, live->topics, live->topics_n, topic);
	}
	for (int32_t i = 0; i < spec->acls_n; i++) {
		pool_push(&arena, live->acls, live->acls_n, spec->acls[i].acl);
		live->acls[i].name = pool_copy(&arena, live->acls[i].name);
	}
	return live;
}

static struct plan make_plan(const struct live *live, const char *text)
{
	struct plan plan;

	plan_make(read_valid(text), live, &plan);
	return plan;
}

Test(apply, a_mistake_is_an_error_with_its_line)
{
	static const struct {
		const char *text;
		int line;
		const char *words;
	} cases[] = {
		{ "topic:\n  a:\n", 1, "did you mean \"topics\"" },
		{ "topics:\n  a:\n    partitons: 3\n", 3, "did you mean \"partitions\"" },
		{ "topics:\n  a:\n  partitions: 3\n", 3, "must be a mapping" },
		{ "topics:\n  a:\n    retention.ms: 3\n", 3, "belongs below" },
		{ "topics:\n  a:\n    partitions: 1,000\n", 3, "an integer" },
		{ "topics:\n  a:\n    config:\n      retention.ms:\n", 4, "needs a single value" },
		{ "topics:\n  - name: a\n", 1, "no dash" },
		{ "topics:\n\u00a0\u00a0a:\n", 2, "no-break space" },
		{ "topics:\u00a0\n  a:\n", 1, "no-break space" },
		{ "```yaml\ntopics:\n", 1, "Markdown" },
		{ "topics:\n\ta:\n", 2, "tab" },
		{ "topics:\n  a:\n  b:\n  a:\n", 4, "already on line 2" },
		{ "users:\n  a:\n    <<: {consume: b}\n    <<: {consume: c}\n", 4, "only one <<" },
		{ "users:\n  a:\n    consume: [NULL]\n", 3, "list of names" },
		{ "topics:\n  a:\n---\ntopics:\n  a:\n", 5, "also declared at f:2" },
		{ "topics:\n  a: {absent: true, partitions: 1}\n", 2, "no other keys" },
		{ "topics:\n  a: {absent: yes}\n", 2, "true or false" },
		{ "topics:\n  __consumer_offsets:\n", 2, "its own state" },
		{ "users:\n  a:\n    consume: [*]\n", 3, "needs quotes" },
		{ "users:\n  a:\n    groups: b, c\n", 3, "list of names" },
		{ "users:\n  a:\n    password: hunter2\n", 3, "does not belong" },
		{ "users:\n  a:\n    password: {hunter2}\n", 3, "does not belong" },
		{ "users:\n  a:\n    password: !env hunter2\n", 3, "tags" },
		{ "users:\n  a: {password:hunter2}\n", 2, "colon and a space" },
		{ "users:\n  a:\n    password: {env: $hunter2}\n", 3, "without $" },
		{ "users:\n  a:\n    acls: [{deny: Read}]\n", 3, "needs a topic" },
		{ "users:\n  a:\n    acls: [{deny: [], topic: t}]\n", 3, "one operation" },
		{ "users:\n  a:\n    acls: [{deny: Raed, topic: t}]\n", 3, "unknown operation" },
		{ "quotas:\n  - {user: a, producer_byte_rate: 10MB}\n", 2, "without a unit" },
		{ "topics:\n<<<<<<< HEAD\n  a:\n", 3, "YAML" },
		{ "topics:\n  ${env}.a:\n", 2, "unknown variable \"env\"" },
		{ "variables: {v: 1}\ftopics:\n  a${v}:\n", 2, "in this file" },
		{ "variables:\n  v:\n", 2, "has no default" },
		{ "variables:\n  v: ${w}\n", 2, "another variable" },
		{ "variables:\n  v: [1]\n", 2, "single value" },
		{ "variables: {v: 1}\n---\nvariables: {v: 2}\n", 3, "another default" },
		{ "variables: {v: 1}\ntopics:\n  a${v:-2}:\n", 3, "written as ${name}" },
		{ "variables: {v: 1}\ntopics:\n  a: {partitions: ${v}}\n", 3, "needs quotes" },
		{ "variables: {v: a}\ntopics:\n  a:\n  ${v}:\n", 3, "also the key" },
		{ "variables: {v: 1}\nusers:\n  a:\n    password: ${v}\n", 4, "does not belong" },
		{ "variables: {v: ''}\nusers:\n  a: {groups: '${v}*'}\n", 3, "every name" },
		{ "\nowns: a*\fowns: [ab.*, b]\fowns: b", 2, "a* includes ab.*" },
		{ "subjects:\n  a:\n---\nsubjects:\n  ':.:a':\n", 5, "also declared" },
		{ "owns: connect-*\nusers:\n  a: {acls: [{allow: Write, transactional-id: connect-cluster-b}]}", 3,
		  "does not own" },
		{ "owns: []\n", 1, "at least one" },
		{ "owns: ['a*b']\n", 1, "end in *" },
		{ "owns: [a.]\ntopics:\n  a.b:\n", 3, "does not own the topic a.b" },
		{ "topics:\n  b:\n---\nowns: a*\n", 2, "does not own the topic b" },
		{ "owns: a*\nsubjects:\n  b-value: {absent: true}\n", 3, "does not own the subject" },
		{ "owns: a*\nusers:\n  b: {absent: true}\n", 3, "does not own the user b" },
		{ "owns: a*\nusers:\n  b: {password: {env: P}}\n", 3, "does not own the user b" },
		{ "owns: a*\nusers:\n  a: {groups: b}\n", 3, "does not own the group b" },
		{ "owns: ab*\nusers:\n  ab: {groups: 'a*'}\n", 3, "does not own the group a*" },
		{ "owns: a\nusers:\n  a: {groups: 'a*'}\n", 3, "does not own the group a*" },
		{ "owns: k*\nusers:\n  k: {acls: [{allow: Alter, cluster: true}]}\n", 3, "does not own the cluster" },
		{ "owns: a*\nquotas:\n  - {user-defaults: true, client-id: a}\n", 3, "only for the users" },
		{ "subjects:\n  a: {file: f, references: [{name: n, subject: a}]}\n", 2, "cycle" },
		{ "subjects:\n  a: {file: f, references: [{name: n, subject: b}]}\n  b: {absent: true}\n", 2,
		  "declared absent" },
		{ "subjects:\n  a:\n    earlier: [{version: 1, file: f}]\n", 3, "need a latest one" },
		{ "subjects:\n  ..: {absent: true}\n", 2, "needs a name" },
		{ "a: &a [[[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]]]\n", 1, "too deeply" },
		{ "x-a: &a [1,1,1,1,1,1,1,1,1,1,1,1,1]\nx-b: &b [*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a]\n"
		  "x-c: &c [*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b]\nx-d: &d [*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c]\n"
		  "x-e: &e [*d,*d,*d,*d,*d,*d,*d,*d,*d,*d,*d,*d,*d]\n"
		  "x-f: &f [*e,*e,*e,*e,*e,*e,*e,*e,*e,*e,*e,*e,*e]\n",
		  6, "expand too far" },
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct diagnostics *errors = &read_text(cases[i].text)->errors;

		cr_assert_eq(errors->n, 1, "%s: %d errors", cases[i].text, errors->n);
		cr_expect(errors->v->place.line == cases[i].line && strstr(errors->v->text, cases[i].words),
			  "%s: line %d: %s", cases[i].text, errors->v->place.line, errors->v->text);
		cr_expect_null(strstr(errors->v->text, "hunter2"));
	}
}

Test(apply, a_merged_key_yields_to_the_mappings_own)
{
	const struct spec *spec = read_valid("x-a: &a {retention.ms: 1, segment.ms: 2}\n"
					     "topics: {007: {config: {retention.ms: 3, <<: *a}}}\n");

	cr_assert(str_is(spec->topics->entry.name, "007") && spec->topics->settings_n == 2);
	cr_assert(str_is(spec->topics->settings[0].value, "3") && str_is(spec->topics->settings[1].value, "2"));
}

Test(apply, an_empty_file_changes_nothing)
{
	const struct live *live = make_live("topics: {a: {config: {retention.ms: 1}}}\nusers: {b: {consume: a}}");

	cr_assert_eq(make_plan(live, "").changes_n, 0);
	cr_assert_eq(make_plan(live, "# nothing\n---\ntopics:\nusers:\n").changes_n, 0);
}

Test(apply, settings_that_delete_records_are_hazards)
{
	static const struct {
		const char *before, *after;
		bool knows_defaults;
		int changes, hazards;
	} cases[] = {
		{ "retention.ms: 2000", "retention.ms: 1000", true, 1, 1 },
		{ "retention.ms: 1000", "retention.ms: 2000", true, 1, 0 },
		{ "retention.ms: -1", "retention.ms: 9000000000", true, 1, 1 },
		{ "retention.ms: 1000", "retention.ms: -1", false, 1, 0 },
		{ "retention.ms: 9000", "", true, 1, 1 },
		{ "retention.ms: 1000", "", true, 1, 0 },
		{ "retention.ms: 1000", "", false, 1, 1 },
		{ "", "retention.ms: 5000", true, 1, 0 },
		{ "", "retention.ms: 4999", true, 1, 1 },
		{ "", "retention.bytes: 1000000", true, 1, 1 },
		{ "", "cleanup.policy: compact", true, 1, 1 },
		{ "cleanup.policy: compact", "", true, 1, 1 },
		{ "", "cleanup.policy: delete", true, 1, 0 },
		{ "cleanup.policy: 'compact,delete'", "cleanup.policy: [delete, compact]", true, 1, 0 },
		{ "cleanup.policy: compact, delete.retention.ms: 9", "cleanup.policy: compact, delete.retention.ms: 8",
		  true, 1, 1 },
		{ "delete.retention.ms: 9", "delete.retention.ms: 8", true, 1, 0 },
		{ "cleanup.policy: compact", "cleanup.policy: compact, retention.ms: 1", true, 1, 0 },
		{ "cleanup.policy: 'compact,delete'", "cleanup.policy: 'compact,delete', retention.ms: 1", true, 1, 1 },
		{ "", "unclean.leader.election.enable: true", true, 1, 1 },
		{ "unclean.leader.election.enable: false", "", false, 1, 1 },
		{ "unclean.leader.election.enable: true", "", false, 1, 0 },
		{ "remote.storage.enable: true", "", true, 1, 1 },
		{ "", "backup.enable: false", true, 1, 1 },
		{ "retention.paused.until.ms: 99, leader.replication.throttled.replicas: '*'", "", true, 0, 0 },
		{ "min.cleanable.dirty.ratio: 0.5, preallocate: true",
		  "min.cleanable.dirty.ratio: 0.50, preallocate: True", true, 0, 0 },
	};
	struct live_setting defaults[] = {
		{ STR("cleanup.policy"), STR("delete") },
		{ STR("retention.bytes"), STR("-1") },
		{ STR("retention.ms"), STR("5000") },
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct live *live = make_live(pool_printf(&arena, "topics: {t: {config: {%s}}}", cases[i].before));

		live->defaults = defaults;
		live->defaults_n = cases[i].knows_defaults ? 3 : 0;
		struct plan plan = make_plan(live, pool_printf(&arena, "topics: {t: {config: {%s}}}", cases[i].after));

		cr_expect(plan.errors.n == 0 && plan.changes_n == cases[i].changes &&
				  plan.impact.harms_n == cases[i].hazards,
			  "%s -> %s: %d changes, %d hazards", cases[i].before, cases[i].after, plan.changes_n,
			  plan.impact.harms_n);
	}
}

#define ADMIN "{acls: [{allow: All, cluster: true, topic: '*'}]}"
#define DENY(topic) "acls: [{deny: Read, topic: " topic "}]"

Test(apply, lockout_and_open_access_are_hazards)
{
	static const struct {
		const char *before, *after;
		bool is_open, is_caller_known;
		int hazard;		/* -1: none */
	} cases[] = {
		{ "ci: " ADMIN, "ci: {}", false, true, HARM_LOCKOUT },
		{ "ci: " ADMIN, "ci: {acls: [{allow: All, cluster: true}]}", false, true, HARM_LOCKOUT },
		{ "ci: " ADMIN, "'*': {acls: [{deny: Alter, cluster: true}]}", false, true, HARM_LOCKOUT },
		{ "ci: " ADMIN, "ci: {acls: [{allow: All, cluster: true, topic: '*', host: 10.0.0.1}]}", false, true,
		  HARM_LOCKOUT },
		{ "ci: " ADMIN ", b: " ADMIN, "b: {}", false, true, -1 },
		{ "ci: " ADMIN ", b: " ADMIN, "b: {}", false, false, HARM_LOCKOUT },
		{ "ci: {consume: t}", "ci: {}", false, true, -1 },
		{ "", "b: {consume: t}", false, true, -1 },
		{ "", "b: {consume: t}", true, true, HARM_LOCKOUT },
		{ "", "b: {consume: t}", true, false, HARM_LOCKOUT },
		{ "", "b: {consume: t}, ci: {acls: [{allow: All, topic: t}]}", true, true, -1 },
		{ "", "ci: " ADMIN, true, true, HARM_LOCKOUT },
		{ "", "ci: " ADMIN, false, true, -1 },
		{ "ci: " ADMIN, "b: {consume: '*'}", true, true, -1 },
		{ "", "b: {groups: '*'}", true, true, HARM_LOCKOUT },
		{ "b: {consume: '*', " DENY("t") "}", "b: {consume: '*'}", false, true, HARM_OPEN_ACCESS },
		{ "b: {consume: '*', " DENY("t") "}", "b: {}", false, true, -1 },
		{ "b: {consume: '*', " DENY("t") "}", "b: {consume: '*', " DENY("'t*'") "}", false, true, -1 },
		{ "b: {consume: '*', " DENY("'t*', pattern: literal") "}", "b: {consume: '*'}", false, true, -1 },
		{ "b: {consume: t, " DENY("t, host: 10.0.0.0/8") "}",
		  "b: {consume: t, " DENY("t, host: 10.0.0.0/9") "}", false, true, HARM_OPEN_ACCESS },
		{ "b: {consume: t}, '*': {" DENY("'t*'") "}", "'*': {consume: u}", false, true, HARM_OPEN_ACCESS },
		{ "b: {consume: t}", "b: {}", true, true, HARM_OPEN_ACCESS },
		{ "b: {consume: 't*'}, c: {consume: t}", "b: {}", true, true, HARM_OPEN_ACCESS },
		{ "b: {consume: t}, c: {consume: 't*'}", "b: {}", true, true, -1 },
		{ "b: {consume: t}", "b: {}", false, true, -1 },
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct live *live = make_live(pool_printf(&arena, "users: {%s}", cases[i].before));

		live->is_open = cases[i].is_open;
		live->caller.kind = cases[i].is_caller_known ? IMPACT_CALLER_NAMED : IMPACT_CALLER_UNKNOWN;
		struct plan plan = make_plan(live, pool_printf(&arena, "topics: {t: }\nusers: {%s}", cases[i].after));

		cr_expect_eq(plan.impact.harms_n > 0 ? (int)plan.impact.harms->kind : -1, cases[i].hazard, "%s -> %s",
			     cases[i].before, cases[i].after);
	}
}

Test(apply, where_resources_are_open_the_first_and_the_last_acl_are_reported)
{
	struct live *live = make_live("users: {b: {groups: old}}");

	live->is_open = true;
	struct plan plan = make_plan(live, "topics: {new: }\nusers: {b: {consume: shared, groups: g}, "
					   "ci: {acls: [{allow: All, topic: new}]}}");

	cr_assert(plan.impact.harms_n == 0 && plan.warnings.n == 2);
	cr_expect(strstr(plan.warnings.v[0].text, "Group old loses its last ACL"));
	cr_expect(strstr(plan.warnings.v[1].text, "Topic shared gets its first ACL"));
}

/* ---- variables, owners and subjects ---- */

/* In the order in which they are made. */
static const char *describe_changes(const struct change *changes, int32_t n)
{
	const char *text = "";

	for (const struct change *c = changes; c < array_end(changes, n); c++) {
		const char *value = c->after ? c->after : c->before;
		char sign = "+~-"[c->action];

		text = pool_printf(&arena, "%s%s%c%s%s%s", text, text[0] ? "; " : "", sign, c->name.p,
				   value ? " " : "", value ? value : "");
	}
	return text;
}

static void expect_changes(const struct change *changes, int32_t n, const char *expected, const char *file)
{
	const char *found = describe_changes(changes, n);

	cr_expect_str_eq(found, expected, "%s: \"%s\", not \"%s\"", file, found, expected);
}

Test(apply, a_variable_is_text_in_a_name_or_a_value)
{
	const char *file = "variables: {v: dev, n: 3}\ntopics:\n  z:\n  ${v}.a:\n    partitions: ${n}\n"
			   "subjects: {'$${v}': {type: AVRO, schema: '${v}'}}\n";
	const struct spec *spec = read_with(file, "zz");

	cr_assert_eq(spec->errors.n, 0);
	cr_expect(str_is(spec->topics[1].entry.name, "zz.a") && spec->topics[1].partitions == 3);
	cr_expect(str_is(spec->subjects->entry.name, "${v}") && strcmp(spec->schemas[0]->text, "${v}") == 0);
	cr_expect(str_is(read_valid(file)->topics->entry.name, "dev.a"));
	cr_expect(strstr(read_with(file, "a: {absent: true}, b")->errors.v->text, "not a valid topic name"));
	cr_expect(strstr(read_with("topics:", "1")->errors.v->text, "none of the files declares it"));
}

Test(apply, an_escaped_text_is_read_back_unchanged)
{
	for (uint64_t seed = 1; seed <= 2000; seed++) {
		char name[9] = "";
		struct buf escaped;
		struct rng rng;

		rng_init(&rng, seed);
		for (size_t i = 0; i < sizeof name - 1; i++)
			name[i] = "$${}v"[rng_next(&rng) % 5];
		buf_init(&escaped, 100);
		spec_escape(&escaped, str_of(name));
		const char *file =
			pool_printf(&arena, "variables: {v: x}\nusers: {'%.*s': }", (int)escaped.len, escaped.p);

		cr_assert_str_eq(read_valid(file)->users->entry.name.p, name);
		buf_release(&escaped);
		arena_reset(&arena);
	}
}

#define READS(user, topic) user ": {acls: [{allow: Read, topic: " topic "}]}"

Test(apply, an_acl_belongs_to_the_owner_of_its_resource_or_to_its_user)
{
	static const struct {
		const char *before, *file, *changes, *undeclared;
	} cases[] = {
		{ READS("x", "s.t"), "owns: s*", "", "-x Allow Read on Topic s.t" },
		{ READS("x", "s.t"), "owns: s*\nusers: {x: }", "-x Allow Read on Topic s.t", "" },
		{ READS("x", "s.t"), "owns: s*\fusers: {" READS("x", "s.t") "}", "", "" },
		{ READS("x", "s.t"), "owns: x*\nusers: {x: }", "", "" },
		{ READS("x", "s.t"), "owns: x*\nusers: {x: }\fowns: s*\nusers: {" READS("x", "s.t") "}", "", "" },
		{ READS("x", "'*'"), "owns: x*\nusers: {x: }", "", "-x Allow Read on Topic *" },
		{ READS("x", "kept"), "owns: t\nusers: {x: }", "-x Allow Read on Topic kept", "" },
		{ READS("x", "'*'"), "owns: s*\nusers: {x: }", "", "" },
		{ READS("x", "t-before-restore"), "users: {" READS("x", "t") "}", "+x Allow Read on Topic t", "" },
		{ READS("x", "t-before-restore-2"), "users: {x: }", "-x Allow Read on Topic t-before-restore-2", "" },
		{ READS("x", "[t, kept]"), "users: {" READS("x", "t") "}", "", "" },
		{ READS("x", "[t, t-before-restored]"), "users: {" READS("x", "t") "}",
		  "-x Allow Read on Topic t-before-restored", "" },
		{ "x: {" DENY("t-before-restore") "}", "owns: t*\nusers: {x: }", "", "" },
		{ READS("x", "[t, copy]"), "owns: t\nusers: {x: }",
		  "-x Allow Read on Topic t; -x Allow Read on Topic copy", "" },
		{ READS("x", "[t, copy]"), "owns: t*\nusers: {" READS("x", "'t*'") "}",
		  "+x Allow Read on Topic t*; -x Allow Read on Topic t", "" },
		{ READS("x", "[t, copy]"), "owns: t\nusers: {" READS("x", "t") "}", "", "" },
		{ READS("x", "[t, copy]"), "owns: t", "", "-x Allow Read on Topic t" },
		{ READS("x", "copy"), "owns: t\nusers: {x: }", "", "" },
		{ READS("x", "[t, kept]"), "users: {x: }",
		  "-x Allow Read on Topic kept; -x Allow Read on Topic t", "" },
		{ "x: ", "users: {x: {" DENY("t") "}}",
		  "+x Deny Read on Topic t; +x Deny Read on Topic kept; +x Deny Read on Topic copy", "" },
		{ "x: ", "users: {x: {" DENY("'*'") "}}", "+x Deny Read on Topic *", "" },
		{ "x: {" DENY("[t, kept, copy]") "}", "users: {x: {" DENY("t") "}}", "", "" },
	};
	struct live_copy copies[] = { { STR("kept"), STR("t"), true }, { STR("copy"), STR("t"), false } };

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct live *live = make_live(pool_printf(&arena, "users: {%s}", cases[i].before));

		live->copies = copies;
		live->copies_n = 2;
		const struct plan plan = make_plan(live, cases[i].file);

		expect_changes(plan.changes, plan.changes_n, cases[i].changes, cases[i].file);
		expect_changes(plan.undeclared, plan.undeclared_n, cases[i].undeclared, cases[i].file);
	}
}

Test(apply, what_is_undeclared_is_deleted_only_by_pruning)
{
	struct str names[] = { STR("s-a"), STR("s-a-before-restore"), STR("s-app-x-changelog"), STR("s-b") };
	struct spec *spec = read_valid("owns: s-*\ntopics: {s-a: }\nusers: {s-u: {streams: s-app}}");
	struct live *live = make_live("topics: {s-a: , s-b: }\nusers: {s-u: {streams: s-app}}");
	struct plan plan;

	live->owned_topics = (struct live_names){ names, 4 };
	plan_make(spec, live, &plan);
	cr_expect_eq(plan.changes_n, 0);
	expect_changes(plan.undeclared, plan.undeclared_n, "-s-b", "without --prune");
	plan_prune(spec, live);
	plan_make(spec, live, &plan);
	cr_expect(plan.undeclared_n == 0 && plan.impact.harms_n == 1);
	expect_changes(plan.changes, plan.changes_n, "-s-b", "with --prune");
}

Test(apply, a_refused_plan_keeps_its_revocations)
{
	static const struct {
		const char *before, *after, *changes;
	} cases[] = {
		{ "", READS("a", "t"), "" },
		{ READS("a", "t"), "a: , " READS("b", "t"), "-a Allow Read on Topic t" },
		{ READS("a", "t"), READS("a", "u"), "" },
		{ READS("a", "'t*'"), READS("a", "tu"), "+a Allow Read on Topic tu; -a Allow Read on Topic t*" },
		{ READS("a", "t"), READS("a", "['t ']"), "" },
		{ READS("'*'", "t"), "'*': , " READS("b", "t"), "+b Allow Read on Topic t; -* Allow Read on Topic t" },
		{ "a: {" DENY("t") "}", "a: {" DENY("u") "}", "+a Deny Read on Topic u" },
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct live *live = make_live(pool_printf(&arena, "users: {%s}", cases[i].before));
		const char *file = pool_printf(&arena, "topics: {new: }\nusers: {%s}", cases[i].after);
		struct plan part, plan = make_plan(live, file);

		plan_select_revocations(&plan, &part);
		expect_changes(part.changes, part.changes_n, cases[i].changes, cases[i].after);
	}
}

Test(apply, what_the_brokers_would_refuse_halfway_is_an_error)
{
	struct live *live = make_live("topics: {t: }");

	cr_expect_eq(make_plan(live, "topics: {a.b: , a.c: , a_b: }").errors.n, 1);
	cr_expect_eq(make_plan(live, "topics: {t: {absent: true}}").errors.n, 0);
	live->refuses_deletions = true;
	cr_expect_eq(make_plan(live, "topics: {t: {absent: true}}").errors.n, 1);
}

Test(apply, replicas_move_last_and_fewer_are_a_hazard)
{
	const struct live *live = make_live("topics: {t: }\nusers: {" READS("a", "t") "}");
	struct plan plan =
		make_plan(live, "topics: {t: {replication-factor: 4, config: {min.insync.replicas: 4}}}\nusers: {a: }");

	expect_changes(plan.changes, plan.changes_n, "-a Allow Read on Topic t; ~t 4; +t 4", "more replicas");
	cr_expect_eq(plan.impact.harms_n, 0);
	cr_expect_eq(make_plan(live, "topics: {t: {replication-factor: 2}}").impact.harms_n, 1);
}

#define USES_A "{file: f, references: [{name: A, subject: a}]}"

/* Each version of b refers to the same version of a. */
Test(apply, a_version_is_deleted_after_those_that_refer_to_it)
{
	static const struct {
		const char *file;
		int32_t found[2];	/* the versions that have the declared schemas */
		const char *changes, *error;
	} cases[] = {
		{ "a: {file: f}, b: " USES_A, { 2, 2 }, "", NULL },
		{ "a: {file: f}, b: " USES_A, { 1, 1 }, "-b 2; -a 2", NULL },
		{ "a: {file: f}, b: " USES_A, { 1, 0 }, "-b 2; -a 2; ~b f", NULL },
		{ "a: {file: f}, b: " USES_A, { 0, 0 }, "~a f; ~b f", NULL },
		{ "a: {file: f}", { 1 }, "-a 2", "because version 2 of b refers to it" },
		{ "a: {file: f}, b: {file: f}", { 1, 2 }, "-a 2", "because version 2 of b refers to it" },
		{ "a: {absent: true}, b: {file: f}", { 0 }, "~b f; -b 1; -b 2; -a", NULL },
		{ "a: {absent: true}, b: {absent: true}", { 0 }, "-b 1; -b 2; -a; -b", NULL },
		{ "a: {file: f, earlier: [{version: 1, file: g}]}", { 0, 2 }, "", "would come after the latest" },
		{ "c: {file: f, earlier: [{version: 1, file: g}]}", { 0, 0 }, "+c NONE; +c g; +c f; -c NONE", NULL },
	};
	int32_t versions[] = { 1, 2 };
	struct live_subject subjects[] = { { STR("a"), versions, 2, NULL }, { STR("b"), versions, 2, NULL } };
	struct live_reference references[] = { { { STR("a"), 1 }, { STR("b"), 1 } },
					       { { STR("a"), 2 }, { STR("b"), 2 } } };

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct live_schema schemas[] = { { cases[i].found[0], NULL }, { cases[i].found[1], NULL } };
		struct live *live = make_live("");

		live->subjects = subjects;
		live->references = references;
		live->schemas = schemas;
		live->subjects_n = live->references_n = 2;
		const struct plan plan = make_plan(live, pool_printf(&arena, "subjects: {%s}", cases[i].file));
		const char *error = plan.errors.n > 0 ? plan.errors.v->text : NULL;

		expect_changes(plan.changes, plan.changes_n, cases[i].changes, cases[i].file);
		cr_expect(cases[i].error ? error && strstr(error, cases[i].error) : !error, "%s: %s", cases[i].file,
			  error);
	}
}

/* ---- seeded ACLs ---- */

static const char *const users[] = { "a", "b", "'*'" };
static const char *const topics[] = { "x", "xy", "z", "'x*'", "'*'" };

static const char *make_random_file(struct rng *rng)
{
	char text[2000];
	struct text t = text_open(text, sizeof text);

	text_add(&t, "users:\n");
	for (size_t u = 0; u < 3; u++) {
		if (rng_next(rng) % 4 == 0)
			continue;
		text_printf(&t, "  %s:\n    acls:\n", users[u]);
		for (uint64_t n = rng_next(rng) % 5; n > 0; n--) {
			text_printf(&t, "    - {%s: ", rng_next(rng) % 3 ? "allow" : "deny");
			text_printf(&t, "%s, ", acl_operation_name(ACL_ALL + (int)(rng_next(rng) % 3)));
			text_printf(&t, "topic: %s}\n", topics[rng_next(rng) % 5]);
		}
	}
	return pool_copy(&arena, str_of(text)).p;
}

/* A bit for each question that the brokers' authorizer is asked. */
static uint32_t list_access(struct live *live)
{
	const struct acl **acls = (const struct acl **)pool_array(&arena, (size_t)live->acls_n, sizeof(struct acl *));
	struct auth_state state = { .acls = acls,
				    .acls_n = (uint32_t)live->acls_n,
				    .prefix_lengths = { UINT64_MAX } };
	const struct authorizer authorizer = { .state = &state, .acls = true };
	uint32_t allowed = 0;

	for (int32_t i = 0; i < live->acls_n; i++)
		acls[i] = &live->acls[i];
	for (int i = 0; i < 27; i++) {
		static const enum acl_operation operations[] = { ACL_READ, ACL_WRITE, ACL_DESCRIBE };
		const struct identity who = { IDENTITY_STORED_USER,
					      .principal = str_of(pool_printf(&arena, "User:%c", 'a' + i % 3)) };

		if (authorizer_allows(&authorizer, &who, operations[i / 3 % 3], ACL_TOPIC, str_of(topics[i / 9])))
			allowed |= 1U << i;
	}
	return allowed;
}

static struct live *make_changes(const struct plan *plan, int32_t n)
{
	struct live *live = make_live("");

	for (int32_t i = 0; i < plan->live->acls_n; i++) {
		bool is_removed = false;

		for (int32_t j = 0; j < n; j++)
			is_removed |= plan->changes[j].kind == CHANGE_REMOVE_ACL &&
				      plan->changes[j].acl == &plan->live->acls[i];
		if (!is_removed)
			pool_push(&arena, live->acls, live->acls_n, plan->live->acls[i]);
	}
	for (int32_t j = 0; j < n; j++)
		if (plan->changes[j].kind == CHANGE_ADD_ACL)
			pool_push(&arena, live->acls, live->acls_n, *plan->changes[j].acl);
	pool_sort(live->acls, live->acls_n, sizeof *live->acls, auth_compare_acls);
	return live;
}

Test(apply, every_interruption_is_safe_and_can_be_resumed)
{
	for (uint64_t seed = 1; seed <= 1000; seed++) {
		struct rng rng;

		rng_init(&rng, seed);
		struct live *live = make_live(make_random_file(&rng));
		const char *file = make_random_file(&rng);
		const struct plan plan = make_plan(live, file);
		uint32_t before = list_access(live), after = list_access(make_changes(&plan, plan.changes_n));
		int32_t additions = 0;

		while (additions < plan.changes_n && plan.changes[additions].kind == CHANGE_ADD_ACL)
			additions++;
		struct plan part;

		plan_select_revocations(&plan, &part);
		uint32_t revoked = list_access(make_changes(&part, part.changes_n));

		cr_assert_eq(revoked & ~before, 0, "PLAN-REVOKES: seed %d grants", (int)seed);
		cr_assert(additions > 0 || !(revoked & ~after), "PLAN-REVOKES: seed %d keeps access", (int)seed);
		cr_assert_eq(before & after & ~revoked, 0, "PLAN-ORDER: seed %d revokes too much", (int)seed);
		if (after & ~before & ~list_access(make_changes(&plan, additions)))
			cr_assert_gt(plan.impact.harms_n, 0, "PLAN-HAZARD: seed %d grants by a removal", (int)seed);
		for (int32_t n = 0; n <= plan.changes_n; n++) {
			struct live *between = make_changes(&plan, n);
			uint32_t access = list_access(between);

			cr_assert_eq(access & ~(before | after), 0, "PLAN-ORDER: seed %d exposes", (int)seed);
			cr_assert_eq(before & after & ~access, 0, "PLAN-ORDER: seed %d refuses", (int)seed);
			cr_assert_eq(make_plan(between, file).changes_n, plan.changes_n - n, "PLAN-CONVERGES: seed %d",
				     (int)seed);
		}
		arena_reset(&arena);
	}
}
