/* records.h - the accessors of the records that have no structure of their own (accessors.h). */
#ifndef CONTROL_STORE_RECORDS_H
#define CONTROL_STORE_RECORDS_H

#include "control/store/accessors.h"

#include "proto/control/attached.def"
#include "proto/control/authority.def"
#include "proto/control/cluster_parts.def"
#include "proto/control/configuration.def"
#include "proto/control/key.def"
#include "proto/control/replicator.def"
#include "proto/control/response.def"
#include "proto/control/secret.def"
#include "proto/control/spec.def"

#endif
