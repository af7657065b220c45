#!/bin/sh
# unreadable.sh - the storage simulator with opens, reads and listings that fail: none may be taken for absence.
run=${1:-tests/sim/run}
"$run" --unreadable && "$run" --unreadable --compact
