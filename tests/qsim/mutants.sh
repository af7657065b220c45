#!/bin/sh
# mutants.sh [RUN] - each planted bug must be found by the simulator of the quorum: tests/sim/mutants.sh tells how.
# What a directed schedule shows is in tests/scenario (lines "mutant") or tests/csim/scripted/run.sh; in the end every
# bug that the sources plant must have somebody who finds it.
run=${1:-tests/qsim/run}
list() {
	cat <<-END
	BATCH_HALF_DONE         30     Q6
	VERSION_UNCHECKED       30     Q6
	READ_UNAPPLIED          30     Q6
	READ_NOT_ASKED          30     Q6
	SESSION_EARLY           30     Q7
	EPHEMERAL_OUTLIVES      30     Q8
	IMAGE_FORGETS_SESSIONS  30     Q9 Q4
	IMAGE_FORGETS_TIME      30     Q4
	VOTE_STALE_LOG          30     Q1 Q3
	VOTE_TWICE              100    Q1
	VOTE_UNSYNCED           30     Q9
	TAIL_UNCHECKED          30     Q4
	LOG_UNSYNCED            30     Q10 Q3
	DAMAGE_CUT              300    Q10 Q3 Q1 Q4
	DAMAGE_PASSES_FOR_TORN  300    Q3
	TORN_PASSES_FOR_DAMAGE  300    Q17
	TAIL_NOT_NAMED          600    Q3
	TAIL_OUTLIVES_SEGMENT   600    Q17
	READ_UNCONFIRMED        1000   Q6
	LEARNER_COUNTS          150    Q10 Q3
	LOST_STILL_COUNTS       900    Q10 Q3
	IMAGE_UNSYNCED          100    Q17 Q3
	SEGMENT_GAP             300    Q10
	COMMIT_UNVERIFIED       300    Q4 Q2
	FOLDER_UNSYNCED         300    Q3 Q4
	LINK_STALE              30     Q15
	SNAPSHOT_UNSYNCED       100    Q17 Q3
	VOTE_NOT_AWAITED        1200   Q1
	REPEATED_APPLIED        600    Q5
	IMAGE_FORGETS_ORIGINS   600    Q4 Q5
	STRANGER_UNANSWERED     600    Q10
	TRUSTS_CACHE            300    Q17
	RECOVERED_EARLY         300    Q3
	END
}
zookeeper() {
	cat <<-END
	WATCH_STAYS             30     Q11
	TOLD_TWICE              30     Q11
	ANSWER_FIRST            30     Q5 Q11
	MISSED_UNTOLD           30     Q11
	WATCH_EARLY             100    Q11
	RESET_KEEPS             600    Q11
	OLD_STAYS               30     Q12
	READ_OVERTAKES          30     Q13
	WRITE_EARLY             30     Q13
	SYNC_LOCAL              30     Q6
	ALONE_KEEPS             300    Q12 Q7
	LEARNER_LOST            1000   Q10
	END
}
liveness() {
	cat <<-END
	ALONE_BEATS             400    Q10
	OLD_HOLDER_ENDS         30     Q14
	CLOSING_IS_OVER         3000   Q14
	END
}
late_clients() {
	cat <<-END
	OLD_END_RESENT          300    Q7
	END
}
late_clients | MODE=--late-clients "$(dirname "$0")/../sim/each_mutant.sh" "$run" || exit 1
liveness | MODE=--liveness "$(dirname "$0")/../sim/each_mutant.sh" "$run" || exit 1
zookeeper | MODE=--zookeeper "$(dirname "$0")/../sim/each_mutant.sh" "$run" || exit 1
list | "$(dirname "$0")/../sim/each_mutant.sh" "$run" || exit 1
cd "$(dirname "$0")/../.." || exit 1
for mutant in $(sed -n 's/.*[^a-z_]mutant(\([A-Z_]*\)).*/\1/p' $(find src/raft src/quorum src/coord -name "*.c")); do
	{ list; zookeeper; liveness; late_clients; } | grep -q "^$mutant " || grep -q "^mutant $mutant " tests/scenario/*.txt ||
		grep -q "^[[:blank:]]*$mutant " tests/jepsen/mutants.sh tests/csim/mutants.sh tests/csim/scripted/run.sh ||
		{ echo "UNSOUGHT: $mutant"; exit 1; }
done
