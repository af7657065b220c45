/* storage.h - where the buckets are, and the credentials for them: from the settings, or else from the catalog. */
#ifndef CHANNEL_REMOTE_STORAGE_H
#define CHANNEL_REMOTE_STORAGE_H

#include "base/properties.h"
#include "channel/ports.h"
#include "store/s3_credentials.h"

#define BUCKET_NAME_BYTES 64		/* with the final 0, as is the next */
#define REGION_BYTES 64

struct object_name {
	char scheme[4];			/* s3, s3a or s3n */
	char bucket[BUCKET_NAME_BYTES];
	const char *key;		/* within the URL; may be empty */
};

struct vended {				/* what the catalog has last said about the table's storage; starts zeroed */
	struct s3_credentials credentials;
	struct store_endpoint endpoint;
	enum store_addressing addressing;
	char region[REGION_BYTES];
};

struct storage {
	struct conf *conf;
	struct store_settings settings;
	struct s3_credentials_source source;
	char bucket[BUCKET_NAME_BYTES], letters_bucket[BUCKET_NAME_BYTES];	/* empty: not set */
	char owner[16], letters_owner[16];					/* likewise */

	bool may_fall_back;		/* to the catalog's key, if the store refuses that of the settings */
	bool has_fallen_back;
	struct vended vended;
	uint64_t vended_us, renew_at_us;	/* monotonic */
	/* Loads the table, and so calls storage_set_vended(). NULL: there is no catalog. */
	int (*renew)(void *ctx, char *why);
	void *renew_ctx;
};

struct bucket_access {
	struct store_endpoint endpoint;
	bool path_style;
	const char *region, *owner;	/* the owner may be NULL */
	struct s3_credentials credentials;
};

/* NULL: the setting is missing or empty. */
const char *remote_setting(const struct properties *settings, const char *name);
bool object_name_parse(const char *url, struct object_name *ret);
/* The store's messages name a broker's settings. This gives them a channel's names. */
void storage_rename_settings(char *message);

bool storage_knows_setting(const char *name);
/* *ret is zeroed, and is released in any case. False: why names the setting that is wrong. */
bool storage_open(const struct properties *settings, struct storage *ret, char *why);
void storage_release(struct storage *storage);
/* That of buckets_open(). */
struct storage *storage_of_buckets(struct buckets *buckets);

/* Those of the settings. OK, or E_PERM. */
int storage_get_own_credentials(struct storage *storage, struct s3_credentials *ret, char *why);
/* OK, E_PERM or E_IO. It may ask a service for credentials. */
int storage_get_access(struct storage *storage, const char *bucket, struct bucket_access *ret, char *why);
/* A server has refused them, so they are renewed early. */
void storage_note_refusal(struct storage *storage, const struct s3_credentials *credentials);
/* A store has denied a request. With may_fall_back, the next one has the other key. */
void storage_note_denial(struct storage *storage);
/* Whether the key is the catalog's. */
bool storage_wants_vended(const struct storage *storage);
void storage_set_vended(struct storage *storage, const struct vended *vended);

#endif
