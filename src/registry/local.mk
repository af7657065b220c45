# The schema registry's decisions. src/broker/registry runs them.
noinst_LIBRARIES += src/registry/libregistry.a src/registry/libaccess.a
# The console applies these rules too.
src_registry_libaccess_a_SOURCES = %D%/access.c %D%/access.h
src_registry_libregistry_a_SOURCES = %D%/call.c %D%/call.h %D%/call_in.h %D%/definitions.c \
	%D%/deletion.c %D%/digests.c %D%/digests.h \
	%D%/ids.c %D%/ids.h %D%/reads.c %D%/records.c %D%/registration.c %D%/routes.c %D%/settings.c \
	%D%/skipped.c %D%/skipped.h %D%/state.c %D%/state.h %D%/takeover.c
REGISTRY_LIBS = src/registry/libregistry.a src/registry/libaccess.a $(SCHEMA_LIBS)
