check_PROGRAMS += tests/opsim/run
tests_opsim_run_SOURCES = %D%/run.c %D%/world.c %D%/world.h %D%/store.c %D%/clients.c %D%/metadata.c %D%/metadata.h \
	%D%/requests.c %D%/machines.c %D%/local_launcher.c %D%/faults.c %D%/operator.c %D%/invariants.c
tests_opsim_run_SOURCES += %D%/overload.c %D%/storage.c %D%/traffic.c %D%/restores.c %D%/backups.c
tests_opsim_run_SOURCES += %D%/patterns.c %D%/volumes.c
tests_opsim_run_SOURCES += %D%/policies.c %D%/kubernetes/kubernetes.h %D%/kubernetes/api_server.c \
	%D%/kubernetes/hosts.c %D%/kubernetes/launcher.c %D%/kubernetes/objects.c %D%/kubernetes/state_store.c
tests_opsim_run_CPPFLAGS = $(AM_CPPFLAGS) $(JANSSON_CFLAGS)
# Its own store, clock and clients come first, and so take the place of those in the libraries.
tests_opsim_run_LDFLAGS = $(AM_LDFLAGS) -Wl,--allow-multiple-definition
tests_opsim_run_LDADD = $(CONTROL_LIBS)
TESTS += tests/opsim/run
