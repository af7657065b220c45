/*
 * streams_topics.h - has the agent create the internal topics of streams groups, with the permissions of a member.
 *
 * Every heartbeat of a group that lacks topics asks for them, so nothing here is retried or stored. What is kept, for
 * the latest few groups, is when the agent was last asked and why it refused.
 */
#ifndef BROKER_COORDINATOR_STREAMS_TOPICS_H
#define BROKER_COORDINATOR_STREAMS_TOPICS_H

#include "group/shard.h"
#include "wire/kafka_gen.h"

#define STREAMS_CREATIONS 32

struct streams_creation {
	uint64_t group_hash;
	uint32_t serial;		/* of its last request; 0: the entry is free */
	uint64_t asked_us;
	char refusal[512];		/* empty: there was none */
};

struct streams_topics {
	struct streams_creation creations[STREAMS_CREATIONS];
	uint32_t last_serial;
};

/* group_port.create_topics */
void streams_topics_create(struct group_port *port, struct group_call *c, struct str group,
			   struct create_topics_request_creatable_topic *topics, int32_t n, struct text *obstacle);
/* The agent's response to the request with this serial number. */
void streams_topics_on_response(struct streams_topics *all, uint32_t serial,
				const struct create_topics_response *response);

#endif
