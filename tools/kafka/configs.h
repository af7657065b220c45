/* configs.h - what the files of kafka-configs share. The functions return an exit code. */
#ifndef TOOLS_KAFKA_CONFIGS_H
#define TOOLS_KAFKA_CONFIGS_H

#include "arguments.h"
#include "tools/kclient.h"

struct entity_type {
	const char *name;		/* of --entity-type, which is a plural */
	const char *option, *defaults_option;	/* the shorthands; the second may be NULL */
	int8_t resource;		/* in DescribeConfigs; 0: it has quotas instead */
	int8_t dynamic_source;
	const char *quota_entity;
};

struct entity {
	const struct entity_type *type;
	const char *name;		/* "": the default entity; NULL: all entities of the type */
};

struct config_job {
	const struct cli *c;
	struct entity entities[2];	/* only a user and a client go together */
	int entities_n;
	struct properties added, deleted;	/* the deleted ones have no values */
};

/* Topics, brokers, groups and client metrics. */
int configs_describe_resources(struct kc *k, const struct config_job *job);
int configs_alter_resource(struct kc *k, const struct config_job *job);
/* Quotas and SCRAM credentials of users, clients and addresses. */
int configs_describe_clients(struct kc *k, const struct config_job *job);
int configs_alter_client(struct kc *k, const struct config_job *job);

#endif
