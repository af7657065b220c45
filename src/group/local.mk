noinst_LIBRARIES += src/group/libgroup.a
GROUP_SOURCES = src/group/classic.c src/group/group.c src/group/group.h src/group/offsets.c src/group/omap.c src/group/omap.h \
	src/group/records.c src/group/records.h src/group/mirrored_offset.h src/group/shard.c src/group/shard.h \
	src/group/smap.c src/group/smap.h src/group/timers.c src/group/timers.h src/group/txn_offsets.c \
	src/group/protocols.c src/group/consumer.c src/group/consumer.h src/group/consumer_state.c \
	src/group/consumer_state.h src/group/consumer_target.c src/group/consumer_convert.c src/group/consumer_query.c \
	src/group/assignor.c src/group/assignor.h src/group/partition_set.c src/group/partition_set.h \
	src/group/share.h src/group/share_group.c src/group/share_state.h src/group/share_stored.c \
	src/group/share_window.c src/group/share_window.h src/group/memory.c src/group/release_format.c \
	src/group/release_format.h
GROUP_SOURCES += src/group/health/findings.c src/group/health/findings.h src/group/health/log_ends.c \
	src/group/health/log_ends.h src/group/health/positions.c src/group/health/positions.h \
	src/group/health/one_off.c src/group/health/one_off.h \
	src/group/health/past.c src/group/health/past.h \
	src/group/health/progress.c src/group/health/progress.h src/group/health/rebalances.c \
	src/group/health/rebalances.h src/group/health/watch.c src/group/health/watch.h src/group/health/wording.c \
	src/group/health/wording.h src/group/health/rules.c src/group/health/rules.h src/group/health/notes.c \
	src/group/health/notes.h src/group/health/observations.c src/group/health/observations.h \
	src/group/health/stalls.c src/group/health/stalls.h
GROUP_SOURCES += src/group/streams/describe.c src/group/streams/heartbeat.c src/group/streams/members.c \
	src/group/streams/query.c src/group/streams/response.c src/group/streams/state.c src/group/streams/state.h \
	src/group/streams/sticky.c src/group/streams/sticky.h src/group/streams/stored.c src/group/streams/streams.h \
	src/group/streams/targets.c src/group/streams/tasks.c src/group/streams/tasks.h src/group/streams/topology.c \
	src/group/streams/topology.h src/group/streams/topology_topics.c \
	src/group/streams/lost_state.c src/group/streams/lost_state.h
GROUP_SOURCES += src/group/share_letter.c src/group/share_letter.h src/group/exchange.c
GROUP_SOURCES += src/group/commit_epoch.c src/group/commit_epoch.h
src_group_libgroup_a_SOURCES = $(GROUP_SOURCES)
PURE_LIBS += src/group/libgroup.a
check_LIBRARIES += src/group/libgroupm.a
src_group_libgroupm_a_SOURCES = $(GROUP_SOURCES)
src_group_libgroupm_a_CPPFLAGS = $(AM_CPPFLAGS) -DMUTANTS
