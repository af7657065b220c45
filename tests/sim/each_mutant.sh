#!/bin/sh
# each_mutant.sh RUN - searches for the planted bugs that standard input lists, two at a time. MODE: an option for RUN.
# A line has the bug, the seeds to search, and the invariants of which one must break. The seeds are COUNT, beginning
# with 1, or FIRST+COUNT, because each million has its own kind of run. The search ends at the first seed that shows it.
# To save that search, FIRST may be a seed that has shown it. The others serve once a change has altered that run.
export run="$1"
xargs -P 2 -L 1 sh -c '
	mutant=$0 seeds=$1; shift
	case $seeds in *+*) first=${seeds%+*} ;; *) first=1 ;; esac
	if out=$("$run" $MODE --from "$first" --seeds "${seeds#*+}" --mutant "$mutant" --want "$*" 2>&1); then
		echo "found: $mutant: seed $(echo "$out" | sed -n "s/^seed \([0-9]*: .*\) (.*/\1/p" | tail -1)"
	else
		echo "MISSED: $mutant: $* not broken; $(echo "$out" | tail -1)"
		exit 1
	fi'
