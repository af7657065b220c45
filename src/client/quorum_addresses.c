/* quorum_addresses.c - changes the list of nodes that a quorum client tries; see quorum.h. */
#include "base/conf.h"
#include "base/mem.h"
#include "client/quorum_state.h"

void q_set_addresses(struct qclient *q, struct str list)
{
	char *addresses[ADDRESSES_MAX];
	struct str address;
	int n = 0, present = 0;

	for (int32_t at = 0; n < ADDRESSES_MAX && conf_list_next(list, &at, &address); n++) {
		/* The liveness connection is made to address[q->at], and belongs on the node that has the session. */
		if (q->n_addresses > 0 && str_is(address, q->address[q->at]))
			present = n;
		addresses[n] = mem_strdup(address.p, (size_t)address.len);
	}
	if (n == 0)
		return;
	for (int i = 0; i < q->n_addresses; i++)
		mem_free(q->address[i]);
	memcpy(q->address, addresses, (size_t)n * sizeof *addresses);
	q->n_addresses = n;
	q->at = present;
}
