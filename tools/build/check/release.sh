# Runs the parts of ./check --release, and remembers which of them the commit has passed.

run_release_part() {	# run_release_part NAME
	[ "$1" != "$idle_part" ] || finish_lanes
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

# One after the other, the parts would take too long, although most of them mainly wait for servers. So two more lanes
# run in the background.
computing_parts="simulators mutants lint"	# at the lowest priority, on the CPU time that the others leave
client_parts="migration steady clients registry tools kubernetes"
idle_part=regress				# it measures, so it waits until the lanes have ended

run_release_parts() { for part in "$@"; do run_release_part "$part"; done; }
start_release_lane() {	# start_release_lane LANE NICENESS LIST: those parts of the list that were asked for
	lane_parts=$(for part in $parts; do ! is_among "$part" "$3" || printf ' %s' "$part"; done)
	[ -z "$lane_parts" ] || start_lane "$1" "$2" "$lane_parts" run_release_parts $lane_parts
}
run_release() {
	export RELEASE_CFLAGS="-O2 -g1"	# as for "regress", so that ccache compiles the last release only once
	start_release_lane clients 0 "$client_parts"
	start_release_lane computing 19 "$computing_parts"
	for part in $parts; do
		is_among "$part" "$client_parts $computing_parts" || run_release_part "$part"
	done
	finish_lanes
	judge_release
}
