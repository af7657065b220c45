STORE_TEST_LIBS = $(STORE_LIBS) $(OS_LIBS) src/ipc/libipc.a $(CONF_LIBS) $(BASE_LIBS)
if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_s3.tap
TESTS += tests/unit/test_s3.tap
tests_unit_test_s3_tap_SOURCES = %D%/store/test_s3.c
tests_unit_test_s3_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_s3_tap_LDADD = $(STORE_TEST_LIBS) $(CRITERION_LIBS)
endif

check_PROGRAMS += tests/fuzz/fuzz_s3
tests_fuzz_fuzz_s3_SOURCES = tests/fuzz/fuzz_s3.c $(FUZZ_MAIN)
tests_fuzz_fuzz_s3_CPPFLAGS = $(AM_CPPFLAGS) -DCORPUS='"tests/fuzz/corpus/s3"'
tests_fuzz_fuzz_s3_LDFLAGS = $(AM_LDFLAGS) $(LINK_FUZZ)
tests_fuzz_fuzz_s3_LDADD = $(STORE_TEST_LIBS)
EXTRA_DIST += tests/fuzz/corpus/s3 tests/tiered
TESTS += tests/fuzz/fuzz_s3
