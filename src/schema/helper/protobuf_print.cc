/* protobuf_print.cc - a Protobuf message as JSON. See protobuf_json.hh. */
#include <google/protobuf/util/field_mask_util.h>
#include <google/protobuf/util/time_util.h>
#include <google/protobuf/wire_format.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <unordered_set>

#include "schema/helper/protobuf_files.hh"
#include "schema/helper/protobuf_json.hh"
#include "schema/helper/protobuf_place.hh"

/* NOLINTBEGIN(misc-no-recursion): at most FORMAT_DEPTH_MAX messages deep */

namespace {

namespace pb = google::protobuf;
using field_type = pb::FieldDescriptor;
using place = protobuf_place;

struct printer {
	protobuf_types *types;
	struct conversion *c;
	size_t unknown_bytes;
	int depth;			/* of messages; an Any begins anew with libprotobuf's limit */
};

bool print_message(printer *p, const protobuf_layout &layout, const pb::Message &message);

bool put(printer *p, const char *text)
{
	buf_put(p->c->out, text, strlen(text));
	return true;
}

bool put(printer *p, const std::string &text)
{
	buf_put(p->c->out, text.data(), text.size());
	return true;
}

/* Before an element or a member. */
void put_comma(printer *p)
{
	const struct buf *out = p->c->out;

	if (!out->bad && out->p[out->len - 1] != '[' && out->p[out->len - 1] != '{')
		buf_u8(p->c->out, ',');
}

bool put_string(printer *p, const std::string &text)
{
	return format_put_string(p->c, text.data(), text.size());
}

bool put_base64(printer *p, const std::string &bytes)
{
#if HAS_ABSEIL
	return put_string(p, absl::Base64Escape(bytes));
#else
	std::string text;

	pb::Base64Escape(bytes, &text);
	return put_string(p, text);
#endif
}

/* ---- scalars ---- */

/* A number that the schema does not name is written as it is. */
bool print_enum(printer *p, const protobuf_field &field, int number)
{
	const pb::EnumValueDescriptor *value = field.descriptor->enum_type()->FindValueByNumber(number);

	if (field.is_null_value && number == 0)
		return put(p, "null");
	return value ? put_string(p, std::string(value->name())) : put(p, std::to_string(number));
}

bool print_string(printer *p, const place &at)
{
	const pb::Reflection *reflection = at.message.GetReflection();
	std::string scratch;
	const std::string &text =
		at.index < 0 ? reflection->GetStringReference(at.message, at.field, &scratch) :
			       reflection->GetRepeatedStringReference(at.message, at.field, at.index, &scratch);

	return at.field->type() == field_type::TYPE_BYTES ? put_base64(p, text) : put_string(p, text);
}

/* For an integer or a boolean. */
std::string format_whole(const place &at)
{
	switch (at.field->cpp_type()) {
	case field_type::CPPTYPE_BOOL:
		return PROTOBUF_GET(at, Bool) ? "true" : "false";
	case field_type::CPPTYPE_INT32:
		return std::to_string(PROTOBUF_GET(at, Int32));
	case field_type::CPPTYPE_UINT32:
		return std::to_string(PROTOBUF_GET(at, UInt32));
	case field_type::CPPTYPE_INT64:
		return std::to_string(PROTOBUF_GET(at, Int64));
	default:
		return std::to_string(PROTOBUF_GET(at, UInt64));
	}
}

bool print_value(printer *p, const protobuf_field &field, const pb::Message &message, int index)
{
	const place at = { message, field.descriptor, index };

	switch (at.field->cpp_type()) {
	case field_type::CPPTYPE_MESSAGE:
		return print_message(p, protobuf_get_layout(p->types, field), PROTOBUF_GET(at, Message));
	case field_type::CPPTYPE_STRING:
		return print_string(p, at);
	case field_type::CPPTYPE_ENUM:
		return print_enum(p, field, PROTOBUF_GET(at, EnumValue));
	case field_type::CPPTYPE_FLOAT:
		format_put_real(p->c, PROTOBUF_GET(at, Float), true, "");
		return true;
	case field_type::CPPTYPE_DOUBLE:
		format_put_real(p->c, PROTOBUF_GET(at, Double), false, "");
		return true;
	case field_type::CPPTYPE_INT64:
	case field_type::CPPTYPE_UINT64:
		return put_string(p, format_whole(at));
	default:
		return put(p, format_whole(at));
	}
}

/* ---- fields ---- */

void count_unknown_fields(printer *p, const pb::Message &message)
{
	const pb::UnknownFieldSet &unknown = message.GetReflection()->GetUnknownFields(message);

	p->unknown_bytes += pb::internal::WireFormat::ComputeUnknownFieldsSize(unknown);
}

bool print_list(printer *p, const protobuf_field &field, const pb::Message &message)
{
	int count = message.GetReflection()->FieldSize(message, field.descriptor);
	bool is_printed = put(p, "[");

	for (int i = 0; is_printed && i < count; i++) {
		put_comma(p);
		format_enter(p->c, nullptr, static_cast<size_t>(i));
		is_printed = print_value(p, field, message, i);
		format_leave(p->c);
	}
	return is_printed && put(p, "]");
}

/* Of several entries with one key, the last counts. */
bool print_map(printer *p, const protobuf_field &field, const pb::Message &message)
{
	const protobuf_layout &layout = protobuf_get_layout(p->types, field);
	std::vector<std::pair<const std::string *, const pb::Message *>> entries;
	std::unordered_set<std::string> keys;

	for (int i = message.GetReflection()->FieldSize(message, field.descriptor); i-- > 0;) {
		const pb::Message &entry = message.GetReflection()->GetRepeatedMessage(message, field.descriptor, i);

		if (protobuf_is_unknown_entry(entry)) {
			p->unknown_bytes += entry.ByteSizeLong();
			continue;
		}
		const place key = { entry, layout.fields[0].descriptor, -1 };
		bool is_string = key.field->cpp_type() == field_type::CPPTYPE_STRING;
		const auto added = keys.insert(is_string ? PROTOBUF_GET(key, String) : format_whole(key));

		if (added.second)
			entries.emplace_back(&*added.first, &entry);
	}
	put(p, "{");
	for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry) {
		count_unknown_fields(p, *entry->second);
		put_comma(p);
		if (!put_string(p, *entry->first) || !put(p, ":") ||
		    !print_value(p, layout.fields[1], *entry->second, -1))
			return false;
	}
	return put(p, "}");
}

