LAKE_TEST_LIBS = $(LAKE_LIBS) $(REMOTE_LIBS) $(OS_LIBS) src/ipc/libipc.a $(BASE_LIBS)
if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_lake.tap
TESTS += tests/unit/test_lake.tap
tests_unit_test_lake_tap_SOURCES = %D%/lake/test_lake.c
tests_unit_test_lake_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_lake_tap_LDADD = $(LAKE_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
endif

check_PROGRAMS += tests/fuzz/fuzz_lake
tests_fuzz_fuzz_lake_SOURCES = tests/fuzz/fuzz_lake.c $(FUZZ_MAIN)
tests_fuzz_fuzz_lake_CPPFLAGS = $(AM_CPPFLAGS) -DCORPUS='"tests/fuzz/corpus/lake"'
tests_fuzz_fuzz_lake_LDFLAGS = $(AM_LDFLAGS) $(LINK_FUZZ)
tests_fuzz_fuzz_lake_LDADD = $(LAKE_TEST_LIBS)
EXTRA_DIST += tests/fuzz/corpus/lake tests/channels
TESTS += tests/fuzz/fuzz_lake

check_PROGRAMS += tests/system/channel/laketool
tests_system_channel_laketool_SOURCES = tests/system/channel/laketool.c
tests_system_channel_laketool_LDADD = $(LAKE_TEST_LIBS)
EXTRA_DIST += tests/system/channel/released_table.json.gz tests/system/channel/released_table_0_7_0.json.gz
