/* mirror_status.h - the states of a mirror's partition in MirrorStatus. */
#ifndef BROKER_MIRROR_STATUS_H
#define BROKER_MIRROR_STATUS_H

enum copy_state {
	COPY_STARTING,			/* it has not been compared with the source yet */
	COPY_MIRRORING,
	COPY_WAITING,			/* for the source, for replicas or for room */
	COPY_FAILED,
	COPY_STOPPING,
	COPY_STOPPED,			/* no transaction is open, and all replicas in sync have the same log */
};

#endif
