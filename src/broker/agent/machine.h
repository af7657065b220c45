/* machine.h - what the agent learns about its machine from the identity files (os/identity_os.h). */
#ifndef BROKER_AGENT_MACHINE_H
#define BROKER_AGENT_MACHINE_H

#include "broker/role.h"

/*
 * True: the broker has served on this machine with its present log directory, and never with the accepted one.
 * ret_file is then the identity file that says so. accepted is NULL for a copy of the present one, which has its id.
 */
typedef bool machine_is_superseded(struct role_env *env, const struct uuid *accepted, char *ret_file, size_t cap);

/* After agent_start(). Without this call, every machine counts as a new one. */
void agent_use_identity_files(struct role_env *env, machine_is_superseded *is_superseded);

#endif
