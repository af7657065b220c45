# The decoder of a channel, over moldau-schema. DECODER_LIBS goes before OS_LIBS, AUTH_LIBS, BASE_LIBS and jansson.
noinst_LIBRARIES += src/channel/decoder/libdecoder.a
src_channel_decoder_libdecoder_a_SOURCES = %D%/columns.c %D%/columns.h %D%/decoder.c %D%/decoder.h %D%/denials.c \
	%D%/denials.h %D%/projection.c %D%/projection.h %D%/schemas.c %D%/schemas.h %D%/settings.c \
	%D%/types.c %D%/types.h
src_channel_decoder_libdecoder_a_CPPFLAGS = $(AM_CPPFLAGS) $(JANSSON_CFLAGS)
DECODER_LIBS = src/channel/decoder/libdecoder.a $(SCHEMA_LIBS)
