bin_PROGRAMS += moldau
moldau_SOURCES = %D%/main.c %D%/cli.c %D%/cli.h %D%/command.c %D%/command.h %D%/help.c %D%/help.h \
	%D%/suggest.c %D%/suggest.h %D%/kclient.c %D%/kclient.h %D%/route.c %D%/route.h %D%/admin/topics.c \
	%D%/kclient_async.h \
	%D%/dev/dev.c %D%/dev/dev_launcher.c %D%/dev/dev_launcher.h %D%/dev/dev_probe.c %D%/dev/dev_probe.h \
	%D%/log/log_repair.c %D%/log/log_repair.h \
	%D%/admin/transactions.c %D%/admin/transactions.h %D%/admin/transactions_producers.c \
	%D%/admin/groups.c %D%/admin/groups.h %D%/admin/groups_reset.c %D%/records/member.c %D%/records/member.h %D%/records/produce.c %D%/records/sender.c %D%/records/sender.h %D%/records/consume.c %D%/log/logdump.c %D%/quorum/quorum.c %D%/quorum/quorum.h %D%/quorum/quorum_admin.c %D%/quorum/quorum_certs.c
moldau_SOURCES += %D%/printable.c %D%/printable.h %D%/control/access_keys.c %D%/control/clusters_security.c
moldau_SOURCES += %D%/control/iam_command.c %D%/control/iam_command.h %D%/control/roles.c %D%/control/ca.c
moldau_SOURCES += %D%/control/ready_roles.c %D%/control/ready_roles.h %D%/oauth_client.c %D%/oauth_client.h
moldau_SOURCES += %D%/control/clusters.c %D%/control/clusters.h %D%/control/clusters_update.c %D%/control/env_file.c %D%/control/env_file.h %D%/control/msk_client.c %D%/control/msk_client.h %D%/dev/dev_registry.c %D%/dev/dev_registry.h %D%/dev/dev_control.c %D%/dev/dev_control.h
moldau_SOURCES += %D%/admin/listener_check.c %D%/admin/listener_check.h
moldau_SOURCES += %D%/admin/record_settings.c %D%/admin/record_settings.h
moldau_SOURCES += %D%/admin/read_back.c %D%/admin/read_back.h %D%/control/clusters_configure.c
moldau_SOURCES += %D%/impact/checks.c %D%/impact/checks.h %D%/impact/consent.c %D%/impact/consent.h \
	%D%/impact/record_counts.c %D%/impact/record_counts.h %D%/hosts/rollout/harms.c %D%/hosts/rollout/harms.h
moldau_SOURCES += %D%/control/clusters_attach.c %D%/control/console.c %D%/control/console_server.c \
	%D%/control/console_server.h
moldau_SOURCES += %D%/debug/bundle.c
moldau_SOURCES += %D%/records/compression.c %D%/records/compression.h
KAFKA_VARIABLES = %D%/container/variables/jaas_file.c %D%/container/variables/jaas_file.h \
	%D%/container/variables/listeners.c %D%/container/variables/membership.c %D%/container/variables/membership.h \
	%D%/container/variables/sasl.c %D%/container/variables/tls.c %D%/container/variables/topics.c \
	%D%/container/variables/translation.c %D%/container/variables/translation.h \
	%D%/container/variables/variables.c %D%/container/variables/variables.h %D%/container/variables/zookeeper.c
moldau_SOURCES += $(KAFKA_VARIABLES) %D%/container/cluster.c %D%/container/cluster.h %D%/container/container.c \
	%D%/container/container.h %D%/container/properties_file.c %D%/container/properties_file.h \
	%D%/container/volume.c %D%/container/volume.h %D%/container/zookeeper_claim.c %D%/container/zookeeper_claim.h
moldau_SOURCES += %D%/container/joining.c %D%/container/joining.h %D%/container/user.c %D%/container/user.h \
	%D%/container/registry_gateway.c %D%/container/registry_gateway.h %D%/container/registry_variables.c \
	%D%/container/registry_variables.h %D%/container/volume_move.c %D%/container/volume_move.h %D%/image_user.h
