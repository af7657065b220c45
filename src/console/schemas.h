/*
 * schemas.h - the page's calls to a cluster's schema registry. The body is { cluster, call, ... }:
 *
 *   settings                                   { exists, isOwn, url, username, mayDescribeCluster }
 *   subjects                                   { subjects }
 *   version   subject, version (0: latest)     { schema, versions, previous }; schemas as in schema/registry.h
 *   id        id                               { schema, uses }
 *   encode    subject, version, message, json  { hex }
 *   register  subject, proposal                { id, version }, or { compatible: false, reasons }
 *
 * All need kafka-cluster:Connect, and all but the first kafka-cluster:DescribeCluster. In a cluster's own registry, a
 * subject also needs the permissions for its topic that the brokers would ask of the access key. Only that registry is
 * written to: the credentials of another were entrusted to the console for reading.
 */
#ifndef CONSOLE_SCHEMAS_H
#define CONSOLE_SCHEMAS_H

#include "console/gateway.h"

void schemas_handle(struct gateway *gateway, const char *key, const struct http_request *request,
		    struct http_exchange *exchange);

#endif
