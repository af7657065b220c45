/* identity_os.c - see identity_os.h. */
#include "os/identity_os.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "os/disk/file_os.h"
#include "os/log_os.h"

#define LINE_BYTES 64
#define NAME_BYTES 200			/* of a longer one the end is kept, with a checksum of all */

static const struct {
	const char *file, *key, *role;
} kinds[] = {
	[IDENTITY_BROKER] = { "meta.properties", "directory.id=", "supervisor" },
	[IDENTITY_QUORUM] = { "meta", "disk.id=", "quorum" },
};

/* Links are not followed, since they may lead to the missing volume. */
bool identity_locate(const char *parent, const char *directory, char ret[PATH_MAX])
{
	char name[PATH_MAX] = "", checksum[16] = "";
	size_t n = 0;

	if (!parent || !parent[0])
		return false;
	for (const char *c = directory; *c && n + 1 < sizeof name; c++)
		if (*c != '/' || (n > 0 && c[1] != '/' && c[1] != 0))
			name[n++] = (char)(*c == '/' ? '-' : *c);
	if (n > NAME_BYTES)
		snprintf(checksum, sizeof checksum, "%08x-", crc32c(0, name, n));
	return snprintf(ret, PATH_MAX, "%s/%s%s.id", parent, checksum, name + (n > NAME_BYTES ? n - NAME_BYTES : 0)) <
	       PATH_MAX;
}

/* False: nothing is recorded on this machine. */
static bool find_record(const char *directory, char ret[PATH_MAX])
{
	return identity_locate(getenv(IDENTITY_VARIABLE), directory, ret);
}

/* The line that begins with `key`, or "". False: the file cannot be read, for another reason than its absence. */
static bool read_id(const char *path, const char *key, char ret[LINE_BYTES])
{
	char *text = file_read_text(path, NULL), *rest = text;

	ret[0] = 0;
	if (!text)
		return errno == ENOENT || errno == ENOTDIR;
	for (char *line; (line = strsep(&rest, "\r\n")) != NULL;)
		if (strncmp(line, key, strlen(key)) == 0)
			snprintf(ret, LINE_BYTES, "%s", line);
	mem_free(text);
	return true;
}

static bool read_directory_id(enum identity_kind kind, const char *directory, char ret[LINE_BYTES])
{
	char path[PATH_MAX];

	return snprintf(path, sizeof path, "%s/%s", directory, kinds[kind].file) < PATH_MAX &&
	       read_id(path, kinds[kind].key, ret);
}

/* What cannot be read is left to the start, which reports it. */
void identity_check(struct preflight *p, enum identity_kind kind, const char *directory)
{
	char record[PATH_MAX], recorded[LINE_BYTES], found[LINE_BYTES];

	if (!find_record(directory, record) || !read_id(record, kinds[kind].key, recorded) || !recorded[0] ||
	    !read_directory_id(kind, directory, found) || strcmp(recorded, found) == 0)
		return;
	preflight_fail(p, "%.120s %s: is its volume mounted? If the disk was replaced, or the directory emptied or "
			  "exchanged on purpose, delete %.200s and start again",
		       directory,
		       found[0] ? "is not this node's previous directory" :
				  "is empty, but this node has had data there",
		       record);
}

bool identity_find(enum identity_kind kind, const char *directory, char ret[PATH_MAX])
{
	char recorded[LINE_BYTES];

	return find_record(directory, ret) && read_id(ret, kinds[kind].key, recorded) && recorded[0];
}

bool identity_was_used_here(enum identity_kind kind, const char *id)
{
	const char *parent = getenv(IDENTITY_VARIABLE), *key = kinds[kind].key;
	DIR *records = parent ? opendir(parent) : NULL;
	char path[PATH_MAX], line[LINE_BYTES];
	bool found = false;

	if (!records)
		return false;
	for (const struct dirent *entry; !found && (entry = readdir(records)) != NULL;)
		if (snprintf(path, sizeof path, "%s/%s", parent, entry->d_name) < PATH_MAX && read_id(path, key, line))
			found = line[0] && strcmp(line + strlen(key), id) == 0;
	closedir(records);
	return found;
}

static bool write_durably(const char *path, const char *line)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);

	if (fd < 0)
		return false;
	bool ok = dprintf(fd, "%s\n", line) > 0 && fsync(fd) == 0;

	close(fd);
	return ok;
}

static bool sync_directory(const char *path)
{
	int fd = path ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	bool ok = fd >= 0 && fsync(fd) == 0;

	if (fd >= 0)
		close(fd);
	return ok;
}

void identity_record(enum identity_kind kind, const char *directory)
{
	char record[PATH_MAX], temporary[PATH_MAX + 8], id[LINE_BYTES], detail[PATH_MAX + 100];

	if (!find_record(directory, record) || (read_id(record, kinds[kind].key, id) && id[0]) ||
	    !read_directory_id(kind, directory, id) || !id[0])
		return;
	snprintf(temporary, sizeof temporary, "%s.new", record);
	if (write_durably(temporary, id) && rename(temporary, record) == 0 && sync_directory(getenv(IDENTITY_VARIABLE)))
		return;
	snprintf(detail, sizeof detail, "%s: %s", record, strerror(errno));
	log_os(kinds[kind].role, LOG_OS_WARN, "the id of the data directory cannot be recorded: this node would start "
	       "without its volume", detail, "Create the directory of " IDENTITY_VARIABLE " for this user.");
}

const char *identity_forbids_founding(void)
{
	const char *path = getenv(IDENTITY_FOUNDED_VARIABLE);

	return path && access(path, F_OK) == 0 ? "all quorum nodes have empty directories, but this cluster has had "
						 "data: are their volumes mounted? No new quorum is formed" :
						 NULL;
}
