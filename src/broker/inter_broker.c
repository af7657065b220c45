/* inter_broker.c - see inter_broker.h. */
#include "broker/inter_broker.h"

#include "base/conf.h"
#include "meta/image.h"

const char *inter_broker_listener(const struct role_env *env)
{
	const char *name = conf_str(env->conf, "inter.broker.listener.name");

	return name && name[0] ? name : env->listeners[0].name;
}

struct kafka_client *inter_broker_client(struct role_env *env, const struct image *image, int32_t broker,
					 const char *client_id, uint32_t response_bytes_max)
{
	struct kafka_client_options options = { .net = env->net, .loop = env->loop, .clock = env->clock,
						.client_id = client_id, .response_bytes_max = response_bytes_max };
	struct image_endpoint endpoint;
	struct image_broker b;

	if (!image_broker_by_id(image, broker, &b) || b.epoch == 0 ||
	    !image_endpoint(image, &b, str_of(inter_broker_listener(env)), &endpoint))
		return NULL;
	return kafka_client_new(&options, endpoint.host, endpoint.port);
}
