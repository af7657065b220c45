/*
 * pod_status.h - what a pod's status says about the process of a node. Pure; a pod may be NULL.
 *
 * The kubelet restarts a container by itself. Each execution is a "run", numbered from 1 within its pod.
 */
#ifndef CONTROL_KUBERNETES_POD_STATUS_H
#define CONTROL_KUBERNETES_POD_STATUS_H

#include "control/cluster.h"

/* The number of the latest run; 0: the container has never started. */
int64_t pod_latest_run(const json_t *pod);
bool pod_is_in_run(const json_t *pod, int64_t run);
/* How the last run that is over has ended. */
void pod_describe_exit(const json_t *pod, struct node_process *ret);
/* Why the container does not run; ret has CONTROL_WHY_BYTES. */
void pod_describe_wait(const json_t *pod, char *ret);
bool pod_has_condition(const json_t *pod, const char *type);

#endif
