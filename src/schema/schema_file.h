/* schema_file.h - makes a definition (protocol.h) of a schema's file and those that it imports. */
#ifndef SCHEMA_SCHEMA_FILE_H
#define SCHEMA_SCHEMA_FILE_H

#include <jansson.h>
#include <limits.h>

struct schema_file {
	const char *path, *type;
	const char *message;			/* may be NULL */
	const char *const *directories;		/* where imports are looked for before the file's own directory */
	size_t directories_n;

	char failed_path[PATH_MAX];		/* after a failure */
	const char *failure;
};

/* AVRO, PROTOBUF or JSON, by the extension; otherwise NULL. */
const char *schema_file_find_type(const char *path);
/* A new value, or NULL. It does not parse the schema. */
json_t *schema_file_read(struct schema_file *file);

#endif
