# Records with schemas. Only moldau-schema links libprotobuf; the command and the console talk to it.
noinst_LIBRARIES += src/schema/libschema.a src/schema/libformats.a
src_schema_libschema_a_SOURCES = %D%/converter.c %D%/converter.h %D%/protocol.h \
	%D%/registry.c %D%/registry.h %D%/registry_http.h %D%/registry_tunnel.h %D%/serde.c %D%/serde.h %D%/field.c %D%/field.h %D%/primitive.c %D%/primitive.h \
	%D%/frame.h %D%/subject_name.h %D%/column_default.c %D%/column_default.h \
	%D%/decimal.c %D%/decimal.h %D%/json_text.c %D%/json_text.h %D%/filter.c %D%/filter.h \
	%D%/filter_in.h %D%/filter_parse.c %D%/schema_file.c %D%/schema_file.h \
	%D%/topic_encoding.c %D%/topic_encoding.h
src_schema_libschema_a_CPPFLAGS = $(AM_CPPFLAGS) $(JANSSON_CFLAGS) -DSBINDIR='"$(sbindir)"'
SCHEMA_LIBS = src/schema/libschema.a -lm

src_schema_libformats_a_SOURCES = %D%/helper/format.c %D%/helper/format.h %D%/helper/avro_in.h \
	%D%/helper/avro_decode.c %D%/helper/avro_encode.c %D%/helper/avro_logical.c %D%/helper/avro_schema.c \
	%D%/helper/exact_json.c %D%/helper/exact_json.h %D%/helper/json_references.c %D%/helper/json_references.h \
	%D%/helper/json_schema.c %D%/helper/shape.c %D%/helper/shape.h %D%/helper/avro_read.h %D%/helper/avro_rows.c \
	%D%/helper/json_columns.c %D%/helper/json_rows.c %D%/helper/json_rows.h \
	%D%/helper/registry_requests.c %D%/helper/registry_requests.h %D%/helper/compat.c %D%/helper/compat.h \
	%D%/helper/source_text.c %D%/helper/source_text.h %D%/helper/avro_rules.c %D%/helper/avro_text.c \
	%D%/helper/avro_compat.c %D%/helper/json_in.h %D%/helper/json_store.c %D%/helper/json_compat.c \
	%D%/helper/json_compat.h %D%/helper/json_compat_keywords.c %D%/helper/json_scan.c %D%/helper/json_scan.h
if HAVE_PROTOBUF
src_schema_libformats_a_SOURCES += %D%/helper/protobuf.cc %D%/helper/protobuf_imports.c %D%/helper/protobuf_imports.h \
	%D%/helper/protobuf_json.hh %D%/helper/protobuf_layout.cc %D%/helper/protobuf_encode.cc \
	%D%/helper/protobuf_print.cc %D%/helper/protobuf_place.hh %D%/helper/protobuf_rows.cc %D%/helper/protobuf_rows.hh \
	%D%/helper/protobuf_files.cc %D%/helper/protobuf_files.hh %D%/helper/protobuf_text.cc \
	%D%/helper/protobuf_compat.cc %D%/helper/protobuf_indexes.cc %D%/helper/protobuf_indexes.hh
else
src_schema_libformats_a_SOURCES += %D%/helper/protobuf_missing.c
endif
src_schema_libformats_a_CPPFLAGS = $(AM_CPPFLAGS) $(JANSSON_CFLAGS) $(PCRE2_CFLAGS) $(ZLIB_CFLAGS) $(PROTOBUF_CFLAGS)
FORMATS_LIBS = src/schema/libformats.a $(SCHEMA_LIBS) src/auth/libauth.a $(BASE_LIBS) $(ZLIB_LIBS) $(PROTOBUF_LIBS) \
	$(JANSSON_LIBS) $(PCRE2_LIBS) -lstdc++ -lm

sbin_PROGRAMS += moldau-schema
moldau_schema_SOURCES = %D%/helper/main.c
moldau_schema_LDADD = $(OS_LIBS) $(FORMATS_LIBS)
moldau_schema_LDFLAGS = $(AM_LDFLAGS) -Wl,--as-needed
