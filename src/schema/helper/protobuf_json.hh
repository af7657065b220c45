/*
 * protobuf_json.hh - Protobuf's standard JSON form, in both directions. C++.
 *
 * libprotobuf's own conversion describes every type anew for each record, and takes ten times as long as parsing it. It
 * also rounds numbers, leaves out groups and extensions without a word, and fails at an Any whose type the schema does
 * not import. Here such an Any is { "@type": URL, "value": BASE64 }.
 */
#ifndef SCHEMA_HELPER_PROTOBUF_JSON_HH
#define SCHEMA_HELPER_PROTOBUF_JSON_HH

#include <google/protobuf/dynamic_message.h>

#include <jansson.h>
#include <map>
#include <string>
#include <vector>

extern "C" {
#include "schema/helper/format.h"
}

enum protobuf_form {			/* of a message in JSON; all but the first are for Google's well-known types */
	FORM_OBJECT,
	FORM_ANY,
	FORM_TIMESTAMP,
	FORM_DURATION,
	FORM_FIELD_MASK,
	FORM_WRAPPER,			/* that of its only field, a scalar */
	FORM_COLLECTION,		/* the same for Struct and ListValue */
	FORM_VALUE,			/* that of the field which is set */
};

enum protobuf_value_field { VALUE_NULL, VALUE_NUMBER, VALUE_STRING, VALUE_BOOL, VALUE_STRUCT, VALUE_LIST };

struct protobuf_layout;

struct protobuf_field {
	const google::protobuf::FieldDescriptor *descriptor;
	std::string name;		/* of its member */
	bool is_null_value;		/* its type is the enum NullValue */
	bool has_closed_enum;		/* a parser would take a number without a name for an unknown field */
	bool is_always_shown;
	mutable const protobuf_layout *layout;	/* of its message type, once that was needed */
};

struct protobuf_layout {		/* what the conversions need to know of a message type */
	const google::protobuf::Descriptor *type;
	protobuf_form form;
	std::vector<protobuf_field> fields;	/* as declared, and then the extensions */
	std::vector<std::pair<std::string, const protobuf_field *>> by_name;	/* also by JSON name */
	int required_n;
};

struct protobuf_types {
	google::protobuf::DescriptorPool pool{ google::protobuf::DescriptorPool::generated_pool() };
	google::protobuf::DynamicMessageFactory factory;
	std::map<const google::protobuf::Descriptor *, protobuf_layout> layouts;
	std::map<const google::protobuf::FileDescriptor *, bool> is_proto3;
};

/* ---- protobuf_layout.cc ---- */

const protobuf_layout &protobuf_get_layout(protobuf_types *types, const google::protobuf::Descriptor *type);
/* For a field whose type is a message, a group or a map's entry. */
const protobuf_layout &protobuf_get_layout(protobuf_types *types, const protobuf_field &field);
/* Both return null if there is none. */
const protobuf_layout *protobuf_find_any_layout(protobuf_types *types, const std::string &url);
const protobuf_field *protobuf_find_field(const protobuf_layout &layout, json_chars name);
/*
 * In proto2, a number that its enum does not name is an unknown field. In a map, the whole entry is: otherwise its key
 * would have the enum's default value.
 */
bool protobuf_is_unknown_entry(const google::protobuf::Message &entry);
bool protobuf_is_timestamp(int64_t seconds, int32_t nanos);
bool protobuf_is_duration(int64_t seconds, int32_t nanos);

/* ---- protobuf_encode.cc ---- */

/* Appends the conversion's input as such a message, with the bytes that libprotobuf would serialize. */
bool protobuf_encode_json(protobuf_types *types, const google::protobuf::Descriptor *type, struct conversion *c);

/* ---- protobuf_print.cc ---- */

bool protobuf_print_json(protobuf_types *types, const google::protobuf::Message &message, struct conversion *c);

#endif
