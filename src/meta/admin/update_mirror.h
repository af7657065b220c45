/* update_mirror.h - decides UpdateMirror, as admin.h does Kafka's requests. */
#ifndef META_ADMIN_UPDATE_MIRROR_H
#define META_ADMIN_UPDATE_MIRROR_H

#include "meta/admin/admin.h"
#include "wire/mirror_gen.h"

/* The error if the definition is no longer the one that the caller saw. */
#define MIRROR_STALE_DEFINITION KAFKA_INVALID_UPDATE_VERSION

void control_update_mirror(struct control *x, const struct update_mirror_request *q,
			   struct update_mirror_response *res);

#endif
