#!/bin/sh
# journal.sh - the simulator's first world with the journal, also beside compaction and failing reads.
set -e
tests/sim/run --journal --seeds 100
tests/sim/run --journal --compact --seeds 50
tests/sim/run --journal --unreadable --seeds 50
