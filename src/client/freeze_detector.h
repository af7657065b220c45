/*
 * freeze_detector.h - tells a launcher which of its running brokers have stopped working.
 *
 * Fencing a frozen broker moves its leaders, but a client with requests in flight keeps waiting until its connection
 * closes. So whoever started the broker has to kill it. A broker counts as frozen when
 *
 *   1. its process is running, as the launcher reports it,
 *   2. its registration has been missing from the quorum for a grace period, and
 *   3. a linearizable read then confirms this promptly.
 *
 * The grace period lets a working broker whose session has expired register again. The read proves that the quorum
 * has a leader and a majority, so that an outage of the quorum never gets a broker killed. A broker that has not
 * registered since its start gets a much longer period.
 */
#ifndef CLIENT_FREEZE_DETECTOR_H
#define CLIENT_FREEZE_DETECTOR_H

#include "client/meta_cache.h"

struct freeze_detector;

/* on_frozen is called once for each start of a broker, from the event loop. It may report starts and stops, but must
 * not close the detector or the cache. The cache must outlive the detector. */
struct freeze_detector *freeze_detector_open(struct meta_cache *cache, struct loop *loop, struct clock *clock,
					     void (*on_frozen)(void *user, int32_t broker_id), void *user);
/* For a launcher that learns of an exit late, or whose restarts cost more. */
void freeze_detector_extend_grace(struct freeze_detector *detector, uint64_t extra_us);
/* Accepts NULL. */
void freeze_detector_close(struct freeze_detector *detector);

/* The broker's process was started. */
void freeze_detector_broker_started(struct freeze_detector *detector, int32_t broker_id);
/* The broker's process was found running. Until its registration is seen, it gets 10 s to finish a start. */
void freeze_detector_broker_adopted(struct freeze_detector *detector, int32_t broker_id);
/* The broker's process has ended, or was asked to. */
void freeze_detector_broker_stopped(struct freeze_detector *detector, int32_t broker_id);
/* Call this from the cache's on_change. */
void freeze_detector_update(struct freeze_detector *detector);

#endif
