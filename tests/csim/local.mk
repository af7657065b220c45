check_PROGRAMS += tests/csim/run
tests_csim_run_SOURCES = %D%/run.c %D%/world.c %D%/world.h %D%/process.c %D%/quorum.c %D%/broker.c %D%/client.c \
	%D%/client.h %D%/admin.c %D%/producer.c %D%/consumer.c %D%/faults.c %D%/history.c %D%/inspect.c \
	tests/sim/heap.c tests/sim/heap.h
tests_csim_run_CPPFLAGS = $(AM_CPPFLAGS) -DMUTANTS
# Not libmem: heap.c takes its place.
tests_csim_run_LDADD = src/sim/libsim.a $(HOST_LIBS) $(AGENT_LIBS) $(WORKER_LIBS) $(GROUPS_LIBS) src/part/libpartm.a \
	$(QUORUM_LIBS) $(META_LIBS) $(CLIENT_LIBS) src/ipc/libipc.a src/wire/libwire.a src/wire/libcodec.a $(CONF_LIBS) \
	src/base/libmutant.a src/base/libbase.a $(CODEC_LIBS) $(MSGPACK_LIBS)
