/* tier.c - the tier process: everything that talks to the object store. */
#include "broker/role.h"

int tier_start(struct role_env *env)
{
	env->ready(env);
	return OK;
}

void tier_wake(struct role_env *env)
{
	bool all = false;

	while (bell_take(env->bells, &all) != UINT32_MAX)
		continue;
}

void tier_drain(struct role_env *env)
{
	env->loop->calls->stop(env->loop, 0);
}
