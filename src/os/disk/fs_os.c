/* fs_os.c - see fs_os.h. */
#include "os/disk/fs_os.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <libgen.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#define COMPARED_BYTES_MAX 8192
#define COPY_BYTES (1u << 20)

static bool write_all(int fd, const char *p, size_t len)
{
	for (ssize_t n; len > 0; p += n, len -= (size_t)n)
		if ((n = write(fd, p, len)) <= 0)
			return false;
	return true;
}

int fs_replace_bytes(const char *path, const void *bytes, size_t len, unsigned mode)
{
	char temporary[PATH_MAX];

	if ((size_t)snprintf(temporary, sizeof temporary, "%s.XXXXXX", path) >= sizeof temporary) {
		errno = ENAMETOOLONG;
		return E_IO;
	}
	int fd = mkostemp(temporary, O_CLOEXEC);

	if (fd < 0)
		return E_IO;
	bool replaced = write_all(fd, bytes, len) && fchmod(fd, mode) == 0 && fsync(fd) == 0 &&
			rename(temporary, path) == 0;
	int saved_errno = errno;

	close(fd);
	if (!replaced) {
		unlink(temporary);
		errno = saved_errno;
		return E_IO;
	}
	fd = open(dirname(temporary), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd >= 0) {
		fsync(fd);
		close(fd);
	}
	return OK;
}

int fs_replace_file(const char *path, const char *text, unsigned mode)
{
	return fs_replace_bytes(path, text, strlen(text), mode);
}

int fs_ensure_file(const char *path, const char *text, unsigned mode)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	char present[COMPARED_BYTES_MAX];
	size_t len = strlen(text);
	struct stat st;
	bool is_equal = fd >= 0 && fstat(fd, &st) == 0 && st.st_mode == (S_IFREG | mode) && st.st_uid == geteuid() &&
			st.st_size == (off_t)len && read(fd, present, sizeof present) == (ssize_t)len &&
			memcmp(present, text, len) == 0;

	if (fd >= 0)
		close(fd);
	return is_equal ? OK : fs_replace_file(path, text, mode);
}

/* The file is emptied even if the copy is incomplete, as on a full disk. */
int fs_rotate_in_place(const char *path, uint64_t max_bytes)
{
	char previous[PATH_MAX];
	struct stat st;

	if (stat(path, &st) != 0 || (uint64_t)st.st_size < max_bytes)
		return OK;
	snprintf(previous, sizeof previous, "%s.1", path);
	int from = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
	int to = from < 0 ? -1 :
		 open(previous, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, st.st_mode & 0777);

	while (to >= 0 && sendfile(to, from, NULL, COPY_BYTES) == COPY_BYTES)
		continue;
	int err = to >= 0 && ftruncate(from, 0) == 0 ? OK : E_IO;

	if (to >= 0)
		close(to);
	if (from >= 0)
		close(from);
	return err;
}

int fs_append_line(const char *path, const char *line, size_t max_bytes)
{
	const struct iovec parts[] = { { (void *)line, strlen(line) }, { (void *)"\n", 1 } };
	char previous[PATH_MAX];
	struct stat st;

	snprintf(previous, sizeof previous, "%s.1", path);
	if (stat(path, &st) == 0 && (size_t)st.st_size >= max_bytes && rename(path, previous) != 0)
		return E_IO;
	int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return E_IO;
	errno = ENOSPC;			/* a short write sets none */
	bool written = writev(fd, parts, 2) == (ssize_t)parts[0].iov_len + 1;
	int saved_errno = errno;

	close(fd);
	errno = saved_errno;
	return written ? OK : E_IO;
}

int fs_allocate_file(const char *path, uint64_t bytes)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return E_IO;
	bool shrinks = lseek(fd, 0, SEEK_END) >= (off_t)bytes;
	int result = shrinks ? ftruncate(fd, (off_t)bytes) : fallocate(fd, 0, 0, (off_t)bytes);
	int saved_errno = errno;

	close(fd);
	errno = saved_errno;
	return result == 0 ? OK : E_IO;
}

uint64_t fs_free_bytes(const char *path)
{
	struct statvfs disk;

	return statvfs(path, &disk) == 0 ? (uint64_t)disk.f_bavail * disk.f_frsize : UINT64_MAX;
}

/* nftw()'s FTW_MOUNT would skip all files of an overlay, where they can have another device than their directory. */
int fs_remove_tree(const char *path)
{
	char *roots[] = { (char *)(uintptr_t)path, NULL };
	FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
	const FTSENT *entry;

	if (!walk)
		return errno == ENOENT ? OK : E_IO;
	do {
		errno = 0;
		entry = fts_read(walk);
	} while (entry && (entry->fts_info == FTS_D || remove(entry->fts_path) == 0 || errno == ENOENT));
	int error = errno;

	fts_close(walk);
	errno = error;
	return error == 0 ? OK : E_IO;
}

uint64_t fs_tree_bytes(const char *path)
{
	char *roots[] = { (char *)(uintptr_t)path, NULL };
	FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
	uint64_t bytes = 0;

	if (!walk)
		return 0;
	for (const FTSENT *entry; (entry = fts_read(walk)) != NULL;)
		if (entry->fts_info == FTS_F)
			bytes += (uint64_t)entry->fts_statp->st_blocks * S_BLKSIZE;
	fts_close(walk);
	return bytes;
}

bool fs_exists(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0;
}

size_t fs_read_tail(const char *path, char *ret, size_t cap)
{
	FILE *file = fopen(path, "re");

	if (!file)
		return 0;
	if (fseeko(file, -(off_t)cap, SEEK_END) != 0)
		(void)fseeko(file, 0, SEEK_SET);
	size_t len = fread(ret, 1, cap, file);

	fclose(file);
	return len;
}

bool fs_is_locked(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return false;
	bool is_locked = flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;

	close(fd);
	return is_locked;
}
