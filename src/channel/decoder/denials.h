/*
 * denials.h - decides when to believe a registry that says it has no schema of an id (CHANNEL-6). Pure.
 *
 * A schema is registered before its first record is produced, but a replica of the registry may learn of it later. So a
 * denial is final once the record has been known, and the registry has been responding, for DENIAL_LAG_MS.
 */
#ifndef CHANNEL_DECODER_DENIALS_H
#define CHANNEL_DECODER_DENIALS_H

#include "schema/registry.h"

#define DENIAL_LAG_MS 3000
#define DENIAL_KEPT_MS 1000		/* a final one is not checked again for so long */
#define DENIAL_FORGOTTEN_MS 600000
#define DENIALS_N 4096

struct denial {
	struct schema_id id;
	uint64_t first_seen_ms, last_seen_ms;
	uint64_t final_until_ms;
};

struct denials {			/* starts zeroed; times are monotonic */
	struct denial entries[DENIALS_N];
	bool is_denying;		/* the registry has not failed since denying_since_ms */
	uint64_t denying_since_ms;
	int32_t highest_known;		/* of the ids that it had */
};

/* A record with this id exists now. Noting those that wait lets them all share one delay. */
void denials_note_record(struct denials *denials, struct schema_id id, uint64_t now_ms);
/* The registry has denied the id, to a request that began at now_ms. Returns whether that is final. */
bool denials_note_denial(struct denials *denials, struct schema_id id, uint64_t now_ms);
void denials_note_schema(struct denials *denials, struct schema_id id);
void denials_note_failure(struct denials *denials);
/* Whether noting one id would make it forget the other. */
bool denials_share_place(struct schema_id a, struct schema_id b);
/* Whether there is no need to ask. */
bool denials_is_final(const struct denials *denials, struct schema_id id, uint64_t now_ms);

#endif
