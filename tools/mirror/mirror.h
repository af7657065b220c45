/* mirror.h - what the files of moldau mirror share. */
#ifndef TOOLS_MIRROR_H
#define TOOLS_MIRROR_H

#include <jansson.h>

#include "tools/cli.h"
#include "wire/mirror_gen.h"

/* source.c: a new object with the properties of a client's file, and the contents of the files that they name.
 * A wrong file ends the program with CLI_USAGE. */
json_t *mirror_read_source(const char *path);

/* output.c */
void mirror_print_created(const struct cli *c, const struct create_mirror_response *response);
void mirror_print_list(const struct cli *c, const struct describe_mirrors_response *response);
void mirror_print_description(const struct cli *c, const struct describe_mirrors_response_mirror *mirror);
/* Keeps in an object the topics and groups that are not copied, which a promoted mirror no longer tells. */
void mirror_note_omissions(json_t *omissions, const struct describe_mirrors_response_mirror *mirror);
/* As warnings. Returns their number. */
size_t mirror_print_omissions(const json_t *omissions, bool with_topics);

#endif
