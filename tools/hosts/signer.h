/* signer.h - the CA of a cluster's directory, and the certificates of its hosts. */
#ifndef TOOLS_HOSTS_SIGNER_H
#define TOOLS_HOSTS_SIGNER_H

#include "directory.h"

struct signer {
	const char *authority;		/* its key and its chain */
	int64_t lifetime_s, expires_s;	/* of what it signs now */
};

/* A new CA, or that of --ca. Nothing is written. */
struct signer signer_create(const struct cli *c, const char *cluster_name);
void signer_store(const struct directory *d, const struct signer *signer);
struct signer signer_load(const struct directory *d);
/* Whether the directory trusts the CA of --ca. */
bool signer_is_same(const struct directory *d);

/* Ends the program unless --certificates has a usable file for the address, if the cluster needs one. */
void signer_check_own_certificate(const struct cli *c, const struct inventory *inventory, const char *address);
/* A new key and certificate, for the host's address and whatever its broker.conf advertises. */
void signer_issue(const struct directory *d, const struct signer *signer, const struct inventory_host *host);
void signer_issue_operator(const struct directory *d, const struct signer *signer);

#endif
