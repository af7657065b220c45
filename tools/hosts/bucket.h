/* bucket.h - the options --bucket*, which give a cluster a store for its backups and its tiered topics. */
#ifndef TOOLS_HOSTS_BUCKET_H
#define TOOLS_HOSTS_BUCKET_H

#include "directory.h"

#define BUCKET_BACKUP_KEY "backup.key"
#define BUCKET_CREDENTIALS "s3.credentials"

/* Ends the program if they are incomplete or wrong. The bucket is not contacted. */
void bucket_check_options(const struct cli *c);
/* Does nothing without those options. A key that fails does not replace one that works from this machine. */
void bucket_apply_options(const struct directory *d);
/* Writes store.conf, by which commands on this machine reach the store of the brokers, if they have one. */
void bucket_write_store_settings(const struct directory *d);
/* Release 0.6.0 copied a file of credentials whole, with the keys of all its profiles. */
void bucket_drop_other_profiles(const struct directory *d);
/* Gives all hosts the credentials and the backups' key that are in this directory. */
void bucket_take_secrets(const struct directory *d, const char *files);

/* These three take a file with a broker's settings, whose paths are those of this machine. */
bool bucket_is_configured(const char *file);
/* A digest of the store's settings and of the files that they name, wherever those are. */
const char *bucket_digest_access(const char *file);
/* Writes, reads and deletes an object. Returns the lines that say what has failed, or NULL. */
const char *bucket_try(const char *file);

/* For `rotate`: those of --bucket-credentials, if it is given. */
void bucket_replace_credentials(const struct directory *d);
/* The directory keeps the old key, without which earlier restore points have no users. */
void bucket_replace_backup_key(const struct directory *d);
/* Says what is left to do about the bucket. */
void bucket_report_rotation(const struct directory *d);

#endif
