# The coordinator process: groups and transactions.
noinst_LIBRARIES += src/broker/libgroups.a
src_broker_libgroups_a_SOURCES = %D%/groups.c %D%/groups.h %D%/groups_topic.c %D%/runtime.c %D%/runtime.h %D%/load.c \
	%D%/group_coordinator.c %D%/api_group.c %D%/api_group.h %D%/api_offsets.c
GROUPS_LIBS = src/broker/libgroups.a src/group/libgroup.a
