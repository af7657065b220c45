/* protobuf_place.hh - one value of a Protobuf message, whether or not its field is repeated. C++. */
#ifndef SCHEMA_HELPER_PROTOBUF_PLACE_HH
#define SCHEMA_HELPER_PROTOBUF_PLACE_HH

#include <google/protobuf/message.h>

struct protobuf_place {
	const google::protobuf::Message &message;
	const google::protobuf::FieldDescriptor *field;
	int index;			/* in a repeated field; otherwise -1 */
};

#define PROTOBUF_GET(at, type) \
	((at).index < 0 ? (at).message.GetReflection()->Get##type((at).message, (at).field) : \
			  (at).message.GetReflection()->GetRepeated##type((at).message, (at).field, (at).index))

#endif
