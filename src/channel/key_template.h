/* key_template.h - the keys of an S3 channel's objects, by the templates of Amazon MSK. No system calls. */
#ifndef CHANNEL_KEY_TEMPLATE_H
#define CHANNEL_KEY_TEMPLATE_H

#include "base/text.h"

#define KEY_TEMPLATE_BYTES_MAX 1024	/* with the prefix */
#define KEY_TEMPLATE_DEFAULT \
	"!{channel-id}/!{topic-name}/year=!{yyyy}/month=!{MM}/day=!{dd}/hour=!{HH}/" \
	"!{topic-name}+!{partition-id}+!{kafka-offset}"
#define KEY_TIME_MS_MAX INT64_C(253402300799999)	/* the end of the year 9999 */

struct key_values {
	const char *channel_id, *topic;
	int32_t partition;
	int64_t offset;			/* of the object's first record */
	int64_t sequence;		/* counts the channel's objects */
	int64_t time_ms;		/* of that record; from 0 to KEY_TIME_MS_MAX */
};

/* NULL, or what is wrong. The prefix may be empty, and may end with a slash. template NULL: the default. */
const char *key_template_check(const char *prefix, const char *template);

/* The other functions take a template that has passed the check. */
void key_template_expand(const char *template, const struct key_values *values, struct text *out);
/* Whether each partition has objects of its own. */
bool key_template_has_partition(const char *template);
/* Records may share an object only if their times are in the same period of this length, counted from 1970. */
int64_t key_template_period_ms(const char *template);

#endif
