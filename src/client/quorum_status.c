/* quorum_status.c - what a quorum client tells of its session. See quorum.h. */
#include <string.h>

#include "client/quorum_state.h"

enum q_state q_state(struct qclient *q)
{
	return q->state;
}

int q_why(struct qclient *q)
{
	return q->why;
}

int64_t q_session(struct qclient *q, uint8_t ret_password[16])
{
	memcpy(ret_password, q->password, 16);
	return q->session;
}

const char *q_cluster_id(struct qclient *q)
{
	return q->cluster_id;
}

uint64_t q_last_heard_us(const struct qclient *q)
{
	return q->trusted_us;
}
