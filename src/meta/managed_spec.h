/*
 * managed_spec.h - where the quorum of a managed cluster has a copy of the cluster's spec.
 *
 * The configuration, the OAuth settings and the size of a managed cluster are in the control plane's state, which may
 * be lost together with the cluster. So the control plane also stores the spec in a resource of kind "brokers", and
 * each restore point has a copy of that node. No broker interprets it, and it contains no secret.
 */
#ifndef META_MANAGED_SPEC_H
#define META_MANAGED_SPEC_H

#define META_SPEC_RESOURCE "security"	/* which also has the record of control/operations/security_record.h */
#define META_SPEC_PATH "/config/brokers/" META_SPEC_RESOURCE
#define META_SPEC_KEY "spec"		/* its value is JSON */

#endif
