/*
 * operation.h - operations on a cluster: tables of steps, whose progress is recorded in the store.
 *
 * A step is a function that is called until it is done or fails. It must be idempotent and must take what it needs from
 * records and observations, because after a restart of moldau-control the current step is simply called again.
 *
 * The record of an operation:
 *   id, clusterId, sequence, type, startTime, endTime
 *   status   IN_PROGRESS, COMPLETE or FAILED
 *   steps    [{ name, status, detail, startTime, endTime }]; status is PENDING, IN_PROGRESS, COMPLETED or FAILED
 *   error    { code, message }
 *   node, cause { code, message }, storageReused: of a healing
 */
#ifndef CONTROL_OPERATIONS_OPERATION_H
#define CONTROL_OPERATIONS_OPERATION_H

#include "control/cluster.h"

enum step_result { STEP_WAIT, STEP_DONE, STEP_FAILED };

struct operation {
	struct operation *next;
	struct cluster *cluster;
	const struct operation_type *type;
	json_t *record;
	struct node *node;		/* the one that it is about, or NULL */
	bool running;
	bool is_held_up;		/* the current step's detail is the obstacle of a node */
	uint64_t step_started_ms;	/* in this process; 0: the current step has not been called yet */
	void *state;			/* of the current step, in this process; may be NULL */
	void (*release_state)(void *state);
	uint64_t revision;		/* of the store, which must be durable before the current step is called */
};

struct step {
	const char *name;
	enum step_result (*run)(struct operation *op);
	uint32_t timeout_s;		/* 0: none */
};

struct operation_type {
	const char *name;		/* MSK's operationType */
	const char *state_prefix;	/* operationState is this, '_' and the status */
	const char *cluster_state;	/* shown in place of ACTIVE while it runs; NULL: none */
	const struct step *steps;	/* ends with a row without a name */
	/* Its steps do not wait until their record is durable. Only for steps that are harmless if that record is lost:
	 * healing must go on while the store's disk is full. */
	bool urgent;
	void (*on_end)(struct operation *op, bool succeeded);	/* may be NULL; not called for an aborted one */
};

extern const struct operation_type operation_create, operation_delete, operation_resume;
extern const struct operation_type operation_heal_broker, operation_heal_quorum_node;

/* Records a new operation; the reconciler runs it. node may be NULL. Old finished operations are dropped. */
struct operation *operation_begin(struct cluster *cluster, const struct operation_type *type, struct node *node);
/* Adds an operation whose record is in the store. E_VERSION: this release does not know its type. */
int operation_load(struct cluster *cluster, json_t *record);
/* Removes all operations of the cluster from memory and from the store. */
void operation_forget_all(struct cluster *cluster);

/* Call this after changing the record. */
void operation_save(struct operation *op);
/* No operation refers to the node afterwards. */
void operation_forget_node(const struct node *node);

/* Calls steps until one waits or the operation ends. */
void operation_advance(struct operation *op);
/* Ends a running operation as failed, where it stands. */
void operation_abort(struct operation *op, const char *message);

/* The running operation about this node, or NULL. */
struct operation *operation_find_for_node(const struct node *node);
/* The oldest running operation of the cluster, or NULL. */
struct operation *operation_find_active(const struct cluster *cluster);

/* For steps: what the current one is waiting for or has done, as users see it. */
void step_set_detail(struct operation *op, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* For steps: records the error and returns STEP_FAILED. */
enum step_result step_fail(struct operation *op, const char *code, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
uint64_t step_elapsed_ms(const struct operation *op);
/* For steps: frees op->state, which also happens when the step ends. */
void operation_release_state(struct operation *op);
/* For steps: the first step comes next, and the caller returns STEP_WAIT. */
void operation_start_over(struct operation *op);
/* lifecycle.c, for steps: starts a node that healing does not look after yet, and again if it dies. */
enum step_result lifecycle_ensure_node_runs(struct operation *op, struct node *node);

#endif
