/*
 * problems.h - how a quorum node, and the controller in it, tells `moldau health` what is wrong.
 *
 * It works as broker/problems.h describes: a report is repeated while the problem lasts, or has a hold time.
 *
 *	node_report_problem(node, &(struct problem){ .code = PROBLEM_BROKER_DOWN, .number = id, .detail = why });
 *
 * The problems travel in the node's status, so they arrive without a leader and with a full disk.
 */
#ifndef QUORUM_NODE_PROBLEMS_H
#define QUORUM_NODE_PROBLEMS_H

#include "base/buf.h"
#include "base/problem.h"
#include "quorum/node/node.h"

struct problem_list;

void node_report_problem(struct node *n, const struct problem *problem);
/* Appends the last field of a QF_STATUS response. */
void node_encode_problems(struct node *n, struct buf *out);

#endif
