noinst_LIBRARIES += src/broker/libworker.a
src_broker_libworker_a_SOURCES = %D%/worker/worker.c %D%/worker/worker.h %D%/worker/conn.c %D%/worker/conn.h \
	%D%/worker/reply.c %D%/worker/reply.h %D%/worker/wait.c %D%/worker/wait.h %D%/worker/relay.c \
	%D%/worker/relay.h %D%/worker/relay_error.c %D%/forward.h %D%/role.h %D%/part_conf.h %D%/worker/api/api.c \
	%D%/worker/floor.c %D%/worker/floor.h \
	%D%/worker/api/api.h %D%/worker/txn_verify.c %D%/worker/txn_verify.h \
	%D%/worker/share_session.c %D%/worker/share_session.h \
	%D%/worker/append.c %D%/worker/append.h %D%/worker/api/produce_check.c \
	%D%/worker/api/produce_check.h %D%/worker/api/api_produce.c %D%/worker/api/api_fetch.c \
	%D%/worker/api/fetch.h %D%/worker/api/fetch_encode.c %D%/worker/api/fetch_session.c \
	%D%/worker/api/fetch_session.h %D%/worker/api/api_list.c %D%/worker/api/api_meta.c \
	%D%/worker/api/api_records.c %D%/worker/api/api_producers.c %D%/worker/api/api_topic.c \
	%D%/worker/api/topic_create.c %D%/worker/api/topic_create.h %D%/counters.h %D%/worker/admit.c \
	%D%/worker/admit.h
src_broker_libworker_a_SOURCES += %D%/worker/api/replication.c %D%/worker/api/replication.h \
	%D%/worker/api/api_log_dirs.c %D%/throttle.h %D%/pacing.h
src_broker_libworker_a_SOURCES += %D%/worker/session.c %D%/worker/session.h %D%/worker/throttle.c \
	%D%/worker/throttle.h %D%/worker/api/guard.c %D%/worker/api/guard_topology.c \
	%D%/worker/api/guard_letters.c %D%/worker/api/disabled.c \
	%D%/worker/api/guard.h %D%/worker/api/guard_rules.c \
	%D%/worker/api/guard_rules.h %D%/worker/api/api_security.c %D%/security.c %D%/security.h \
	%D%/worker/audit.c %D%/worker/audit.h %D%/audit_queue.c %D%/audit_queue.h
src_broker_libworker_a_SOURCES += %D%/worker/api/fetch_convert.c %D%/worker/api/fetch_convert.h \
	%D%/worker/api/fetch_endpoints.c %D%/worker/api/api_versions.c
src_broker_libworker_a_SOURCES += %D%/worker/fetch_quota.c
src_broker_libworker_a_SOURCES += %D%/worker/fetch_background.c %D%/worker/api/fetch_read.c %D%/worker/api/fetch_read.h \
	%D%/worker/api/fetch_fillers.c %D%/worker/api/fetch_fillers.h
src_broker_libworker_a_SOURCES += %D%/worker/away.c %D%/worker/away.h %D%/worker/refusals.c %D%/worker/refusals.h
src_broker_libworker_a_SOURCES += %D%/worker/stuck_client.c %D%/worker/stuck_client.h
src_broker_libworker_a_SOURCES += %D%/worker/stale_client.c %D%/worker/stale_client.h
src_broker_libworker_a_SOURCES += %D%/worker/traffic/gather.c %D%/worker/traffic/ledger.c %D%/worker/traffic/ledger.h \
	%D%/worker/traffic/errors.c %D%/worker/traffic/errors.h %D%/worker/traffic/warnings.c %D%/worker/traffic/warnings.h \
	%D%/worker/traffic/reasons.c %D%/worker/traffic/reasons.h %D%/worker/traffic/report.c \
	%D%/worker/traffic/report.h %D%/worker/traffic/summary.c %D%/worker/traffic/summary.h \
	%D%/worker/traffic/traffic.c %D%/worker/traffic/traffic.h %D%/worker/traffic/window.h
