# The buckets and the catalog of a channel, over HTTP. Link before $(OS_LIBS), libipc.a and $(BASE_LIBS).
noinst_LIBRARIES += src/channel/remote/libremote.a
src_channel_remote_libremote_a_SOURCES = %D%/remote.h %D%/exchange.c %D%/exchange.h %D%/storage.c %D%/storage.h \
	%D%/buckets.c %D%/catalog.c %D%/catalog_client.c %D%/catalog_client.h %D%/catalog_response.c \
	%D%/catalog_response.h
src_channel_remote_libremote_a_CPPFLAGS = $(AM_CPPFLAGS) $(JANSSON_CFLAGS)
REMOTE_LIBS = src/channel/remote/libremote.a $(STORE_LIBS) $(CONF_LIBS)
