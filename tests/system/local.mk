
check_PROGRAMS += tests/system/qtool
tests_system_qtool_SOURCES = %D%/qtool.c
tests_system_qtool_LDADD = $(CLIENT_LIBS) $(OS_LIBS) src/ipc/libipc.a $(BASE_LIBS)

check_PROGRAMS += tests/system/tiered/storetool
tests_system_tiered_storetool_SOURCES = %D%/tiered/storetool.c
tests_system_tiered_storetool_LDADD = $(STORE_LIBS) $(OS_LIBS) src/ipc/libipc.a $(CONF_LIBS) $(BASE_LIBS)
EXTRA_DIST += %D%/with-namespaces %D%/fork-server
