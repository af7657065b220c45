/*
 * s3_identity.h - temporary credentials for S3 from a service: STS for a web identity, an agent for containers as that
 * of EKS Pod Identity, or EC2's instance metadata service (version 2). None of them has a default address.
 */
#ifndef STORE_S3_IDENTITY_H
#define STORE_S3_IDENTITY_H

#include "os/store/store_pool_os.h"
#include "store/s3_request.h"

/* Whether the settings name such a service. */
bool s3_identity_is_set(const struct store_settings *settings);
/* Blocks. *connection is that of transfer_run(). OK, or E_PERM with a message and a hint in the failure. */
int s3_identity_fetch(void **connection, const struct store_settings *settings, struct store_job *job,
		      struct store_op *failure, struct s3_credentials *ret);

#endif
