check_PROGRAMS += tests/csim/run
tests_csim_run_SOURCES = %D%/run.c %D%/run_seed.h \
	%D%/random.c %D%/random.h %D%/world.c %D%/world.h %D%/process.c %D%/housekeeping.c \
	%D%/quorum.c %D%/broker.c %D%/client.c \
	%D%/client.h %D%/admin.c %D%/producer.c %D%/consumer.c %D%/group.c %D%/faults.c %D%/history.c \
	%D%/inspect.c %D%/operator.c %D%/outage.c %D%/records.c %D%/topics.c %D%/transactions.c \
	tests/sim/heap.c tests/sim/heap.h
tests_csim_run_SOURCES += %D%/groups/members.c %D%/groups/members.h %D%/groups/member_classic.c \
	%D%/groups/member_heartbeat.c %D%/share.c
tests_csim_run_SOURCES += %D%/groups/member_streams.c
tests_csim_run_SOURCES += src/group/streams/members.c src/group/streams/query.c src/group/streams/topology_topics.c
tests_csim_run_SOURCES += %D%/careless/careless.h %D%/careless/careless.c %D%/careless/unclean.c \
	%D%/careless/second_history.c %D%/careless/clocks.c %D%/careless/clocks.h
tests_csim_run_SOURCES += %D%/epochs.c %D%/backup/calls.c %D%/backup/name_reuse.c
tests_csim_run_SOURCES += %D%/file_faults.c %D%/deletions.c
tests_csim_run_SOURCES += %D%/doubt/doubt.h %D%/doubt/journal_faults.c %D%/doubt/checks.c
tests_csim_run_SOURCES += %D%/damage/aborted_index.c %D%/damage/aborted_index.h %D%/backup/streams_state.c
tests_csim_run_SOURCES += %D%/blindness.c %D%/blindness.h
tests_csim_run_SOURCES += %D%/tiers.h %D%/tier/faults.c %D%/tier/checks.c %D%/tier/objects.c %D%/tier/mishaps.c \
	%D%/tier/copy.c
tests_csim_run_SOURCES += %D%/mirror/mirrors.h %D%/mirror/mirror_admin.c %D%/mirror/mirror_checks.c
tests_csim_run_SOURCES += %D%/backup/backups.h %D%/backup/backups.c %D%/backup/points.c %D%/backup/restore.c \
	%D%/backup/requests.c %D%/backup/users.c %D%/backup/take_back.c %D%/backup/take_back.h
tests_csim_run_SOURCES += %D%/liveness/trial.h %D%/liveness/trial.c %D%/liveness/power.c %D%/liveness/advice.c \
	%D%/liveness/overload.c %D%/liveness/burst.c %D%/liveness/replication.c %D%/liveness/copy.c \
	%D%/liveness/free_rate.c %D%/liveness/steady.h %D%/liveness/steady.c %D%/liveness/steady_producer.c
tests_csim_run_SOURCES += %D%/spares/spares.c %D%/spares/spares.h
# These sources of the daemons are compiled again, with their planted bugs; so are those of libpartm.a.
tests_csim_run_SOURCES += $(src_broker_libfetcher_a_SOURCES) $(src_controller_libcontroller_a_SOURCES)
tests_csim_run_SOURCES += src/broker/coordinator/share/share_fetch.c src/group/share_stored.c src/group/consumer.c
tests_csim_run_SOURCES += src/broker/tier/steps/commit.c src/broker/tier/tail.c src/broker/tier/sweep.c \
	src/broker/tier/steps/object.c src/broker/tier/owner/plan.c src/broker/tier/rebuild.c src/broker/tier/catalog_changes.c
