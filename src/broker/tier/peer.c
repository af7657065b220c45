/* peer.c - connections to tier.sock. */
#include "broker/role.h"

void tier_peer(struct role_env *env, int fd)
{
	(void)env;
	(void)fd;
}
