
if HAVE_CRITERION
check_PROGRAMS += tests/unit/batch.tap
tests_unit_batch_tap_SOURCES = %D%/wire/test_batch.c %D%/wire/test_batch_cursor.c
tests_unit_batch_tap_CPPFLAGS = $(AM_CPPFLAGS) $(CRITERION_CFLAGS)
tests_unit_batch_tap_LDADD = src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
TESTS += tests/unit/batch.tap
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_part.tap
TESTS += tests/unit/test_part.tap
tests_unit_test_part_tap_SOURCES = %D%/part/test_part.c %D%/part/test_clean_stop.c %D%/part/test_log_start.c \
	%D%/part/test_aborted_index.c %D%/part/test_epoch_ids.c %D%/partworld.h %D%/memdisk.h %D%/testbatch.h
tests_unit_test_part_tap_SOURCES += %D%/part/test_doubt.c %D%/part/test_aborted_reads.c
tests_unit_test_part_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_part_tap_LDADD = $(PART_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_keep.tap
TESTS += tests/unit/test_keep.tap
tests_unit_test_keep_tap_SOURCES = %D%/part/test_keep.c %D%/partworld.h %D%/memdisk.h %D%/testbatch.h %D%/soon.h
tests_unit_test_keep_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_keep_tap_LDADD = $(PART_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_rare.tap
TESTS += tests/unit/test_rare.tap
tests_unit_test_rare_tap_SOURCES = %D%/part/test_rare.c %D%/partworld.h %D%/memdisk.h %D%/testbatch.h
tests_unit_test_rare_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_rare_tap_LDADD = $(PART_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/codec.tap
tests_unit_codec_tap_SOURCES = %D%/wire/test_codec.c %D%/wire/test_downconvert.c %D%/wire/goldenbatch.h \
	%D%/wire/test_client_software.c
tests_unit_codec_tap_CPPFLAGS = $(AM_CPPFLAGS) -I$(srcdir)/%D% $(CRITERION_CFLAGS) $(CODEC_CFLAGS)
tests_unit_codec_tap_LDADD = src/wire/libcodec.a src/wire/libwire.a $(BASE_LIBS) $(CODEC_LIBS) \
	$(CRITERION_LIBS)
TESTS += tests/unit/codec.tap
endif
if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_compact.tap
TESTS += tests/unit/test_compact.tap
tests_unit_test_compact_tap_SOURCES = %D%/wire/test_compact.c
tests_unit_test_compact_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_compact_tap_LDADD = src/wire/libcodec.a src/wire/libwire.a $(BASE_LIBS) $(CODEC_LIBS) $(CRITERION_LIBS)
endif
EXTRA_DIST += tests/golden/batches tests/golden/quorum2

check_PROGRAMS += tests/unit/group_mutants.tap
TESTS += tests/unit/group_mutants.tap
tests_unit_group_mutants_tap_SOURCES = %D%/group/group_mutants.c %D%/group/groupsim.c %D%/group/groupsim.h
tests_unit_group_mutants_tap_CPPFLAGS = $(AM_CPPFLAGS) -DMUTANTS
tests_unit_group_mutants_tap_LDADD = src/group/libgroupm.a src/wire/libwire.a src/base/libmutant.a $(BASE_LIBS)
if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_group.tap
TESTS += tests/unit/test_group.tap
tests_unit_test_group_tap_SOURCES = %D%/group/test_group.c %D%/group/groupsim.c %D%/group/groupsim.h %D%/soon.h
tests_unit_test_group_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_group_tap_LDADD = src/group/libgroup.a src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_group_size.tap
TESTS += tests/unit/test_group_size.tap
tests_unit_test_group_size_tap_SOURCES = %D%/group/test_group_size.c %D%/group/groupsim.c %D%/group/groupsim.h %D%/soon.h
tests_unit_test_group_size_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_group_size_tap_LDADD = src/group/libgroup.a src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
endif
# The schema codec: random values, and Kafka's own bytes.
check_PROGRAMS += tests/unit/wire_roundtrip tests/unit/wire_golden
tests_unit_wire_roundtrip_SOURCES = %D%/wire/wire_roundtrip.c %D%/wire/wire_types.h
tests_unit_wire_roundtrip_CPPFLAGS = $(AM_CPPFLAGS) -I$(srcdir)/%D%
tests_unit_wire_roundtrip_LDADD = src/wire/libwire.a $(BASE_LIBS)
tests_unit_wire_golden_SOURCES = %D%/wire/wire_golden.c %D%/wire/wire_types.h
tests_unit_wire_golden_CPPFLAGS = $(AM_CPPFLAGS) -I$(srcdir)/%D%
tests_unit_wire_golden_LDADD = src/wire/libwire.a $(BASE_LIBS)
TESTS += tests/unit/wire_roundtrip tests/unit/wire_golden
EXTRA_DIST += tests/golden/wire

if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_worker.tap tests/unit/test_worker_admin.tap tests/unit/test_fetch_encode.tap
TESTS += tests/unit/test_worker.tap tests/unit/test_worker_admin.tap tests/unit/test_fetch_encode.tap
check_PROGRAMS += tests/unit/test_worker_limits.tap
TESTS += tests/unit/test_worker_limits.tap
check_PROGRAMS += tests/unit/test_worker_refusals.tap
TESTS += tests/unit/test_worker_refusals.tap
tests_unit_test_worker_refusals_tap_SOURCES = %D%/broker/test_worker_refusals.c
tests_unit_test_worker_refusals_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_worker_refusals_tap_LDADD = $(tests_unit_test_worker_tap_LDADD)
tests_unit_test_worker_limits_tap_SOURCES = %D%/broker/test_worker_limits.c %D%/worker_ask.h %D%/worker_fetch.h
tests_unit_test_worker_limits_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_worker_limits_tap_LDADD = $(tests_unit_test_worker_tap_LDADD)
check_PROGRAMS += tests/unit/test_worker_followers.tap
TESTS += tests/unit/test_worker_followers.tap
tests_unit_test_worker_followers_tap_SOURCES = %D%/broker/test_worker_followers.c %D%/worker_ask.h
tests_unit_test_worker_followers_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_worker_followers_tap_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=image_part
tests_unit_test_worker_followers_tap_LDADD = $(tests_unit_test_worker_tap_LDADD)
check_PROGRAMS += tests/unit/test_worker_reads.tap
TESTS += tests/unit/test_worker_reads.tap
tests_unit_test_worker_reads_tap_SOURCES = %D%/broker/test_worker_reads.c %D%/worker_ask.h %D%/worker_fetch.h
tests_unit_test_worker_reads_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_worker_reads_tap_LDADD = $(tests_unit_test_worker_tap_LDADD)
tests_unit_test_worker_admin_tap_SOURCES = %D%/broker/test_worker_admin.c %D%/worker_ask.h
tests_unit_test_worker_admin_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_worker_admin_tap_LDADD = $(tests_unit_test_worker_tap_LDADD)
tests_unit_test_fetch_encode_tap_SOURCES = %D%/broker/test_fetch_encode.c
tests_unit_test_fetch_encode_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_fetch_encode_tap_LDADD = $(tests_unit_test_worker_tap_LDADD)
tests_unit_test_worker_tap_SOURCES = %D%/broker/test_worker.c %D%/worker_env.h %D%/worker_ask.h %D%/worker_fetch.h \
	%D%/fake_image.h
tests_unit_test_worker_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_worker_tap_LDADD = $(WORKER_LIBS) src/meta/libmeta.a $(PART_LIBS) src/ipc/libipc.a src/wire/libcodec.a \
	src/wire/libwire.a $(CONF_LIBS) $(BASE_LIBS) $(CODEC_LIBS) $(CRITERION_LIBS)
endif
TESTS += tests/unit/wiregen_bad.sh tests/unit/schema_diff_test.py
EXTRA_DIST += %D%/wiregen_bad.sh %D%/schema_diff_test.py tools/build/schema-diff

if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_groups_proc.tap
TESTS += tests/unit/test_groups_proc.tap
tests_unit_test_groups_proc_tap_SOURCES = %D%/broker/test_groups_proc.c %D%/groups_env.h %D%/worker_env.h %D%/fake_image.h
tests_unit_test_groups_proc_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_groups_proc_tap_LDADD = $(GROUPS_LIBS) $(tests_unit_test_worker_tap_LDADD)

check_PROGRAMS += tests/unit/test_groups_large.tap
TESTS += tests/unit/test_groups_large.tap
tests_unit_test_groups_large_tap_SOURCES = %D%/broker/test_groups_large.c %D%/groups_env.h %D%/worker_env.h %D%/fake_image.h \
	%D%/soon.h
tests_unit_test_groups_large_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_groups_large_tap_LDADD = $(tests_unit_test_groups_proc_tap_LDADD)

check_PROGRAMS += tests/unit/test_groups_compact.tap
TESTS += tests/unit/test_groups_compact.tap
tests_unit_test_groups_compact_tap_SOURCES = %D%/broker/test_groups_compact.c %D%/groups_env.h %D%/worker_env.h %D%/fake_image.h
tests_unit_test_groups_compact_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_groups_compact_tap_LDADD = $(tests_unit_test_groups_proc_tap_LDADD)
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_agent.tap
TESTS += tests/unit/test_agent.tap
tests_unit_test_agent_tap_SOURCES = %D%/broker/test_agent.c %D%/worker_env.h %D%/fake_image.h
tests_unit_test_agent_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_agent_tap_LDADD = $(AGENT_LIBS) $(CLIENT_LIBS) $(META_LIBS) $(tests_unit_test_worker_tap_LDADD)
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_agent_parts.tap
TESTS += tests/unit/test_agent_parts.tap
tests_unit_test_agent_parts_tap_SOURCES = %D%/broker/test_agent_parts.c %D%/memdisk.h %D%/testbatch.h
tests_unit_test_agent_parts_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_agent_parts_tap_LDADD = $(AGENT_LIBS) $(CLIENT_LIBS) $(WORKER_LIBS) $(PART_LIBS) $(META_LIBS) src/ipc/libipc.a \
	src/wire/libcodec.a src/wire/libwire.a $(CONF_LIBS) $(BASE_LIBS) $(CODEC_LIBS) $(CRITERION_LIBS)
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_storage.tap
TESTS += tests/unit/test_storage.tap
tests_unit_test_storage_tap_SOURCES = %D%/broker/test_storage.c %D%/broker/storage/test_saturation.c %D%/broker/storage_fixture.h \
	%D%/broker/storage/test_writeback.c \
	%D%/broker/storage/test_compaction.c %D%/broker/storage/test_cleaner_schedule.c %D%/memdisk.h %D%/testbatch.h
tests_unit_test_storage_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion -Wno-unused-function
tests_unit_test_storage_tap_LDADD = $(HOST_LIBS) $(PART_LIBS) $(META_LIBS) src/ipc/libipc.a src/wire/libcodec.a \
	src/wire/libwire.a $(CONF_LIBS) $(BASE_LIBS) $(CODEC_LIBS) $(CRITERION_LIBS)
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/wire.tap
tests_unit_wire_tap_SOURCES = %D%/wire/test_wire.c
tests_unit_wire_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_wire_tap_LDADD = src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
TESTS += tests/unit/wire.tap
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/super.tap tests/unit/bell.tap
TESTS += tests/unit/super.tap tests/unit/bell.tap
tests_unit_super_tap_SOURCES = %D%/broker/test_super.c
tests_unit_super_tap_CPPFLAGS = $(AM_CPPFLAGS) $(CRITERION_CFLAGS)
tests_unit_super_tap_LDADD = $(HOST_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
tests_unit_bell_tap_SOURCES = %D%/base/test_bell.c %D%/base/test_problem.c
tests_unit_bell_tap_CPPFLAGS = $(AM_CPPFLAGS) $(CRITERION_CFLAGS)
tests_unit_bell_tap_LDADD = src/ipc/libipc.a src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_conf.tap tests/unit/test_meta.tap tests/unit/test_meta_large.tap
TESTS += tests/unit/test_conf.tap tests/unit/test_meta.tap tests/unit/test_meta_large.tap
tests_unit_test_conf_tap_SOURCES = %D%/base/test_conf.c
tests_unit_test_conf_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_conf_tap_LDADD = $(CONF_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
tests_unit_test_meta_tap_SOURCES = %D%/meta/test_meta.c %D%/meta_bed.h
tests_unit_test_meta_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_meta_tap_LDADD = $(META_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
tests_unit_test_meta_large_tap_SOURCES = %D%/meta/test_meta_large.c %D%/meta_bed.h
tests_unit_test_meta_large_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_meta_large_tap_LDADD = $(META_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/ports.tap
TESTS += tests/unit/ports.tap
tests_unit_ports_tap_SOURCES = %D%/os/test_ports.c
tests_unit_ports_tap_CPPFLAGS = $(AM_CPPFLAGS) $(CRITERION_CFLAGS)
tests_unit_ports_tap_LDADD = $(OS_LIBS) src/ipc/libipc.a $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/guard.tap
TESTS += tests/unit/guard.tap
tests_unit_guard_tap_SOURCES = %D%/os/test_guard.c %D%/base/test_receive_budget.c %D%/os/test_poison.c
tests_unit_guard_tap_SOURCES += %D%/base/test_stalls.c %D%/base/test_collections.c %D%/base/test_pacer.c
tests_unit_guard_tap_SOURCES += %D%/base/test_memory_budget.c
tests_unit_guard_tap_SOURCES += %D%/os/test_round_trip.c %D%/base/test_urgency.c
tests_unit_guard_tap_CPPFLAGS = $(AM_CPPFLAGS) $(CRITERION_CFLAGS)
tests_unit_guard_tap_LDADD = $(OS_LIBS) src/ipc/libipc.a $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/pieces.tap
TESTS += tests/unit/pieces.tap
tests_unit_pieces_tap_SOURCES = %D%/os/test_pieces.c
tests_unit_pieces_tap_CPPFLAGS = $(AM_CPPFLAGS) $(CRITERION_CFLAGS)
tests_unit_pieces_tap_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=sync_file_range,--wrap=pread,--wrap=pread64
tests_unit_pieces_tap_LDADD = $(OS_LIBS) src/ipc/libipc.a $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/net_read.tap
TESTS += tests/unit/net_read.tap
tests_unit_net_read_tap_SOURCES = %D%/os/test_net_read.c
tests_unit_net_read_tap_CPPFLAGS = $(AM_CPPFLAGS) $(CRITERION_CFLAGS)
tests_unit_net_read_tap_LDADD = $(OS_LIBS) src/ipc/libipc.a $(BASE_LIBS) $(CRITERION_LIBS)
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/coord.tap tests/unit/rlog.tap tests/unit/raft.tap
TESTS += tests/unit/coord.tap tests/unit/rlog.tap tests/unit/raft.tap
tests_unit_coord_tap_SOURCES = %D%/quorum/test_coord.c
tests_unit_coord_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_coord_tap_LDADD = src/coord/libcoord.a src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
tests_unit_rlog_tap_SOURCES = %D%/quorum/test_rlog.c %D%/quorum/test_rlog_start.c %D%/quorum/rlogworld.h
tests_unit_rlog_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_rlog_tap_LDADD = $(QUORUM_LIBS) src/sim/libsim.a $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/sessions.tap
TESTS += tests/unit/sessions.tap
tests_unit_sessions_tap_SOURCES = %D%/quorum/test_sessions.c
tests_unit_sessions_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_sessions_tap_LDADD = $(QUORUM_LIBS) src/sim/libsim.a $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/zk_session.tap
TESTS += tests/unit/zk_session.tap
tests_unit_zk_session_tap_SOURCES = %D%/quorum/test_zk_session.c
tests_unit_zk_session_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_zk_session_tap_LDADD = $(QUORUM_LIBS) src/sim/libsim.a $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/quorum_client.tap
TESTS += tests/unit/quorum_client.tap
tests_unit_quorum_client_tap_SOURCES = %D%/quorum/test_quorum_client.c
tests_unit_quorum_client_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_quorum_client_tap_LDADD = $(CLIENT_LIBS) $(BASE_LIBS) $(MSGPACK_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/node.tap
TESTS += tests/unit/node.tap
tests_unit_node_tap_SOURCES = %D%/quorum/test_node.c
tests_unit_node_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_node_tap_LDADD = $(QUORUM_LIBS) src/sim/libsim.a $(BASE_LIBS) $(CRITERION_LIBS)
tests_unit_raft_tap_SOURCES = %D%/quorum/test_raft.c %D%/quorum/test_raft_traps.c %D%/quorum/raftworld.c %D%/quorum/raftworld.h
tests_unit_raft_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_raft_tap_CPPFLAGS = $(AM_CPPFLAGS) -I$(srcdir)/%D%
tests_unit_raft_tap_LDADD = src/raft/libraft.a $(BASE_LIBS) $(CRITERION_LIBS)
endif
TESTS += tests/unit/quorum_term.sh
EXTRA_DIST += %D%/quorum_term.sh %D%/counted-work
check_PROGRAMS += tests/unit/priv.tap
TESTS += tests/unit/priv.tap
tests_unit_priv_tap_SOURCES = %D%/os/test_priv.c
tests_unit_priv_tap_CPPFLAGS = $(AM_CPPFLAGS) $(CRITERION_CFLAGS)
tests_unit_priv_tap_LDADD = $(OS_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)

if HAVE_CRITERION
check_PROGRAMS += tests/unit/coord_client.tap
TESTS += tests/unit/coord_client.tap
tests_unit_coord_client_tap_SOURCES = %D%/quorum/test_coord_client.c
tests_unit_coord_client_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_coord_client_tap_LDADD = $(QUORUM_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/steps.tap
TESTS += tests/unit/steps.tap
tests_unit_steps_tap_SOURCES = %D%/quorum/test_steps.c
tests_unit_steps_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_steps_tap_LDADD = $(QUORUM_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_key_placement.tap
TESTS += tests/unit/test_key_placement.tap
tests_unit_test_key_placement_tap_SOURCES = %D%/wire/test_key_placement.c
tests_unit_test_key_placement_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS)
tests_unit_test_key_placement_tap_LDADD = src/client/libclient.a $(BASE_LIBS) $(ZLIB_LIBS) $(CRITERION_LIBS)
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_subject.tap
TESTS += tests/unit/test_subject.tap
tests_unit_test_subject_tap_SOURCES = %D%/quorum/test_subject.c
tests_unit_test_subject_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS)
tests_unit_test_subject_tap_LDADD = src/quorum/libquorum.a $(BASE_LIBS) $(CRITERION_LIBS)
endif

if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_import.tap
TESTS += tests/unit/test_import.tap
tests_unit_test_import_tap_SOURCES = %D%/quorum/test_import.c
tests_unit_test_import_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_import_tap_LDADD = src/coord/libcoord.a src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
endif
check_PROGRAMS += tests/unit/test_tiering.tap tests/unit/test_tiered_log.tap
TESTS += tests/unit/test_tiering.tap tests/unit/test_tiered_log.tap
tests_unit_test_tiering_tap_SOURCES = %D%/meta/test_tiering.c %D%/meta_bed.h
tests_unit_test_tiering_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_tiering_tap_LDADD = $(META_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
tests_unit_test_tiered_log_tap_SOURCES = %D%/part/test_tiered_log.c %D%/partworld.h %D%/memdisk.h %D%/testbatch.h
tests_unit_test_tiered_log_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_tiered_log_tap_LDADD = $(PART_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)

check_PROGRAMS += tests/unit/test_level.tap
TESTS += tests/unit/test_level.tap
tests_unit_test_level_tap_SOURCES = %D%/meta/test_level.c %D%/meta_bed.h
tests_unit_test_level_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_level_tap_LDADD = $(META_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)

check_PROGRAMS += tests/unit/test_epochs.tap
TESTS += tests/unit/test_epochs.tap
tests_unit_test_epochs_tap_SOURCES = %D%/meta/test_histories.c %D%/group/test_commit_epoch.c %D%/meta_bed.h \
	src/meta/histories.c src/group/commit_epoch.c
tests_unit_test_epochs_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion -DMUTANTS
tests_unit_test_epochs_tap_LDADD = $(META_LIBS) src/base/libmutant.a $(BASE_LIBS) $(CRITERION_LIBS)

check_PROGRAMS += tests/unit/test_point_requests.tap
TESTS += tests/unit/test_point_requests.tap
tests_unit_test_point_requests_tap_SOURCES = %D%/meta/test_point_requests.c %D%/meta_bed.h \
	src/meta/admin/backup_requests.c
tests_unit_test_point_requests_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion -DMUTANTS
tests_unit_test_point_requests_tap_LDADD = $(META_LIBS) src/base/libmutant.a $(BASE_LIBS) $(CRITERION_LIBS)

check_PROGRAMS += tests/unit/test_mirrors.tap
TESTS += tests/unit/test_mirrors.tap
tests_unit_test_mirrors_tap_SOURCES = %D%/meta/test_mirrors.c %D%/meta_bed.h
tests_unit_test_mirrors_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_mirrors_tap_LDADD = $(AUTH_LIBS) $(META_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_backup_formats.tap
TESTS += tests/unit/test_backup_formats.tap
tests_unit_test_backup_formats_tap_SOURCES = %D%/tier/test_backup_formats.c
tests_unit_test_backup_formats_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_backup_formats_tap_LDADD = $(BACKUP_LIBS) $(TIER_FORMAT_LIBS) $(PART_LIBS) $(META_LIBS) $(BASE_LIBS) $(CRITERION_LIBS)
check_PROGRAMS += tests/unit/test_restore_rules.tap
TESTS += tests/unit/test_restore_rules.tap
tests_unit_test_restore_rules_tap_SOURCES = %D%/tier/test_restore_rules.c src/backup/access.c src/backup/until.c \
	src/backup/gaps.c
tests_unit_test_restore_rules_tap_CPPFLAGS = $(AM_CPPFLAGS) -DMUTANTS
tests_unit_test_restore_rules_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_restore_rules_tap_LDADD = $(BACKUP_LIBS) src/group/libgroup.a $(TIER_FORMAT_LIBS) $(PART_LIBS) $(AUTH_LIBS) \
	$(META_LIBS) src/base/libmutant.a $(BASE_LIBS) $(CRITERION_LIBS)

# Values into rows. The test starts moldau-schema, which must be beside it.
if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_rows.tap
TESTS += tests/unit/test_rows.tap
tests_unit_test_rows_tap_SOURCES = %D%/schema/test_rows.c %D%/schema/test_evolution.c %D%/schema/test_decoder.c \
	%D%/schema/decoder_bed.c %D%/schema/decoder_bed.h
tests_unit_test_rows_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion
tests_unit_test_rows_tap_LDADD = $(DECODER_LIBS) $(FILTER_TEST_LIBS) $(CRITERION_LIBS)
EXTRA_tests_unit_test_rows_tap_DEPENDENCIES = tests/unit/moldau-schema
endif
CLEANFILES += tests/unit/moldau-schema
tests/unit/moldau-schema: moldau-schema$(EXEEXT)
	$(AM_V_GEN)$(MKDIR_P) tests/unit && ln -sf ../../moldau-schema$(EXEEXT) $@

# Record filters, and what a worker remembers of its clients.
if HAVE_CRITERION
check_PROGRAMS += tests/unit/test_filter.tap tests/unit/test_ledger.tap
TESTS += tests/unit/test_filter.tap tests/unit/test_ledger.tap
tests_unit_test_filter_tap_SOURCES = %D%/schema/test_filter.c
tests_unit_test_filter_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS)
tests_unit_test_filter_tap_LDADD = $(FILTER_TEST_LIBS) $(CRITERION_LIBS)
tests_unit_test_ledger_tap_SOURCES = %D%/broker/test_ledger.c
tests_unit_test_ledger_tap_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS)
tests_unit_test_ledger_tap_LDADD = $(WORKER_LIBS) src/wire/libwire.a $(BASE_LIBS) $(CRITERION_LIBS)
endif
