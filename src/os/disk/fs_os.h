/* fs_os.h - blocking operations on whole files and directory trees. On failure they return E_IO and set errno. */
#ifndef OS_FS_OS_H
#define OS_FS_OS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

/* Replaces the file atomically and durably by one with exactly this mode. */
int fs_replace_file(const char *path, const char *text, unsigned mode) MUST_CHECK;
int fs_replace_bytes(const char *path, const void *bytes, size_t len, unsigned mode) MUST_CHECK;
/* The same unless the file is like that already, so that it then works on a full disk. */
int fs_ensure_file(const char *path, const char *text, unsigned mode) MUST_CHECK;
/* If the file has max_bytes, copies it to PATH.1 and empties it. For a file that others append to. */
int fs_rotate_in_place(const char *path, uint64_t max_bytes);
/* Appends the line and a line break, without a sync. The file gets mode 0600, and at max_bytes the name PATH.1. */
int fs_append_line(const char *path, const char *line, size_t max_bytes) MUST_CHECK;
/* Removes a directory with its contents. Follows no links and enters no other file system. OK if it does not exist. */
int fs_remove_tree(const char *path);
/* Makes the file this long, with disk space for all of it. A new file gets mode 0600. */
int fs_allocate_file(const char *path, uint64_t bytes);
bool fs_exists(const char *path);
/* Reads the last bytes of a file, at most cap. Returns their number; 0 also if it cannot be read. */
size_t fs_read_tail(const char *path, char *ret, size_t cap);
/* What this user can still write to the file system of the path; UINT64_MAX if that is unknown. */
uint64_t fs_free_bytes(const char *path);
/* The disk space of the files in a directory tree, as far as they can be read. */
uint64_t fs_tree_bytes(const char *path);
/* Whether a process holds an exclusive flock() on the file. */
bool fs_is_locked(const char *path);

#endif
