/* administrator.h - the cluster's first user, and the client properties and the profile that log in as that user. */
#ifndef TOOLS_HOSTS_ADMINISTRATOR_H
#define TOOLS_HOSTS_ADMINISTRATOR_H

#include "directory.h"

/* Ends the program if a profile has this name, since it may hold the only copy of another cluster's password. */
void administrator_check_profile_is_free(const char *name);
/* Writes admin.properties with a new password. Returns the lines of broker.conf that create the user. */
const char *administrator_create(const struct directory *d);
/* Gives admin.properties and the profile the present addresses and paths. A missing profile is created. */
void administrator_update(const struct directory *d);
/* So many random bytes, in hexadecimal. At most 32. */
const char *administrator_make_secret(int32_t bytes);

#endif
