/* administrator.h - the cluster's first user, and the client properties and the profile that log in as that user. */
#ifndef TOOLS_HOSTS_ADMINISTRATOR_H
#define TOOLS_HOSTS_ADMINISTRATOR_H

#include "auth/records.h"
#include "directory.h"

struct login_option {			/* of `moldau`, without its dashes; name is NULL if there is no login */
	const char *name, *value;
};

/* Ends the program if a profile has this name, since it may hold the only copy of another cluster's password. */
void administrator_check_profile_is_free(const char *name);
/* Writes admin.properties with a new password. Returns the lines of broker.conf that create the user. */
const char *administrator_create(const struct directory *d);
/* Gives admin.properties and the profile the present addresses and paths. A missing profile is created. */
void administrator_update(const struct directory *d);
/* The super user of the broker whose files are in this directory; NULL: it has none. */
const char *administrator_find_name(const char *files);
/* The administrator's name in the first host's files. Ends the program if there is none. */
const char *administrator_require_name(const struct directory *d);
/* Gives admin.properties, the profile and the hosts' settings a new password. Returns the user for the quorum. */
struct auth_user administrator_renew(const struct directory *d);
/* Ends the program if a broker keeps refusing the login of admin.properties. */
void administrator_await_login(const struct directory *d);

/* "Entries" are a value of initial.scram.users, with which a cluster that is set up again gets its first user. */

/* It does not suffice to log in. */
const char *administrator_format_entry(const struct auth_user *user);
/* The administrator's entries of the broker whose files are in this directory; NULL: it has none. */
const char *administrator_read_entries(const char *files);
/* Whether they give the user of admin.properties another password than that file has. */
bool administrator_is_outdated(const struct directory *d, const char *entries);
/* For all hosts, unless theirs agree with admin.properties. */
void administrator_set_entries(const struct directory *d, const char *entries);
/* After an edit of admin.properties, gives the hosts' entries that password. */
void administrator_follow_password(const struct directory *d);
/* If the entries contradict the profile's own password, the profile refers to admin.properties from now on. */
void administrator_repair_profile(const struct directory *d, const char *entries);
/* How commands log in as the administrator, with a password that the entries, which may be NULL, do not contradict. */
struct login_option administrator_choose_login(const struct directory *d, const char *entries);
/* After the cluster has taken a user's new password: if the file logs in as that user, it and the archives follow. */
void administrator_store_password(const char *path, const char *name, const char *password);

/* So many random bytes, in hexadecimal. At most 32. */
const char *administrator_make_secret(int32_t bytes);

#endif
