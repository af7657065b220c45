# Runs the parts of ./check --release, and remembers which of them the commit has passed.

run_release_part() {	# run_release_part NAME
	[ "$1" != "$idle_part" ] || finish_background
	failed_before=$failed
	run_part release "$1"
	[ $failed != "$failed_before" ] || : >"$logs/$1.part-passed"
}
judge_release() {
	missing=$(for name in $(name_parts release); do [ -f "$logs/$name.part-passed" ] || printf ' %s' "$name"; done)
	if [ -n "$missing" ]; then
		echo "Commit $release_commit has not passed these parts yet:$missing"
	else
		echo "Commit $release_commit has passed all release checks."
	fi
}

# Most parts start servers and then mainly wait. These only compute, so they run at the lowest priority on the CPU time
# that the others leave. Their output is shown when they have ended.
background_parts="simulators mutants"
idle_part=regress		# it measures, so it waits until they have ended

is_background_part() {	# is_background_part NAME
	case " $background_parts " in *" $1 "*) ;; *) return 1 ;; esac
}
start_background() {	# start_background NAME...
	rm -f "$logs/background.counts"
	echo "Running in the background: $*. Progress is in $logs/background.log."
	(
		read -r pid _ </proc/self/stat
		renice -n 19 -p "$pid" >/dev/null
		passed=0 failed=0 skipped=0 repeated=0
		for part in "$@"; do run_release_part "$part"; done
		echo "$passed $failed $skipped $repeated" >"$logs/background.counts"
	) >"$logs/background.log" 2>&1 & background=$!
}
# A background job that has left no counts is a failure.
finish_background() {
	[ -n "$background" ] || return 0
	tail -n +1 -f --pid "$background" "$logs/background.log"
	wait "$background"
	background=''
	add_counts $(cat "$logs/background.counts" || echo 0 1 0 0)
}
run_release() {	# run_release NAME...
	computing=$(for part in "$@"; do ! is_background_part "$part" || printf '%s ' "$part"; done)
	[ -z "$computing" ] || start_background $computing
	for part in "$@"; do
		is_background_part "$part" || run_release_part "$part"
	done
	finish_background
	judge_release
}
