/* request.h - the brokers' requests for a replicator's mirror. They are in the arena, and point into the JSON. */
#ifndef CONTROL_REPLICATORS_REQUEST_H
#define CONTROL_REPLICATORS_REQUEST_H

#include <jansson.h>

#include "base/mem.h"
#include "wire/mirror_gen.h"

/* source: from replicator_build_properties(). */
struct create_mirror_request *replicator_build_create(const json_t *replicator, json_t *source, struct arena *arena);
/* Sets the selection and the flags. */
struct alter_mirror_request *replicator_build_alter(const json_t *replicator, struct arena *arena);
struct alter_mirror_request *replicator_build_alter_source(const json_t *replicator, json_t *source,
							   struct arena *arena);

#endif
