/* protobuf.cc - Protobuf's schemas and the messages that records name, by libprotobuf, which has no interface for C. */
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <memory>

#include "schema/helper/protobuf_files.hh"
#include "schema/helper/protobuf_indexes.hh"
#include "schema/helper/protobuf_json.hh"
#include "schema/helper/protobuf_rows.hh"

namespace {

namespace pb = google::protobuf;	/* here, because newer releases have a global pb of their own */

struct parsed_proto : protobuf_types {
	const pb::FileDescriptor *file = nullptr;
	protobuf_positions positions;
	const pb::Descriptor *chosen = nullptr;		/* null: the file has no message */
	std::vector<const pb::Descriptor *> by_name;	/* the file's messages, also nested ones, as Glue counts them */
};

const pb::Descriptor *find_message(const parsed_proto *parsed, const std::string &name)
{
	if (name.empty())
		return parsed->file->message_type_count() > 0 ? parsed->file->message_type(0) : nullptr;
	const std::string package(parsed->file->package());
	const pb::Descriptor *found = parsed->pool.FindMessageTypeByName(package + "." + name);

	return found ? found : parsed->pool.FindMessageTypeByName(protobuf_hide_dashes(name));
}

std::vector<const pb::Descriptor *> sort_messages(const pb::FileDescriptor *file)
{
	std::vector<const pb::Descriptor *> all;

	all.reserve(static_cast<size_t>(file->message_type_count()));
	for (int i = 0; i < file->message_type_count(); i++)
		all.push_back(file->message_type(i));
	for (size_t at = 0; at < all.size(); at++)
		for (int i = 0; i < all[at]->nested_type_count(); i++)
			all.push_back(all[at]->nested_type(i));
	std::sort(all.begin(), all.end(), [](const auto *a, const auto *b) { return a->full_name() < b->full_name(); });
	return all;
}

void *load_protobuf(json_t *definition, struct conversion *c)
{
	const std::string message = protobuf_get_text(definition, "message");
	auto parsed = std::make_unique<parsed_proto>();
	protobuf_source source;

	parsed->file = protobuf_add_definition(&parsed->pool, definition, c, &source);
	if (!parsed->file)
		return nullptr;
	parsed->positions = { parsed->file, source.is_descriptor || source.spells_out_maps };
	parsed->by_name = sort_messages(parsed->file);
	parsed->chosen = find_message(parsed.get(), message);
	if (!parsed->chosen)
		format_fail(c, "it has no message%s%.200s", message.empty() ? "" : " ", message.c_str());
	return parsed->chosen ? parsed.release() : nullptr;
}

bool fits_exactly(parsed_proto *parsed, const pb::Descriptor *type, const struct conversion *c)
{
	std::unique_ptr<pb::Message> message(parsed->factory.GetPrototype(type)->New());

	if (!message->ParseFromArray(c->in, static_cast<int>(c->in_len)))
		return false;
	size_t with_unknown_fields = message->ByteSizeLong();

	message->DiscardUnknownFields();
	return message->ByteSizeLong() == with_unknown_fields;
}

/* Of the messages that a record's indexes can name. The data follows in the input, unless that has JSON. */
const pb::Descriptor *choose_candidate(parsed_proto *parsed, const std::vector<const pb::Descriptor *> &candidates,
				       struct conversion *c)
{
	if (candidates.empty()) {
		format_fail(c, "its indexes name no message of the schema");
		return nullptr;
	}
	const pb::Descriptor *first = candidates.front(), *second = candidates.back();

	if (first == second)
		return first;
	if (parsed->chosen == first || parsed->chosen == second)
		return parsed->chosen;
	bool is_first = c->framing != FRAMING_GIVEN && fits_exactly(parsed, first, c);
	bool is_second = c->framing != FRAMING_GIVEN && fits_exactly(parsed, second, c);

