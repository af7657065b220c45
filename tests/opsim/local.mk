check_PROGRAMS += tests/opsim/run
tests_opsim_run_SOURCES = %D%/run.c %D%/world.c %D%/world.h %D%/store.c %D%/clients.c %D%/metadata.c %D%/metadata.h \
	%D%/requests.c %D%/machines.c %D%/local_launcher.c %D%/faults.c %D%/operator.c %D%/invariants.c
tests_opsim_run_SOURCES += %D%/overload.c %D%/storage.c %D%/traffic.c %D%/restores.c %D%/backups.c
tests_opsim_run_SOURCES += %D%/patterns.c %D%/incidents.c %D%/volumes.c %D%/security.c
tests_opsim_run_SOURCES += %D%/policies.c %D%/kubernetes/kubernetes.h %D%/kubernetes/api_server.c %D%/kubernetes/cloud.c \
	%D%/kubernetes/hosts.c %D%/kubernetes/launcher.c %D%/kubernetes/objects.c %D%/kubernetes/state_store.c
# These are compiled again, with their planted bugs.
tests_opsim_run_SOURCES += src/control/kubernetes/eviction.c src/control/kubernetes/machines/machines.c \
	src/control/kubernetes/machines/moves.c \
	src/control/kubernetes/objects.c src/control/kubernetes/machines/placeholder.c \
	src/control/kubernetes/pods.c \
	src/control/kubernetes/revisions.c src/control/kubernetes/machines/store_pods.c \
	src/control/operations/heal.c src/control/operations/machines/separation.c \
	src/control/operations/machines/lost_machine.c src/control/operations/plan.c src/control/operations/trial.c \
	src/control/operations/revision.c src/control/operations/security_record.c \
	src/control/operations/update.c src/control/operations/rollback.c
tests_opsim_run_CPPFLAGS = $(AM_CPPFLAGS) $(JANSSON_CFLAGS) -DMUTANTS
# Its own store, clock and clients come first, and so take the place of those in the libraries.
tests_opsim_run_LDFLAGS = $(AM_LDFLAGS) -Wl,--allow-multiple-definition
tests_opsim_run_LDADD = $(CONTROL_LIBS) src/base/libmutant.a
TESTS += tests/opsim/run tests/opsim/mutants.sh
dist_noinst_SCRIPTS += tests/opsim/mutants.sh
