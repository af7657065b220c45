#!/bin/sh
# each_mutant.sh RUN - the planted bugs that standard input lists (mutants.sh), two at a time. MODE: an option for RUN.
# With PINNED_ONLY=1, a bug that its seed no longer shows is named, and no other seed is tried.
export run="$1"
xargs -P 2 -L 1 sh -c '
	mutant=$0 seed=$1 seeds=$2 moved=; shift 2
	try() { out=$("$run" $MODE --from "$1" --seeds "$2" --mutant "$mutant" --want "$3" 2>&1); }
	first=$((seed < 1000000 ? 1 : seed / 1000000 * 1000000))	# each million has its own kind of run
	if try "$seed" 1 "$*" || { [ -z "$PINNED_ONLY" ] && try "$first" "$seeds" "$*"; }; then
		by=$(echo "$out" | sed -n "s/^seed \([0-9]*: .*\) (.*/\1/p" | tail -1)
		[ "${by%%:*}" = "$seed" ] || moved=", no longer by $seed: change mutants.sh"
		echo "found: $mutant: seed $by$moved"
	elif [ -n "$PINNED_ONLY" ]; then
		echo "$mutant | skipped: seed $seed no longer shows it; ./check --long mutants finds another"
	else
		echo "MISSED: $mutant: $* not broken; $(echo "$out" | tail -1)"
		exit 1
	fi'