	if (is_first != is_second)
		return is_first ? first : second;
	format_fail(c, "it is a %.100s if a Java producer wrote it, and a %.100s otherwise, because a map field "
		       "precedes them; give the schema's file and the message's name",
		    std::string(second->full_name()).c_str(), std::string(first->full_name()).c_str());
	return nullptr;
}

/* Removes what names the message from the input. */
const pb::Descriptor *take_type(parsed_proto *parsed, struct conversion *c)
{
	pb::io::CodedInputStream input(c->in, static_cast<int>(c->in_len));
	std::vector<const pb::Descriptor *> candidates;
	uint32_t index;

	if (c->framing == FRAMING_NONE)
		return parsed->chosen;
	if (c->framing != FRAMING_GLUE)
		candidates = protobuf_read_indexes(parsed->positions, &input);
	else if (input.ReadVarint32(&index) && index < parsed->by_name.size())
		candidates.push_back(parsed->by_name[index]);
	if (input.CurrentPosition() > 0)
		c->in += input.CurrentPosition();
	c->in_len -= static_cast<size_t>(input.CurrentPosition());
	return choose_candidate(parsed, candidates, c);
}

std::unique_ptr<pb::Message> parse_message(parsed_proto *parsed, const pb::Descriptor *type, struct conversion *c)
{
	pb::io::CodedInputStream input(c->in, static_cast<int>(c->in_len));
	std::unique_ptr<pb::Message> message(parsed->factory.GetPrototype(type)->New());

	if (message->ParseFromCodedStream(&input) && input.ConsumedEntireMessage())
		return message;
	format_fail(c, "it is not a valid %.200s", std::string(type->full_name()).c_str());
	return nullptr;
}

bool decode_protobuf(void *schema, struct conversion *c)
{
	auto *parsed = static_cast<parsed_proto *>(schema);
	const pb::Descriptor *type = take_type(parsed, c);
	const auto message = type ? parse_message(parsed, type, c) : nullptr;

	return message && protobuf_print_json(parsed, *message, c);
}

/* Variant 0 is the chosen message, and the others count from 1 in by_name. */
bool take_variant(void *schema, struct conversion *c, uint32_t *ret)
{
	auto *parsed = static_cast<parsed_proto *>(schema);
	const pb::Descriptor *type = take_type(parsed, c);
	const auto &all = parsed->by_name;

	*ret = 0;
	if (type && type != parsed->chosen)
		*ret = 1 + static_cast<uint32_t>(std::find(all.begin(), all.end(), type) - all.begin());
	return type != nullptr;
}

struct shape *describe_protobuf(void *schema, uint32_t variant, struct shaper *shaper)
{
	const auto *parsed = static_cast<parsed_proto *>(schema);

	if (variant > parsed->by_name.size()) {
		format_fail(shaper->c, "it has no such message");
		return nullptr;
	}
	return protobuf_describe(variant == 0 ? parsed->chosen : parsed->by_name[variant - 1], shaper);
}

bool write_protobuf_row(void *schema, const struct shape *root, struct conversion *c)
{
	auto *parsed = static_cast<parsed_proto *>(schema);
	const auto message = parse_message(parsed, static_cast<const pb::Descriptor *>(root->detail), c);
	const auto print = [=](pb::Message *part) { return protobuf_print_json(parsed, *part, c); };

	return message && protobuf_write_row(*message, root, print, c);
}

void put_message_name(const pb::Descriptor *type, const char *end, struct conversion *c)
{
	const std::string name = protobuf_reveal_names(std::string(type->full_name())) + end;

	buf_put(c->out, name.data(), name.size());
}

/* The default message comes first. */
bool name_messages(void *schema, struct conversion *c)
{
	auto *parsed = static_cast<parsed_proto *>(schema);

	if (c->in_len > 0) {
		c->framing = FRAMING_CONFLUENT;
		const pb::Descriptor *type = take_type(parsed, c);

		if (type)
			put_message_name(type, "", c);
		return type != nullptr;
	}
	put_message_name(parsed->chosen, "\n", c);
	for (const pb::Descriptor *type : parsed->by_name)
		if (type != parsed->chosen && !type->options().map_entry())
			put_message_name(type, "\n", c);
	return true;
}

/* Writes the indexes, or removes them from the input. */
const pb::Descriptor *begin_message(parsed_proto *parsed, struct conversion *c)
{
	if (c->framing == FRAMING_GIVEN || c->framing == FRAMING_NONE)
		return take_type(parsed, c);
	const auto place = std::find(parsed->by_name.begin(), parsed->by_name.end(), parsed->chosen);

	if (place == parsed->by_name.end()) {
		format_fail(c, "its message is not defined by the schema's own file");
		return nullptr;
	}
	if (c->framing == FRAMING_GLUE)
		protobuf_put_varint(c->out, static_cast<size_t>(place - parsed->by_name.begin()));
	else if (!protobuf_write_indexes(parsed->positions, parsed->chosen, c))
		return nullptr;
	return parsed->chosen;
}

bool encode_protobuf(void *schema, struct conversion *c)
{
	auto *parsed = static_cast<parsed_proto *>(schema);
	const pb::Descriptor *type = begin_message(parsed, c);

	return type && protobuf_encode_json(parsed, type, c);
}

} // namespace

const struct format protobuf_format = { "PROTOBUF", load_protobuf, decode_protobuf, encode_protobuf,
					take_variant, describe_protobuf, write_protobuf_row, store_protobuf,
					compare_protobuf, name_messages };
