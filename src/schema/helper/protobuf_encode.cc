/*
 * protobuf_encode.cc - JSON to Protobuf's binary encoding. See protobuf_json.hh.
 *
 * A key's bytes choose its partition, so they must be those that serializers write: the fields are in the order of their
 * numbers, and one without presence is left out if it has its default value.
 */
#include <google/protobuf/duration.pb.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/timestamp.pb.h>
#include <google/protobuf/util/field_mask_util.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <unordered_set>

#include "schema/helper/protobuf_files.hh"
#include "schema/helper/protobuf_json.hh"

extern "C" {
#include "base/iso_time.h"
#include "base/mem.h"
#include "base/varint.h"
}

/* NOLINTBEGIN(misc-no-recursion): at most libprotobuf's limit deep */

namespace {

namespace pb = google::protobuf;
using field_type = pb::FieldDescriptor;
using wire = pb::internal::WireFormatLite;

constexpr size_t NANOS_DIGITS = 9;
constexpr const char *DIGITS = "0123456789";

struct member {
	const protobuf_field *field;
	const json_node *value;
};

struct encoder {
	protobuf_types *types;
	struct conversion *c;
	struct buf scratch;
	std::vector<member> members;	/* of all messages that are being written, the innermost last */
	int depth;			/* of messages */
};

bool write_message(encoder *e, const protobuf_layout &layout, const json_node *json);

/* ---- JSON ---- */

bool is_a(const json_node *json, char first)
{
	return json->text[0] == first;
}

std::string read_text(encoder *e, const json_node *json)
{
	const json_chars text = json_node_read(json, &e->scratch);

	return std::string(text.p, text.len);
}

bool refuse(encoder *e, const char *expected, const json_node *json)
{
	if (is_a(json, '{') || is_a(json, '['))
		return format_fail(e->c, "expected %.200s, but it is %s", expected,
				   is_a(json, '{') ? "an object" : "an array");
	return format_fail(e->c, "expected %.200s, but it is %.*s", expected,
			   static_cast<int>(std::min(json->len, UINT32_C(100))), json->text);
}

bool refuse_duplicate(encoder *e, const std::string &name)
{
	return format_fail(e->c, "it has a duplicate of %.200s", name.c_str());
}

/* ---- the wire format ---- */

void put_tag(encoder *e, int number, wire::WireType type)
{
	varint_put(e->c->out, wire::MakeTag(number, type));
}

wire::WireType get_wire_type(const field_type *field)
{
	return wire::WireTypeForFieldType(static_cast<wire::FieldType>(field->type()));
}

void put_bytes(encoder *e, const char *bytes, size_t len)
{
	varint_put(e->c->out, len);
	buf_put(e->c->out, bytes, len);
}

void put_unless_empty(encoder *e, int number, const std::string &bytes)
{
	if (bytes.empty())
		return;
	put_tag(e, number, wire::WIRETYPE_LENGTH_DELIMITED);
	put_bytes(e, bytes.data(), bytes.size());
}

void put_number(encoder *e, const field_type *field, uint64_t bits)
{
	uint8_t fixed[sizeof bits];

	(void)pb::io::CodedOutputStream::WriteLittleEndian64ToArray(bits, fixed);
	if (get_wire_type(field) == wire::WIRETYPE_FIXED32)
		buf_put(e->c->out, fixed, sizeof(uint32_t));
	else if (get_wire_type(field) == wire::WIRETYPE_FIXED64)
		buf_put(e->c->out, fixed, sizeof(uint64_t));
	else if (field->type() == field_type::TYPE_SINT32 || field->type() == field_type::TYPE_SINT64)
		varint_put(e->c->out, zigzag_encode(static_cast<int64_t>(bits)));
	else
		varint_put(e->c->out, bits);
}

/* Puts the length before what `write` appends. */
template <typename writer>
bool write_delimited(encoder *e, const writer &write)
{
	struct buf *out = e->c->out;
	uint8_t prefix[VARINT_BYTES_MAX];
	size_t start = out->len;

	buf_u8(out, 0);
	if (!write() || out->bad)
		return false;
	size_t len = out->len - start - 1, prefix_len = varint_encode(len, prefix);

	if (!buf_room(out, prefix_len - 1))
		return false;
	memmove(out->p + start + prefix_len, out->p + start + 1, len);
	memcpy(out->p + start, prefix, prefix_len);
	return true;
}

/* Whether the value that was written from here on is 0, false or empty. */
bool has_only_zeros(const struct buf *out, size_t from)
{
	return std::all_of(out->p + from, out->p + out->len, [](uint8_t byte) { return byte == 0; });
}

/* ---- scalars ---- */

/* A negative one is in two's complement. */
bool read_integer(encoder *e, const field_type *field, const json_node *json, uint64_t *ret)
{
	field_type::CppType type = field->cpp_type();
	bool is_signed = type != field_type::CPPTYPE_UINT32 && type != field_type::CPPTYPE_UINT64;
	bool is_long = type == field_type::CPPTYPE_INT64 || type == field_type::CPPTYPE_UINT64;
	uint64_t most = (is_long ? UINT64_MAX : UINT32_MAX) >> is_signed;
	const json_chars text = json_node_read(json, &e->scratch);

	if (!format_is_number(text))
		return refuse(e, std::string(field->type_name()).c_str(), json);
	return format_read_integer(e->c, text, is_signed ? most + 1 : 0, most, ret);
}

bool read_real(encoder *e, bool is_float, const json_node *json, uint64_t *ret)
{
	const std::string text = read_text(e, json);
	double number = NAN;

	if (text == "Infinity" || text == "-Infinity")
		number = text[0] == '-' ? -INFINITY : INFINITY;
	else if (text != "NaN" && !format_is_number({ text.data(), text.size() }))
		return refuse(e, is_float ? "float" : "double", json);
	else if (text != "NaN" && !format_read_real(e->c, text.c_str(), is_float, &number))
		return false;
	*ret = is_float ? wire::EncodeFloat(static_cast<float>(number)) : wire::EncodeDouble(number);
	return true;
}

/* As a map's key, it is a string. */
bool read_bool(encoder *e, const json_node *json, uint64_t *ret)
{
	const std::string text = read_text(e, json);

	*ret = text == "true";
	return text == "true" || text == "false" || refuse(e, "true or false", json);
}

bool read_enum(encoder *e, const protobuf_field &field, const json_node *json, uint64_t *ret)
{
	const pb::EnumDescriptor *type = field.descriptor->enum_type();
	const std::string text = read_text(e, json);
	const pb::EnumValueDescriptor *value = is_a(json, '"') ? type->FindValueByName(text) : nullptr;

	*ret = value ? static_cast<uint64_t>(value->number()) : 0;
	if (value || (field.is_null_value && is_a(json, 'n')))
		return true;
	if (format_is_number({ text.data(), text.size() })) {
		if (!read_integer(e, field.descriptor, json, ret))
			return false;
		if (!field.has_closed_enum || type->FindValueByNumber(static_cast<int32_t>(*ret)))
			return true;
	}
	return refuse(e, ("a value of " + std::string(type->full_name())).c_str(), json);
}

bool read_number(encoder *e, const protobuf_field &field, const json_node *json, uint64_t *ret)
{
	switch (field.descriptor->cpp_type()) {
	case field_type::CPPTYPE_BOOL:
		return read_bool(e, json, ret);
	case field_type::CPPTYPE_ENUM:
		return read_enum(e, field, json, ret);
	case field_type::CPPTYPE_FLOAT:
		return read_real(e, true, json, ret);
	case field_type::CPPTYPE_DOUBLE:
		return read_real(e, false, json, ret);
	default:
		return read_integer(e, field.descriptor, json, ret);
	}
}

bool read_base64(encoder *e, const json_node *json, std::string *ret)
{
	const std::string text = read_text(e, json);

	if (is_a(json, '"') &&
	    (protobuf_strings::Base64Unescape(text, ret) || protobuf_strings::WebSafeBase64Unescape(text, ret)))
		return true;
	return refuse(e, "a string in base64", json);
}

/* Without its tag. */
bool write_scalar(encoder *e, const protobuf_field &field, const json_node *json)
{
	std::string bytes;
	uint64_t bits = 0;

	if (field.descriptor->type() == field_type::TYPE_STRING) {
		const json_chars text = json_node_read(json, &e->scratch);

		put_bytes(e, text.p, text.len);
		return is_a(json, '"') || refuse(e, "a string", json);
	}
	if (field.descriptor->type() == field_type::TYPE_BYTES) {
		bool is_valid = read_base64(e, json, &bytes);

		put_bytes(e, bytes.data(), bytes.size());
		return is_valid;
	}
	bool is_valid = read_number(e, field, json, &bits);

	put_number(e, field.descriptor, bits);
	return is_valid;
}

/* ---- fields ---- */

/* No parser would read the record beyond this depth. */
template <typename writer>
bool write_nested(encoder *e, const writer &write)
{
	if (e->depth == pb::io::CodedInputStream::GetDefaultRecursionLimit())
		return format_fail(e->c, "values are nested too deeply");
	e->depth++;
	bool is_written = write();

	e->depth--;
	return is_written;
}

/* With its tag. */
bool write_value(encoder *e, const protobuf_field &field, const json_node *json)
{
	put_tag(e, field.descriptor->number(), get_wire_type(field.descriptor));
	if (field.descriptor->cpp_type() != field_type::CPPTYPE_MESSAGE)
		return write_scalar(e, field, json);
	const protobuf_layout &layout = protobuf_get_layout(e->types, field);
	const auto write = [&] { return write_nested(e, [&] { return write_message(e, layout, json); }); };

	if (field.descriptor->type() != field_type::TYPE_GROUP)
		return write_delimited(e, write);
	bool is_written = write();

	put_tag(e, field.descriptor->number(), wire::WIRETYPE_END_GROUP);
	return is_written;
}

/* A single value stands for an array with just that. */
bool write_elements(encoder *e, const protobuf_field &field, const json_node *json)
{
	const auto write = field.descriptor->is_packed() ? write_scalar : write_value;
	size_t index = 0;

	if (!is_a(json, '['))
		return write(e, field, json);
	json_node_each_element(json, element) {
		format_enter(e->c, nullptr, index++);
		bool is_written = write(e, field, element);

		format_leave(e->c);
		if (!is_written)
			return false;
	}
	return true;
}

bool write_list(encoder *e, const protobuf_field &field, const json_node *json)
{
	if (!field.descriptor->is_packed() || (is_a(json, '[') && json->nodes == 1))
		return write_elements(e, field, json);
	put_tag(e, field.descriptor->number(), wire::WIRETYPE_LENGTH_DELIMITED);
	return write_delimited(e, [&] { return write_elements(e, field, json); });
}

/* Keys are compared as they are encoded, since "1" and "01" are the same number. */
bool write_entry(encoder *e, const protobuf_layout &entry, const json_node *key, std::unordered_set<std::string> *keys)
{
	const struct buf *out = e->c->out;
	size_t start = out->len;

	if (!write_value(e, entry.fields[0], key) || out->bad)
		return false;
	if (!keys->emplace(out->p + start, out->p + out->len).second)
		return refuse_duplicate(e, "the key " + read_text(e, key));
	return write_value(e, entry.fields[1], key + 1);
}

bool write_map(encoder *e, const protobuf_field &field, const json_node *json)
{
	const protobuf_layout &entry = protobuf_get_layout(e->types, field);
	std::unordered_set<std::string> keys;

	if (!is_a(json, '{'))
		return refuse(e, "an object", json);
	json_node_each_name(json, key) {
		const auto write = [&] { return write_entry(e, entry, key, &keys); };

		put_tag(e, field.descriptor->number(), wire::WIRETYPE_LENGTH_DELIMITED);
		if (!write_nested(e, [&] { return write_delimited(e, write); }))
			return false;
	}
	return true;
}

bool write_field(encoder *e, const protobuf_field &field, const json_node *json)
{
	struct buf *out = e->c->out;
	size_t start = out->len;

	if (field.descriptor->is_repeated())
		return (field.descriptor->is_map() ? write_map : write_list)(e, field, json);
	if (!write_value(e, field, json) || out->bad)
		return false;
	size_t tag_len = varint_size(wire::MakeTag(field.descriptor->number(), wire::WIRETYPE_VARINT));

	if (!field.descriptor->has_presence() && has_only_zeros(out, start + tag_len))
		out->len = start;
	return true;
}

/* ---- objects ---- */

/* Null leaves a field unset, unless it is a value of the field's type. */
bool sets_field(encoder *e, const member &given)
{
	const protobuf_field &field = *given.field;

	if (!is_a(given.value, 'n'))
		return true;
	if (field.descriptor->is_repeated())
		return false;
	if (field.descriptor->message_type())
		return protobuf_get_layout(e->types, field).form == FORM_VALUE;
	return field.is_null_value;
}

/* Adds them to e->members, in the order of their numbers. */
bool collect_members(encoder *e, const protobuf_layout &layout, const json_node *json, const json_node *skipped)
{
	auto first = static_cast<std::ptrdiff_t>(e->members.size());

	json_node_each_name(json, name) {
		if (name + 1 == skipped)
			continue;
		const protobuf_field *field = protobuf_find_field(layout, json_node_read(name, &e->scratch));

		if (!field)
			return format_fail(e->c, "%.200s has no field %.100s",
					   std::string(layout.type->full_name()).c_str(), read_text(e, name).c_str());
		e->members.push_back({ field, name + 1 });
	}
	std::sort(e->members.begin() + first, e->members.end(), [](const member &a, const member &b) {
		return a.field->descriptor->number() < b.field->descriptor->number();
	});
	return true;
}

/* Whether one of the members from `first` to before `end` sets a field that matches. */
template <typename predicate>
bool sets_any(encoder *e, size_t first, size_t end, const predicate &matches)
{
	for (size_t i = first; i < end; i++)
		if (matches(e->members[i].field->descriptor) && sets_field(e, e->members[i]))
			return true;
	return false;
}

bool check_required(encoder *e, const protobuf_layout &layout, size_t first)
{
	for (const protobuf_field &field : layout.fields) {
		const auto is_it = [&](const field_type *other) { return other == field.descriptor; };

		if (field.descriptor->is_required() && !sets_any(e, first, e->members.size(), is_it))
			return format_fail(e->c, "the required field %.200s is missing", field.name.c_str());
	}
	return true;
}

bool check_oneof(encoder *e, size_t first, size_t index)
{
	const pb::OneofDescriptor *oneof = e->members[index].field->descriptor->containing_oneof();
	const auto is_rival = [=](const field_type *other) { return other->containing_oneof() == oneof; };

	if (!oneof || oneof->field_count() == 1 || !sets_any(e, first, index, is_rival))
		return true;
	return format_fail(e->c, "another field of the oneof %.200s is set too", std::string(oneof->name()).c_str());
}

bool write_members(encoder *e, const protobuf_layout &layout, size_t first)
{
	int required_n = 0;

	for (size_t i = first; i < e->members.size(); i++) {
		const member given = e->members[i];

		if (i > first && e->members[i - 1].field == given.field)
			return refuse_duplicate(e, "the field " + given.field->name);
		if (!sets_field(e, given))
			continue;
		required_n += given.field->descriptor->is_required();
		format_enter(e->c, given.field->name.data(), given.field->name.size());
		bool is_written = check_oneof(e, first, i) && write_field(e, *given.field, given.value);

		format_leave(e->c);
		if (!is_written)
			return false;
	}
	return required_n == layout.required_n || check_required(e, layout, first);
}

/* `skipped` is the value of a member that is no field, or null. */
bool write_object(encoder *e, const protobuf_layout &layout, const json_node *json, const json_node *skipped)
{
	size_t first = e->members.size();

	if (!is_a(json, '{'))
		return refuse(e, "an object", json);
	bool is_written = collect_members(e, layout, json, skipped) && write_members(e, layout, first);

	e->members.resize(first);
	return is_written;
}

/* ---- Google's well-known types ---- */

const json_node *find_member(encoder *e, const json_node *object, const char *wanted)
{
	json_node_each_name(object, name)
		if (read_text(e, name) == wanted)
			return name + 1;
	return nullptr;
}

/* Whether the object has no other members. `value` may be null. */
bool has_only(const json_node *object, const json_node *url, const json_node *value)
{
	json_node_each_name(object, name)
		if (name + 1 != url && name + 1 != value)
			return false;
	return true;
}

/* A type with a JSON form of its own stands in "value". */
bool write_content_of_any(encoder *e, const protobuf_layout &layout, const json_node *json, const json_node *url)
{
	const json_node *value = find_member(e, json, "value");

	if (layout.form == FORM_OBJECT)
		return write_object(e, layout, json, url);
	if (!has_only(json, url, value))
		return format_fail(e->c, "expected only \"@type\" and \"value\"");
	return !value || write_message(e, layout, value);
}

bool write_unknown_any(encoder *e, const json_node *json, const json_node *url)
{
	const json_node *value = find_member(e, json, "value");
	std::string bytes;

	if (!has_only(json, url, value) || (value && !read_base64(e, value, &bytes)))
		return format_fail(e->c, "the schema does not import %.200s, so it needs its \"value\" in base64",
				   read_text(e, url).c_str());
	put_unless_empty(e, 2, bytes);
	return true;
}

bool write_any(encoder *e, const json_node *json)
{
	if (!is_a(json, '{'))
		return refuse(e, "an object", json);
	const json_node *url = find_member(e, json, "@type");

	if (!url || !is_a(url, '"'))
		return json->nodes == 1 || format_fail(e->c, "an Any needs the string \"@type\"");
	const protobuf_layout *layout = protobuf_find_any_layout(e->types, read_text(e, url));

	put_unless_empty(e, 1, read_text(e, url));
	if (!layout)
		return write_unknown_any(e, json, url);
	const auto write = [&] { return write_content_of_any(e, *layout, json, url); };
	size_t start = e->c->out->len;

	put_tag(e, 2, wire::WIRETYPE_LENGTH_DELIMITED);
	if (!write_nested(e, [&] { return write_delimited(e, write); }))
		return false;
	if (has_only_zeros(e->c->out, start + 1))
		e->c->out->len = start;
	return true;
}

/* Skips a point and its digits, if the text has one here. Fails if they are more exact than a nanosecond. */
bool take_nanos(const char **at, int32_t *ret)
{
	bool has_point = **at == '.';
	const char *digits = *at + has_point;
	size_t count = has_point ? strspn(digits, DIGITS) : 0;

	*at = digits + count;
	*ret = 0;
	for (size_t i = 0; i < NANOS_DIGITS; i++)
		*ret = *ret * 10 + (i < count ? digits[i] - '0' : 0);
	return count <= NANOS_DIGITS && has_point == (count > 0);
}

/* libprotobuf's parsers of times cut digits off, and end the process at a value outside the range. */
bool parse_timestamp(const std::string &text, pb::Timestamp *ret)
{
	constexpr size_t whole_len = sizeof "2026-12-27T10:30:00" - 1;
	int64_t seconds;
	int32_t nanos;

	if (strlen(text.c_str()) != text.size() || text.size() <= whole_len || text[10] != 'T' || text[16] != ':')
		return false;
	const char *zone = text.c_str() + whole_len;

	if (!take_nanos(&zone, &nanos) || *zone == '\0' || !iso_time_parse(text.c_str(), 0, &seconds))
		return false;
	ret->set_seconds(seconds);
	ret->set_nanos(nanos);
	return protobuf_is_timestamp(seconds, nanos);
}

bool parse_duration(const std::string &text, pb::Duration *ret)
{
	bool is_negative = text[0] == '-';
	size_t count = strspn(text.c_str() + is_negative, DIGITS);
	const char *unit = text.c_str() + is_negative + count;
	int32_t nanos;

	if (count == 0 || !take_nanos(&unit, &nanos) || *unit != 's' || unit != &text.back())
		return false;
	ret->set_seconds(strtoll(text.c_str(), nullptr, 10));
	ret->set_nanos(is_negative ? -nanos : nanos);
	return protobuf_is_duration(ret->seconds(), ret->nanos());
}

bool parse_field_mask(const std::string &text, pb::FieldMask *ret)
{
	return pb::util::FieldMaskUtil::FromJsonString(text, ret);
}

template <typename message_type>
bool write_parsed(encoder *e, const json_node *json, bool (*parse)(const std::string &, message_type *),
		  const char *expected)
{
	message_type message;

	if (!is_a(json, '"') || !parse(read_text(e, json), &message))
		return refuse(e, expected, json);
	const std::string bytes = message.SerializeAsString();

	buf_put(e->c->out, bytes.data(), bytes.size());
	return true;
}

/* Nobody could print a time that is outside of its range. */
template <typename time_type>
bool write_time_object(encoder *e, const protobuf_layout &layout, const json_node *json,
		       bool (*is_valid)(int64_t, int32_t))
{
	const struct buf *out = e->c->out;
	size_t start = out->len;
	time_type time;

	if (!write_object(e, layout, json, nullptr) || out->bad)
		return false;
	if (out->len == start)
		return true;
	if (time.ParseFromArray(out->p + start, static_cast<int>(out->len - start)) &&
	    is_valid(time.seconds(), time.nanos()))
		return true;
	return format_fail(e->c, "a %s is outside of its range", std::string(layout.type->name()).c_str());
}

bool write_collection(encoder *e, const protobuf_field &field, const json_node *json)
{
	if (!field.descriptor->is_map() && !is_a(json, '['))
		return refuse(e, "an array", json);
	return write_field(e, field, json);
}

protobuf_value_field choose_value_field(const json_node *json)
{
	switch (json->text[0]) {
	case 'n':
		return VALUE_NULL;
	case '"':
		return VALUE_STRING;
	case 't':
	case 'f':
		return VALUE_BOOL;
	case '{':
		return VALUE_STRUCT;
	case '[':
		return VALUE_LIST;
	default:
		return VALUE_NUMBER;
	}
}

/* A type whose form is a string or a number also takes an object with its fields. */
bool write_message(encoder *e, const protobuf_layout &layout, const json_node *json)
{
	if (layout.form == FORM_ANY)
		return write_any(e, json);
	if (layout.form == FORM_VALUE)
		return write_field(e, layout.fields[choose_value_field(json)], json);
	if (layout.form == FORM_COLLECTION)
		return write_collection(e, layout.fields[0], json);
	if (layout.form == FORM_TIMESTAMP && is_a(json, '{'))
		return write_time_object<pb::Timestamp>(e, layout, json, protobuf_is_timestamp);
	if (layout.form == FORM_DURATION && is_a(json, '{'))
		return write_time_object<pb::Duration>(e, layout, json, protobuf_is_duration);
	switch (is_a(json, '{') ? FORM_OBJECT : layout.form) {
	case FORM_TIMESTAMP:
		return write_parsed(e, json, parse_timestamp,
				    "a text such as 2026-12-27T10:30:00Z with at most 9 decimal places");
	case FORM_DURATION:
		return write_parsed(e, json, parse_duration, "a text such as 1.5s with at most 9 decimal places");
	case FORM_FIELD_MASK:
		return write_parsed(e, json, parse_field_mask, "paths in camel case, such as \"id,shipTo.city\"");
	case FORM_WRAPPER:
		return write_field(e, layout.fields[0], json);
	default:
		return write_object(e, layout, json, nullptr);
	}
}

} // namespace

/* NOLINTEND(misc-no-recursion) */

bool protobuf_encode_json(protobuf_types *types, const google::protobuf::Descriptor *type, struct conversion *c)
{
	encoder e = { types, c, {}, {}, 0 };
	struct json_nodes nodes = {};

	buf_init(&e.scratch, SIZE_MAX / 4);
	e.members.reserve(32);
	bool is_written = format_scan_input(c, &nodes, nullptr) &&
			  write_message(&e, protobuf_get_layout(types, type), nodes.v);

	buf_release(&e.scratch);
	mem_free(nodes.v);
	return is_written;
}
