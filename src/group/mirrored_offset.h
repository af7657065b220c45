/*
 * mirrored_offset.h - how a mirror's commits are told from those of a group's own consumers.
 *
 * A mirror commits with this leader epoch. It is stored, and clients are shown -1: with the source's epoch, which may
 * be above the partition's here, Java's consumer would read nothing. Such a commit fails with NON_EMPTY_GROUP if the
 * group has had a member, or if somebody else has committed for the partition.
 *
 * Only the mirror is shown the epoch, so that its inventory knows which offsets are still its own copies.
 */
#ifndef GROUP_MIRRORED_OFFSET_H
#define GROUP_MIRRORED_OFFSET_H

#define MIRRORED_OFFSET_EPOCH (-30000)
#define MIRROR_CLIENT_ID "moldau-mirror"

#endif
