/* protobuf_rows.hh - the columns of a Protobuf message, and its values as rows. C++. */
#ifndef SCHEMA_HELPER_PROTOBUF_ROWS_HH
#define SCHEMA_HELPER_PROTOBUF_ROWS_HH

#include <google/protobuf/message.h>

#include <functional>
#include <jansson.h>

extern "C" {
#include "schema/helper/shape.h"
}

/* Appends a message's JSON to the conversion's output. */
using protobuf_printer = std::function<bool(google::protobuf::Message *)>;

/* The detail of the result is the type. */
struct shape *protobuf_describe(const google::protobuf::Descriptor *type, struct shaper *shaper);
bool protobuf_write_row(const google::protobuf::Message &message, const struct shape *root,
			const protobuf_printer &print, struct conversion *c);

#endif
