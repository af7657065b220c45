/*
 * apply.c - moldau apply: makes a cluster match a set of files. man/moldau-apply.1
 *
 *   1. Load the files, with their passwords and schemas (spec_files.h).
 *   2. Read the cluster (live_read.h, subjects/subjects.h), and plan (plan.h).
 *   3. Have the brokers check the changes. After an error, or a hazard that no option allows, only revoke access.
 *   4. Make the changes (execute.h), and wait until every broker has them.
 *   5. Read the cluster and plan again. Only an empty plan is a success.
 *
 * The command stores nothing between runs.
 */
#include <stdlib.h>
#include <unistd.h>

#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "os/clock_os.h"
#include "tools/admin_command.h"
#include "tools/apply/execute.h"
#include "tools/apply/live_read.h"
#include "tools/apply/plan_print.h"
#include "tools/apply/spec_files.h"
#include "tools/client_config.h"
#include "tools/command.h"
#include "tools/impact/consent.h"
#include "tools/impact/record_counts.h"
#include "tools/propagation.h"
#include "tools/users/app_config.h"
#include "tools/users/users.h"

/* options: moldau-apply.1 */
static const struct cli_option options[] = {
	{ "dry-run", false, NULL, "check and print the plan, and change nothing" },
	{ "exit-code", false, NULL, "with --dry-run: exit with 4 if anything differs" },
	{ "only", true, "SECTIONS", "comma-separated sections: topics, access (users and quotas), subjects" },
	{ "var", true, "NAME=VALUE", "set a variable that the files declare; repeatable" },
	{ "var-file", true, "FILE", "set variables from a YAML file of \"name: value\" lines; repeatable" },
	{ "prune", false, NULL, "remove the undeclared topics, subjects, users and ACLs that the files own" },
	{ "keep-connections", false, NULL, "do not close the connections of a replaced password" },
	{ "client-files", true, "DIR", "afterwards, write the client configuration of each user that has a password" },
	{ "client", true, "KIND", "for --client-files: java (default), librdkafka or kcat" },
	{ "allow-data-loss", true, "NAME",
	  "allow data loss in this topic or subject; a trailing * makes it a prefix; repeatable" },
	{ "allow-open-access", false, NULL,
	  "allow removing a Deny ACL or a topic's last ACL, even if that grants access" },
	{ "allow-lockout", false, NULL,
	  "allow changes that lock you out, or lock out all clients that have no ACLs" },
	{ "registry", true, "URL", "the schema registry, if it is not the cluster's or the profile's" },
	CLI_COMMON
};

#define EXIT_DIFFERS 4
#define FIRST_PAUSE_US 50000
#define PAUSE_MAX_US 2000000
#define DIFFERENCES_SHOWN 10

struct run {
	const struct cli *c;
	struct kc *k;
	struct subject_client subjects;
	int failure;			/* the status of a read or a check that has refused the plan */
	struct spec spec;
	struct live live;
	struct plan plan;
	struct plan revocations;	/* of a plan that is refused */
	bool is_applied, has_revoked;
	int32_t undeclared_n;
};

unsigned apply_read_sections(const struct cli *c)
{
	static const char *const names[] = { "topics", "access", "subjects" };
	unsigned sections = 0;
	struct str name;

	for (int i = 0; cli_values(c, "only", i); i++)
		for (int32_t at = 0; conf_list_next(str_of(cli_values(c, "only", i)), &at, &name);) {
			unsigned index = 0;

			while (index < sizeof names / sizeof *names && !str_is(name, names[index]))
				index++;
			sections |= 1U << index;
		}
	if (cli_has(c, "only") && (sections == 0 || sections > SPEC_ALL))
		exit(admin_command_usage("--only takes topics, access and subjects", cli_value(c, "only", "")));
	return sections != 0 ? sections : SPEC_ALL;
}

/* ---- planning ---- */

static bool owns_section(const struct spec *spec, enum spec_section section)
{
	return spec->owners_n > 0 && (spec->sections & section);
}

/* Topics and access are planned all the same, since a registry that is down must not hold up a revocation. */
static void take_subjects_status(struct run *run, struct live *live, int status)
{
	if (status != CLI_OK)
		run->failure = status;
	live->are_subjects_unknown = run->failure != CLI_OK;
}

static bool has_owned_subjects(const struct run *run)
{
	return owns_section(&run->spec, SPEC_SUBJECTS) && run->subjects.registry && run->failure == CLI_OK;
}

