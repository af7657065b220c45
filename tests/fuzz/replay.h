/* replay.h - what a fuzz target may know of its run. */
#ifndef FUZZ_REPLAY_H
#define FUZZ_REPLAY_H

#include <stdbool.h>

/* The input is a file of the target's corpus, as it is. A target can then check that it still gets as far as it did. */
extern bool replay_is_of_corpus;

#endif
