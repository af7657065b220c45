#!/bin/sh
# mutants.sh [RUN] - the simulator of channels must find each bug that is planted in src/channel.
# Columns: the bug, a seed that shows it, how many seeds to search when that one no longer does, the invariants.
run=${1:-tests/chansim/run}
here=$(dirname "$0")
list() {
	cat <<-END
	COMMITS_UNCONDITIONALLY   7    200   READABLE
	DELIVERS_ABORTED          1    200   COMMITTED
	FORGETS_UNPUBLISHED       8    200   ALL
	GIVES_UP_ON_REGISTRY      8    200   LETTERS
	HAS_NO_PROPERTY           3    200   SUSPENDS
	HIDES_GAP                 1    200   ALL
	IGNORES_EPOCHS            112  600   ALL
	IGNORES_OTHER_COMMITS     1    200   ONCE
	IGNORES_ROLLBACK          21   600   ALL
	IGNORES_TOPIC_ID          78   200   ALL
	KEEPS_STALE_LIST          78   200   READABLE
	MERGE_DROPS_MANIFEST      1    200   ALL
	PUBLISHES_BEFORE_COMMIT   4    200   ONCE
	READS_ONE_LIST            1    200   READABLE
	REMOVES_LIVE_DATA         1    200   READABLE
	REMOVES_NEXT_MANIFESTS    10   200   READABLE
	REMOVES_NEXT_STAGED       5    600   ALL
	REMOVES_UNCOPIED_OBJECT   8    200   ALL
	REPEATS_STORED_COMMIT     1    200   ONCE
	SKIPS_REWRITTEN_OFFSETS   280  600   ALL
	STARTS_AGAIN              7    200   ALL
	TRUSTS_OFFSETS            16   200   ALL
	VERIFIES_ONCE             164  600   ALL
	END
}
list | "$here/../sim/each_mutant.sh" "$run"
