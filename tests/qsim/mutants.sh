#!/bin/sh
# mutants.sh [RUN] - each planted bug must be found by the simulator of the quorum: tests/sim/mutants.sh tells how.
# What a directed schedule shows is in tests/scenario (lines "mutant"); in the end every bug that the sources plant must
# have somebody who finds it.
run=${1:-tests/qsim/run}
list() {
	cat <<-END
	BATCH_HALF_DONE         1      30      Q6
	VERSION_UNCHECKED       1      30      Q6
	READ_UNAPPLIED          8      30      Q6
	READ_NOT_ASKED          1      30      Q6
	SESSION_EARLY           7      30      Q7
	EPHEMERAL_OUTLIVES      1      30      Q8
	IMAGE_FORGETS_SESSIONS  1      30      Q9 Q4
	IMAGE_FORGETS_TIME      1      30      Q4
	VOTE_STALE_LOG          2      30      Q1 Q3
	VOTE_TWICE              12     100     Q1
	VOTE_UNSYNCED           2      30      Q9
	TAIL_UNCHECKED          1      30      Q4
	LOG_UNSYNCED            1      30      Q10 Q3
	DAMAGE_CUT              191    300     Q10 Q3 Q1 Q4
	READ_UNCONFIRMED        61     1000    Q6
	LEARNER_COUNTS          5      150     Q10 Q3
	LOST_STILL_COUNTS       46     900     Q10 Q3
	IMAGE_UNSYNCED          53     600     Q10 Q9 Q4
	SEGMENT_GAP             29     300     Q10
	COMMIT_UNVERIFIED       1      300     Q4 Q2
	FOLDER_UNSYNCED         10     300     Q3 Q4
	LINK_STALE              1      30      Q15
	SNAPSHOT_UNSYNCED       123    600     Q10 Q9 Q4
	VOTE_NOT_AWAITED        4      1200    Q1
	REPEATED_APPLIED        8      600     Q5
	IMAGE_FORGETS_ORIGINS   20     600     Q4 Q5
	STRANGER_UNANSWERED     47     600     Q10
	TRUSTS_CACHE            421    2000    Q10 Q3 Q1
	RECOVERED_EARLY         34     300     Q3
	NO_CLOCK_BEFORE_APPEND  1258   10000   Q16
	EARLY_CLOCK_UNCOUNTED   342    5000    Q16
	END
}
zookeeper() {
	cat <<-END
	WATCH_STAYS             1      30      Q11
	TOLD_TWICE              1      30      Q11
	ANSWER_FIRST            1      30      Q5 Q11
	MISSED_UNTOLD           1      30      Q11
	WATCH_EARLY             8      100     Q11
	RESET_KEEPS             28     600     Q11
	OLD_STAYS               4      30      Q12
	READ_OVERTAKES          1      30      Q13
	WRITE_EARLY             9      30      Q13
	SYNC_LOCAL              3      30      Q6
	ALONE_KEEPS             91     300     Q12 Q7
	LEARNER_LOST            28     1000    Q10
	END
}
liveness() {
	cat <<-END
	ALONE_BEATS             79     100     Q10
	OLD_HOLDER_ENDS         11     30      Q14
	CLOSING_IS_OVER         208    3000    Q14
	LATE_ATTACH             487    6800    Q14
	END
}
late_clients() {
	cat <<-END
	OLD_END_RESENT          19     300     Q7
	END
}
late_clients | MODE=--late-clients "$(dirname "$0")/../sim/each_mutant.sh" "$run" || exit 1
liveness | MODE=--liveness "$(dirname "$0")/../sim/each_mutant.sh" "$run" || exit 1
zookeeper | MODE=--zookeeper "$(dirname "$0")/../sim/each_mutant.sh" "$run" || exit 1
list | "$(dirname "$0")/../sim/each_mutant.sh" "$run" || exit 1
cd "$(dirname "$0")/../.." || exit 1
for mutant in $(sed -n 's/.*[^a-z_]mutant(\([A-Z_]*\)).*/\1/p' $(find src/raft src/quorum src/coord -name "*.c")); do
	{ list; zookeeper; liveness; late_clients; } | grep -q "^$mutant " || grep -q "^mutant $mutant " tests/scenario/*.txt ||
		grep -q "^$mutant " tests/jepsen/mutants.sh || { echo "UNSOUGHT: $mutant"; exit 1; }
done
