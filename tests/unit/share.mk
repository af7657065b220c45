if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_share_window.tap tests/unit/test_share_group.tap
TESTS += tests/unit/test_share_window.tap tests/unit/test_share_group.tap
tests_unit_test_share_window_tap_SOURCES = %D%/group/test_share_window.c
tests_unit_test_share_window_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_share_window_tap_LDADD = src/group/libgroup.a $(BASE_LIBS) $(CRITERION_LIBS)
tests_unit_test_share_group_tap_SOURCES = %D%/group/test_share_group.c
tests_unit_test_share_group_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_share_group_tap_LDADD = src/group/libgroup.a $(META_LIBS) $(BASE_LIBS) \
	$(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_share_letter.tap
TESTS += tests/unit/test_share_letter.tap
tests_unit_test_share_letter_tap_SOURCES = %D%/group/test_share_letter.c
tests_unit_test_share_letter_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_share_letter_tap_LDADD = src/group/libgroup.a src/wire/libcodec.a src/wire/libwire.a $(BASE_LIBS) \
	$(CODEC_LIBS) $(CRITERION_LIBS)
endif
if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_pattern.tap
TESTS += tests/unit/test_pattern.tap
tests_unit_test_pattern_tap_SOURCES = %D%/broker/test_pattern.c
tests_unit_test_pattern_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_pattern_tap_LDADD = src/broker/libgroups.a $(PCRE2_LIBS) $(RE2_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
endif
