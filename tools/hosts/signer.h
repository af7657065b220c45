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
/* Whether the directory has the key of a CA that it trusts. */
bool signer_is_available(const struct directory *d);
struct signer signer_load(const struct directory *d);
/* Whether the directory trusts the CA of --ca. */
bool signer_is_same(const struct directory *d);

/* Ends the program unless --certificates has a usable file for the address, if the cluster needs one. */
void signer_check_own_certificate(const struct cli *c, const struct inventory *inventory, const char *address);
/* A new key and certificate, for the host's address and whatever its broker.conf advertises. */
void signer_issue(const struct directory *d, const struct signer *signer, const struct inventory_host *host);
void signer_issue_operator(const struct directory *d, const struct signer *signer);
/* Signs again for each host whose certificate is missing, revoked, or lacks a name that its settings advertise. */
void signer_follow_settings(const struct directory *d);

/* Revokes every certificate that the host has had. Its later ones get another name. */
void signer_revoke(const struct directory *d, const struct inventory_host *host);
/* The hosts' HOSTS_CA: that of the directory with the revoked names (os/crypto/revocation_os.h), and back. */
const char *signer_list_trust(const struct directory *d);
const char *signer_strip_revocations(const char *trusted);

/* The steps by which a new CA, or that of --ca, takes over. Each can be repeated. */
void signer_check_successor(const struct directory *d);
/* The directory trusts it too. Returns whether the clients will accept its certificates without a change. */
bool signer_announce_successor(const struct directory *d);
/* It signs new keys of all hosts and of the operator. */
void signer_switch_to_successor(const struct directory *d);
void signer_retire_predecessors(const struct directory *d);

#endif
