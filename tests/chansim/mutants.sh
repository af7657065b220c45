#!/bin/sh
# mutants.sh [RUN] - the simulator of channels must find each bug that is planted in src/channel.
# Columns: the bug, a seed that shows it, how many seeds to search when that one no longer does, the invariants.
run=${1:-tests/chansim/run}
here=$(dirname "$0")
list() {
	cat <<-END
	COMMITS_UNCONDITIONALLY   7    200   ONCE ALL
	DELIVERS_ABORTED          1    200   COMMITTED
	EXPIRES_ITS_PROGRESS      1000000 1  ALL
	FORGETS_UNPUBLISHED       5    200   ALL
	FREES_LIVE_MANIFESTS      1    200   READABLE
	GIVES_UP_ON_REGISTRY      8    200   LETTERS
	HAS_NO_PROPERTY           3    200   SUSPENDS
	HIDES_GAP                 1    200   ALL
	IGNORES_EPOCHS            166  600   ALL
	IGNORES_OTHER_COMMITS     1    200   ONCE
	IGNORES_OTHER_NAMES       1    200   ONCE SUSPENDS
	IGNORES_RIVAL_START       21   200   ONCE
	IGNORES_ROLLBACK          21   600   ALL
	IGNORES_TABLE_POLICY      21   200   POLICY
	IGNORES_TOPIC_ID          2000308 2000 ALL
	KEEPS_STALE_LIST          33   200   READABLE
	LEAVES_HOLES              16   600   READABLE
	LEAVES_LETTERS_UNTAGGED   1    200   ALL
	MERGE_DROPS_MANIFEST      3    200   ALL
	PUBLISHES_BEFORE_COMMIT   4    200   ONCE
	REDELIVERS_TWICE          33   600   ONCE
	REFILLS_REPLACED_TABLE    4    200   ONCE
	REMOVES_AT_ONCE           9    600   READABLE
	REMOVES_NEXT_STAGED       2000119 2000 ALL
	REMOVES_UNCOPIED_OBJECT   8    200   ALL
	REPEATS_STORED_COMMIT     1    200   ONCE
	SKIPS_RESTORED_RECORDS    718  1000  ALL
	SKIPS_REWRITTEN_OFFSETS   2000254 2000 ALL
	STARTS_AGAIN              7    200   ALL
	TRUSTS_OFFSETS            16   200   ALL
	VERIFIES_ONCE             2000038 2000 ALL
	END
}
list | "$here/../sim/each_mutant.sh" "$run"
