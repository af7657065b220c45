# Pure: the cache of the tree, effective settings, the image.
noinst_LIBRARIES += src/meta/libmeta.a
src_meta_libmeta_a_SOURCES = %D%/state.c %D%/state.h %D%/settings.c %D%/image.c %D%/image.h %D%/block.h \
	%D%/image_changes.h \
	%D%/image_build.c %D%/admin/admin.c %D%/admin/admin.h %D%/admin/topics.c %D%/admin/config.c \
	%D%/admin/group.c %D%/admin/streams_group.c %D%/group_config.c %D%/group_config.h %D%/streams_config.h \
	%D%/admin/resources.c %D%/admin/features.c %D%/subscription.c %D%/subscription.h \
	%D%/admin/refuse.h %D%/admin/topic_deletion.c \
	%D%/placement.c %D%/deleted_topics.c %D%/deleted_topics.h
src_meta_libmeta_a_SOURCES += %D%/dead_letters.h %D%/admin/dead_letters.c
src_meta_libmeta_a_SOURCES += %D%/tiers.c %D%/tiers.h %D%/admin/tiering.c
src_meta_libmeta_a_SOURCES += %D%/mirrors.c %D%/mirrors.h %D%/admin/update_mirror.c %D%/admin/update_mirror.h
src_meta_libmeta_a_SOURCES += %D%/admin/mirrored_settings.c %D%/admin/mirrored_settings.h
src_meta_libmeta_a_SOURCES += %D%/clock.c %D%/clock.h %D%/level.c %D%/level.h %D%/admin/upgrade.c %D%/admin/upgrade.h
src_meta_libmeta_a_SOURCES += %D%/admin/tier_requests.c %D%/admin/tier_requests.h
src_meta_libmeta_a_SOURCES += %D%/restore.c %D%/restore.h %D%/values.c %D%/links.c %D%/links.h
src_meta_libmeta_a_SOURCES += %D%/managed_spec.h
src_meta_libmeta_a_SOURCES += %D%/backups.c %D%/backups.h %D%/admin/backup_requests.c %D%/admin/backup_requests.h
src_meta_libmeta_a_SOURCES += %D%/admin/erasure.c %D%/admin/erasure.h
src_meta_libmeta_a_SOURCES += %D%/restore_operations.c %D%/restore_operations.h %D%/admin/restore_requests.c \
	%D%/admin/restore_requests.h
PURE_LIBS += src/meta/libmeta.a
META_LIBS = src/meta/libmeta.a $(IMPACT_LIBS) src/wire/libwire.a $(CONF_LIBS)
src_meta_libmeta_a_SOURCES += %D%/balancing.c %D%/balancing.h %D%/kafka_rule.c %D%/kafka_rule.h
src_meta_libmeta_a_SOURCES += %D%/directories.c %D%/directories.h %D%/admin/exchange.c %D%/admin/exchange.h
src_meta_libmeta_a_SOURCES += %D%/admin/rollback_settings.c %D%/admin/rollback_settings.h
src_meta_libmeta_a_SOURCES += %D%/admin/floors.c %D%/admin/floors.h %D%/origin.c %D%/origin.h
src_meta_libmeta_a_SOURCES += %D%/effect.c %D%/effect.h %D%/file_retention.c %D%/file_retention.h %D%/settings.h
src_meta_libmeta_a_SOURCES += %D%/record_settings.c %D%/record_settings.h %D%/histories.c %D%/histories.h
src_meta_libmeta_a_SOURCES += %D%/spares/spares.c %D%/spares/spares.h
