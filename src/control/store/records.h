/* records.h - the accessors that take a bare record (accessors.h). */
#ifndef CONTROL_STORE_RECORDS_H
#define CONTROL_STORE_RECORDS_H

#include "control/store/accessors.h"

#include "proto/control/attached.def"
#include "proto/control/authority.def"
#include "proto/control/backup.def"
#include "proto/control/channel.def"
#include "proto/control/cluster_parts.def"
#include "proto/control/configuration.def"
#include "proto/control/key.def"
#include "proto/control/replicator.def"
#include "proto/control/response.def"
#include "proto/control/restore.def"
#include "proto/control/scaling.def"
#include "proto/control/secret.def"
#include "proto/control/spec.def"

/* OWNER_record_get_NAME() and so on, for code that has such a record without its `struct OWNER`. */
#pragma push_macro("RECORD_MEMBER")
#pragma push_macro("RECORD_NESTED")
#pragma push_macro("RECORD_FLAG")
#undef RECORD_MEMBER
#undef RECORD_NESTED
#undef RECORD_FLAG
#define RECORD_MEMBER(owner, name, key, kind) JSON_MEMBER(owner##_record, name, key, kind)
#define RECORD_NESTED(owner, name, path, kind) JSON_NESTED(owner##_record, name, path, kind)
#define RECORD_FLAG(owner, name, key)
#include "proto/control/cluster.def"
#include "proto/control/node.def"
#include "proto/control/operation.def"
#pragma pop_macro("RECORD_MEMBER")
#pragma pop_macro("RECORD_NESTED")
#pragma pop_macro("RECORD_FLAG")

#endif
