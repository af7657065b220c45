/* property_values.h - the values of properties, as Kafka's formatter and line reader take them. */
#ifndef TOOLS_KAFKA_PROPERTY_VALUES_H
#define TOOLS_KAFKA_PROPERTY_VALUES_H

#include "base/conf.h"
#include "base/properties.h"
#include "base/strings.h"

static inline const char *property_text(const struct properties *list, const char *name, const char *fallback)
{
	const struct property *property = properties_find(list, name);

	return property ? property->value : fallback;
}

/* Everything but "true" is false. */
static inline bool property_flag(const struct properties *list, const char *name, bool fallback)
{
	const char *value = property_text(list, name, NULL);

	return value ? str_is_nocase(conf_trim(str_of(value)), "true") : fallback;
}

#endif
