/* file_os.c - see file_os.h. */
#include "os/disk/file_os.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/str.h"
#include "base/text_file.h"

#define TEXT_BYTES_MAX (16u << 20)

char *file_read_text(const char *path, size_t *ret_len)
{
	FILE *f = fopen(path, "re");
	char chunk[4096], *text = NULL;
	struct buf raw;
	size_t len = 0;

	if (!f)
		return NULL;
	buf_init(&raw, TEXT_BYTES_MAX);
	while (!raw.bad && !feof(f) && !ferror(f)) {
		size_t got = fread(chunk, 1, sizeof chunk, f);

		if (got > 0)
			buf_put(&raw, chunk, got);
	}
	int error = ferror(f) ? errno : raw.bad ? EFBIG : 0;

	fclose(f);
	if (error == 0)
		text = text_file_decode(raw.p ? (const char *)raw.p : "", raw.len, &len);
	buf_release(&raw);
	if (ret_len)
		*ret_len = len;
	errno = error;
	return text;
}

int file_read_properties(struct properties *list, const char *path, char *err, size_t cap)
{
	size_t len;
	char *text = file_read_text(path, &len);

	if (!text) {
		snprintf(err, cap, "cannot read %s: %s", path, strerror(errno));
		return E_NOENT;
	}
	int rc = properties_parse(list, path, text, len, err, cap);

	mem_free(text);
	return rc;
}

/* A directory that cannot be listed may hold data, so it counts. */
static bool holds_data(const char *path)
{
	DIR *dir = opendir(path);
	const struct dirent *entry;

	if (!dir)
		return errno != ENOENT && errno != ENAMETOOLONG;
	errno = 0;
	do
		entry = readdir(dir);
	while (entry && (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0));
	bool found = entry || errno != 0;

	closedir(dir);
	return found;
}

static struct str trim_end(const char *text)
{
	struct str s = str_of(text);

	while (s.len > 0 && (unsigned char)s.p[s.len - 1] <= ' ')
		s.len--;
	return s;
}

bool file_keep_literal_path(struct property *p, const char *literal, char *ret, size_t cap)
{
	char path[PATH_MAX], warning[512];

	snprintf(path, sizeof path, "%.*s", (int)trim_end(literal).len, literal);
	if ((str_is(trim_end(p->value), path) && !strstr(path, "${")) || !holds_data(path))
		return false;
	snprintf(warning, sizeof warning, "%.100s: %.200s exists under exactly this name, so escapes and placeholders "
		 "are not applied to it. To have them applied, stop the daemon and move it.", p->name, path);
	property_message(p, warning, ret, cap);
	property_replace(p, path, strlen(path));
	return true;
}

const char *file_path_below(const char *path, const char *dir)
{
	size_t len = strcmp(dir, "/") == 0 ? 0 : strlen(dir);

	return strncmp(path, dir, len) == 0 && (path[len] == 0 || path[len] == '/') ? path + len : NULL;
}

void file_each_mount(const char *mountinfo, void (*on_mount)(void *ctx, const struct file_mount *mount), void *ctx)
{
	char *text = file_read_text(mountinfo, NULL), *rest = text;

	/* ID PARENT DEVICE ROOT POINT OPTIONS [TAG...] - TYPE SOURCE OPTIONS */
	for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
		char *tail = strstr(line, " - ");
		struct file_mount mount;

		if (!tail)
			continue;
		tail += 3;
		for (int skipped = 0; skipped < 3; skipped++)
			strsep(&line, " ");
		mount.root = strsep(&line, " ");
		mount.point = strsep(&line, " ");
		mount.type = strsep(&tail, " ");
		strsep(&tail, " ");
		mount.options = tail;
		if (mount.point && mount.options)
			on_mount(ctx, &mount);
	}
	mem_free(text);
}
