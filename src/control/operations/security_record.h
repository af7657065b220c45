/*
 * security_record.h - keeps a copy of a cluster's security settings in the cluster's own quorum.
 *
 * A node gets its listeners from the spec at each start. A state that was restored from a backup may have the spec from
 * before the cluster was secured, and the next healing would then open the cluster. So the part of the spec that
 * decides who gets in is also kept where it lives as long as the data does. The cluster's record has
 *   security   { clusterArn, generation, settings, authorities, isChanging }
 * and the quorum gets a copy of that object as soon as it is durable. `authorities` has the records of the client CAs,
 * which an older state may lack. `isChanging` says that some nodes may still run with the previous settings.
 *
 * SECURE-1  The generation rises with each change, and is in the store before it is in the quorum. A higher one in the
 *           quorum therefore means that the store is older, and the quorum's settings replace those of the spec.
 * SECURE-2  No broker of an active cluster is started before this process has made that comparison. A broker cannot
 *           serve without its quorum, so the wait costs no availability.
 * SECURE-3  An update is complete, or rolled back, only when the quorum has the resulting settings. The store may be
 *           lost at any time after that.
 */
#ifndef CONTROL_OPERATIONS_SECURITY_RECORD_H
#define CONTROL_OPERATIONS_SECURITY_RECORD_H

#include "control/cluster.h"
#include "meta/state.h"

/* SECURE-1. update: the record of the running update, or NULL. True: the spec had other settings. */
bool security_record_adopt(struct cluster *cluster, const struct meta *meta, json_t *update);
/* After that: records a change of the spec, and copies the record and the spec (meta/managed_spec.h) to the quorum. */
void security_record_update(struct cluster *cluster, const struct meta *meta);
/* SECURE-2 */
bool security_record_allows_brokers(const struct cluster *cluster);
/* SECURE-3: true until the settings of an active cluster's spec have been seen in the quorum. */
bool security_record_is_due(const struct cluster *cluster);

#endif
