#!/bin/sh
# run.sh - planted bugs that few seeds show. Each has a test that plays its order of events, and that must pass as the
# sources are and fail with the bug.
unset CRITERION_OUTPUTS
status=0
play() {	# play BUG TEST
	case $2 in
	worker_*) program=worker_plays ;;
	*) program=plays ;;
	esac
	MOLDAU_MUTANT=$1 "tests/csim/scripted/$program" --filter "$2" </dev/null 2>&1
}
while read -r bug test; do
	if ! play NONE "$test"; then
		echo "FAILED without a planted bug: $test"
		status=1
	elif play "$bug" "$test" >/dev/null; then
		echo "MISSED: $bug: $test passes"
		status=1
	else
		echo "found: $bug: $test"
	fi
done <<END
REPLACES_ONE_REPLICA     loss/a_partition_that_begins_again_gets_all_its_replicas
BARRIER_DRAINS_NOTHING   barrier/it_is_drained_when_the_earlier_commits_have_their_markers
PLANNING_HOLDS_NO_POINT  operation/it_holds_every_point_until_it_has_chosen_one
SWEEP_IGNORES_SEQUENCE   sweep/it_deletes_nothing_that_a_commit_can_still_name
IGNORES_NEWER_CLAIM      owner_plan/each_situation_has_its_step
PURGE_NOT_NOTICED        purge/a_follower_below_the_purge_offset_starts_again_once
MISSING_END_IGNORED      log_start/a_missing_segment_that_no_checkpoint_knows_is_damage
DAMAGE_MOVES_START       log_start/a_missing_oldest_segment_stays_damage_and_does_not_move_the_start_of_a_replicated_log
MISSING_START_IGNORED    log_start/a_missing_oldest_segment_stays_damage_and_does_not_move_the_start_of_a_replicated_log
REMOVES_BEFORE_START_SAVED   log_start/retention_after_the_last_checkpoint_is_no_damage
START_COUNTS_UNSAVED     log_start/a_start_counts_once_it_is_saved_and_survives_without_a_checkpoint
ABORTED_INDEX_TRUSTED    aborted_index/a_lost_or_corrupted_one_is_rebuilt
ACTIVE_INDEX_UNCHECKED   aborted_index/it_is_verified_without_a_recovery
CLOSED_INDEXES_UNCHECKED aborted_index/it_is_verified_without_a_recovery
UNSUMMED_INDEX_TRUSTED   aborted_index/one_that_a_recovery_has_replayed_is_not_trusted_after_a_kill
CHECKSUM_COVERS_DAMAGE   aborted_index/no_checksum_file_is_written_for_a_damaged_one
LEFTOVER_CHECKSUM_COUNTS aborted_index/a_checksum_whose_segment_is_gone_is_no_damage
CURSOR_SKIPS_CRC         batch_cursor/a_flipped_bit_is_reported_and_yields_no_wrong_record
CURSOR_TRUSTS_OFFSET     batch_cursor/a_flipped_bit_is_reported_and_yields_no_wrong_record
CURSOR_HIDES_DAMAGE      batch_cursor/a_flipped_bit_is_reported_and_yields_no_wrong_record
RESTORE_FORGETS_GAPS     origin/the_gaps_among_the_restored_records_are_kept_from_level_12_on
EPOCH_IDS_TRUSTED        epoch_ids/no_flipped_bit_gives_an_epoch_a_wrong_id
ADDED_STARTS_AT_END      share_group/only_partitions_that_were_added_start_at_offset_0
UNLISTED_REPLICAS_IGNORED    elections/a_restore_awaits_a_replica_that_the_copy_does_not_list
TRUNCATES_TO_HIGH_WATERMARK  fetcher/keeps_common_records_above_its_high_watermark
FOLLOWER_HIDES_DAMAGE        fetcher/reports_a_damaged_batch_and_stores_those_before_it
STORES_DISORDERED_BATCH      fetcher/stores_no_batch_with_a_damaged_offset_or_epoch
EXPIRY_STARTS_UNASKED        time_plan/a_broker_without_a_stored_time_waits_for_the_others_however_late_they_are
EVICTED_PRODUCER_STARTS_ANEW eviction/a_client_is_told_to_start_a_new_epoch_only_when_no_retry_is_possible
COPY_KEEPS_HORIZON           copy/a_copied_batch_has_no_delete_horizon
DAMAGE_PASSES_FOR_TORN       doubt/no_flipped_bit_shortens_a_log_unnoticed
TRUSTS_BATCH_LENGTH          doubt/no_flipped_bit_shortens_a_log_unnoticed
ZEROS_HIDE_DAMAGE            doubt/no_flipped_bit_shortens_a_log_unnoticed
LOST_DIRECTORY_BEGINS_EMPTY  doubt/a_lost_directory_does_not_pass_for_an_empty_log
TRUNCATIONS_TRUSTED          doubt/no_flipped_bit_changes_a_truncation
READS_UNVERIFIED_INDEX       aborted_reads/a_read_of_a_damaged_index_fails_until_it_is_rebuilt
ROLL_FORGETS_CHECKSUM        aborted_reads/damage_before_a_roll_is_noticed_after_it
DOUBTS_TORN_BATCH            doubt/no_torn_write_raises_a_doubt
DOUBT_NOT_DURABLE            doubt/nothing_is_truncated_until_the_doubt_is_recorded
RESET_ENDS_DOUBT             doubt/it_outlasts_restarts_and_resets_until_the_agent_ends_it
DOUBTS_TORN_ROUND            doubt/torn_and_reordered_rounds_are_no_damage
DAMAGED_SECTOR_ENDS_JOURNAL  doubt/every_flipped_bit_in_a_journal_is_damage
BAD_HEADER_ENDS_JOURNAL      doubt/every_flipped_bit_in_a_journal_is_damage
LOST_SECTOR_ENDS_JOURNAL     doubt/later_rounds_show_that_a_synced_sector_is_lost
MISSING_JOURNAL_IS_EMPTY     doubt/a_missing_journal_makes_every_replica_doubtful_unless_the_stop_was_clean
DAMAGED_JOURNAL_RESET_EARLY  doubt/after_a_kill_a_damaged_file_stays_until_the_segments_are_synced
DOUBTFUL_REPORT_COUNTS       elections/a_doubtful_candidate_does_not_count_but_may_win
DOUBTFUL_COPY_COUNTS         elections/a_doubtful_copy_counts_as_missing
DOUBT_ASKS_NO_OTHERS         elections/a_doubtful_last_candidate_waits_for_every_replica
DOUBT_NEEDS_LEVEL            elections/before_the_finalization_a_doubtful_replica_counts_as_a_lost_disk
EMPTY_FOLLOWER_TRUSTED       worker_followers/an_unknown_empty_follower_restarts_at_the_log_start
LATE_ATTACH                  node/a_late_attachment_does_not_take_a_session_from_its_client
NO_CLOCK_BEFORE_APPEND       node/a_new_leader_asks_again_for_a_clock_that_was_lost
EARLY_CLOCK_UNCOUNTED        node/a_founder_counts_a_clock_that_came_before_the_members
END
exit $status
