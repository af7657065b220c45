run "benchmarks beside the last release" bench/bench regress --stop-early "$(tests/upgrade/last-release)" &&
	grep '^|' "$log"
