# The short checks of ./check, and those of --changed.

short_programs() {	# the test programs, but for those that only the long checks run
	(cd "$MOLDAU_BUILD" && list_variable check_PROGRAMS) | grep -vE 'mutant|/hostile$'
}
build_tests() {
	cd "$MOLDAU_BUILD" && make_counted "$@"
}
short_system() {	# short_system PATH...: each of these computes for only about a quarter of its time
	workers_per_core=3
	system "$@" $(printf -- '--deselect=%s ' $newer_calls_test $(slow_tests))
}
changed_system() {	# pytest's status 5 says that these files have only long tests
	short_system "$@" || [ $? = 5 ]
}
compare_with_kafka() {	# CI may not skip this, so it waits longer for the download
	[ "${CI:-}" = true ] && fetch_seconds=1200 || fetch_seconds=150
	run "the same requests to Apache Kafka" tests/interop/kafka-diff/run --fetch-seconds $fetch_seconds
}
system_tools="tests/system/qtool tests/system/tiered/storetool tests/system/channel/laketool"

named_system() {	# a busy machine must not fail these: see tests/system/harness/timing.py
	workers_per_core=3
	export MOLDAU_TEST_SLOWNESS="${MOLDAU_TEST_SLOWNESS:-15}"
	system $(sed -n 's|^[a-z]|tests/system/&|p' tools/build/short-tests.txt)
}

all_system_tests() {
	run "system tests, real clients" short_system tests/system --junitxml "$logs/system-tests.xml"
}
other_feature_tests() {
	run "MSK's topic calls, with a current boto3" with_current_boto3 $newer_calls_test
	compare_with_kafka
	run "the drill's judge" /usr/bin/python3 -m pytest -q -p no:cacheprovider tests/drill
	run "the drill, three operations" tests/drill/run --short
}
unit_tests() {
	run "make check, without planted bugs" suite gcc -v mutants
}
unit_tests_with_both_compilers() {
	unit_tests
	step_seconds=${CHECK_STEP_SECONDS:-$((6 * 3600))}
	clang_unit_tests
}
take_part() {	# take_part NAME: fails unless it was asked for. The caller runs its steps.
	is_among "$1" "$parts" && parts=$(echo "$parts " | sed "s/ $1 / /g")
}

# These steps have no deadline of their own, so they can make do with the CPU time that the system tests leave.
build_and_lint() {
	step_seconds=${CHECK_STEP_SECONDS:-$((6 * 3600))}
	# clang-tidy remembers only the files that have been compiled.
	[ -n "$has_lint" ] && programs="check TESTS=" || programs=$(short_programs)
	run "build the tests" build_tests $programs || return
	[ -z "$has_clang" ] || build_with_clang
	[ -z "$has_lint" ] || run_part long lint
}

# The steps of the parts "features", "lint" and "clang" are run from here, so that both cores stay busy.
short_checks() {
	take_part features && has_features=yes || has_features=''
	take_part lint && has_lint=yes || has_lint=''
	take_part clang && has_clang=yes || has_clang=''
	run "build the system tests' tools" build_tests $system_tools || return
	start_lane building 19 "the builds of the tests${has_lint:+, and the linters}" build_and_lint
	# The tests of all features include the short ones.
	if [ -n "$has_features" ]; then all_system_tests; else run "system tests, one for each feature" named_system; fi
	finish_lanes
	# The lane has built it. This shell still has to learn whether that succeeded, and whether LeakSanitizer works.
	[ -z "$has_clang" ] || build_with_clang || has_clang=''
	if [ -n "$has_clang" ]; then
		start_lane computing 5 "the unit tests, with gcc and clang" unit_tests_with_both_compilers
	else
		unit_tests
	fi
	[ -z "$has_features" ] || other_feature_tests
	run "counted work" tests/unit/counted-work
	run "torture: kill -9 of every role, 20 s" "$MOLDAU_BUILD/tests/torture/kill9" --seconds 20
	[ -z "$has_clang" ] || clang_simulators
	finish_lanes
}

list_changed_files() {	# list_changed_files COMMIT: also those that are not committed
	git diff --name-only --no-renames "$1" && git ls-files --others --exclude-standard
}
# A long line is found in seconds. Found after the tests, it would cost a second run of them all.
check_format() {	# check_format COMMIT
	run "packages for the linters" sh tools/build/install-packages.sh lint clang || return
	run "the format of the changed lines" check_lines "$1"
}
check_lines() {		# check_lines COMMIT
	tools/build/check-format.py "$1" && tools/build/check-shape.sh "$top"
}
lint_project() {
	run "build for make lint" build_tests tests/sim/run tests/qsim/run || return
	run "make lint" make -C "$MOLDAU_BUILD" lint || return
	has_linted_project=yes
}
with_changed_files() { echo "$changed_files" | "$@"; }
lint_affected() {
	readers=$(with_changed_files tools/build/dependencies.py "$MOLDAU_BUILD" readers) || return
	set -- $(for file in $changed_files $readers; do [ ! -f "$file" ] || echo "$file"; done | sort -u)
	[ $# = 0 ] || tools/build/check-linters.sh --remember "$@"
}
# Where this branch has left main. On main itself, that is the last push, or else the commit before the last one.
find_lint_base() {
	head=$(git rev-parse -q --verify HEAD 2>/dev/null) || return
	for other in main '@{upstream}' HEAD^; do
		found=$(git merge-base HEAD "$other" 2>/dev/null) || continue
		[ "$found" = "$head" ] || { echo "$found"; return; }
	done
	echo "$head"
}

changed_checks() {
	run "build the tests" build_tests $(short_programs) || return
	run "clang's warnings" with_changed_files tools/build/dependencies.py "$MOLDAU_BUILD" warnings || return
	lint_project || return
	run "linters on what the changes affect" lint_affected || [ $? = 77 ] || return
	selected=$(with_changed_files tools/build/select-tests.py "$MOLDAU_BUILD") || exit 2
	unit=$(echo "$selected" | grep -v -e '^tests/system' -e '^tests/interop/' -e '^tools/' -e mutants)
	systems=$(echo "$selected" | grep '^tests/system')
	[ -n "$selected" ] || echo "no short check covers the changed files"
	[ -z "$unit" ] || run "make check: $(echo "$unit" | wc -l) programs" run_tests gcc $unit
	! echo "$selected" | grep -q short-tests.txt || run "system tests, one for each feature" named_system
	[ -z "$systems" ] || run "system tests, real clients" changed_system $systems
	! echo "$selected" | grep -q '^tests/interop/kafka-diff' || compare_with_kafka
}
