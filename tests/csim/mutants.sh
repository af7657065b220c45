#!/bin/sh
# mutants.sh [RUN] - the cluster simulator must find each bug that is planted in replication, groups and tiering.
# Columns: the bug, a seed that shows it, how many seeds to search when that one no longer does, the invariants.
run=${1:-tests/csim/run}
here=$(dirname "$0")
list() {
	cat <<-END
	ONE_DURABLE_COPY             3    100   DURABLE
	REPORTS_END_AS_DURABLE       3    100   DURABLE
	COMMITS_BELOW_MIN_ISR        12   100   ISR-COMPLETE
	JOINING_NOT_COUNTED          9    1000  ISR-COMPLETE
	RECOVERY_COMMITS_ALL         10   100   ISR-COMPLETE REPLICAS-AGREE
	TRUNCATES_TO_HIGH_WATERMARK  41   2000  ISR-COMPLETE ACKED-STAYS
	UNCLEAN_STAYS_ELIGIBLE       4    200   ISR-COMPLETE ACKED-STAYS
	ONE_REPORT_ELECTS            338  3000  ISR-COMPLETE ACKED-STAYS
	DIRECTORY_NOT_COMPARED       4    300   ISR-COMPLETE ACKED-STAYS
	ASSIGNS_UNREVOKED            4    200   ONE-OWNER
	CONFIRMS_BEFORE_COMMIT       66   300   SHARE-ONCE
	ADDED_STARTS_AT_END          121  1000  SHARE-ALL
	ACQUIRES_GAPS                272  3000  SHARE-ALL
	PURGE_NOT_NOTICED            41   500   LAST-VALUE
	DELETES_BEFORE_UPLOAD        2    100   TIER-4
	RECOVERY_HIDES_TIER          2    500   ACKED-STAYS TIER-4
	TIER_COMMIT_UNCHECKED        108  2000  TIER-2 TIER-3
	TIER_FORGETS_ABORTED         20   500   ATOMIC
	SWEEP_IGNORES_SEQUENCE       108  2000  TIER-3 TIER-5
	UPLOADS_UNCOMMITTED          1    300   TIER-1
	MIRROR_OFFSET_AHEAD          35   300   MIRROR-OFFSETS
	MIRROR_LEAVES_TRANSACTIONS   95   1000  RECOVERS
	END
}
list | "$here/../sim/each_mutant.sh" "$run"
