check_PROGRAMS += tests/chansim/run
tests_chansim_run_SOURCES = %D%/run.c %D%/world.h %D%/process.c %D%/topic.c %D%/bucket.c %D%/catalog.c %D%/values.c \
	%D%/checks.c %D%/engine.c %D%/group.c %D%/connector.c %D%/operator.c
# The channel is compiled again, with its planted bugs.
tests_chansim_run_SOURCES += $(src_channel_libchannel_a_SOURCES)
tests_chansim_run_CPPFLAGS = $(AM_CPPFLAGS) $(JANSSON_CFLAGS) -DMUTANTS
tests_chansim_run_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=parquet_writer_add,--wrap=parquet_writer_finish,--wrap=parquet_writer_free
tests_chansim_run_LDADD = $(LAKE_LIBS) $(SCHEMA_LIBS) src/auth/libauth.a src/wire/libwire.a src/wire/libcodec.a \
	$(CONF_LIBS) src/base/libmutant.a $(BASE_LIBS) $(CODEC_LIBS) $(JANSSON_LIBS)
TESTS += tests/chansim/run tests/chansim/mutants.sh
dist_noinst_SCRIPTS += tests/chansim/mutants.sh

CHANNEL_TEST_LIBS = src/channel/libchannel.a $(LAKE_LIBS) $(SCHEMA_LIBS) src/auth/libauth.a src/wire/libwire.a \
	src/wire/libcodec.a $(CONF_LIBS) $(BASE_LIBS) $(CODEC_LIBS) $(JANSSON_LIBS)
if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_channel_settings.tap
TESTS += tests/unit/test_channel_settings.tap
tests_unit_test_channel_settings_tap_SOURCES = tests/unit/channel/test_settings.c tests/unit/channel/test_expiry.c
tests_unit_test_channel_settings_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_channel_settings_tap_LDADD = $(CHANNEL_TEST_LIBS) $(CRITERION_LIBS)
endif

check_PROGRAMS += tests/fuzz/fuzz_channel
tests_fuzz_fuzz_channel_SOURCES = tests/fuzz/fuzz_channel.c $(FUZZ_MAIN)
tests_fuzz_fuzz_channel_CPPFLAGS = $(AM_CPPFLAGS) -DCORPUS='"tests/fuzz/corpus/channel"'
tests_fuzz_fuzz_channel_LDFLAGS = $(AM_LDFLAGS) $(LINK_FUZZ)
tests_fuzz_fuzz_channel_LDADD = $(CHANNEL_TEST_LIBS)
EXTRA_DIST += tests/fuzz/corpus/channel
TESTS += tests/fuzz/fuzz_channel