WORKER_LIBS = src/broker/libworker.a $(TIER_CLIENT_LIBS) $(AUTH_LIBS)
# How workers and the groups process read tiered data.
noinst_LIBRARIES += src/broker/libtierclient.a
src_broker_libtierclient_a_SOURCES = %D%/tier_client/tier_client.c %D%/tier_client/tier_client.h \
	%D%/tier_client/tier_protocol.c %D%/tier_client/tier_protocol.h %D%/tier_client/tier_read.c \
	%D%/tier_client/tier_read.h
TIER_CLIENT_LIBS = src/broker/libtierclient.a
EXTRA_DIST += proto/counters.def proto/metrics.def proto/quorum_metrics.def
# What every process of the broker starts with: the supervisor's policy and doing, the roles' host.
noinst_LIBRARIES += src/broker/libhost.a
src_broker_libhost_a_SOURCES = %D%/main_role.c %D%/supervisor/main_super.c %D%/supervisor/main_open.c \
	%D%/supervisor/main_reload.c %D%/supervisor/main_upgrade.c %D%/main_conf.c %D%/supervisor/keeper.h \
	%D%/host.h %D%/supervisor/super.c %D%/supervisor/super.h %D%/storage/storage.c %D%/storage/storage.h \
	%D%/storage/start.c \
	%D%/storage/retention.c %D%/storage/damage.c %D%/storage/scrub.c %D%/storage/usage.c %D%/agent/metrics.c %D%/agent/metrics.h \
	%D%/runner/runner.c %D%/runner/runner.h %D%/runner/shared.c %D%/runner/shared.h
src_broker_libhost_a_SOURCES += %D%/storage/compaction/compactor.h %D%/storage/compaction/report.c \
	%D%/storage/compaction/round.c %D%/storage/compaction/schedule.c %D%/storage/compaction/schedule.h \
	%D%/storage/compaction/survey.c
src_broker_libhost_a_SOURCES += %D%/main_security.c %D%/main_security.h %D%/main_jwks.c %D%/main_jwks.h
src_broker_libhost_a_SOURCES += %D%/latency.h %D%/agent/readiness.c %D%/agent/readiness.h \
	%D%/agent/scrape.c %D%/agent/scrape.h %D%/agent/group_lag.c %D%/agent/group_lag.h \
	%D%/agent/log_sizes.c %D%/agent/log_sizes.h
src_broker_libhost_a_SOURCES += %D%/storage/create.c %D%/storage/health.c %D%/storage/sync.c %D%/storage/journal.c \
	%D%/storage/backlog.c %D%/storage/checkpoint.c %D%/storage/position.c %D%/limit.h \
	%D%/storage/expiry_time.c %D%/storage/page_cache.c %D%/cluster_time.h %D%/storage/housekeeping.c \
	%D%/storage/housekeeping.h %D%/storage/slot_queue.h %D%/storage/recover.c %D%/storage/reap.c \
	%D%/storage/reserve.c %D%/storage/saturation.c %D%/storage/saturation.h %D%/storage/turn.c \
	%D%/storage/writeback.c %D%/storage/writeback.h \
	%D%/storage/load.c
src_broker_libhost_a_SOURCES += %D%/agent/mirror_metrics.c %D%/agent/mirror_metrics.h %D%/mirror_status.h
src_broker_libhost_a_SOURCES += %D%/tallies.h %D%/agent/series/meter.c %D%/agent/series/meter.h \
	%D%/agent/series/rates.c %D%/agent/series/rates.h %D%/agent/series/sources.c %D%/agent/series/sources.h \
	%D%/agent/series/table.c %D%/agent/series/table.h %D%/agent/series/time_lag.c %D%/agent/series/time_lag.h
EXTRA_DIST += proto/series.def
src_broker_libhost_a_SOURCES += %D%/main_registry.c %D%/main_registry.h %D%/conditional_batch.h %D%/registry/audit.c \
	%D%/registry/login.c %D%/registry/process.c %D%/registry/reader.c %D%/registry/registry.h \
	%D%/registry/requests.c %D%/registry/tunnel.c %D%/registry/writer.c %D%/registry/refusals.c %D%/registry_refusal.h
