/*
 * protobuf_compat.cc - whether one Protobuf schema can read the data of another.
 *
 * Fields are matched by their numbers, and messages by their names. The rules are those that Confluent documents, which
 * follow "Updating A Message Type" in the Protobuf language guide.
 */
#include <set>

#include "schema/helper/protobuf_files.hh"

namespace {

namespace pb = google::protobuf;
using field = pb::FieldDescriptor;
using std::string;

struct pair {
	const pb::Descriptor *reader, *writer;
	struct compat *k;
};

/* Adds a name to the path while it exists. The name must live as long. */
struct step {
	struct conversion *c;

	template <typename Name> step(struct compat *k, const Name &name) : c(k->c)
	{
		format_enter(c, name.data(), name.size());
	}
	~step()
	{
		format_leave(c);
	}
};

/* Types of one class have the same encoding. */
field::Type classify(const field *f)
{
	switch (f->type()) {
	case field::TYPE_INT64:
	case field::TYPE_UINT32:
	case field::TYPE_UINT64:
	case field::TYPE_BOOL:
	case field::TYPE_ENUM:
		return field::TYPE_INT32;
	case field::TYPE_SINT64:
		return field::TYPE_SINT32;
	case field::TYPE_BYTES:
		return field::TYPE_STRING;
	case field::TYPE_SFIXED32:
		return field::TYPE_FIXED32;
	case field::TYPE_SFIXED64:
		return field::TYPE_FIXED64;
	default:
		return f->type();
	}
}

string describe_type(const field *f)
{
	if (f->is_map())
		return "a map";
	if (f->message_type())
		return string(f->type_name()) + " " + string(f->message_type()->full_name());
	return f->enum_type() ? "enum " + string(f->enum_type()->full_name()) : string(f->type_name());
}

/* The name without the package. */
string get_local_name(const pb::Descriptor *type)
{
	size_t package_len = type->file()->package().size();

	return string(type->full_name()).substr(package_len > 0 ? package_len + 1 : 0);
}

bool report_type(struct compat *k, const char *code, const field *reader, const field *writer)
{
	return compat_report(k, code, "field %d is %s in the %s schema, and %s in the %s schema", reader->number(),
			     describe_type(reader).c_str(), k->reader, describe_type(writer).c_str(), k->writer);
}

/* Of two fields that are set together, a reader that has both in one oneof keeps only the last. */
bool compare_oneof(const pair &p, const pb::OneofDescriptor *oneof)
{
	const field *first = nullptr;
	const step in(p.k, oneof->name());

	for (int i = 0; i < oneof->field_count(); i++) {
		const field *written = p.writer->FindFieldByNumber(oneof->field(i)->number());

		if (!written)
			continue;
		if (!first) {
			first = written;
			continue;
		}
		const pb::OneofDescriptor *a = first->real_containing_oneof(), *b = written->real_containing_oneof();

		if (a && a == b)
			continue;
		return compat_report(p.k, a || b ? "FIELD_MOVED_TO_EXISTING_ONEOF" : "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
				     "this oneof of the %s schema has the fields %s and %s, which the %s schema can "
				     "set together", p.k->reader, string(first->name()).c_str(),
				     string(written->name()).c_str(), p.k->writer);
	}
	return true;
}

/* A reader cannot tell an unknown member of a oneof from none. A oneof that is removed as a whole has no reader. */
bool compare_removed_fields(const pair &p)
{
	std::set<const pb::OneofDescriptor *> kept;
	bool is_compatible = true;

	for (int i = 0; i < p.writer->field_count(); i++) {
		const pb::OneofDescriptor *oneof = p.writer->field(i)->real_containing_oneof();

		if (oneof && (p.reader->FindOneofByName(oneof->name()) ||
			      p.reader->FindFieldByNumber(p.writer->field(i)->number())))
			kept.insert(oneof);
	}
	for (int i = 0; i < p.writer->field_count(); i++) {
		const field *written = p.writer->field(i);
		const step in(p.k, written->name());

		if (p.reader->FindFieldByNumber(written->number()))
			continue;
		if (written->is_required())
			is_compatible = compat_report(p.k, "REQUIRED_FIELD_REMOVED",
						      "field %d is required in the %s schema, and missing from the %s "
						      "schema", written->number(), p.k->writer, p.k->reader);
		else if (kept.count(written->real_containing_oneof()) > 0)
			is_compatible = compat_report(p.k, "ONEOF_FIELD_REMOVED",
						      "field %d is in a oneof of the %s schema, and missing from the "
						      "%s schema", written->number(), p.k->writer, p.k->reader);
	}
	return is_compatible;
}

/* NOLINTBEGIN(misc-no-recursion): at most COMPAT_DEPTH_MAX deep */

bool compare_messages(struct compat *k, const pb::Descriptor *reader, const pb::Descriptor *writer);

bool compare_field(struct compat *k, const field *reader, const field *writer)
{
	if (reader->is_required() && (!writer || !writer->is_required()))
		return compat_report(k, "REQUIRED_FIELD_ADDED",
				     "field %d is required in the %s schema, but not in the %s schema",
				     reader->number(), k->reader, k->writer);
	if (!writer)
		return true;
	if (reader->is_map() != writer->is_map() || !reader->message_type() != !writer->message_type())
		return report_type(k, "FIELD_KIND_CHANGED", reader, writer);
	if (classify(reader) != classify(writer))
		return report_type(k, "FIELD_SCALAR_KIND_CHANGED", reader, writer);
	/* Repeated numbers may be packed, and a singular field then gets none of them. */
	if (writer->is_packable() && !reader->is_repeated())
		return compat_report(k, "FIELD_NUMERIC_LABEL_CHANGED",
				     "field %d is repeated in the %s schema, but not in the %s schema",
				     reader->number(), k->writer, k->reader);
	if (!reader->message_type())
		return true;
	if (!reader->is_map() && get_local_name(reader->message_type()) != get_local_name(writer->message_type()))
		return report_type(k, "FIELD_NAMED_TYPE_CHANGED", reader, writer);
	return compare_messages(k, reader->message_type(), writer->message_type());
}

bool compare_fields(void *argument)
{
	const pair &p = *static_cast<pair *>(argument);
	bool is_compatible = compare_removed_fields(p);

	for (int i = 0; i < p.reader->field_count(); i++) {
		const field *reader = p.reader->field(i);
		const step in(p.k, reader->name());

		is_compatible &= compare_field(p.k, reader, p.writer->FindFieldByNumber(reader->number()));
	}
	for (int i = 0; i < p.reader->real_oneof_decl_count(); i++)
		is_compatible &= compare_oneof(p, p.reader->oneof_decl(i));
	return is_compatible;
}

bool compare_messages(struct compat *k, const pb::Descriptor *reader, const pb::Descriptor *writer)
{
	pair p{ reader, writer, k };

	return compat_compare_once(k, &p, sizeof p, compare_fields, &p);
}

/* A record can be of any message that the writer declares, at any depth. */
bool compare_declared(struct compat *k, const pb::Descriptor *reader, const pb::Descriptor *writer)
{
	const step in(k, writer->name());

	if (writer->options().map_entry())
		return true;
	if (!reader)
		return compat_report(k, "MESSAGE_REMOVED",
				     "this message of the %s schema is missing from the %s schema", k->writer,
				     k->reader);
	bool is_compatible = compare_messages(k, reader, writer);

	for (int i = 0; i < writer->nested_type_count(); i++)
		is_compatible &= compare_declared(k, reader->FindNestedTypeByName(writer->nested_type(i)->name()),
						  writer->nested_type(i));
	return is_compatible;
}

/* NOLINTEND(misc-no-recursion) */

bool compare_files(struct compat *k, const pb::FileDescriptor *reader, const pb::FileDescriptor *writer)
{
	bool is_compatible = true;

	if (reader->package() != writer->package())
		is_compatible = compat_report(k, "PACKAGE_CHANGED",
					      "the package is \"%s\" in the %s schema, and \"%s\" in the %s schema",
					      string(reader->package()).c_str(), k->reader,
					      string(writer->package()).c_str(), k->writer);
	for (int i = 0; i < writer->message_type_count(); i++)
		is_compatible &= compare_declared(k, reader->FindMessageTypeByName(writer->message_type(i)->name()),
						  writer->message_type(i));
	return is_compatible;
}

} // namespace

bool compare_protobuf(json_t *reader, json_t *writer, struct compat *k, bool *ret)
{
	google::protobuf::DescriptorPool reader_pool, writer_pool;
	const auto *read_as = protobuf_add_definition(&reader_pool, reader, k->c, nullptr);
	const auto *written_as = read_as ? protobuf_add_definition(&writer_pool, writer, k->c, nullptr) : nullptr;

	*ret = written_as && compare_files(k, read_as, written_as);
	return written_as != nullptr;
}