static int read_owned_names(struct run *run, struct live *live)
{
	int status = owns_section(&run->spec, SPEC_TOPICS) ? live_list_owned_topics(run->k, &run->spec, live) : CLI_OK;

	if (status == CLI_OK && owns_section(&run->spec, SPEC_ACCESS))
		status = live_list_owned_users(run->k, &run->spec, live);
	if (status != CLI_OK)
		return status;
	if (live->owned_topics.n > 0 || live_needs_acls(&run->spec) || has_owned_subjects(run))
		live_read_copies(run->k, live);
	if (has_owned_subjects(run))
		take_subjects_status(run, live, subjects_list_owned(&run->subjects, &run->spec, live));
	return CLI_OK;
}

static int find_hiding_acls(struct run *run, struct live *live)
{
	bool lists_topics = owns_section(&run->spec, SPEC_TOPICS);
	/* Topics' ACLs mean nothing to another registry. */
	bool lists_subjects = has_owned_subjects(run) && registry_is_own(run->subjects.registry);

	if (!lists_topics && !lists_subjects)
		return CLI_OK;
	int status = live_list_owned_denies(run->k, &run->spec, live);

	if (status == CLI_OK && lists_topics)
		status = live_find_hiding_acls(run->k, live);
	if (status == CLI_OK && lists_subjects)
		take_subjects_status(run, live, subjects_find_hiding_acls(&run->subjects, &run->spec, live));
	return status;
}

static int read_cluster(struct run *run, struct arena *arena, struct live *ret)
{
	*ret = (struct live){ .arena = arena, .are_subjects_unknown = run->failure != CLI_OK };
	int status = read_owned_names(run, ret);

	/* Only what the printed plan shows is pruned, and not what appears later. */
	if (status == CLI_OK && cli_has(run->c, "prune") && !run->spec.prunes)
		plan_prune(&run->spec, ret);
	if (status == CLI_OK)
		status = live_read_topics(run->k, &run->spec, ret);
	if (status == CLI_OK)
		status = live_read_access(run->k, &run->spec, ret);
	if (status == CLI_OK)
		status = find_hiding_acls(run, ret);
	if (status == CLI_OK && run->spec.subjects_n > 0 && !ret->are_subjects_unknown)
		take_subjects_status(run, ret, subjects_read(&run->subjects, &run->spec, ret));
	return status;
}

static bool is_empty(const struct plan *plan)
{
	return plan->differences == 0 && plan->errors.n == 0;
}

/* A denied request would make `moldau clients refusals` advise more permissions for the user of a dry run. */
static bool may_ask(const struct run *run, const struct live *live, enum acl_operation operation)
{
	return !cli_has(run->c, "dry-run") || !live_lacks_operation(live->cluster_operations, operation);
}

static int read_more(const struct run *run, struct live *live)
{
	int status = live_read_cluster(run->k, live);

	if (status != CLI_OK)
		return status;
	if (may_ask(run, live, ACL_DESCRIBE))
		live_read_reassignments(run->k, live);
	live_read_broker_settings(run->k, live, may_ask(run, live, ACL_DESCRIBE_CONFIGS));
	return CLI_OK;
}

static bool has_work(const struct spec *spec, const struct live *live)
{
	struct live scratch = *live;
	struct arena arena;
	struct plan plan;

	pool_init(&arena);
	scratch.arena = &arena;
	plan_make(spec, &scratch, &plan);
	arena_release(&arena);
	return plan.changes_n > 0 || plan.errors.n > 0;
}

/* A few more requests matter only if something differs, and most runs find no difference. */
static int make_plan(struct run *run, struct arena *arena, struct live *ret_live, struct plan *ret_plan)
{
	int status = read_cluster(run, arena, ret_live);

	if (status != CLI_OK)
		return status;
	if (has_work(&run->spec, ret_live))
		status = read_more(run, ret_live);
	if (status == CLI_OK)
		plan_make(&run->spec, ret_live, ret_plan);
	return status;
}

static void judge_hazards(const struct run *run, struct plan *plan)
{
	struct impact *impact = &plan->impact;
	int32_t refused = 0;

	record_counts_add(run->k, impact);
	(void)consent_judge(run->c, impact);
	for (int32_t i = 0; i < impact->harms_n; i++)
		refused += !impact->harms[i].is_allowed;
	if (refused > 0)
		diagnose(&plan->errors, (struct place){ 0 },
			 "%d of the changes can lose data or affect access; to allow that, add the options in the plan",
			 refused);
}

/* ---- applying ---- */

static void report_differences(struct run *run, const struct plan *left)
{
	struct diagnostics *errors = &run->plan.errors;

	for (int32_t i = 0; i < left->errors.n; i++)
		diagnose(errors, left->errors.v[i].place, "after the changes: %s", left->errors.v[i].text);
	for (int32_t i = 0; i < left->changes_n && errors->n < DIFFERENCES_SHOWN; i++)
		if (!left->changes[i].is_refresh && !left->changes[i].is_hidden)
			diagnose(errors, left->changes[i].place,
				 "after the changes, %s still differs (%s); is something else changing it too?",
				 left->changes[i].name.p,
				 left->changes[i].field ? left->changes[i].field : "existence");
}

