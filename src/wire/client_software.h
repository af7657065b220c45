/* client_software.h - what the name and version in a client's ApiVersions request say about its library. */
#ifndef WIRE_CLIENT_SOFTWARE_H
#define WIRE_CLIENT_SOFTWARE_H

#include <stdbool.h>
#include <string.h>

/* In both functions, `software` is the name, a space and the version. */

/*
 * librdkafka 2.4 to 2.8 uses freed memory once a name has got another topic id (confluentinc/librdkafka#4964). Some of
 * Confluent's bindings append the library's version to their own, and the others have the same one.
 */
static inline bool software_crashes_on_new_topic_id(const char *software)
{
	const char *version = strchr(software, ' ');

	if (!version || (!strstr(software, "rdkafka") && !strstr(software, "confluent-kafka")))
		return false;
	const char *appended = strstr(version, "rdkafka-");

	version = appended ? appended + strlen("rdkafka-") : version + 1;
	if (version[0] == 'v')
		version++;
	return strncmp(version, "2.", 2) == 0 && version[2] >= '4' && version[2] <= '9' && version[3] == '.';
}

/* franz-go fails all further records of a topic that has got another id, until it is restarted. */
static inline bool software_is_franz_go(const char *software)
{
	return strncmp(software, "kgo ", strlen("kgo ")) == 0;
}

#endif
