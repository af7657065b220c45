noinst_LIBRARIES += src/ipc/libipc.a
src_ipc_libipc_a_SOURCES = %D%/bell.c %D%/bell.h %D%/fetchers.h %D%/volume_load.h %D%/topic_traffic.h %D%/replica_traffic.h \
	%D%/problem_board.h %D%/readers.c %D%/readers.h
PURE_LIBS += src/ipc/libipc.a
