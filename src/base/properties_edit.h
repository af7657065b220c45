/*
 * properties_edit.h - changes to the text of a properties file that keep its comments, its order and all other entries.
 *
 * Texts are 0-terminated and decoded (text_file_decode()). Each function returns a new text for mem_free(), or NULL if
 * properties_parse() refuses one of its arguments.
 */
#ifndef BASE_PROPERTIES_EDIT_H
#define BASE_PROPERTIES_EDIT_H

/* Replaces the entry's value where it stands, or appends an entry. A NULL value removes all entries of that name. */
char *properties_edit_set(const char *text, const char *name, const char *value);

/*
 * A three-way merge. `edited` is somebody's version of `base`, and gets every change by which `wanted` differs from
 * `base`. Where both have changed an entry, and differently, `wanted` wins and on_conflict is called.
 */
char *properties_edit_merge(const char *base, const char *wanted, const char *edited,
			    void (*on_conflict)(void *ctx, const char *name), void *ctx);

#endif
