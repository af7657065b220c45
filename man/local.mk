dist_man_MANS += %D%/moldau.1 %D%/moldau-dev.1 %D%/moldau-topics.1 %D%/moldau-produce.1 \
	%D%/moldau-consume.1 %D%/moldau-groups.1 %D%/moldau-log.1 %D%/moldau-quorum.1 %D%/moldau-broker.8 %D%/moldau-quorum.8 \
	%D%/moldau-quorum.conf.5 %D%/moldau-clusters.1 %D%/moldau-access-keys.1 %D%/moldau-control.8
dist_man_MANS += %D%/moldau-console.1 %D%/moldau-roles.1 %D%/moldau-ca.1 %D%/moldau-relay.1 %D%/moldau-channels.1
# Made from the list of settings.
man_MANS = %D%/moldau-broker.conf.5
CLEANFILES += %D%/moldau-broker.conf.5
EXTRA_DIST += tools/build/settings-man.awk
%D%/moldau-broker.conf.5: proto/settings.def tools/build/settings-man.awk
	$(AM_V_GEN)$(MKDIR_P) %D% && $(AWK) -f $(srcdir)/tools/build/settings-man.awk $(srcdir)/proto/settings.def >$@
dist_man_MANS += %D%/moldau-schemas.1
dist_man_MANS += %D%/moldau-acls.1 %D%/moldau-users.1 %D%/moldau-quotas.1 %D%/moldau-configs.1
dist_man_MANS += %D%/moldau-transactions.1 %D%/moldau-profile.1 %D%/moldau-schema.8 %D%/moldau-channel.8
dist_man_MANS += %D%/moldau-brokers.1 %D%/moldau-debug.1 %D%/moldau-health.1 %D%/moldau-rebalance.1
dist_man_MANS += %D%/moldau-clients.1 %D%/moldau-top.1
dist_man_MANS += %D%/moldau-hosts.1 %D%/moldau-perf.1 %D%/moldau-mirror.1
dist_man_MANS += %D%/moldau-backup.1 %D%/moldau-restore.1 %D%/moldau-tier.1 %D%/moldau-upgrade.1
