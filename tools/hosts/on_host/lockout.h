/*
 * lockout.h - finds a change of a broker's listeners after which its present clients could not get in.
 *
 * A client is configured with a port, a protocol and a mechanism. Adding a listener or a mechanism passes, and so does
 * removing one of several, so clients can be moved in two changes. Replacing one in a single change does not pass.
 */
#ifndef TOOLS_HOSTS_ON_HOST_LOCKOUT_H
#define TOOLS_HOSTS_ON_HOST_LOCKOUT_H

#include "tools/hosts/common.h"

/* Describes the listener that the clients would lose; NULL: there is none. */
const char *lockout_find(const struct properties *present, const struct properties *wanted);

#endif
