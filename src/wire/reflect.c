/* reflect.c - see reflect.h. */
#include "wire/reflect.h"

#include "base/minmax.h"
#include "wire/wire_obj.h"

struct member {
	const struct wire_field *field;	/* NULL: there is none */
	uint8_t *at;
};

const struct wire_field *reflect_field(const struct wire_type *type, int16_t version, const char *name)
{
	const struct wire_plan *plan = wire_plan(type, version);

	for (int i = 0; i < plan->n + plan->ntags; i++) {
		const struct wire_field *f = &type->fields[plan->ops[i].field];

		if (f->name[0] == name[0] && strcmp(f->name, name) == 0)
			return f;
	}
	return NULL;
}

/* A single value: no array and no structure. */
static struct member find_value(struct reflect r, const char *name)
{
	if (!name)
		return (struct member){ r.array, r.object };
	const struct wire_field *f = r.type ? reflect_field(r.type, r.version, name) : NULL;

	if (!f || (f->flags & WIRE_ARRAY) || f->kind == WIRE_STRUCT)
		return (struct member){ 0 };
	return (struct member){ f, (uint8_t *)r.object + f->at };
}

bool reflect_has(struct reflect r, const char *name)
{
	return find_value(r, name).field != NULL;
}

struct str reflect_str(struct reflect r, const char *name)
{
	struct member m = find_value(r, name);

	return m.field && m.field->kind == WIRE_STRING ? *(const struct str *)m.at : STR_NULL;
}

int64_t reflect_number(struct reflect r, const char *name)
{
	struct member m = find_value(r, name);

	return m.field && m.field->kind <= WIRE_INT64 ? wire_number(m.field, m.at) : 0;
}

const struct uuid *reflect_uuid(struct reflect r, const char *name)
{
	struct member m = find_value(r, name);

	return m.field && m.field->kind == WIRE_UUID ? (const struct uuid *)m.at : NULL;
}

bool reflect_set_number(struct reflect r, const char *name, int64_t value)
{
	struct member m = find_value(r, name);

	if (m.field)
		wire_set_number(m.field, m.at, value);
	return m.field != NULL;
}

void reflect_set_str(struct reflect r, const char *name, struct str value)
{
	struct member m = find_value(r, name);

	if (m.field && m.field->kind == WIRE_STRING)
		*(struct str *)m.at = value;
}

void reflect_copy(struct reflect to, const char *to_name, struct reflect from, const char *from_name)
{
	struct member target = find_value(to, to_name), source = find_value(from, from_name);

	if (target.field && source.field && target.field->kind == source.field->kind)
		memcpy(target.at, source.at, wire_elem_size(target.field));
}

void reflect_copy_shared(struct reflect to, struct reflect from)
{
	for (int i = 0; i < to.type->nfields; i++)
		reflect_copy(to, to.type->fields[i].name, from, to.type->fields[i].name);
}

struct reflect_array reflect_array(struct reflect r, const char *name)
{
	const struct wire_field *f = r.type ? reflect_field(r.type, r.version, name) : NULL;

	if (!f || !(f->flags & WIRE_ARRAY))
		return (struct reflect_array){ 0 };
	int32_t n = wire_count(f, r.object);

	return (struct reflect_array){ f, wire_pointer((uint8_t *)r.object + f->at), max(n, 0), r.version };
}

struct reflect reflect_at(struct reflect_array a, int32_t i)
{
	must(a.field != NULL);
	void *element = a.elements + (size_t)i * wire_elem_size(a.field);

	if (a.field->kind == WIRE_STRUCT)
		return reflect_of(a.field->sub, a.version, element);
	return (struct reflect){ .array = a.field, .object = element, .version = a.version };
}

void reflect_move(struct reflect_array a, int32_t to, int32_t from)
{
	if (to != from)
		memcpy(reflect_at(a, to).object, reflect_at(a, from).object, wire_elem_size(a.field));
}

void reflect_truncate(struct reflect r, const char *name, int32_t n)
{
	struct reflect_array a = reflect_array(r, name);

	must(a.field && n <= a.n);
	wire_set_count(a.field, r.object, n);
}

/* An appendable array of n elements has room up to the next power of two, so no capacity is stored. */
bool reflect_make_appendable(struct reflect r, const char *name, struct arena *arena)
{
	struct reflect_array a = reflect_array(r, name);
	size_t capacity = 1;

	must(a.field != NULL);
	while (capacity <= (size_t)a.n)
		capacity *= 2;
	void *elements = arena_array(arena, capacity, wire_elem_size(a.field));

	if (!elements)
		return false;
	if (a.n > 0)
		memcpy(elements, a.elements, (size_t)a.n * wire_elem_size(a.field));
	memcpy((uint8_t *)r.object + a.field->at, (const void *)&elements, sizeof elements);
	return true;
}

struct reflect reflect_append(struct reflect r, const char *name, struct arena *arena)
{
	int32_t n = reflect_array(r, name).n;

	if ((n & (n - 1)) == 0 && !reflect_make_appendable(r, name, arena))
		return (struct reflect){ 0 };
	struct reflect_array a = reflect_array(r, name);
	struct reflect added = reflect_at(a, n);

	must(added.type != NULL);
	wire_init(added.type, added.object);
	wire_set_count(a.field, r.object, n + 1);
	return added;
}
