if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_fetcher.tap
TESTS += tests/unit/test_fetcher.tap
tests_unit_test_fetcher_tap_SOURCES = %D%/broker/test_fetcher.c %D%/partworld.h %D%/memdisk.h %D%/testbatch.h
tests_unit_test_fetcher_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion -Wno-unused-function
tests_unit_test_fetcher_tap_LDADD = src/broker/libfetcher.a $(WORKER_LIBS) $(PART_LIBS) $(META_LIBS) $(CLIENT_LIBS) \
	$(AUTH_LIBS) src/ipc/libipc.a $(BASE_LIBS) $(CRITERION_LIBS)

check_PROGRAMS += tests/unit/test_pool.tap
TESTS += tests/unit/test_pool.tap
tests_unit_test_pool_tap_SOURCES = %D%/broker/test_pool.c
tests_unit_test_pool_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_pool_tap_LDADD = src/broker/libfetcher.a $(CLIENT_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)

check_PROGRAMS += tests/unit/test_quorum_client.tap
TESTS += tests/unit/test_quorum_client.tap
tests_unit_test_quorum_client_tap_SOURCES = %D%/broker/test_quorum_client.c
tests_unit_test_quorum_client_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_quorum_client_tap_LDADD = $(CLIENT_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
endif