/* A broker of Apache Kafka responds to a change before it has applied it, so a difference may be only a delay. */
static int read_back(struct run *run)
{
	uint64_t deadline_us = clock_os()->mono_us(clock_os()) + (uint64_t)kc_timeout_ms(run->k) * 1000;

	for (useconds_t pause_us = FIRST_PAUSE_US;; pause_us = min(2 * pause_us, (useconds_t)PAUSE_MAX_US)) {
		struct arena arena;
		struct live live;
		struct plan left;

		pool_init(&arena);
		int status = make_plan(run, &arena, &live, &left);
		bool is_late = clock_os()->mono_us(clock_os()) >= deadline_us;

		run->is_applied = status == CLI_OK && is_empty(&left);
		if (status == CLI_OK)
			run->undeclared_n = left.undeclared_n;
		if (status == CLI_OK && !run->is_applied && is_late)
			report_differences(run, &left);
		arena_release(&arena);
		if (status != CLI_OK)
			cli_error("the changes were made, but cannot be read back", NULL, NULL);
		if (status != CLI_OK || run->is_applied || is_late)
			return status;
		usleep(pause_us);
	}
}

/* Waits until every broker has them. */
static int make_changes(struct run *run, struct execution *x)
{
	struct propagation propagation = propagation_begin(run->k);
	struct kc_broker *brokers = pool_array(x->plan->arena, (size_t)propagation.brokers_n, sizeof *brokers);

	for (int32_t i = 0; i < propagation.brokers_n; i++)
		brokers[i] = propagation.brokers[i];
	propagation.brokers = brokers;		/* each batch resets the client's arena */
	int status = execute_changes(x);

	if (status == CLI_OK && x->plan->errors.n == 0)
		return propagation_wait(&propagation);
	diagnose(&x->plan->errors, (struct place){ 0 },
		 "stopped after at least %d of %d changes; a further run plans only those that remain", x->done,
		 x->plan->changes_n);
	return status;
}

/* PLAN-REVOKES. If that part is refused too, the whole plan's errors have said why. Repeating a change does no harm. */
static int revoke_access(struct run *run, bool has_begun)
{
	struct plan *part = &run->revocations;
	struct execution x = { run->k, run->c, &run->subjects, part, .is_dry_run = cli_has(run->c, "dry-run") };

	plan_select_revocations(&run->plan, part);
	int status = execute_validate(&x);

	judge_hazards(run, part);
	if (status != CLI_OK || part->errors.n > 0)
		part->changes_n = 0;
	if (part->changes_n > 0 && !cli_json(run->c))
		plan_print_revocations(part);
	if (x.is_dry_run)
		return status;
	if (part->changes_n == 0) {
		if (!has_begun)
			diagnose(&run->plan.errors, (struct place){ 0 }, "nothing was changed");
		return status;
	}
	status = make_changes(run, &x);
	run->has_revoked = status == CLI_OK && part->errors.n == 0;
	for (int32_t i = 0; i < part->errors.n; i++)
		diagnose(&run->plan.errors, part->errors.v[i].place, "%s", part->errors.v[i].text);
	if (run->has_revoked)
		diagnose(&run->plan.errors, (struct place){ 0 }, "%s changes that revoke access were made",
			 has_begun ? "the" : "only the");
	return status;
}

static int plan_and_apply(struct run *run, struct arena *arena)
{
	struct execution x = { run->k, run->c, &run->subjects, &run->plan, .is_dry_run = cli_has(run->c, "dry-run") };
	int status = make_plan(run, arena, &run->live, &run->plan);

	if (status != CLI_OK)
		return status;
	if (run->plan.errors.n == 0)
		run->failure = execute_validate(&x);
	if (run->failure != CLI_OK && run->plan.errors.n == 0)
		diagnose(&run->plan.errors, (struct place){ 0 }, "the plan could not be checked");
	run->undeclared_n = run->plan.undeclared_n;
	judge_hazards(run, &run->plan);
	if (!cli_json(run->c))
		plan_print(&run->plan);
	if (run->plan.errors.n > 0)
		return revoke_access(run, false);
	if (x.is_dry_run)
		return CLI_OK;
	run->is_applied = run->plan.changes_n == 0;
	if (run->is_applied)
		return CLI_OK;
	status = make_changes(run, &x);
	if (run->plan.errors.n == 0)
		return status == CLI_OK ? read_back(run) : status;
	run->failure = status;
	return revoke_access(run, true);
}

static int open_registry(struct run *run)
{
	if (run->spec.subjects_n == 0 && !owns_section(&run->spec, SPEC_SUBJECTS))
		return CLI_OK;
	int status = subject_client_open(run->k, &run->subjects);

	if (status != CLI_OK || run->subjects.registry || run->spec.subjects_n == 0)
		return status;
	cli_error("the cluster runs no schema registry", NULL, "Turn it on, or name another with --registry URL.");
	run->failure = CLI_FAILED;
	return CLI_OK;
}

