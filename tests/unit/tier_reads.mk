# Unit tests of the formats of tiered storage, and of its read path.
if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_plans.tap
TESTS += tests/unit/test_plans.tap
tests_unit_test_plans_tap_SOURCES = %D%/tier/test_owner_plan.c %D%/broker/test_time_plan.c %D%/tier/test_store_purge.c
tests_unit_test_plans_tap_CFLAGS = $(tests_unit_test_cleaner_tap_CFLAGS)
tests_unit_test_plans_tap_LDADD = src/broker/libtier.a src/broker/libagent.a $(STORE_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)

check_PROGRAMS += tests/unit/test_tier_formats.tap
TESTS += tests/unit/test_tier_formats.tap
tests_unit_test_tier_formats_tap_SOURCES = %D%/tier/test_tier_formats.c %D%/tier/test_tier_inventory.c \
	%D%/tier/model_log.h %D%/testbatch.h
tests_unit_test_tier_formats_tap_CFLAGS = $(tests_unit_test_cleaner_tap_CFLAGS)
tests_unit_test_tier_formats_tap_LDADD = $(TIER_FORMAT_LIBS) $(PART_LIBS) src/wire/libwire.a $(BASE_LIBS) \
	$(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_tier_reads.tap
TESTS += tests/unit/test_tier_reads.tap
tests_unit_test_tier_reads_tap_SOURCES = %D%/tier/test_tier_reads.c %D%/tier/model_log.h %D%/testbatch.h
tests_unit_test_tier_reads_tap_CFLAGS = $(tests_unit_test_cleaner_tap_CFLAGS)
tests_unit_test_tier_reads_tap_LDADD = src/broker/libtier.a $(TIER_CLIENT_LIBS) src/sim/libsim.a src/ipc/libipc.a \
	$(CONF_LIBS) $(tests_unit_test_tier_formats_tap_LDADD)
endif
