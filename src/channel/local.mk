# Channels: a topic becomes objects in S3 or an Iceberg table.
noinst_LIBRARIES += src/channel/libchannel.a
src_channel_libchannel_a_SOURCES = %D%/ports.h %D%/key_template.c %D%/key_template.h
src_channel_libchannel_a_CPPFLAGS = $(AM_CPPFLAGS) $(JANSSON_CFLAGS)
