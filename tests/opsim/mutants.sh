#!/bin/sh
# mutants.sh [RUN] - the simulator of the control plane must find each bug that is planted in src/control.
# Columns: the rule, the bug, a seed that shows it, how many seeds to search when it no longer does, the invariants.
run=${1:-tests/opsim/run}
here=$(dirname "$0")
list() {
	cat <<-END
	LOST-1   MOVES_AT_ONCE              1     3000  BLAME
	LOST-1   IGNORES_CORDON             1     3000  BLAME
	LOST-2   MOVES_NEEDED_REPLICAS      1     3000  MIN-ISR
	LOST-3   MOVES_FROM_MANY_MACHINES   1     3000  BLAME
	LOST-4   DELETES_BEFORE_FILLED      1     3000  LAST-COPY
	LOST-5   MOVES_WITHOUT_PLACE        1     3000  NO-WORSE
	LOST-5   KEEPS_UNUSED_CLAIM         1     3000  AS-DESCRIBED
	LOST-6   MOVES_BESIDE_PEER          1     3000  NO-WORSE
	HEAL-1   GIVES_UP_LAST_COPY         1     3000  LAST-COPY
	HEAL-2   ASSUMES_MAJORITY           1     3000  LAST-COPY
	HEAL-3   BLAMES_NEW_VOLUME          1     3000  BLAME
	HEAL-4   REPLACES_NEEDED_DISK       1     3000  MIN-ISR LAST-COPY
	HEAL-5   BLAMES_VOLUME_FOR_CHANGE   1     3000  BLAME
	HEAL-6   LEAVES_DELETED_CLAIM       1     3000  MIN-ISR LAST-COPY
	HEAL-7   DROPS_RETAINED_CLAIM       1     3000  LAST-COPY
	HEAL-8   TRUSTS_LATE_METADATA       1     3000  MIN-ISR LAST-COPY WAITS
	KUBE-1   DELETES_UNSEEN             1     3000  AS-SEEN
	KUBE-2   REMOVES_POD_AT_ONCE        1     3000  ONE-PROCESS
	KUBE-3   HEALS_WITH_NEWEST_VALUES   1     3000  ONE-NODE
	KUBE-4   STOPS_WITHOUT_FINALIZER    1     3000  LAST-COPY
	KUBE-5   BYPASSES_BUDGET            1     3000  MIN-ISR
	KUBE-5   LEAVES_BUDGET_OPEN         1     3000  MIN-ISR
	KUBE-6   IGNORES_OTHER_STORE_NODES  1     3000  LAST-COPY
	TRIAL-1  HEALS_WITH_CHANGE          1     3000  ONE-NODE
	TRIAL-2  TRIES_SECOND_NODE          1     3000  ONE-NODE
	TRIAL-3  TRIES_FOR_EVER             1     3000  PROMPT
	TRIAL-4  PROVES_IN_A_MOMENT         1     3000  ONE-NODE
	TRIAL-5  IGNORES_RESTARTS           1     3000  PROMPT
	END
}
list | cut -d ' ' -f 2- | "$here/../sim/each_mutant.sh" "$run"
