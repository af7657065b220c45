/* bucket.h - the options --bucket*, which give a cluster a store for its backups and its tiered topics. */
#ifndef TOOLS_HOSTS_BUCKET_H
#define TOOLS_HOSTS_BUCKET_H

#include "directory.h"

/* Ends the program if they are incomplete or wrong. The bucket is not contacted. */
void bucket_check_options(const struct cli *c);
/* Does nothing without those options. */
void bucket_apply_options(const struct directory *d);
/* Writes store.conf, by which commands on this machine reach the store of the brokers, if they have one. */
void bucket_write_store_settings(const struct directory *d);

#endif