moldau_SOURCES += %D%/dev/dev_auth.c %D%/dev/dev_auth.h %D%/dev/dev_startup.c %D%/dev/dev_startup.h
moldau_SOURCES += %D%/local_broker.c %D%/local_broker.h %D%/socket_probe.c %D%/socket_probe.h
moldau_SOURCES += %D%/hosts/administrator.c %D%/hosts/administrator.h %D%/hosts/bucket.c %D%/hosts/bucket.h \
	%D%/hosts/signer.c %D%/hosts/signer.h %D%/hosts/changes.c %D%/hosts/common.c \
	%D%/hosts/common.h %D%/hosts/directory.c %D%/hosts/directory.h %D%/hosts/host_probe.c \
	%D%/hosts/host_probe.h %D%/hosts/host_settings.c %D%/hosts/host_settings.h %D%/hosts/hosts.c \
	%D%/hosts/init.c %D%/hosts/on_host/install.c %D%/hosts/inventory.c %D%/hosts/inventory.h \
	%D%/hosts/on_host/local_host.c %D%/hosts/on_host/local_host.h %D%/hosts/on_host/services.c %D%/hosts/on_host/services.h \
	%D%/hosts/status.c %D%/hosts/verbs.h %D%/hosts/pull.c %D%/hosts/rotate.c
moldau_SOURCES += %D%/hosts/on_host/admission.c %D%/hosts/on_host/admission.h %D%/hosts/archive.c %D%/hosts/archive.h %D%/hosts/differences.c %D%/hosts/differences.h
moldau_SOURCES += %D%/hosts/on_host/export.c %D%/hosts/on_host/export.h %D%/hosts/history.c %D%/hosts/history.h %D%/hosts/on_host/host_files.c %D%/hosts/on_host/host_files.h
moldau_SOURCES += %D%/hosts/quorum_link.c %D%/hosts/quorum_link.h %D%/hosts/remote.c %D%/hosts/remote.h %D%/hosts/survey.c %D%/hosts/survey.h
moldau_SOURCES += %D%/hosts/credentials_csv.c %D%/hosts/credentials_csv.h %D%/hosts/ssh_text.c %D%/hosts/ssh_text.h
moldau_SOURCES += %D%/hosts/lease.c %D%/hosts/lease.h
moldau_SOURCES += %D%/hosts/on_host/lockout.c %D%/hosts/on_host/lockout.h
moldau_SOURCES += %D%/hosts/rollout/decisions.c %D%/hosts/rollout/decisions.h %D%/hosts/rollout/outcome.c %D%/hosts/rollout/outcome.h
moldau_SOURCES += %D%/hosts/on_host/volume.c %D%/hosts/on_host/volume.h
moldau_SOURCES += %D%/hosts/on_host/full_stop.c %D%/hosts/on_host/full_stop.h %D%/hosts/rollout/offline.c %D%/hosts/rollout/offline.h
moldau_SOURCES += %D%/hosts/edits.c %D%/hosts/edits.h %D%/hosts/rollout/roles.c %D%/hosts/rollout/roles.h
moldau_SOURCES += %D%/hosts/cluster_settings.c %D%/hosts/cluster_settings.h %D%/hosts/on_host/install.h %D%/hosts/on_host/rejoin.c
moldau_SOURCES += %D%/hosts/rollout/apply.c %D%/hosts/rollout/apply.h %D%/hosts/rollout/client_check.c %D%/hosts/rollout/client_check.h %D%/hosts/rollout/rollout.c %D%/hosts/rollout/rollout.h
moldau_CPPFLAGS = $(AM_CPPFLAGS) -DSBINDIR='"$(sbindir)"'
moldau_CFLAGS = $(AM_CFLAGS) $(MSGPACK_CFLAGS)
moldau_LDADD = $(PLAN_LIBS) src/registry/libregistry.a $(BACKUP_LIBS) $(TIER_FORMAT_LIBS) src/group/libgroup.a $(PART_LIBS) $(CONSOLE_LIBS) $(LOG_LIBS) $(CLIENT_LIBS) $(CONTROLLER_LIBS) $(OS_LIBS) src/ipc/libipc.a src/wire/libwire.a src/wire/libcodec.a $(CONF_LIBS) $(BASE_LIBS) \
	$(CODEC_LIBS) $(JANSSON_LIBS) $(MSGPACK_LIBS)
noinst_PROGRAMS += tools/build/wiregen
tools_build_wiregen_SOURCES = %D%/build/wiregen.c

LINTS = %D%/build/check-layers.sh %D%/build/check-headers.sh %D%/build/check-pure.sh \
	%D%/build/check-sim.sh %D%/build/check-banned.sh %D%/build/check-single-use.sh %D%/build/check-manual.sh \
	%D%/build/check-shape.sh %D%/build/selftest.sh
