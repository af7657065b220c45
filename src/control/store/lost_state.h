/*
 * lost_state.h - an empty state beside clusters that exist has been lost. A control plane that started afresh would
 * leave those clusters unmanaged, and would publish a CA and a root key that do not fit them.
 */
#ifndef CONTROL_STORE_LOST_STATE_H
#define CONTROL_STORE_LOST_STATE_H

#include "control/control.h"
#include "os/http/http_server_os.h"

#define LOST_STATE_MESSAGE "the state is empty, but clusters exist"

struct lost_state {
	bool is_afresh_used;			/* set by the caller: start-afresh is left from an earlier loss */
	char evidence[CONTROL_WHY_BYTES];	/* where a cluster was found */
	char advice[2 * CONTROL_WHY_BYTES];	/* the commands that take the clusters over */
};

/* Right after the state is loaded. namespace and installation are NULL unless it is kept in the chart's store. */
bool lost_state_detect(const struct control *control, const char *namespace, const char *installation,
		       struct lost_state *ret);
/* Responds to each request with the advice. ctx is the struct lost_state. */
http_handler lost_state_respond;

#endif