HOST_LIBS = src/broker/libhost.a $(REGISTRY_LIBS) src/broker/libmirror.a src/broker/libtier.a $(BACKUP_LIBS) $(TIER_FORMAT_LIBS) src/broker/libfetcher.a
# The agent; links part, log, meta, client, ipc, wire, conf.
noinst_LIBRARIES += src/broker/libagent.a
src_broker_libagent_a_SOURCES = %D%/agent/agent.c %D%/agent/agent_register.c %D%/agent/agent.h \
	%D%/agent/agent_level.c %D%/agent/machine.h \
	%D%/agent/agent_parts.c %D%/agent/agent_strays.c %D%/agent/agent_job.c %D%/agent/backup.c %D%/agent/backup.h
src_broker_libagent_a_SOURCES += %D%/agent/agent_isr.c %D%/agent/agent_presence.c %D%/agent/describe_quorum.c \
	%D%/agent/describe_quorum.h
src_broker_libagent_a_SOURCES += %D%/agent/health/watch.c %D%/agent/health/watch.h %D%/agent/health/checks.c \
	%D%/agent/health/mirrors.c \
	%D%/problems.h %D%/volume.h
src_broker_libagent_a_SOURCES += %D%/agent/agent_audit.c %D%/agent/agent_restore.c %D%/agent/agent_producer_ids.c
src_broker_libagent_a_SOURCES += %D%/agent/agent_security.c %D%/agent/telemetry.c %D%/agent/telemetry.h \
	%D%/agent/prometheus.c %D%/agent/prometheus.h
src_broker_libagent_a_SOURCES += %D%/agent/time/time.c %D%/agent/time/time.h %D%/agent/time/plan.c %D%/agent/time/plan.h
src_broker_libagent_a_SOURCES += %D%/agent/compaction/purge_limit.c %D%/purge_limit.h
src_broker_libagent_a_SOURCES += %D%/agent/agent_disk.c %D%/agent/disk_health.c
src_broker_libagent_a_SOURCES += %D%/agent/spare/spare.c %D%/agent/spare/spare.h
src_broker_libagent_a_SOURCES += %D%/agent/agent_schemas.c %D%/schemas_epoch.h
AGENT_LIBS = src/broker/libagent.a $(IMPACT_LIBS) src/broker/libhost.a src/broker/libfetcher.a src/controller/libcontroller.a src/broker/libgroups.a $(PCRE2_LIBS) $(RE2_LIBS)
noinst_LIBRARIES += src/broker/libfetcher.a
src_broker_libfetcher_a_SOURCES = %D%/fetcher/fetcher.c %D%/fetcher/fetcher.h %D%/fetcher/source.c %D%/fetcher/copy.c %D%/fetcher/copy_pace.c \
	%D%/fetcher/replica.c %D%/fetcher/stall.c %D%/fetcher/links.c %D%/inter_broker.c %D%/inter_broker.h \
	%D%/place.c %D%/place.h %D%/pool.c %D%/pool.h %D%/purpose.h
noinst_LIBRARIES += src/broker/libtier.a
src_broker_libtier_a_SOURCES = %D%/tier/tier.c
src_broker_libtier_a_SOURCES += %D%/tier/owner/plan.c %D%/tier/owner/plan.h %D%/tier/owner/stakes.c %D%/tier/owner/stakes.h
src_broker_libtier_a_SOURCES += %D%/tier/owner/look.c %D%/tier/owner/look.h %D%/tier/owner/watch.c %D%/tier/owner/watch.h
src_broker_libtier_a_SOURCES += %D%/tier/loader.c %D%/tier/loader.h %D%/tier/read_failure.c %D%/tier/read_failure.h
src_broker_libtier_a_SOURCES += %D%/tier/tier.h %D%/tier/catalog.c %D%/tier/schedule.c %D%/tier/retention.h \
	%D%/tier/job.c %D%/tier/job.h %D%/tier/upload.c %D%/tier/expire.c %D%/tier/check.c \
	%D%/tier/sweep.c %D%/tier/purge.c %D%/tier/restart.c %D%/tier/confirm.c %D%/tier/rebuild.c \
	%D%/tier/owner.c %D%/tier/owner.h %D%/tier/runner.c %D%/tier/runner.h %D%/tier/heal.c %D%/tier/verify.c \
	%D%/tier/tail.c %D%/tier/catalog_changes.c %D%/tier/partition.h %D%/tier/problems.c
