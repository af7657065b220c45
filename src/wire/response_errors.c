/* response_errors.c - see response_errors.h. */
#include "wire/response_errors.h"

#include "wire/wire_obj.h"

struct walk {
	void (*on_error)(void *ctx, const struct response_error *error);
	void *ctx;
};

struct level {				/* a structure, and those that contain it */
	struct reflect entry;
	const struct level *outer;
};

static void take_name(struct str *to, struct reflect entry, const char *field)
{
	if (to->len <= 0)
		*to = reflect_str(entry, field);
}

static void take_names(struct response_error *error, struct reflect entry)
{
	const struct uuid *id = reflect_uuid(entry, "topic_id");

	if (id)
		error->topic_id = *id;
	take_name(&error->topic, entry, "topic");
	take_name(&error->topic, entry, "topic_name");
	if (strstr(entry.type->name, "topic"))
		take_name(&error->topic, entry, "name");
	take_name(&error->group, entry, "group_id");
	take_name(&error->transactional_id, entry, "transactional_id");
}

static void report_error(const struct walk *walk, const struct level *level, int16_t code)
{
	struct response_error error = { .code = code, .topic = STR_NULL, .group = STR_NULL,
					.transactional_id = STR_NULL };

	for (; level; level = level->outer)
		take_names(&error, level->entry);
	walk->on_error(walk->ctx, &error);
}

/*
 * CreateTopics sets topic_config_error_code for a topic that it has created, if the client may not see the topic's
 * settings. Reported as an error, that would tell an operator that the creation was refused.
 */
static bool reports_failure(const struct wire_field *field)
{
	if (strcmp(field->name, "topic_config_error_code") == 0)
		return false;
	return strstr(field->name, "error_code") != NULL;
}

static bool may_have_errors(const struct wire_type *type)
{
	for (const struct wire_field *f = type->fields; f < type->fields + type->nfields; f++)
		if (f->kind == WIRE_INT16 || f->kind == WIRE_STRUCT)
			return true;
	return false;
}

/* Nearly all responses have no error, so a name is compared only for a number other than 0. */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as the schema */
static void visit(const struct walk *walk, const struct level *level)
{
	const struct wire_type *type = level->entry.type;
	uint8_t *object = level->entry.object;

	for (const struct wire_field *f = type->fields; f < type->fields + type->nfields; f++) {
		bool is_array = f->flags & WIRE_ARRAY;

		if (f->kind == WIRE_INT16 && !is_array) {
			int16_t number = (int16_t)wire_number(f, object + f->at);

			if (number != 0 && reports_failure(f))
				report_error(walk, level, number);
		}
		if (f->kind != WIRE_STRUCT || !is_array || wire_count(f, object) <= 0 || !may_have_errors(f->sub))
			continue;
		uint8_t *elements = wire_pointer(object + f->at);

		for (int32_t i = 0; i < wire_count(f, object); i++) {
			uint8_t *element = elements + (size_t)i * f->sub->size;
			struct reflect entry = reflect_of(f->sub, level->entry.version, element);

			visit(walk, &(struct level){ entry, level });
		}
	}
}

void response_errors_visit(struct reflect response, void (*on_error)(void *ctx, const struct response_error *error),
			   void *ctx)
{
	visit(&(struct walk){ on_error, ctx }, &(struct level){ response, NULL });
}

static void set_true(void *ctx, const struct response_error *error)
{
	(void)error;
	*(bool *)ctx = true;
}

bool response_has_errors(const struct wire_type *type, int16_t version, const void *response)
{
	bool has_errors = false;

	response_errors_visit(reflect_of(type, version, (void *)(uintptr_t)response), set_true, &has_errors);
	return has_errors;
}