static int write_client_files(const struct run *run)
{
	struct user_login *logins = pool_array(run->plan.arena, (size_t)run->spec.users_n, sizeof *logins);
	int32_t n = 0;

	for (int32_t i = 0; i < run->spec.users_n; i++)
		if (run->spec.users[i].password)
			logins[n++] =
				(struct user_login){ run->spec.users[i].entry.name.p, run->spec.users[i].password };
	int status = users_write_client_files(run->k, run->c, cli_value(run->c, "client-files", ""), logins, n);

	if (status == CLI_OK)
		printable_line(stderr, "moldau: wrote the client files of %d users to %s", n,
			       cli_value(run->c, "client-files", ""));
	else
		cli_error("the changes were made, but not all client files were written", NULL, NULL);
	return status;
}

static int connect_and_apply(struct run *run, struct arena *arena)
{
	run->k = kc_open(run->c);
	if (!run->k)
		return CLI_UNREACHABLE;
	/* The cluster may come from a variable or a profile that the user has forgotten about. */
	if (kc_config(run->k)->name[0])
		printable_line(stderr, "moldau apply: on %s", kc_config(run->k)->name);
	int status = open_registry(run);

	if (status == CLI_OK)
		status = plan_and_apply(run, arena);
	if (status == CLI_OK && run->is_applied && cli_has(run->c, "client-files"))
		status = write_client_files(run);
	subject_client_close(&run->subjects);
	kc_close(run->k);
	return status == CLI_OK ? run->failure : status;
}

static int report(const struct run *run, int status)
{
	if (status == CLI_OK && run->plan.errors.n > 0)
		status = CLI_FAILED;
	if (status == CLI_OK && run->undeclared_n > 0)
		status = EXIT_DIFFERS;
	if (cli_json(run->c)) {
		json_t *result = plan_to_json(&run->plan, &run->revocations);

		json_object_set_new(result, "ok", json_boolean(status == CLI_OK));
		json_object_set_new(result, "applied", json_boolean(run->is_applied));
		json_object_set_new(result, "revoked", json_boolean(run->has_revoked));
		cli_print_json(result, JSON_INDENT(2));
	} else if (run->is_applied && run->plan.differences > 0) {
		printf(run->undeclared_n > 0 ? "Applied. What is undeclared remains.\n" :
					       "Applied. The cluster matches the files.\n");
	}
	plan_print_errors(&run->plan.errors);
	if (status == CLI_OK && cli_has(run->c, "exit-code") && run->plan.differences > 0)
		return EXIT_DIFFERS;
	return status;
}

static int run_apply_command(const struct cli *c)
{
	enum app_client client;
	struct arena arena;

	if (c->n_args == 0)
		return admin_command_usage("name a YAML file, or a directory of them", "`moldau export` writes one.");
	if (cli_has(c, "exit-code") && !cli_has(c, "dry-run"))
		return admin_command_usage("--exit-code needs --dry-run", NULL);
	if (cli_has(c, "client") && !cli_has(c, "client-files"))
		return admin_command_usage("--client needs --client-files", NULL);
	if (!app_client_find(cli_value(c, "client", "java"), &client))
		return admin_command_usage("--client must be java, librdkafka or kcat", cli_value(c, "client", ""));
	const struct spec_files files = { c->args, c->n_args, c, apply_read_sections(c), !cli_has(c, "dry-run") };
	struct run run = { .c = c };

	pool_init(&arena);
	spec_files_load(&files, &arena, &run.spec);
	if (cli_has(c, "prune") && run.spec.errors.n == 0 && run.spec.owners_n == 0)
		diagnose(&run.spec.errors, (struct place){ 0 }, "--prune needs a file that declares what it owns");
	run.plan = (struct plan){ .arena = &arena, .errors = run.spec.errors, .warnings.arena = &arena };
	int status = report(&run, run.spec.errors.n > 0 ? CLI_USAGE : connect_and_apply(&run, &arena));

	arena_release(&arena);
	return status;
}

const struct cli_command cmd_apply = {
	.name = "apply",
	.summary = "make topics, users, ACLs, quotas and schemas match a YAML file",
	.args = "PATH...",
	.options = options,
	.examples = "  moldau apply kafka.yaml --dry-run\n"
		    "  moldau apply kafka/ --profile production --var-file production.yaml\n"
		    "  moldau apply kafka.yaml --allow-data-loss old-orders\n"
		    "\n"
		    "\"man 5 moldau-apply\" describes the files, and \"moldau export\" writes a first one.\n",
	.run = run_apply_command,
};
