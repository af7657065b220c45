/*
 * directory_store_os.h - a directory as an object store: each key is the path of a file.
 *
 * A put writes a file in ROOT/.incoming, syncs it, renames it and syncs the directories above it. Several processes
 * and machines may share the directory. ROOT is never created: its absence is an outage, such as a missing mount.
 */
#ifndef OS_DIRECTORY_STORE_OS_H
#define OS_DIRECTORY_STORE_OS_H

#include "os/store/store_pool_os.h"

/* prefix passes store_is_prefix(). Both are copied. */
struct store_backend *directory_store_new(const char *root, const char *prefix, uint32_t timeout_ms);

#endif
