/*
 * s3_credentials.h - the credentials for S3, shared by the threads of a pool: from the settings, from a file, or from
 * a service (s3_identity.h). Only the source that the settings name is ever asked.
 *
 * One thread renews them while the others go on with the old ones. If a renewal fails, those stay until they expire.
 * A caller with one thread and no pool passes NULL as the job.
 */
#ifndef STORE_S3_CREDENTIALS_H
#define STORE_S3_CREDENTIALS_H

#include "os/store/store_pool_os.h"
#include "store/s3_request.h"

struct s3_credentials_source {		/* starts zeroed; guarded by store_job_lock() */
	struct s3_credentials current;	/* key_id is empty while there are none */
	bool renewing;
	uint64_t tried_us, renew_at_us;	/* monotonic */
	struct store_op failure;	/* message and hint of the last renewal that failed */
	void *connection;		/* to that service */
};

/* Whether the settings name any source. */
bool s3_credentials_are_set(const struct store_settings *settings);
/* OK, E_CLOSED, or E_PERM with the request's message. */
int s3_credentials_get(struct s3_credentials_source *source, const struct store_settings *settings,
		       struct store_job *job, struct store_op *op, struct s3_credentials *ret);
/* The store has refused them, so they are renewed early. True: the next get may return other ones. */
bool s3_credentials_refused(struct s3_credentials_source *source, const struct store_settings *settings,
			    struct store_job *job, const struct s3_credentials *refused);

#endif
