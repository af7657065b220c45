/*
 * random.h - the simulator's random numbers. Each source file draws from a stream of its own.
 *
 * With one stream, a new draw anywhere would give every seed other topics, faults and victims, and a seed that has
 * failed could not be followed through a change of the simulator.
 */
#ifndef CSIM_RANDOM_H
#define CSIM_RANDOM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/rng.h"

/* Begins all streams anew, also those of the network, the disks and the store. */
void random_seed(uint64_t seed);
struct rng *random_stream(const char *path);
uint64_t random_in_range(struct rng *stream, uint64_t low, uint64_t high);
bool random_is_within(struct rng *stream, uint32_t ppm);

#define random_bits() rng_next(random_stream(__FILE__))
#define random_below(n) rng_below(random_stream(__FILE__), n)
#define random_between(low, high) random_in_range(random_stream(__FILE__), low, high)
#define random_chance(ppm) random_is_within(random_stream(__FILE__), ppm)
#define one_in(n) (random_below(n) == 0)

#endif
