/* disk.c - what a node does about its own disk being full or slow. */
#include "quorum/node/node_in.h"

#include "base/minmax.h"

#define SPACE_CHECK_US 500000u
#define ROOM_ASK_MS 500u
#define VOTE_MS_MAX 10000u

enum room_frame { ROOM_ASK, ROOM_HAS };

bool node_has_space(struct node *n)
{
	uint64_t now = n->clock->mono_us(n->clock);
	struct disk_space s;

	if (now - n->space_us > SPACE_CHECK_US || n->space_us == 0) {
		n->space_us = now;
		n->full = n->disk->calls->space(n->disk, n->log.dir, &s) == OK && s.free_bytes < NODE_SPACE_MIN;
	}
	return !n->full && !n->log.full;
}

bool node_is_blocked(const struct node *n)
{
	return n->log.full && n->raft.role != RAFT_LEADER && n->log.has_peers;
}

static void send_room(struct node *n, uint64_t to, enum room_frame what)
{
	struct buf b;

	peers_frame(&b, PF_ROOM);
	buf_u8(&b, (uint8_t)what);
	(void)peers_send(n->peers, to, &b);
}

void node_find_leader_with_room(struct node *n, uint64_t now_ms)
{
	const struct raft_config *c = raft_config(&n->raft);

	if (!n->served || c->n < 2 || now_ms - n->room_asked_ms < ROOM_ASK_MS || node_has_space(n))
		return;
	n->room_asked_ms = now_ms;
	for (uint32_t i = 0; i < c->n; i++)
		if (c->m[i].id != n->raft.id && c->m[i].flags & RAFT_VOTER)
			send_room(n, c->m[i].id, ROOM_ASK);
}

void node_on_room(struct node *n, uint64_t from, const uint8_t *p, uint32_t len)
{
	if (len != 1)
		return;
	if (p[0] == ROOM_ASK && node_has_space(n) && !n->raft.recovering)
		send_room(n, from, ROOM_HAS);
	if (p[0] == ROOM_HAS && n->served && n->raft.transfer_to == RAFT_NOBODY && !node_has_space(n) &&
	    node_step(n, &(struct raft_event){ .type = RAFT_EV_TRANSFER, .peer = from }) == OK)
		node_log(n, "the disk is nearly full: a node with free space takes over as leader", "node=%u",
			 member_node(n, from));
}

void node_note_vote_time(struct node *n)
{
	uint64_t ms = n->vote_began_ms != 0 ? node_now_ms(n) - n->vote_began_ms : 0;

	n->raft.vote_ms = (uint32_t)min(ms, VOTE_MS_MAX);
	n->vote_began_ms = 0;
}
