/*
 * quorum_copy.h - the file of `moldau backup metadata`, which `moldau-quorum --restore` reads. Big-endian.
 *
 *   [0] magic   [4] format, 16 bits   [6] cluster id, 22 characters   [28] time in ms   [36] bytes of the tree
 *   [44] the tree, as coord_save() writes it   then the CRC-32C of all before
 */
#ifndef WIRE_QUORUM_COPY_H
#define WIRE_QUORUM_COPY_H

#include <stdint.h>

#define QUORUM_COPY_MAGIC "MQBK"
#define QUORUM_COPY_FORMAT 1
#define QUORUM_COPY_BYTES_MAX (UINT64_C(1) << 40)

enum quorum_copy_layout {
	QUORUM_COPY_AT_FORMAT = 4,
	QUORUM_COPY_AT_CLUSTER = 6,
	QUORUM_COPY_AT_TIME = 28,
	QUORUM_COPY_AT_BYTES = 36,
	QUORUM_COPY_HEAD_BYTES = 44,
	QUORUM_COPY_CRC_BYTES = 4,
};

#endif
