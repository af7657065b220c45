/*
 * kubeconfig.h - where the API server is and how to log in, from a kubeconfig or from the pod's service account.
 *
 * The result is a new object of strings; those that do not apply are missing:
 *   server                             "https://host:port", without a final '/'
 *   namespace
 *   ca, certificate, key, token        the PEM text or the token itself, or else
 *   caFile, certificateFile, keyFile, tokenFile    paths, to be read for each request because their contents rotate
 * NULL: why (CONTROL_WHY_BYTES) has the reason.
 */
#ifndef CONTROL_KUBERNETES_KUBECONFIG_H
#define CONTROL_KUBERNETES_KUBECONFIG_H

#include <jansson.h>
#include <stddef.h>

/* The current context of a kubeconfig. Relative paths in it are below `directory`. Reads no file. */
json_t *kubeconfig_parse(const char *text, size_t len, const char *directory, char *why);
/* path is absolute, or NULL for the service account. */
json_t *kubeconfig_load(const char *path, char *why);

#endif