src_broker_libtier_a_SOURCES += %D%/tier/steps/commit.c %D%/tier/steps/delete.c %D%/tier/steps/requests.c \
	%D%/tier/steps/examine.c %D%/tier/steps/examine.h %D%/tier/steps/local_read.c %D%/tier/steps/local_read.h \
	%D%/tier/steps/manifests.c %D%/tier/steps/manifests.h %D%/tier/steps/object.c %D%/tier/steps/object.h
src_broker_libtier_a_SOURCES += %D%/tier/backup/backup.h %D%/tier/backup/schedule.c %D%/tier/backup/upload.c \
	%D%/tier/backup/download.c %D%/tier/backup/download_pace.c \
	%D%/tier/backup/metadata.c %D%/tier/backup/security.c %D%/tier/backup/cut.c %D%/tier/backup/round.h \
	%D%/tier/backup/round.c %D%/tier/backup/point.c %D%/tier/backup/sweep.c %D%/tier/backup/scrub.c \
	%D%/tier/backup/brokers.c %D%/tier/backup/entries.c %D%/tier/backup/expiry.c %D%/tier/backup/reading.c \
	%D%/tier/backup/locks.c %D%/tier/backup/scrub_points.c %D%/backup_waits.h
src_broker_libtier_a_SOURCES += %D%/tier/restore/task.c %D%/tier/restore/task.h %D%/tier/restore/restores.h \
	%D%/tier/restore/operations.c %D%/tier/restore/queries.c
src_broker_libtier_a_SOURCES += %D%/tier/steps/await.c %D%/tier/steps/await.h %D%/tier/steps/coroutine.c \
	%D%/tier/steps/coroutine.h
src_broker_libtier_a_SOURCES += %D%/tier/reads.c %D%/tier/reads.h %D%/tier/cache.c %D%/tier/cache.h \
	%D%/tier/cache_download.c %D%/tier/cache_download.h
noinst_LIBRARIES += src/broker/libmirror.a
src_broker_libmirror_a_SOURCES = %D%/mirror/mirror.h %D%/mirror/process.c %D%/mirror/definition.c \
	%D%/mirror/definition.h %D%/mirror/source.c %D%/mirror/source.h %D%/mirror/copier.c %D%/mirror/copier.h \
	%D%/mirror/link.c %D%/mirror/partition.c %D%/mirror/writer.c %D%/mirror/status.c %D%/mirror/task.c \
	%D%/mirror/task.h %D%/mirror/topics.c %D%/mirror/survey.c %D%/mirror/acls.c %D%/mirror/offsets.c \
	%D%/mirror/promotion.c %D%/mirror/manager.c %D%/mirror/describe.c %D%/mirror/request.c \
	%D%/mirror/request.h %D%/mirror/admin.c %D%/mirror/cutover.c %D%/mirror/check/activity.c %D%/mirror/access.c \
	%D%/mirror/check/partitions.c %D%/mirror/check/promoted.c %D%/mirror/check/groups.c %D%/mirror/check/hidden.c \
	%D%/mirror/check/findings.c %D%/mirror/check/steps.c %D%/mirror/credentials.c %D%/mirror/credentials.h \
	%D%/mirror/check/inventory.c %D%/mirror/check/inventory.h %D%/mirror/check/settings.c \
	%D%/mirror/check/broker_settings.c %D%/mirror/check/uncopied.c %D%/mirror/group_settings.c %D%/own_request.h \
	%D%/mirror/compare.c %D%/mirror/compare.h %D%/mirror/check/verify.c %D%/mirror/adoption.c %D%/mirror/rejoin.c \
	%D%/mirror/check/permissions.c %D%/mirror/check/users.c %D%/mirror/check/last_offsets.c
sbin_PROGRAMS += moldau-broker
moldau_broker_SOURCES = %D%/main.c
moldau_broker_SOURCES += %D%/main_preflight.c %D%/main_resolve.c %D%/main_resolve.h
moldau_broker_LDADD = $(HOST_LIBS) $(STORE_LIBS) $(AGENT_LIBS) $(WORKER_LIBS) $(GROUPS_LIBS) $(PART_LIBS) $(META_LIBS) \
	$(CLIENT_LIBS) src/ipc/libipc.a src/wire/libwire.a src/wire/libcodec.a $(OS_LIBS) $(CONF_LIBS) $(BASE_LIBS) \
	$(CODEC_LIBS)