dist_noinst_SCRIPTS += $(LINTS)
EXTRA_DIST += %D%/moldau.bash %D%/moldau.zsh %D%/moldau.fish %D%/build/layers.txt %D%/build/pure.allow %D%/build/shape.allow \
	%D%/build/single-use.allow

# LINT: everything a reviewer should not have to say.
dist_noinst_SCRIPTS += %D%/build/check-clocks.sh %D%/build/check-levels.sh %D%/build/check-mutants.sh
dist_noinst_SCRIPTS += %D%/build/check-image.sh
dist_noinst_SCRIPTS += %D%/build/check-deletions.sh
EXTRA_DIST += %D%/build/deletions.allow
dist_noinst_SCRIPTS += %D%/build/nightly.py
EXTRA_DIST += %D%/build/wall-clock-readers.txt
lint: all tests/sim/run$(EXEEXT) tests/qsim/run$(EXEEXT)
	$(srcdir)/%D%/build/check-layers.sh $(srcdir)
	$(srcdir)/%D%/build/check-headers.sh $(srcdir) $(builddir) \
		"$(CC) $(AM_CPPFLAGS) $(CPPFLAGS) -I$(builddir) -std=gnu11 $(EVENT_CFLAGS)"
	$(srcdir)/%D%/build/check-pure.sh $(srcdir)/%D%/build/pure.allow $(PURE_LIBS) -- src/base/libmem.a
	$(srcdir)/%D%/build/check-banned.sh $(srcdir)
	$(srcdir)/%D%/build/check-clocks.sh $(srcdir)
	$(srcdir)/%D%/build/check-levels.sh $(srcdir)
	$(srcdir)/%D%/build/check-image.sh $(srcdir)
	$(srcdir)/%D%/build/check-mutants.sh $(srcdir)
	$(srcdir)/%D%/build/check-deletions.sh $(srcdir)
	$(srcdir)/%D%/build/check-sim.sh $(srcdir) $(abs_builddir)/src/part/libpartm.a \
		$(abs_builddir)/src/part/libpart.a $(abs_builddir)/src/log/liblog.a -- \
		$(SIM_OBJECTS:%=$(abs_builddir)/%)
	$(srcdir)/%D%/build/check-sim.sh $(srcdir) $(abs_builddir)/src/quorum/libnodem.a \
		$(abs_builddir)/src/quorum/libquorum.a $(abs_builddir)/src/raft/libraft.a $(abs_builddir)/src/coord/libcoord.a -- \
		$(QSIM_OBJECTS:%=$(abs_builddir)/%)
	$(srcdir)/%D%/build/check-single-use.sh $(srcdir)
	$(srcdir)/%D%/build/check-manual.sh $(srcdir)
	$(srcdir)/%D%/build/check-links.sh $(srcdir)
	$(srcdir)/%D%/build/check-shape.sh $(srcdir)
	CC="$(CC)" $(srcdir)/%D%/build/selftest.sh $(srcdir)
.PHONY: lint

# The manual's pages of settings, metrics and problems, from proto/.
dist_noinst_SCRIPTS += %D%/build/reference.py
update-reference:
	CC="$(CC)" $(srcdir)/%D%/build/reference.py
lint-reference:
	CC="$(CC)" $(srcdir)/%D%/build/reference.py --check
lint: lint-reference
.PHONY: update-reference lint-reference

moldau_SOURCES += %D%/client_config.c %D%/client_config.h %D%/admin_command.c %D%/admin_command.h %D%/admin/acls.c \
	%D%/admin/acls.h %D%/admin/quotas.c %D%/admin/configs.c
moldau_SOURCES += %D%/users/users.c %D%/users/users.h %D%/users/create.c %D%/users/grants.c %D%/users/grants.h \
	%D%/users/app_registry.c %D%/users/app_registry.h \
	%D%/users/app_config.c %D%/users/app_config.h %D%/login_check.c %D%/login_check.h \
	%D%/propagation.c %D%/propagation.h
