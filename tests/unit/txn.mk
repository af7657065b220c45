if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_txn.tap
TESTS += tests/unit/test_txn.tap
tests_unit_test_txn_tap_SOURCES = %D%/group/test_txn.c
tests_unit_test_txn_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_txn_tap_LDADD = src/txn/libtxn.a src/group/libgroup.a src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_consumer_group.tap
TESTS += tests/unit/test_consumer_group.tap
tests_unit_test_consumer_group_tap_SOURCES = %D%/group/test_consumer_group.c
tests_unit_test_consumer_group_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_consumer_group_tap_LDADD = src/group/libgroup.a src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_group_health.tap
TESTS += tests/unit/test_group_health.tap
tests_unit_test_group_health_tap_SOURCES = %D%/group/test_group_health.c
tests_unit_test_group_health_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_group_health_tap_LDADD = src/group/libgroup.a src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_part_txn.tap
TESTS += tests/unit/test_part_txn.tap
tests_unit_test_part_txn_tap_SOURCES = %D%/part/test_part_txn.c %D%/partworld.h %D%/memdisk.h %D%/testbatch.h
tests_unit_test_part_txn_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion -Wno-unused-function
tests_unit_test_part_txn_tap_LDADD = $(PART_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_follower_lag.tap
TESTS += tests/unit/test_follower_lag.tap
tests_unit_test_follower_lag_tap_SOURCES = %D%/part/test_follower_lag.c %D%/partworld.h %D%/memdisk.h %D%/testbatch.h
tests_unit_test_follower_lag_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion -Wno-unused-function
tests_unit_test_follower_lag_tap_LDADD = $(PART_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
endif
