/* refuse.h - how a check of an admin request returns Kafka's error code together with its message. */
#ifndef META_ADMIN_REFUSE_H
#define META_ADMIN_REFUSE_H

#include "base/str.h"

static inline int16_t refuse(struct str *ret_message, int16_t code, struct str message)
{
	*ret_message = message;
	return code;
}

#endif
