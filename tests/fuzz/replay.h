/* replay.h - what a fuzz target may know of its run. */
#ifndef FUZZ_REPLAY_H
#define FUZZ_REPLAY_H

#include <stdbool.h>

/* The input is a file of the target's corpus, as it is. A target can then check that it still gets as far as it did. */
extern bool replay_is_of_corpus;

/* ASan takes milliseconds to set up zstd's largest window, so changed inputs get at most 2 MiB, that of level 3. */
#define FUZZ_CODEC_LIMITS (replay_is_of_corpus ? CODEC_LIMITS : (struct codec_limits){ .zstd_window_log = 21 })

#endif
