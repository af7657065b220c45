/* live_subjects.c - asks the schema registry about the declared subjects. See live_read.h. */
#include "base/minmax.h"
#include "base/text.h"
#include "json/record.h"
#include "tools/apply/live_read.h"

#define REFERENCE_DEPTH_MAX 100		/* also ends a cycle */

struct survey {
	struct registry *registry;
	const struct spec *spec;
	struct live *live;
	bool *is_read;			/* for each subject */
	char why[SCHEMA_WHY_BYTES];
};

/* 0: the subject does not exist; -1: see `why`. */
static int32_t read_latest_version(struct registry *registry, const char *subject, char *why)
{
	json_t *versions = registry_list_live_versions(registry, subject, why);
	int32_t latest = 0;

	if (!versions)
		return registry_has_failed_definitely(registry) ? 0 : -1;
	for (size_t i = 0; i < json_array_size(versions); i++)
		latest = max(latest, (int32_t)json_integer_value(json_array_get(versions, i)));
	json_decref(versions);
	return latest;
}

json_t *live_make_proposal(struct registry *registry, const struct spec_subject *subject, char *why)
{
	json_t *references = json_array();

	for (int32_t i = 0; i < subject->references_n; i++) {
		const struct spec_reference *reference = &subject->references[i];
		int32_t version = reference->version;

		if (version == 0)
			version = read_latest_version(registry, reference->subject, why);
		if (version == 0)
			(void)snprintf(why, SCHEMA_WHY_BYTES, "it refers to the subject %s, which does not exist",
				       reference->subject);
		if (version <= 0) {
			json_decref(references);
			return NULL;
		}
		json_array_append_new(references, json_pack("{s:s, s:s, s:i}", "name", reference->name, "subject",
							    reference->subject, "version", version));
	}
	return json_pack("{s:s, s:s, s:o}", "type", subject->type, "schema", subject->schema, "references", references);
}

static const char *join_reasons(struct arena *arena, const json_t *reasons)
{
	char text[2 * SCHEMA_WHY_BYTES];
	struct text t = text_open(text, sizeof text);

	for (size_t i = 0; i < json_array_size(reasons); i++)
		text_printf(&t, "%s%s", i > 0 ? "; " : "", json_string_value(json_array_get(reasons, i)));
	return pool_copy(arena, str_of(t.len > 0 ? text : "the registry gives no reason")).p;
}

/* Returns false, with `why`, if the registry has refused a request. */
static bool judge_proposal(struct survey *s, const char *name, const json_t *proposal, struct live_subject *ret)
{
	json_t *found = ret->latest_version > 0 ? registry_look_up(s->registry, name, proposal, s->why) : json_null();

	if (!found)
		return false;
	ret->found_version = (int32_t)record_int(found, "version");
	json_decref(found);
	if (ret->found_version > 0) {
		ret->schema = ret->found_version == ret->latest_version ? LIVE_SCHEMA_LATEST : LIVE_SCHEMA_EARLIER;
		return true;
	}
	json_t *verdict = registry_check(s->registry, name, proposal, s->why);

	if (!verdict)
		return false;
	ret->schema = json_is_true(json_object_get(verdict, "compatible")) ? LIVE_SCHEMA_NEW : LIVE_SCHEMA_INCOMPATIBLE;
	ret->reason = join_reasons(s->live->arena, json_object_get(verdict, "reasons"));
	json_decref(verdict);
	return true;
}

/* Returns false if the registry cannot be reached. Its refusal is an error of the plan, at the subject's line. */
static bool judge_schema(struct survey *s, const struct spec_subject *subject, struct live_subject *ret)
{
	json_t *proposal = live_make_proposal(s->registry, subject, s->why);
	bool is_judged = proposal && judge_proposal(s, subject->entry.name.p, proposal, ret);

	json_decref(proposal);
	if (is_judged)
		return true;
	ret->schema = LIVE_SCHEMA_REFUSED;
	ret->reason = pool_copy(s->live->arena, str_of(s->why)).p;
	return !registry_was_unreachable(s->registry);
}

static bool read_subject(struct survey *s, int32_t index, int depth);

/* NOLINTNEXTLINE(misc-no-recursion): REFERENCE_DEPTH_MAX */
static bool read_references(struct survey *s, const struct spec_subject *subject, int depth, struct live_subject *ret)
{
	for (int32_t i = 0; i < subject->references_n; i++) {
		const struct spec_reference *reference = &subject->references[i];
		const struct spec_subject *declared =
			pool_find_named(s->spec->subjects, s->spec->subjects_n, str_of(reference->subject));

		if (!declared)
			continue;
		const struct live_subject *other = &s->live->subjects[declared - s->spec->subjects];

		if (!read_subject(s, (int32_t)(declared - s->spec->subjects), depth + 1))
			return false;
		ret->depth = max(ret->depth, other->depth + 1);
		if (other->schema == LIVE_SCHEMA_LATEST || other->schema == LIVE_SCHEMA_EARLIER)
			continue;
		if (reference->version == 0 || reference->version > other->latest_version)
			ret->schema = LIVE_SCHEMA_UNCHECKED;
	}
	return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): REFERENCE_DEPTH_MAX */
static bool read_subject(struct survey *s, int32_t index, int depth)
{
	const struct spec_subject *subject = &s->spec->subjects[index];
	struct live_subject *live = &s->live->subjects[index];

	if (s->is_read[index])
		return true;
	if (depth > REFERENCE_DEPTH_MAX) {
		(void)snprintf(s->why, sizeof s->why, "the references of %s form a cycle", subject->entry.name.p);
		return false;
	}
	if (!read_references(s, subject, depth, live))
		return false;
	s->is_read[index] = true;
	live->latest_version = read_latest_version(s->registry, subject->entry.name.p, s->why);
	json_t *level =
		live->latest_version >= 0 ? registry_get_level(s->registry, subject->entry.name.p, s->why) : NULL;

	if (!level)
		return false;
	live->compatibility = pool_copy(s->live->arena, str_of(json_string_value(level))).p;
	json_decref(level);
	if (!subject->schema || live->schema == LIVE_SCHEMA_UNCHECKED)
		return true;
	return judge_schema(s, subject, live);
}

int live_read_subjects(struct registry *registry, const struct spec *spec, struct live *live)
{
	struct survey s = { registry, spec, live, .is_read = pool_array(live->arena, (size_t)spec->subjects_n, 1) };

	live->subjects = pool_array(live->arena, (size_t)spec->subjects_n, sizeof *live->subjects);
	for (int32_t i = 0; i < spec->subjects_n; i++) {
		if (read_subject(&s, i, 0))
			continue;
		cli_error(pool_printf(live->arena, "cannot read the subject %s", spec->subjects[i].entry.name.p), s.why,
			  NULL);
		return registry_was_unreachable(registry) ? CLI_UNREACHABLE : CLI_FAILED;
	}
	return CLI_OK;
}
