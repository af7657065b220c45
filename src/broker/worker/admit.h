/*
 * admit.h - how many connections the broker takes: max.connections and max.connections.per.ip.
 *
 * The limits are the broker's, so the workers add up what all of them have in the shared pages. Two workers
 * that accept at the same moment may go over a limit by one each. Addresses are counted in two rows of hashed
 * cells (ipc/bell.h); the smaller cell counts, so that two addresses must share both to be taken for one.
 *
 * Clients must not lock out replication and the control plane, so the inter-broker listener takes connections over
 * the limits: on a secured broker for a broker's login only (session.h), otherwise if it is not the only listener.
 *
 * Differs from Kafka: a connection above max.connections is closed at once, where Kafka lets it wait in the
 * listen queue: the client learns of it and tries again.
 */
#ifndef BROKER_ADMIT_H
#define BROKER_ADMIT_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

enum admit_verdict { ADMIT_ANYBODY, ADMIT_BROKERS_ONLY, ADMIT_REFUSED };

struct admit {				/* what a connection took */
	enum admit_verdict verdict;
	uint16_t cell[2];
};

/* At the start of a worker: what a predecessor held is free. */
void admit_init(struct worker *w);
/* False: refused, counted and logged; nothing is held. peer: the address as text. */
bool admit_take(struct worker *w, int listener, const char *peer, struct admit *ret);
/*
 * Whether the broker key logs in on this listener: on this broker's inter-broker listener, and on that of any other
 * registered broker, so that the setting can be changed one broker at a time. Needs env->security.
 */
bool admit_takes_brokers(const struct worker *w, int listener);
/* What becomes of a connection of this listener that is over some limit. */
enum admit_verdict admit_over_limit(const struct worker *w, int listener);
void admit_give(struct worker *w, const struct admit *a);

#endif
