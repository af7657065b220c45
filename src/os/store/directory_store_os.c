/* directory_store_os.c - see directory_store_os.h. */
#include "os/store/directory_store_os.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "base/vector.h"
#include "io/disk.h"
#include "os/clock_os.h"

#define INCOMING ".incoming"
#define PATH_BYTES (2 * STORE_KEY_BYTES)	/* below the root: the prefix and a key */
#define WRITE_BYTES (1u << 20)
#define ABANDONED_S 3600			/* an incoming file that is not written to for so long is removed */
#define RENAME_ATTEMPTS 20			/* a delete may remove the directories that a put has just made */
#define HINT_ROOT "Create or mount the directory of rsm.config.storage.root, and let the broker's user write to it."

struct directory_store {
	struct store_backend backend;	/* first member */
	char *root, *prefix;
	_Atomic time_t swept;
};

struct request {
	struct directory_store *store;
	struct store_job *job;
	struct store_op *op;
	int root;
	char path[PATH_BYTES];
};

static int fail(const struct request *r, const char *verb)
{
	int error = errno;
	bool denied = error == EACCES || error == EPERM || error == EROFS;
	bool full = error == ENOSPC || error == EDQUOT;

	return store_fail(r->op, denied ? E_PERM : E_IO,
			  denied ? HINT_ROOT : full ? "Free up space in the file system of rsm.config.storage.root." :
						      NULL,
			  "cannot %s %s/%s: %s", verb, r->store->root, r->path, strerror(error));
}

