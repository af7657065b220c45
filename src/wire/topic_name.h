/* topic_name.h - Kafka's rules for the names of topics. */
#ifndef WIRE_TOPIC_NAME_H
#define WIRE_TOPIC_NAME_H

#include "base/str.h"

/* Trap 24: 1-249 of [a-zA-Z0-9._-], not "." or "..". */
bool topic_name_ok(struct str name);
/* Trap 26: exactly three names. */
bool topic_is_internal(struct str name);

#endif
