/*
 * txn_verify.h - the first write of a transaction to a partition needs the coordinator's consent (KIP-890).
 *
 * Without it, a delayed Produce could open a transaction that no marker ever ends, and the last stable offset would
 * never move again. part_append() refuses a transactional batch as unverified unless its transaction is open in the
 * partition. The worker then asks the coordinator, through this broker's groups process, whether the partition is in
 * the transaction (before Produce version 12) or to add it (from version 12 on), and submits the batch again.
 */
#ifndef BROKER_WORKER_TXN_VERIFY_H
#define BROKER_WORKER_TXN_VERIFY_H

#include <stdbool.h>
#include <stdint.h>

struct append;
struct worker;

/* Takes an append that was refused as unverified. It is submitted again or ends with an error. */
void txn_verify_begin(struct worker *w, struct append *a);
/* Takes a new append if an earlier one of its producer and partition is being verified, to keep their order. */
bool txn_verify_hold(struct worker *w, struct append *a);
/* Sends the verifications that began in this turn, one request for each transaction. */
void txn_verify_flush(struct worker *w);
/* A Kafka response from the groups process; NULL: the connection was lost with all its requests. */
void txn_verify_on_response(struct worker *w, const uint8_t *response, uint32_t len);
void txn_verify_release(struct worker *w);

#endif