static DIR *open_directory(int at, const char *path)
{
	int fd = openat(at, *path ? path : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *directory = fd >= 0 ? fdopendir(fd) : NULL;

	if (fd >= 0 && !directory)
		close(fd);
	return directory;
}

/* ---- put ---- */

/* Removes what killed processes have left. */
static void sweep_incoming(const struct request *r)
{
	time_t now = time(NULL);
	struct stat st;

	if (llabs(now - atomic_load(&r->store->swept)) < ABANDONED_S)
		return;
	atomic_store(&r->store->swept, now);
	DIR *directory = open_directory(r->root, INCOMING);

	if (!directory)
		return;
	for (const struct dirent *e; (e = readdir(directory)) != NULL; store_job_note_progress(r->job))
		if (fstatat(dirfd(directory), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
		    now - st.st_mtime > ABANDONED_S)
			unlinkat(dirfd(directory), e->d_name, 0);
	closedir(directory);
}

/* Whole buffers bypass the page cache where they can: that costs less CPU, and leaves the cache to the logs. */
static bool write_buffer(int fd, const uint8_t *p, size_t len)
{
	bool direct = len == WRITE_BYTES;

	while (len > 0) {
		(void)fcntl(fd, F_SETFL, direct ? O_DIRECT : 0);
		ssize_t written = write(fd, p, len);

		if (written < 0 && !(direct && errno == EINVAL))
			return false;
		direct = false;
		p += max(written, 0);
		len -= (size_t)max(written, 0);
	}
	return true;
}

static int write_body(const struct request *r, int fd)
{
	void **memory = store_job_thread_state(r->job);

	if (!*memory)
		*memory = mem_alloc(WRITE_BYTES + DISK_BLOCK);
	uint8_t *buffer = (uint8_t *)*memory + (-(uintptr_t)*memory & (DISK_BLOCK - 1));
	size_t len = 0, got;

	do {
		int err = store_job_read_body(r->job, buffer + len, WRITE_BYTES - len, &got);

		if (err != OK)
			return err;
		len += got;
		if ((len == WRITE_BYTES || got == 0) && !write_buffer(fd, buffer, len))
			return fail(r, "write");
		len %= WRITE_BYTES;
	} while (got > 0);
	return fdatasync(fd) == 0 ? OK : fail(r, "sync");
}

static bool make_directory(int root, const char *path)
{
	return mkdirat(root, path, 0777) == 0 || errno == EEXIST;
}

static bool sync_directory(int root, const char *path)
{
	int fd = openat(root, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool synced = fd >= 0 && fsync(fd) == 0;
	int error = errno;

	if (fd >= 0)
		close(fd);
	errno = error;
	return synced;
}

/* For each directory between the root and the file, from the top. */
static bool for_each_parent(struct request *r, bool (*act)(int root, const char *path))
{
	bool ok = true;

	for (char *slash = r->path; ok && (slash = strchr(slash, '/')) != NULL; slash++) {
		store_job_note_progress(r->job);
		*slash = 0;
		ok = act(r->root, r->path);
		*slash = '/';
	}
	return ok;
}

/* All parents are synced, because whoever made one may not have synced it yet. */
static int publish(struct request *r, const char *incoming)
{
	for (int attempt = 1; !for_each_parent(r, make_directory) || renameat(r->root, incoming, r->root, r->path) != 0;
	     attempt++)
		if (errno != ENOENT || attempt == RENAME_ATTEMPTS)
			return fail(r, "create");
	return sync_directory(r->root, ".") && for_each_parent(r, sync_directory) ? OK : fail(r, "sync");
}

static int put(struct request *r)
{
	char incoming[64];
	uint64_t name[2];

	sweep_incoming(r);
	os_random(name, sizeof name);
	snprintf(incoming, sizeof incoming, INCOMING "/%016" PRIx64 "%016" PRIx64, name[0], name[1]);
	int fd = make_directory(r->root, INCOMING) ?
		 openat(r->root, incoming, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640) : -1;

	if (fd < 0)
		return fail(r, "create");
	int err = write_body(r, fd);

	if (close(fd) != 0 && err == OK)
		err = fail(r, "write");
	if (err == OK)
		err = publish(r, incoming);
	if (err != OK)
		unlinkat(r->root, incoming, 0);
	return err;
}

/* ---- get and delete ---- */

static int read_file(const struct request *r, int fd)
{
	struct store_op *op = r->op;
	bool whole = op->action == STORE_GET_WHOLE;
	struct stat st;

	if (fstat(fd, &st) != 0)
		return fail(r, "read");
	uint64_t size = (uint64_t)st.st_size, off = whole ? 0 : op->get.off, len = whole ? size : op->get.len;

	if (whole ? size > op->get.len : off > size || len > size - off)
		return store_fail(op, whole ? E_LIMIT : E_RANGE, NULL, "%s/%s has %" PRIu64 " bytes, %s than expected",
				  r->store->root, r->path, size, whole ? "more" : "fewer");
	while (op->get.ret_len < len) {
		size_t cap;
		void *room = store_job_room(r->job, &cap);
		ssize_t got = pread(fd, room, cap, (off_t)(off + op->get.ret_len));

		if (got == 0)
			errno = ENODATA;
		if (got <= 0)
			return fail(r, "read");
		if (!store_job_received(r->job, (size_t)got))
			return E_CLOSED;
	}
	return OK;
}

static int get(const struct request *r)
{
	int fd = openat(r->root, r->path, O_RDONLY | O_CLOEXEC);

	if (fd < 0 && errno == ENOENT)
		return store_fail(r->op, E_NOENT, NULL, "%s/%s does not exist", r->store->root, r->path);
	if (fd < 0)
		return fail(r, "open");
	int err = read_file(r, fd);

	close(fd);
	return err;
}

/* Also removes the directories that become empty. */
static int delete(struct request *r)
{
	char *slash;

	if (unlinkat(r->root, r->path, 0) != 0 && errno != ENOENT)
		return fail(r, "delete");
	while ((slash = strrchr(r->path, '/')) != NULL) {
		*slash = 0;
		if (unlinkat(r->root, r->path, AT_REMOVEDIR) != 0 && errno != ENOENT)
			break;
	}
	return sync_directory(r->root, slash ? r->path : ".") || errno == ENOENT ? OK : fail(r, "sync");
}

/* ---- list ---- */

struct names {				/* those of directories end with a slash, so that they sort as their keys do */
	char **v;
	size_t n, cap;
};

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Of the directory r->path: the keys that are above `after`, and the directories that can hold such keys. */
static bool read_names(const struct request *r, DIR *directory, const char *after, struct names *names)
{
	const char *prefix = r->path + strlen(r->store->prefix);
	char key[PATH_BYTES + 2];
	struct stat st;

	for (const struct dirent *e; errno = 0, (e = readdir(directory)) != NULL;) {
		bool is_directory = e->d_type == DT_DIR;

		store_job_note_progress(r->job);
		if (e->d_type == DT_UNKNOWN && fstatat(dirfd(directory), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0)
			is_directory = S_ISDIR(st.st_mode);
		size_t len = (size_t)snprintf(key, sizeof key, "%s%s%s", prefix, e->d_name, is_directory ? "/" : "");

		if (is_directory ? !store_is_prefix(key) || strncmp(key, after, len) < 0 :
				   !store_is_key(key) || strcmp(key, after) <= 0)
			continue;
		vector_push(names->v, names->n, names->cap, mem_strdup(key, len));
	}
	if (errno != 0 && errno != ENOENT)
		return false;
	if (names->n > 1)
		qsort(names->v, names->n, sizeof *names->v, compare_names);
	return true;
}

static int list_file(const struct request *r, const char *key)
{
	struct store_list *list = &r->op->list;
	struct stat st;

	store_job_note_progress(r->job);
	if (fstatat(r->root, r->path, &st, AT_SYMLINK_NOFOLLOW) != 0)
		return errno == ENOENT ? OK : fail(r, "list");
	if (!S_ISREG(st.st_mode))
		return OK;
	list->ret_more = list->ret_n == list->cap;
	if (!list->ret_more) {
		memcpy(list->entries[list->ret_n].key, key, strlen(key) + 1);
		list->entries[list->ret_n++].bytes = (uint64_t)st.st_size;
	}
	return OK;
}

static int list_directory(struct request *r, const char *after)
{
	DIR *directory = open_directory(r->root, r->path);
	struct names names = { 0 };

	if (!directory)
		return errno == ENOENT ? OK : fail(r, "list");
	int err = read_names(r, directory, after, &names) ? OK : fail(r, "list");

	closedir(directory);
	for (size_t i = 0; i < names.n; i++) {
		const char *name = names.v[i];

		if (err == OK && !r->op->list.ret_more) {
			snprintf(r->path, sizeof r->path, "%s%s", r->store->prefix, name);
			err = name[strlen(name) - 1] == '/' ? list_directory(r, after) : list_file(r, name);
		}
		mem_free(names.v[i]);
	}
	mem_free(names.v);
	return err;
}

static int list(struct request *r)
{
	struct store_list *list = &r->op->list;
	char after[STORE_KEY_BYTES];

	snprintf(after, sizeof after, "%s", list->after ? list->after : "");
	list->ret_n = 0;
	list->ret_more = false;
	return list_directory(r, after);
}

static int perform(struct request *r, enum store_action action)
{
	if (action == STORE_PUT)
		return put(r);
	if (action == STORE_DELETE)
		return delete (r);
	if (action == STORE_LIST)
		return list(r);
	return get(r);
}

static int run(struct store_backend *backend, struct store_job *job, struct store_op *op)
{
	struct request r = { .store = (struct directory_store *)backend, .job = job, .op = op };

	r.root = open(r.store->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (r.root < 0)
		return store_fail(op, E_IO, HINT_ROOT, "cannot open %s: %s", r.store->root, strerror(errno));
	snprintf(r.path, sizeof r.path, "%s%s", r.store->prefix, op->key);
	int err = perform(&r, op->action);

	close(r.root);
	return err;
}

struct store_backend *directory_store_new(const char *root, const char *prefix, uint32_t timeout_ms)
{
	struct directory_store *store = mem_alloc(sizeof *store);

	store->backend = (struct store_backend){ .run = run, .free_thread_state = mem_free, .timeout_ms = timeout_ms };
	store->root = mem_strdup(root, strlen(root));
	store->prefix = mem_strdup(prefix, strlen(prefix));
	return &store->backend;
}