tests_csim_run_SOURCES += src/broker/agent/agent_restore.c src/broker/agent/time/plan.c
tests_csim_run_SOURCES += src/broker/agent/agent_register.c src/txn/store.c
tests_csim_run_SOURCES += src/broker/agent/agent.c src/broker/agent/agent_isr.c
tests_csim_run_SOURCES += src/broker/mirror/partition.c src/broker/mirror/offsets.c
tests_csim_run_SOURCES += src/broker/tier/backup/upload.c src/broker/tier/backup/download.c src/backup/restore.c
tests_csim_run_SOURCES += src/broker/tier/backup/entries.c src/broker/tier/backup/sweep.c
tests_csim_run_SOURCES += src/backup/plan.c src/meta/admin/restore_requests.c src/backup/users.c
tests_csim_run_SOURCES += src/backup/gaps.c
tests_csim_run_SOURCES += %D%/backup/erasure.c src/broker/tier/backup/metadata.c
tests_csim_run_SOURCES += src/broker/coordinator/txn_barrier.c
tests_csim_run_SOURCES += src/broker/tier/owner.c src/broker/worker/floor.c src/broker/worker/api/fetch_read.c
tests_csim_run_SOURCES += src/broker/storage/sync.c src/meta/histories.c src/meta/origin.c
tests_csim_run_SOURCES += %D%/groups/letters.c %D%/groups/letters.h src/broker/coordinator/share/letter_writer.c
tests_csim_run_SOURCES += src/base/urgency.c src/raft/raft_config.c
tests_csim_run_CPPFLAGS = $(AM_CPPFLAGS) -DMUTANTS
# Not libmem: heap.c takes its place.
tests_csim_run_LDADD = src/sim/libsim.a $(HOST_LIBS) $(AGENT_LIBS) $(WORKER_LIBS) $(GROUPS_LIBS) src/part/libpartm.a \
	$(QUORUM_LIBS) $(META_LIBS) $(CLIENT_LIBS) src/ipc/libipc.a src/wire/libwire.a src/wire/libcodec.a $(CONF_LIBS) \
	src/base/libmutant.a src/base/libbase.a $(CODEC_LIBS) $(MSGPACK_LIBS)
TESTS += tests/csim/run tests/csim/mutants.sh
dist_noinst_SCRIPTS += tests/csim/mutants.sh

if HAVE_CRITERION
check_PROGRAMS += tests/csim/scripted/plays
tests_csim_scripted_plays_SOURCES = %D%/scripted/plays.c %D%/scripted/sweep.c tests/torture/mutant_env.c \
	tests/unit/tier/test_owner_plan.c tests/unit/part/test_follower_lag.c tests/unit/group/test_share_group.c \
	tests/unit/broker/test_fetcher.c tests/unit/meta/test_elections.c
tests_csim_scripted_plays_SOURCES += tests/unit/part/test_log_start.c tests/unit/part/test_aborted_index.c \
	tests/unit/part/test_epoch_ids.c tests/unit/part/test_doubt.c tests/unit/part/test_aborted_reads.c
tests_csim_scripted_plays_SOURCES += tests/unit/wire/test_batch_cursor.c tests/unit/meta/test_image_delta.c
# With their planted bugs, as above.
tests_csim_scripted_plays_SOURCES += src/controller/loss.c src/broker/coordinator/txn_barrier.c \
	src/meta/restore_operations.c src/broker/tier/owner/plan.c src/group/share_stored.c src/broker/tier/sweep.c \
	src/broker/fetcher/replica.c src/controller/restore.c src/controller/partition.c
tests_csim_scripted_plays_SOURCES += tests/unit/broker/test_time_plan.c src/broker/agent/time/plan.c \
	tests/unit/part/test_eviction.c src/wire/batch.c
tests_csim_scripted_plays_SOURCES += src/wire/batch_cursor.c src/meta/origin.c tests/unit/quorum/test_node.c
tests_csim_scripted_plays_CPPFLAGS = $(AM_CPPFLAGS) -DMUTANTS
tests_csim_scripted_plays_CFLAGS = $(AM_CFLAGS) $(CRITERION_CFLAGS) -Wno-conversion -Wno-unused-function
tests_csim_scripted_plays_LDADD = src/broker/libtier.a $(STORE_LIBS) $(TIER_FORMAT_LIBS) src/group/libgroup.a \
	src/quorum/libnodem.a src/sim/libsim.a \
	src/broker/libfetcher.a $(WORKER_LIBS) src/part/libpartm.a $(CONTROLLER_LIBS) $(CLIENT_LIBS) $(AUTH_LIBS) \
	src/ipc/libipc.a src/base/libmutant.a $(BASE_LIBS) $(CRITERION_LIBS)
# The worker's tests replace the image with a fake, so they need a program of their own.
check_PROGRAMS += tests/csim/scripted/worker_plays
tests_csim_scripted_worker_plays_SOURCES = tests/unit/broker/test_worker_followers.c tests/torture/mutant_env.c \
	src/broker/worker/api/fetch_read.c
tests_csim_scripted_worker_plays_CPPFLAGS = $(tests_csim_scripted_plays_CPPFLAGS)
tests_csim_scripted_worker_plays_CFLAGS = $(tests_csim_scripted_plays_CFLAGS)
tests_csim_scripted_worker_plays_LDFLAGS = $(tests_unit_test_worker_followers_tap_LDFLAGS)
tests_csim_scripted_worker_plays_LDADD = src/base/libmutant.a $(tests_unit_test_worker_tap_LDADD)
TESTS += tests/csim/scripted/run.sh
endif
dist_noinst_SCRIPTS += tests/csim/scripted/run.sh
