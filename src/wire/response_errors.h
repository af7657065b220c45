/* response_errors.h - finds the error codes of any decoded response, at any depth. */
#ifndef WIRE_RESPONSE_ERRORS_H
#define WIRE_RESPONSE_ERRORS_H

#include "wire/reflect.h"

struct response_error {			/* with what its entry, or one around it, names; null or zero: nothing */
	int16_t code;
	struct str topic, group, transactional_id;
	struct uuid topic_id;
};

/* Calls on_error for each code that says that something has failed, in the order of the response. */
void response_errors_visit(struct reflect response, void (*on_error)(void *ctx, const struct response_error *error),
			   void *ctx);
bool response_has_errors(const struct wire_type *type, int16_t version, const void *response);

#endif
