/* protobuf_rows.cc - see protobuf_rows.hh. A shape's detail is its field; that of an element is the repeated field. */
#include "schema/helper/protobuf_rows.hh"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/unknown_field_set.h>

#include <memory>
#include <string>
#include <vector>

#include "schema/helper/protobuf_files.hh"
#include "schema/helper/protobuf_json.hh"
#include "schema/helper/protobuf_place.hh"

extern "C" {
#include "base/mem.h"
}

/* NOLINTBEGIN(misc-no-recursion): shape_nest() limits the depth */

namespace {

namespace pb = google::protobuf;
using field_type = pb::FieldDescriptor;
using place = protobuf_place;

enum rule { READ_PLAIN, READ_WRAPPER, READ_DECIMAL };

constexpr int UINT64_DIGITS = 20;

/* ---- the columns ---- */

/* A schema may define a type of a well-known name in its own way. */
bool has_fields(const pb::Descriptor *type, const char *name, std::initializer_list<field_type::CppType> types)
{
	int i = 0;

	if (type->full_name() != name || static_cast<size_t>(type->field_count()) != types.size())
		return false;
	for (field_type::CppType expected : types) {
		const field_type *field = type->field(i++);

		if (field->cpp_type() != expected || field->is_repeated())
			return false;
	}
	return true;
}

bool is_wrapper(const pb::Descriptor *type)
{
	return type->file()->name() == "google/protobuf/wrappers.proto" && type->field_count() == 1 &&
	       !type->field(0)->is_repeated() && !type->field(0)->message_type();
}

void describe_scalar(struct shape *shape, const field_type *field)
{
	switch (field->cpp_type()) {
	case field_type::CPPTYPE_BOOL:
		shape->kind = SHAPE_BOOLEAN;
		break;
	case field_type::CPPTYPE_INT32:
		shape->kind = SHAPE_INT;
		break;
	case field_type::CPPTYPE_UINT32:
	case field_type::CPPTYPE_INT64:
		shape->kind = SHAPE_LONG;
		break;
	case field_type::CPPTYPE_UINT64:
		shape->kind = SHAPE_DECIMAL;
		shape->precision = UINT64_DIGITS;
		break;
	case field_type::CPPTYPE_FLOAT:
		shape->kind = SHAPE_FLOAT;
		break;
	case field_type::CPPTYPE_DOUBLE:
		shape->kind = SHAPE_DOUBLE;
		break;
	default:
		shape->kind = field->type() == field_type::TYPE_BYTES ? SHAPE_BINARY : SHAPE_STRING;
	}
}

bool add_field(struct shaper *shaper, struct shape *parent, const field_type *field, bool is_element);

bool describe_message(struct shaper *shaper, struct shape *shape, const pb::Descriptor *type)
{
	if (has_fields(type, "google.protobuf.Timestamp", { field_type::CPPTYPE_INT64, field_type::CPPTYPE_INT32 })) {
		shape->kind = SHAPE_TIMESTAMPTZ;
		shape_allow_nanos(shape);
	} else if (has_fields(type, "confluent.type.Decimal",
			      { field_type::CPPTYPE_STRING, field_type::CPPTYPE_UINT32, field_type::CPPTYPE_INT32 })) {
		shape->kind = SHAPE_STRING;
		shape->rule = READ_DECIMAL;
	} else if (is_wrapper(type)) {
		describe_scalar(shape, type->field(0));
		shape->rule = READ_WRAPPER;
	} else if (type->file()->name() == "google/protobuf/struct.proto") {
		shape->kind = SHAPE_JSON;
	} else if (shape_nest(shape, SHAPE_STRUCT, type)) {
		for (int i = 0; i < type->field_count(); i++)
			if (!add_field(shaper, shape, type->field(i), false))
				return false;
	}
	return true;
}

/* A repeated field has no JSON of its own, so it is nested even at the limit, which leaves room for that. */
bool add_field(struct shaper *shaper, struct shape *parent, const field_type *field, bool is_element)
{
	const std::string name = protobuf_reveal_names(std::string(field->name()));
	struct shape *shape = shape_add(shaper, parent, is_element ? nullptr : name.c_str());

	if (!shape)
		return false;
	shape->detail = field;
	if (field->is_map()) {
		shape->kind = SHAPE_MAP;
		return add_field(shaper, shape, field->message_type()->field(0), true) &&
		       add_field(shaper, shape, field->message_type()->field(1), true);
	}
	if (field->is_repeated() && !is_element) {
		shape->kind = SHAPE_LIST;
		return add_field(shaper, shape, field, true);
	}
	if (field->message_type())
		return describe_message(shaper, shape, field->message_type());
	describe_scalar(shape, field);
	return true;
}

/* ---- the values ---- */

struct writer {
	struct conversion *c;
	const protobuf_printer &print;
};

template <typename number_type>
bool put_number(struct conversion *c, number_type number)
{
	return shape_put(c, &number, sizeof number);
}

/* A number that the schema does not name is written as its digits. */
bool write_enum(struct conversion *c, const place &at)
{
	int number = PROTOBUF_GET(at, EnumValue);
	const pb::EnumValueDescriptor *value = at.field->enum_type()->FindValueByNumber(number);
	const std::string name = value ? std::string(value->name()) : std::to_string(number);

	return shape_put_binary(c, name.data(), name.size());
}

bool write_string(struct conversion *c, const struct shape *shape, const std::string &text)
{
	if (shape->kind == SHAPE_BINARY)
		return shape_put_binary(c, text.data(), text.size());
	return shape_put_string(c, shape, text.data(), text.size());
}

bool write_scalar(struct conversion *c, const struct shape *shape, const place &at)
{
	switch (at.field->cpp_type()) {
	case field_type::CPPTYPE_BOOL:
		return put_number<uint8_t>(c, PROTOBUF_GET(at, Bool));
	case field_type::CPPTYPE_INT32:
		return put_number<int32_t>(c, PROTOBUF_GET(at, Int32));
	case field_type::CPPTYPE_UINT32:
		return put_number<int64_t>(c, PROTOBUF_GET(at, UInt32));
	case field_type::CPPTYPE_INT64:
		return put_number<int64_t>(c, PROTOBUF_GET(at, Int64));
	case field_type::CPPTYPE_UINT64:
		return shape_put_decimal(c, shape, PROTOBUF_GET(at, UInt64));
	case field_type::CPPTYPE_FLOAT:
		return put_number<float>(c, PROTOBUF_GET(at, Float));
	case field_type::CPPTYPE_DOUBLE:
		return put_number<double>(c, PROTOBUF_GET(at, Double));
	case field_type::CPPTYPE_ENUM:
		return write_enum(c, at);
	default:
		return write_string(c, shape, PROTOBUF_GET(at, String));
	}
}

place get_field(const pb::Message &message, int index)
{
	return { message, message.GetDescriptor()->field(index), -1 };
}

bool write_timestamp(struct conversion *c, const struct shape *shape, const pb::Message &message)
{
	int64_t seconds = PROTOBUF_GET(get_field(message, 0), Int64);
	int32_t nanos = PROTOBUF_GET(get_field(message, 1), Int32);

	if (!protobuf_is_timestamp(seconds, nanos))
		return shape_fail(c, shape, "a Timestamp is outside of its range");
	return shape_put_time(c, shape, seconds * 1000000 + nanos / 1000, nanos % 1000);
}

/* Each value has a scale of its own, so no decimal column could hold them all. */
bool write_decimal(struct conversion *c, const struct shape *shape, const pb::Message &message)
{
	const std::string unscaled = PROTOBUF_GET(get_field(message, 0), String);

	return shape_put_decimal_text(c, shape, unscaled.empty() ? "" : unscaled.data(),
				      unscaled.empty() ? 1 : unscaled.size(), PROTOBUF_GET(get_field(message, 2), Int32));
}

bool write_json(const writer &w, const struct shape *shape, const pb::Message &message)
{
	std::unique_ptr<pb::Message> copy(message.New());
	size_t start = shape_begin_counted(w.c);

	copy->CopyFrom(message);
	copy->DiscardUnknownFields();
	if (!w.c->unknown_field[0] && copy->ByteSizeLong() != message.ByteSizeLong())
		shape_note_unknown_field(w.c, shape, "*");
	if (!w.print(copy.get()))
		return shape_fail(w.c, shape, "%s", w.c->why);
	return shape_end_text(w.c, start);
}

bool write_field(const writer &w, const struct shape *shape, const pb::Message &message);

/* An extension has no column either. A field that the schema lacks has only its number. */
void note_unknown_field(struct conversion *c, const struct shape *shape, const pb::Message &message)
{
	const pb::UnknownFieldSet &unknown = message.GetReflection()->GetUnknownFields(message);
	int number = unknown.empty() ? 0 : unknown.field(0).number();
	std::vector<const field_type *> fields;

	if (message.GetDescriptor()->extension_range_count() > 0)
		message.GetReflection()->ListFields(message, &fields);
	for (const field_type *field : fields)
		if (field->is_extension())
			number = field->number();
	if (number > 0)
		shape_note_unknown_field(c, shape, ("#" + std::to_string(number)).c_str());
}

bool write_message(const writer &w, const struct shape *shape, const pb::Message &message)
{
	if (!w.c->unknown_field[0])
		note_unknown_field(w.c, shape, message);
	if (shape->rule == READ_WRAPPER)
		return write_scalar(w.c, shape, get_field(message, 0));
	if (shape->rule == READ_DECIMAL)
		return write_decimal(w.c, shape, message);
	if (shape->kind == SHAPE_TIMESTAMPTZ)
		return write_timestamp(w.c, shape, message);
	if (shape->kind == SHAPE_JSON)
		return write_json(w, shape, message);
	bool is_valid = shape_begin_struct(w.c, shape);

	for (size_t i = 0; is_valid && i < shape->parts_n; i++)
		is_valid = write_field(w, shape->parts[i], message);
	return is_valid;
}

bool write_value(const writer &w, const struct shape *shape, const place &at)
{
	if (at.field->message_type())
		return write_message(w, shape, PROTOBUF_GET(at, Message));
	return write_scalar(w.c, shape, at);
}

bool write_map(const writer &w, const struct shape *map, const pb::Message &message, const field_type *field)
{
	size_t start = shape_begin_counted(w.c), written = 0;

	for (int i = 0; i < message.GetReflection()->FieldSize(message, field); i++) {
		const pb::Message &entry = message.GetReflection()->GetRepeatedMessage(message, field, i);

		if (!w.c->unknown_field[0])
			note_unknown_field(w.c, map, entry);
		if (protobuf_is_unknown_entry(entry))
			continue;
		if (!write_value(w, map->parts[0], get_field(entry, 0)) ||
		    !write_value(w, map->parts[1], get_field(entry, 1)))
			return false;
		written++;
	}
	return shape_end_map(w.c, map, start, written);
}

bool write_list(const writer &w, const struct shape *list, const pb::Message &message, const field_type *field)
{
	int count = message.GetReflection()->FieldSize(message, field);
	size_t start = shape_begin_counted(w.c);

	for (int i = 0; i < count; i++)
		if (!write_value(w, list->parts[0], { message, field, i }))
			return false;
	return shape_end_list(w.c, start, static_cast<size_t>(count));
}

bool write_field(const writer &w, const struct shape *shape, const pb::Message &message)
{
	const auto *field = static_cast<const field_type *>(shape->detail);

	if (field->is_repeated())
		return (field->is_map() ? write_map : write_list)(w, shape, message, field);
	if (field->has_presence() && !message.GetReflection()->HasField(message, field))
		return shape_put_null(w.c, shape);
	return write_value(w, shape, { message, field, -1 });
}

} // namespace

/* NOLINTEND(misc-no-recursion) */

struct shape *protobuf_describe(const google::protobuf::Descriptor *type, struct shaper *shaper)
{
	const std::string name = protobuf_reveal_names(std::string(type->full_name()));
	struct shape *root = shape_add(shaper, nullptr, nullptr);

	if (!root)
		return nullptr;
	root->detail = type;
	root->type_name = mem_strdup(name.data(), name.size());
	return describe_message(shaper, root, type) ? root : nullptr;
}

bool protobuf_write_row(const google::protobuf::Message &message, const struct shape *root,
			const protobuf_printer &print, struct conversion *c)
{
	return write_message({ c, print }, root, message);
}
