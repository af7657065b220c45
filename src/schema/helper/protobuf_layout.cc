/* protobuf_layout.cc - see protobuf_json.hh. */
#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <cstring>

#include "schema/helper/protobuf_files.hh"
#include "schema/helper/protobuf_json.hh"

#define URL_PREFIX "type.googleapis.com/"

namespace {

namespace pb = google::protobuf;
using time_util = pb::util::TimeUtil;

constexpr int32_t NANOS_MAX = 999999999;

bool is_same_field(const pb::FieldDescriptor *a, const pb::FieldDescriptor *b)
{
	return a->number() == b->number() && a->type() == b->type() && a->is_repeated() == b->is_repeated() &&
	       a->is_map() == b->is_map() && a->has_presence() == b->has_presence();
}

/* A schema may define a type of a well-known name in its own way. */
bool is_googles(const pb::Descriptor *type)
{
	const pb::Descriptor *known = pb::DescriptorPool::generated_pool()->FindMessageTypeByName(type->full_name());

	if (!known || known->field_count() != type->field_count())
		return false;
	for (int i = 0; i < type->field_count(); i++)
		if (!is_same_field(type->field(i), known->field(i)))
			return false;
	return true;
}

protobuf_form choose_form(const pb::Descriptor *type)
{
	static const struct {
		const char *name;
		protobuf_form form;
	} forms[] = { { "Any", FORM_ANY }, { "Timestamp", FORM_TIMESTAMP }, { "Duration", FORM_DURATION },
		      { "FieldMask", FORM_FIELD_MASK }, { "Struct", FORM_COLLECTION }, { "ListValue", FORM_COLLECTION },
		      { "Value", FORM_VALUE } };
	const std::string name(type->name());

	if (type->containing_type() || !is_googles(type))
		return FORM_OBJECT;
	for (const auto &each : forms)
		if (name == each.name)
			return each.form;
	if (format_is_listed(name.c_str(), "DoubleValue FloatValue Int64Value UInt64Value Int32Value UInt32Value "
					   "BoolValue StringValue BytesValue"))
		return FORM_WRAPPER;
	return FORM_OBJECT;
}

/* Newer releases tell a file's syntax only in a copy of the file. */
bool is_proto3(protobuf_types *types, const pb::FileDescriptor *file)
{
	if (types->is_proto3.count(file) == 0) {
		pb::FileDescriptorProto copy;

		file->CopyTo(&copy);
		types->is_proto3[file] = copy.syntax() == "proto3";
	}
	return types->is_proto3[file];
}

protobuf_field describe_field(protobuf_types *types, const pb::FieldDescriptor *descriptor)
{
	const pb::EnumDescriptor *enum_type = descriptor->enum_type();
	bool is_in_proto3 = is_proto3(types, descriptor->file());
	protobuf_field field = {};

	field.descriptor = descriptor;
	field.name = protobuf_reveal_names(descriptor->is_extension() ?
						   "[" + std::string(descriptor->full_name()) + "]" :
						   std::string(descriptor->name()));
	field.is_null_value = enum_type && enum_type->full_name() == "google.protobuf.NullValue";
	field.has_closed_enum = enum_type && !is_in_proto3;
	field.is_always_shown = is_in_proto3 && !descriptor->has_presence() && !descriptor->is_extension();
	return field;
}

bool comes_before(const std::string &a, json_chars b)
{
	return a.size() != b.len ? a.size() < b.len : memcmp(a.data(), b.p, b.len) < 0;
}

/* One field's name may be another's JSON name. Output has the former, so that comes first. */
void index_names(protobuf_layout *layout)
{
	for (const protobuf_field &field : layout->fields)
		layout->by_name.emplace_back(field.name, &field);
	for (const protobuf_field &field : layout->fields)
		if (!field.descriptor->is_extension() && field.descriptor->json_name() != field.name)
			layout->by_name.emplace_back(std::string(field.descriptor->json_name()), &field);
	std::stable_sort(layout->by_name.begin(), layout->by_name.end(), [](const auto &a, const auto &b) {
		return comes_before(a.first, { b.first.data(), b.first.size() });
	});
}

} // namespace

const protobuf_layout &protobuf_get_layout(protobuf_types *types, const google::protobuf::Descriptor *type)
{
	protobuf_layout &layout = types->layouts[type];
	std::vector<const google::protobuf::FieldDescriptor *> extensions;

	if (layout.type)
		return layout;
	layout.type = type;
	layout.form = choose_form(type);
	for (int i = 0; i < type->field_count(); i++) {
		layout.fields.push_back(describe_field(types, type->field(i)));
		layout.required_n += type->field(i)->is_required();
	}
	type->file()->pool()->FindAllExtensions(type, &extensions);
	for (const google::protobuf::FieldDescriptor *extension : extensions)
		layout.fields.push_back(describe_field(types, extension));
	index_names(&layout);
	return layout;
}

const protobuf_layout &protobuf_get_layout(protobuf_types *types, const protobuf_field &field)
{
	if (!field.layout)
		field.layout = &protobuf_get_layout(types, field.descriptor->message_type());
	return *field.layout;
}

const protobuf_layout *protobuf_find_any_layout(protobuf_types *types, const std::string &url)
{
	if (url.rfind(URL_PREFIX, 0) != 0)
		return nullptr;
	const auto *type = types->pool.FindMessageTypeByName(url.substr(strlen(URL_PREFIX)));

	return type ? &protobuf_get_layout(types, type) : nullptr;
}

const protobuf_field *protobuf_find_field(const protobuf_layout &layout, json_chars name)
{
	const auto found = std::lower_bound(layout.by_name.begin(), layout.by_name.end(), name,
					    [](const auto &a, json_chars b) { return comes_before(a.first, b); });

	if (found == layout.by_name.end() || found->first.compare(0, std::string::npos, name.p, name.len) != 0)
		return nullptr;
	return found->second;
}

bool protobuf_is_unknown_entry(const google::protobuf::Message &entry)
{
	const google::protobuf::FieldDescriptor *value = entry.GetDescriptor()->field(1);
	const google::protobuf::UnknownFieldSet &unknown = entry.GetReflection()->GetUnknownFields(entry);

	for (int i = 0; value->enum_type() && i < unknown.field_count(); i++)
		if (unknown.field(i).number() == value->number())
			return true;
	return false;
}

bool protobuf_is_timestamp(int64_t seconds, int32_t nanos)
{
	return seconds >= time_util::kTimestampMinSeconds && seconds <= time_util::kTimestampMaxSeconds &&
	       nanos >= 0 && nanos <= NANOS_MAX;
}

bool protobuf_is_duration(int64_t seconds, int32_t nanos)
{
	if (seconds < time_util::kDurationMinSeconds || seconds > time_util::kDurationMaxSeconds)
		return false;
	return nanos >= (seconds > 0 ? 0 : -NANOS_MAX) && nanos <= (seconds < 0 ? 0 : NANOS_MAX);
}