moldau_SOURCES += %D%/admin/cluster_admin.c %D%/admin/cluster_admin.h %D%/admin/brokers.c %D%/admin/health.c %D%/admin/rebalance.c
moldau_SOURCES += %D%/admin/upgrade.c
moldau_SOURCES += %D%/complete.c %D%/complete.h %D%/topic_selection.c %D%/topic_selection.h \
	%D%/aws_settings.c %D%/aws_settings.h %D%/destination.c %D%/destination.h \
	%D%/profile/profile.c %D%/profile_file.c %D%/profile_file.h \
	%D%/records/last_records.c %D%/records/last_records.h %D%/records/printer.c %D%/records/printer.h \
	%D%/records/reader.c %D%/records/reader.h %D%/records/record_input.c %D%/records/record_input.h \
	%D%/records/schemas.c %D%/records/schemas.h %D%/records/record_edit.c %D%/records/record_edit.h \
	%D%/records/record_json.c %D%/records/record_json.h \
	%D%/records/record_format.c %D%/records/record_format.h %D%/records/time_format.c %D%/records/time_format.h \
	%D%/admin/groups_transfer.c %D%/admin/groups_health.c %D%/admin/topic_offsets.c %D%/admin/topic_offsets.h
moldau_SOURCES += %D%/backup/restore_point.c %D%/backup/restore_point.h
moldau_SOURCES += %D%/admin/topic_deletion.c %D%/admin/topic_deletion.h %D%/admin/topic_replicas.c \
	%D%/admin/topic_replicas.h
moldau_SOURCES += %D%/admin/topic_move.c %D%/admin/topic_move.h %D%/control/clusters_rebalancing.c
moldau_SOURCES += %D%/records/registry_client.c %D%/records/registry_client.h %D%/records/subjects.c \
	%D%/records/takeover.c %D%/records/takeover.h
moldau_SOURCES += %D%/records/topic_sample.c %D%/records/topic_sample.h %D%/records/default_schemas.c \
	%D%/records/default_schemas.h %D%/letters/resent_marks.c
moldau_SOURCES += %D%/records/perf.c %D%/records/perf.h %D%/records/perf_lane.c
moldau_SOURCES += %D%/tier/decisions.c %D%/tier/decisions.h
moldau_SOURCES += %D%/mirror/mirror.c %D%/mirror/mirror.h %D%/mirror/output.c %D%/mirror/source.c \
	%D%/mirror/check.c %D%/mirror/promote.c %D%/mirror/verify.c %D%/mirror/set_aside.c
moldau_SOURCES += %D%/tier/tier.c src/broker/main_resolve.c %D%/admin/topic_sizes.c %D%/admin/topic_sizes.h
moldau_SOURCES += %D%/tier/store_options.c %D%/tier/store_options.h %D%/backup/session.c %D%/backup/session.h \
	%D%/backup/backup.c %D%/backup/bucket.c %D%/backup/restore.c %D%/backup/metadata.c %D%/control/clusters_backup.c
moldau_SOURCES += %D%/backup/restore.h %D%/backup/report.c %D%/backup/operation.c %D%/backup/erasure.c
moldau_SOURCES += %D%/backup/relatives.c %D%/backup/relatives.h %D%/backup/shortfall.c %D%/backup/shortfall.h
moldau_SOURCES += %D%/backup/lost_ends.c %D%/backup/lost_ends.h
moldau_SOURCES += %D%/backup/original.c %D%/backup/original.h %D%/control/clusters_original.c
moldau_SOURCES += %D%/traffic/clients.c %D%/traffic/findings.c %D%/traffic/findings.h %D%/traffic/hot_key.c \
	%D%/traffic/hot_key.h %D%/traffic/overview.c %D%/traffic/overview.h %D%/traffic/screen.c %D%/traffic/screen.h \
	%D%/traffic/top.c

# For clangd and editors.
compile_commands.json: $(BUILT_SOURCES)
	$(AM_V_GEN)$(srcdir)/%D%/build/compile-commands.py $(abs_srcdir) $(CC) $(AM_CPPFLAGS) $(CPPFLAGS) -I. \
		-DMUTANTS -DSBINDIR='"$(sbindir)"' -DBINDIR='"$(bindir)"' $(AM_CFLAGS) >$@.tmp && mv $@.tmp $@
.PHONY: compile_commands.json
CLEANFILES += compile_commands.json
dist_noinst_SCRIPTS += %D%/build/check-format.py %D%/build/compile-commands.py
moldau_SOURCES += %D%/letters/letters.h %D%/letters/letter_headers.c \
	%D%/letters/letter_topic.c %D%/letters/list.c %D%/letters/resend.c
moldau_SOURCES += %D%/control/access_requests.c %D%/control/access_requests.h %D%/profile/relay.c
