/* schema_file.c - see schema_file.h. */
#include "schema/schema_file.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "os/disk/file_os.h"

#define IMPORTS_MAX 200

struct imports {
	struct schema_file *file;
	json_t *references, *seen;
};

/* A file that does not exist is no failure unless it is needed. */
static json_t *read_text(struct schema_file *file, const char *path, bool is_needed)
{
	size_t len;
	char *text = file_read_text(path, &len);

	if (!text && !is_needed && (errno == ENOENT || errno == ENOTDIR || errno == ENAMETOOLONG))
		return NULL;
	json_t *string = text ? json_stringn(text, len) : NULL;

	if (!string) {
		file->failure = text ? "the file is not UTF-8" : strerror(errno);
		(void)snprintf(file->failed_path, sizeof file->failed_path, "%s", path);
	}
	mem_free(text);
	return string;
}

static json_t *read_import(struct schema_file *file, const char *name)
{
	const char *slash = strrchr(file->path, '/');
	char path[PATH_MAX];

	for (size_t i = 0; i < file->directories_n; i++) {
		if (snprintf(path, sizeof path, "%s/%s", file->directories[i], name) >= PATH_MAX)
			continue;
		json_t *text = read_text(file, path, false);

		if (text || file->failure)
			return text;
	}
	int directory_len = slash ? (int)(slash + 1 - file->path) : 0;

	if (snprintf(path, sizeof path, "%.*s%s", directory_len, file->path, name) >= PATH_MAX)
		return NULL;
	return read_text(file, path, false);
}

static const char *skip_comment(const char *at)
{
	const char *end = strncmp(at, "/*", 2) == 0 ? strstr(at + 2, "*/") : NULL;

	return end ? end + 2 : strncmp(at, "//", 2) == 0 ? strchrnul(at, '\n') :
							   at;
}

/* The next quoted name that ends in ".proto", or NULL; only imports have such. *at moves past it. */
static json_t *take_import_name(const char **at)
{
	for (const char *p = *at; *p;) {
		const char *end = *p == '"' || *p == '\'' ? strchr(p + 1, *p) : NULL;

		if (end && end - p > (int)strlen(".proto") && strncmp(end - strlen(".proto"), ".proto", 6) == 0) {
			*at = end + 1;
			return json_stringn(p + 1, (size_t)(end - p - 1));
		}
		p = end ? end + 1 : skip_comment(p) > p ? skip_comment(p) :
							  p + 1;
	}
	return NULL;
}

/* What is not found may be built in, or not be needed. NOLINTNEXTLINE(misc-no-recursion): IMPORTS_MAX deep */
static void add_imports(struct imports *imports, const char *text)
{
	for (json_t *name; !imports->file->failure && (name = take_import_name(&text)) != NULL; json_decref(name)) {
		if (json_object_get(imports->seen, json_string_value(name)) ||
		    json_object_size(imports->seen) == IMPORTS_MAX)
			continue;
		json_t *other = read_import(imports->file, json_string_value(name));

		if (!other)
			continue;
		json_object_set_new(imports->seen, json_string_value(name), json_true());
		add_imports(imports, json_string_value(other));
		json_array_append_new(imports->references, json_pack("{s:O, s:o}", "name", name, "schema", other));
	}
}

const char *schema_file_find_type(const char *path)
{
	const char *extension = strrchr(path, '.');

	if (!extension)
		return NULL;
	if (strcasecmp(extension, ".avsc") == 0)
		return "AVRO";
	if (strcasecmp(extension, ".proto") == 0)
		return "PROTOBUF";
	return strcasecmp(extension, ".json") == 0 ? "JSON" : NULL;
}

json_t *schema_file_read(struct schema_file *file)
{
	struct imports imports = { file, json_array(), json_object() };
	json_t *text = read_text(file, file->path, true), *definition = NULL;

	if (text && strcmp(file->type, "PROTOBUF") == 0)
		add_imports(&imports, json_string_value(text));
	if (!file->failure)
		definition = json_pack("{s:s, s:O, s:O, s:s*}", "type", file->type, "schema", text,
				       "references", imports.references, "message", file->message);
	if (!definition && !file->failure)
		file->failure = "the name of the message is not UTF-8";
	json_decref(text);
	json_decref(imports.references);
	json_decref(imports.seen);
	return definition;
}