bool print_field(printer *p, const protobuf_field &field, const pb::Message &message)
{
	if (field.descriptor->is_map())
		return print_map(p, field, message);
	return field.descriptor->is_repeated() ? print_list(p, field, message) : print_value(p, field, message, -1);
}

bool is_set(const protobuf_field &field, const pb::Message &message)
{
	if (field.descriptor->is_repeated())
		return message.GetReflection()->FieldSize(message, field.descriptor) > 0;
	return message.GetReflection()->HasField(message, field.descriptor);
}

/* The object is open, and may have members already. */
bool print_members(printer *p, const protobuf_layout &layout, const pb::Message &message)
{
	for (const protobuf_field &field : layout.fields) {
		if (!field.is_always_shown && !is_set(field, message))
			continue;
		put_comma(p);
		format_enter(p->c, field.name.data(), field.name.size());
		bool is_printed = put_string(p, field.name) && put(p, ":") && print_field(p, field, message);

		format_leave(p->c);
		if (!is_printed)
			return false;
	}
	return true;
}

bool print_object(printer *p, const protobuf_layout &layout, const pb::Message &message)
{
	return put(p, "{") && print_members(p, layout, message) && put(p, "}");
}

/* ---- Google's well-known types ---- */

place get_field(const pb::Message &message, int index)
{
	return { message, message.GetDescriptor()->field(index), -1 };
}

bool print_content_of_any(printer *p, const protobuf_layout &layout, const std::string &bytes)
{
	const std::unique_ptr<pb::Message> inner(p->types->factory.GetPrototype(layout.type)->New());

	if (!inner->ParsePartialFromString(bytes))
		return format_fail(p->c, "it is not a valid %.200s", std::string(layout.type->full_name()).c_str());
	if (layout.form != FORM_OBJECT)
		return put(p, ",\"value\":") && print_message(p, layout, *inner);
	count_unknown_fields(p, *inner);
	return print_members(p, layout, *inner);
}

