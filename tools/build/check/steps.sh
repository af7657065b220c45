# Runs the steps of ./check: their logs, time limits, progress and counts.

kill_tree() {	# kill_tree PID: and its descendants, each of which is named. A stopped process starts no further one.
	kill -STOP "$1" 2>/dev/null || return 0
	echo "killed: $(tr '\0' ' ' <"/proc/$1/cmdline" | cut -c1-150)"
	grep -ls "^PPid:[[:space:]]*$1\$" /proc/[0-9]*/status | cut -d / -f 3 | while read -r child; do
		kill_tree "$child"
	done
	kill -KILL "$1"
}
# Ends a step that takes too long. On a terminal the step's line changes every second. A log gets a line every minute.
watch_step() {
	[ -t 1 ] && interval=1 || interval=60
	ticks=0
	while sleep 1 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
		ticks=$((ticks + 1))
		if [ $ticks -ge "$step_seconds" ]; then
			kill_tree "$(cat "$log.pid")" >>"$log" 2>&1
			return
		fi
		[ $((ticks % interval)) = 0 ] || continue
		status="$(($(date +%s) - began))s$(LC_ALL=C awk -f tools/build/progress.awk "$log")"
		if [ -t 1 ]; then
			printf '\r%-56s %s\033[K' "$step" "$status"
		else
			printf '%-56s ...      %s\n' "$step" "$status"
		fi
	done
}
# A subshell that has only just started still has this script's trap for TERM, and loses that signal. KILL cannot be lost.
stop_ticker() {
	[ -z "$ticker" ] || { kill -KILL "$ticker" && wait "$ticker"; } 2>/dev/null
	ticker=''
}
add_counts() {	# add_counts PASSED FAILED SKIPPED REPEATED
	passed=$((passed + $1)) failed=$((failed + $2)) skipped=$((skipped + $3)) repeated=$((repeated + $4))
}
# ./check --release remembers the steps that have passed. It repeats those that install or build, since another run may
# have changed what they made.
is_release_test() {
	[ -n "$release_commit" ] || return
	case $step in packages* | build* | autoreconf) return 1 ;; esac
}
show_earlier_pass() {
	read -r counts <"$log.passed"
	add_counts $counts
	printf '%-56s ok       in an earlier run, %s passed\n' "$step" "${counts%% *}"
	sed 1d "$log.passed"
}
# A step that has run on other files says nothing about the commit. A file that a test leaves behind does no harm.
require_release_commit() {
	[ "$(git rev-parse HEAD)" = "$release_commit" ] && git diff --quiet HEAD && return
	echo "FAILED: the checkout is no longer commit $release_commit, so the last step does not count"
	git status --short | head
	failed=$((failed + 1))
	finish
}
run() {		# run NAME COMMAND...: one step, one line of output and one for each skip; exit status 77 means skipped
	step=$1
	log=$logs/$(echo "$step" | tr ' /' '__').log
	shift
	if is_release_test && [ -f "$log.passed" ]; then
		show_earlier_pass
		return 0
	fi
	began=$(date +%s)
	: >"$log"
	watch_step & ticker=$!
	(read -r pid _ </proc/self/stat; echo "$pid" >"$log.pid"; "$@") >>"$log" 2>&1
	st=$? seconds=$(($(date +%s) - began))
	stop_ticker
	rm -f "$log.pid"
	# A function goes on after a mistyped command, and may then succeed.
	! grep -qaE "^$0: [0-9]+: .*: not found\$" "$log" || [ $st != 0 ] || st=127
	[ $st != 137 ] || [ $seconds -lt "$step_seconds" ] || echo "This step did not end within $step_seconds s." >>"$log"
	[ ! -t 1 ] || printf '\r\033[K'
	printf '%-56s ' "$step"
	counts=$(LC_ALL=C awk -v status=$st -v step="$step" -v ci="${CI:-}" -f tools/build/count-tests.awk \
		tools/build/allowed-skips.txt "$log") || counts="0 1 0 0"
	if is_release_test && [ $st = 77 ]; then
		counts="0 1 0 0
    FAILED, because a release may not skip a whole step"
	fi
	set -- $(echo "$counts" | head -1)
	add_counts "$@"
	case $2:$st in
	0:0) echo "ok       ${seconds}s, $1 passed" ;;
	0:77) echo "skipped" ;;
	*)
		echo "FAILED   ${seconds}s (status $st, log $log)"
		tail -30 "$log"
		grep -aE -B8 '^E   ' "$log" | cut -c1-300 | head -60
		grep -aE -A6 '^not ok|: the values are ' "$log" | head -40 ;;
	esac
	echo "$counts" | sed 1d
	if is_release_test; then
		require_release_commit
		[ "$2" != 0 ] || { echo "$counts" >"$log.new" && mv "$log.new" "$log.passed"; }
	fi
	return "$st"
}
finish() {
	echo "took $(($(date +%s) - t0)) s"
	[ -n "$mode" ] || echo "These were the short checks. .ci/run runs what CI does, and ./check --list names all other parts."
	echo "$passed passed, $failed failed, $skipped skipped$([ $repeated = 0 ] || echo ", $repeated repeated")"
	[ $failed = 0 ]
	exit
}
