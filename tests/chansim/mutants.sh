#!/bin/sh
# mutants.sh [RUN] - the simulator of channels must find each bug that is planted in src/channel.
# Columns: the bug, the seeds to search (see tests/sim/each_mutant.sh), the invariants.
run=${1:-tests/chansim/run}
here=$(dirname "$0")
list() {
	cat <<-END
	COMMITS_UNCONDITIONALLY   200           ONCE ALL
	DELIVERS_ABORTED          200           COMMITTED
	EXPIRES_ITS_PROGRESS      1000000+1     ALL
	FORGETS_UNPUBLISHED       200           ALL
	FREES_LIVE_MANIFESTS      200           READABLE
	GIVES_UP_ON_REGISTRY      200           LETTERS
	GUESSES_EARLIEST          2000000+2000  ONCE
	HAS_NO_PROPERTY           200           SUSPENDS
	HIDES_GAP                 200           ALL
	IGNORES_CONNECTOR         200           ONCE
	IGNORES_EPOCHS            2000000+600   ALL
	IGNORES_OTHER_COMMITS     200           ONCE
	IGNORES_OTHER_NAMES       200           ONCE SUSPENDS
	IGNORES_RIVAL_START       200           ONCE
	IGNORES_ROLLBACK          600           ALL
	IGNORES_TABLE_POLICY      200           POLICY
	IGNORES_TOPIC_ID          2001834+2000  ALL
	KEEPS_STALE_LIST          200           READABLE
	LEAVES_HOLES              600           READABLE
	LEAVES_LETTERS_UNTAGGED   200           ALL
	MERGE_DROPS_MANIFEST      200           ALL
	PUBLISHES_BEFORE_COMMIT   200           ONCE
	REDELIVERS_TWICE          2000185+600   ONCE
	REFILLS_REPLACED_TABLE    200           ONCE
	REMOVES_AT_ONCE           600           READABLE
	REMOVES_NEXT_STAGED       2000000+2000  ALL
	REMOVES_UNCOPIED_OBJECT   2000000+200   ALL
	REPEATS_STORED_COMMIT     200           ONCE
	SKIPS_RESTORED_RECORDS    2000000+1000  ALL
	SKIPS_REWRITTEN_OFFSETS   2000450+2000  ALL
	STARTS_AGAIN              200           ALL
	TAKES_RESTORED_FOR_NEW    2000000+2000  ONCE ALL
	TRUSTS_EARLY_ANSWER       2000238+2000  ONCE
	TRUSTS_OFFSETS            2000000+200   ALL
	VERIFIES_ONCE             2000446+2000  ALL
	END
}
list | "$here/../sim/each_mutant.sh" "$run"
