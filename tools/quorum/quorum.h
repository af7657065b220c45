/* quorum.h - what the two halves of `moldau quorum` share: quorum.c (the tree), quorum_admin.c (the nodes). */
#ifndef TOOLS_QUORUM_H
#define TOOLS_QUORUM_H

#include "tools/cli.h"
#include "io/loop.h"
#include "io/net.h"
#include "os/loop_os.h"

#define QUORUM_NODES_MAX 16

struct quorum {
	const struct cli *c;
	const char *address[QUORUM_NODES_MAX];	/* native ports, as given with --quorum */
	int n;
	struct loop_os *os_loop;
	struct loop *loop;
	struct net *net;
	uint64_t timeout_us;
};

/* From --quorum, --timeout and the options for TLS. CLI_OK, or the exit status after a message. */
int quorum_open(struct quorum *q, const struct cli *c);
/* Does any node answer a short question? False: said so. */
bool quorum_answers(struct quorum *q);
/* What `moldau quorum status --output json` prints. The caller frees it. */
struct json_t *quorum_read_statuses(struct quorum *q);
/* Each returns the exit status. */
int quorum_status(struct quorum *q);
/* add ID HOST:PORT, remove ID, transfer [ID], snapshot */
int quorum_change(struct quorum *q);
/* certs DIR node|client|reader NAME [HOST...]: asks nobody */
int quorum_certs(const struct cli *c);
/* q->net speaks TLS when the options or the profile (may be NULL) say so. CLI_OK, or the status after a message. */
int quorum_tls(struct quorum *q, const struct json_t *profile);

#endif
