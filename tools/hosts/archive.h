/* archive.h - a host's files as a tar archive. A failure ends the program. */
#ifndef TOOLS_HOSTS_ARCHIVE_H
#define TOOLS_HOSTS_ARCHIVE_H

#include "common.h"

/* Of the files of a directory. tar reports no error for an archive that ends between two files, so `last` marks it. */
struct bytes archive_pack(const char *directory, const char *last);
/* Into a new directory. */
void archive_unpack(int archive, const char *directory);

#endif
