/*
 * directories.h - where a topic's logs lie on the brokers: in <directory>-<partition>.
 *
 * A topic's directory is chosen at its creation and never changes, so no file moves when the topic gets another name.
 * It is the topic's name, or else <name>+<id>. No topic's name has a plus.
 *
 *   /topics/<name>   [2, id, partitions, directory], and what mirrors.h adds, unless the directory is the name
 */
#ifndef META_DIRECTORIES_H
#define META_DIRECTORIES_H

#include "meta/state.h"

static inline const char *meta_topic_directory(const struct meta_topic *t)
{
	return t->directory ? t->directory : t->name;
}

/* <name>+<id>, in `room`. A long name is cut. */
struct str meta_make_directory(struct str name, const struct uuid *id, char room[META_NAME_MAX + 1]);
/* The name that t has lost by an exchange, cut like a directory's; empty: it has lost none. */
struct str meta_former_name(const struct meta_topic *t);
/* Whether a former name, which may have been cut, stands for this name. */
bool meta_former_name_is(struct str former_name, struct str name);
/* NULL: no topic has it. */
struct meta_topic *meta_topic_by_directory(const struct meta *m, struct str directory);
/* The topic with this id, which has the name or has lost it by an exchange; NULL: it was deleted. */
struct meta_topic *meta_topic_once_named(const struct meta *m, struct str name, const struct uuid *id);
/* Searches all topics. */
struct meta_topic *meta_topic_by_id(const struct meta *m, const struct uuid *id);
/* Changes with each exchange, and is never 0. */
uint64_t meta_names_stamp(const struct meta *m);

/* For state.c. An empty directory is the topic's name. */
bool meta_directory_is_valid(struct str directory);
void meta_set_directory(struct meta *m, struct meta_topic *t, struct str directory);

#endif
