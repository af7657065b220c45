# The coordinator process: groups and transactions.
noinst_LIBRARIES += src/broker/libgroups.a
src_broker_libgroups_a_SOURCES = %D%/groups.c %D%/groups.h %D%/groups_topic.c %D%/runtime.c %D%/runtime.h %D%/load.c \
	%D%/group_coordinator.c %D%/api_group.c %D%/api_group.h %D%/api_offsets.c \
	%D%/refused_commits.c %D%/refused_commits.h %D%/pattern.c %D%/pattern.h \
	%D%/api_topic_users.c \
	%D%/api_txn.c %D%/api_txn.h %D%/api_txn_admin.c %D%/api_txn_offsets.c %D%/txn_call.h %D%/txn_coordinator.c \
	%D%/txn_barrier.c %D%/txn_completion.c %D%/txn_link.c %D%/txn_markers.c %D%/api_consumer.c \
	%D%/api_streams.c %D%/streams_topics.c %D%/streams_topics.h %D%/changelog_watch.c %D%/changelog_watch.h \
	%D%/offset_forward.c %D%/re2_pattern.cc %D%/re2_pattern.h
src_broker_libgroups_a_SOURCES += %D%/health/api_health.c %D%/health/health.c %D%/health/health.h \
	%D%/health/inquiry.c %D%/health/inquiry.h %D%/health/inquiry_ends.c %D%/health/inquiry_records.c \
	%D%/health/inquiry_transactions.c
src_broker_libgroups_a_SOURCES += %D%/share/api_share.c %D%/share/api_share_group.c %D%/share/share_cache.c \
	%D%/share/share_fetch.c %D%/share/share_lag.c %D%/share/share_leader.h %D%/share/share_sync.c \
	%D%/share/letter_reminder.c %D%/share/letter_target.c %D%/share/letter_writer.c %D%/share/share_letters.h
src_broker_libgroups_a_CPPFLAGS = $(AM_CPPFLAGS) $(PCRE2_CFLAGS) $(RE2_CFLAGS)
GROUPS_LIBS = src/broker/libgroups.a src/txn/libtxn.a src/group/libgroup.a src/broker/libfetcher.a $(TIER_CLIENT_LIBS) \
	$(CLIENT_LIBS) $(PCRE2_LIBS) $(RE2_LIBS)