bool print_any(printer *p, const pb::Message &any)
{
	const std::string url = PROTOBUF_GET(get_field(any, 0), String);
	const std::string bytes = PROTOBUF_GET(get_field(any, 1), String);
	const protobuf_layout *layout = protobuf_find_any_layout(p->types, url);

	if (url.empty() && bytes.empty())
		return put(p, "{}");
	if (!put(p, "{\"@type\":") || !put_string(p, url))
		return false;
	if (layout)
		return print_content_of_any(p, *layout, bytes) && put(p, "}");
	return (bytes.empty() || (put(p, ",\"value\":") && put_base64(p, bytes))) && put(p, "}");
}

template <typename time_type>
bool print_time(printer *p, const pb::Message &message, bool (*is_valid)(int64_t, int32_t))
{
	time_type time;

	time.set_seconds(PROTOBUF_GET(get_field(message, 0), Int64));
	time.set_nanos(PROTOBUF_GET(get_field(message, 1), Int32));
	if (!is_valid(time.seconds(), time.nanos()))
		return format_fail(p->c, "a %s is outside of its range",
				   std::string(message.GetDescriptor()->name()).c_str());
	return put_string(p, pb::util::TimeUtil::ToString(time));
}

/* The standard form cannot tell a_1 from a1. A mask with such a path is shown as an object. */
bool print_field_mask(printer *p, const protobuf_layout &layout, const pb::Message &message)
{
	const field_type *paths = layout.fields[0].descriptor;
	pb::FieldMask mask, again;
	std::string text;

	for (int i = 0; i < message.GetReflection()->FieldSize(message, paths); i++)
		mask.add_paths(message.GetReflection()->GetRepeatedString(message, paths, i));
	if (pb::util::FieldMaskUtil::ToJsonString(mask, &text) &&
	    pb::util::FieldMaskUtil::FromJsonString(text, &again) &&
	    std::equal(mask.paths().begin(), mask.paths().end(), again.paths().begin(), again.paths().end()))
		return put_string(p, text);
	return print_object(p, layout, message);
}

bool print_any_json(printer *p, const protobuf_layout &layout, const pb::Message &message)
{
	for (const protobuf_field &field : layout.fields)
		if (!field.is_null_value && is_set(field, message))
			return print_field(p, field, message);
	return put(p, "null");
}

bool print_form(printer *p, const protobuf_layout &layout, const pb::Message &message)
{
	switch (layout.form) {
	case FORM_ANY:
		return print_any(p, message);
	case FORM_TIMESTAMP:
		return print_time<pb::Timestamp>(p, message, protobuf_is_timestamp);
	case FORM_DURATION:
		return print_time<pb::Duration>(p, message, protobuf_is_duration);
	case FORM_FIELD_MASK:
		return print_field_mask(p, layout, message);
	case FORM_WRAPPER:
	case FORM_COLLECTION:
		return print_field(p, layout.fields[0], message);
	case FORM_VALUE:
		return print_any_json(p, layout, message);
	default:
		return print_object(p, layout, message);
	}
}

bool print_message(printer *p, const protobuf_layout &layout, const pb::Message &message)
{
	if (p->depth == FORMAT_DEPTH_MAX)
		return format_fail(p->c, "values are nested too deeply");
	count_unknown_fields(p, message);
	p->depth++;
	bool is_printed = print_form(p, layout, message);

	p->depth--;
	return is_printed;
}

} // namespace

/* NOLINTEND(misc-no-recursion) */

/* JSON has no form for unknown fields. Encoding refuses the member that says so, and so cannot drop them unnoticed. */
bool protobuf_print_json(protobuf_types *types, const google::protobuf::Message &message, struct conversion *c)
{
	printer p = { types, c, 0, 0 };

	if (!print_message(&p, protobuf_get_layout(types, message.GetDescriptor()), message))
		return false;
	if (p.unknown_bytes == 0 || c->out->bad || c->out->p[c->out->len - 1] != '}')
		return true;
	c->out->len--;
	put_comma(&p);
	return put(&p, "\"@unknown_bytes\":" + std::to_string(p.unknown_bytes) + "}");
}
