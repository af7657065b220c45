/* users.h - what the verbs of `moldau users` share. */
#ifndef TOOLS_USERS_H
#define TOOLS_USERS_H

#include "tools/ops/users.h"

#define PASSWORD_MAX 1024
#define PASSWORD_BYTES (PASSWORD_MAX + 3)

struct user_login {
	const char *user, *password;
};

/* All return an exit status, and print the reason for any but CLI_OK. */
int users_create(struct kc *k, const struct cli *c);
/* Writes DIRECTORY/USER.EXTENSION as users_create() would, for --client, which must be valid. It changes no user. */
int users_write_client_files(struct kc *k, const struct cli *c, const char *directory, const struct user_login *v,
			     int32_t count);
/* For a user that is to get a password. */
int users_check_name(const char *name);
/* From --password-file, the terminal or the standard input. */
int users_read_password(const struct cli *c, char ret[PASSWORD_BYTES]);
/* The change that stores it with one mechanism or, for 0, with both, and what must follow once that is made. */
struct user_change users_plan_password(const struct cli *c, const char *user, const char *password,
				       enum scram_mechanism only);
void users_note_password(struct kc *k, const struct cli *c, const struct user_change *change);
/* For user_change.disconnects, if the user has another password now. */
bool users_should_disconnect(struct kc *k, const struct cli *c, const char *user);
int users_alter(struct kc *k, struct user_change *change);

/* That of --mechanism, or 0. Ends the program if the option names neither. */
enum scram_mechanism users_mechanism_option(const struct cli *c);
const char *users_mechanism_name(enum scram_mechanism mechanism);
/* That of --iterations. Ends the program if it is out of range. */
int32_t users_iterations_option(const struct cli *c);

#endif
