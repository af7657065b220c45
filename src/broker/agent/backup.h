/* backup.h - the agent's part in backups: their requests, and their problems. */
#ifndef BROKER_AGENT_BACKUP_H
#define BROKER_AGENT_BACKUP_H

#include "broker/agent/agent.h"

/* peer: as in broker/forward.h. */
void agent_decide_backup_request(struct agent *a, struct control *x, struct str peer, int16_t key, const void *request,
				 void *response);
/* Whether the peer has the broker key, which only brokers and the control plane have. */
bool agent_is_control_plane(struct agent *a, struct str peer);
/* Adds moldau_backup_age_seconds, unless backups are off or the age is not known. */
void agent_render_backup_age(const struct agent *a, struct buf *page);
/* A reason if backups are on and this broker cannot make them; otherwise NULL. */
const char *agent_backup_obstacle(const struct agent *a);
bool agent_backup_is_behind(const struct agent *a);
bool agent_has_damaged_point(const struct agent *a);
bool agent_makes_points(const struct agent *a);
/* Asks for a point that begins from now on. Returns the argument for agent_awaits_point(), which is above 0. */
int64_t agent_ask_for_point(struct agent *a);
bool agent_awaits_point(const struct agent *a, int64_t round);
/* BACKUP-11: whether the replica in this slot, whose topic is deleted, has to stay for its last point. */
bool agent_keeps_for_backup(const struct agent *a, uint32_t slot, const struct part_key *key);
/* After a clean restart, gives a slot again to the deleted replicas that have to stay for their last point. */
void agent_reopen_for_backup(struct agent *a);
/* BACKUP-13: whether the replica in this slot is the one that the topic had before it was deleted and restored. */
bool agent_is_from_before_undeletion(const struct agent *a, const struct meta_topic *t, uint32_t slot);
bool agent_is_restoring(const struct agent *a);

#endif
