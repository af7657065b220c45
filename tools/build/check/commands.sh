# What several parts of ./check use to build and to run tests.

read_version() { sed -n 's/^AC_INIT(\[moldau\], *\[\([0-9.]*\)\].*/\1/p'; }	# from a configure.ac
# A build directory may also have the archives of an earlier version.
distdir=moldau-$(read_version <configure.ac)
find_clean_commit() {	# the commit that is checked out; fails if a file differs from it or is not in it
	changes=$(git -C "$top" status --porcelain 2>/dev/null) && [ -z "$changes" ] && git -C "$top" rev-parse HEAD
}
list_variable() {	# list_variable NAME: the words of a variable of the Makefile in this directory
	echo "print-variable: ; @echo \$($1)" | make -s -f Makefile -f - print-variable | tr ' ' '\n'
}
make_counted() {	# make_counted TARGET...: progress.awk reads the first line
	echo "files to compile: $(make -nk "$@" 2>/dev/null | grep -E '^echo "  (CC|CXX) ' | sort -u | wc -l)"
	make -j"$jobs" "$@"
}
cache_compilers() {	# Debian's own directory of such links lacks clang
	ccache=$(command -v ccache) || return 0
	mkdir -p "$out/ccache"
	for compiler in gcc g++ clang; do
		[ -e "$out/ccache/$compiler" ] || ! command -v $compiler >/dev/null || ln -s "$ccache" "$out/ccache/$compiler"
	done
}
# Alone, the part "lint" checks the whole tree. After the short checks, it leaves out the C files that have passed.
lint_tree() {
	[ "$mode" != --also ] || set -- --remember
	tools/build/check-linters.sh "$@"
}
build() {	# build DIRECTORY MAKE-TARGETS CONFIGURE-ARGS...
	dir=$1 targets=$2; shift 2
	cache_compilers
	mkdir -p "$out/$dir" && cd "$out/$dir" || return
	# With a relative path, ccache finds the objects of other checkouts, and configure sees no space in it.
	set -- "$(realpath --relative-to=. "$top")/configure" $werror "$@"
	if [ ! -f Makefile ] || [ "$(cat configured-with 2>/dev/null)" != "$*" ]; then
		[ ! -f Makefile ] || make -s clean
		"$@" && echo "$*" >configured-with || return
	fi
	make_counted $targets
}
run_tests() {	# run_tests DIRECTORY TEST...: these tests of "make check", whose programs have been built
	cd "$out/$1" || return
	shift
	echo "programs to run: $#"
	make -j"$jobs" check-TESTS VERBOSE=1 TESTS="$*" check_PROGRAMS=
}
suite() {	# suite DIRECTORY GREP-ARGS...: the tests of "make check" whose names grep selects
	dir=$1; shift
	tests=$(cd "$out/$dir" && list_variable TESTS | grep "$@") || return
	# These take longest. Begun last, one would run on while the other cores are idle.
	slow='sim/run$|test_group_verdicts|unit/raft'
	run_tests "$dir" $(echo "$tests" | grep -E "$slow") $(echo "$tests" | grep -vE "$slow")
}
halves() {	# halves SEEDS RUN...: two processes, half of the seeds each
	half=$(($1 / 2)); shift
	"$@" --from "$first_seed" --seeds $half & other=$!
	"$@" --from $((first_seed + half)) --seeds $half
	mine=$?
	wait $other && return $mine
}
halves_of_million() {	# halves_of_million N SEEDS RUN...: the same for the seeds that begin at N million
	first_seed=$(($1 * 1000000 + first_seed - 1))	# each step has a shell of its own
	shift
	halves "$@"
}
system() {	# system PYTEST-ARGS...: these tests wait more than they compute
	workers=$((workers_per_core * (jobs < 4 ? jobs : 4)))
	/usr/bin/python3 -m pytest -q -p no:cacheprovider --rootdir . -n $workers --dist loadfile \
		-o console_output_style=count --maxfail 5 --max-worker-restart 0 --durations 100 --durations-min 10 \
		--showlocals --tb short "$@"
}
with_current_boto3() {	# with_current_boto3 TEST: Debian's boto3 lacks MSK's newer calls
	packages=$MOLDAU_BUILD/interop-cache/python/boto3==1.43.11
	[ -d "$packages/boto3" ] || /usr/bin/python3 -m pip install -q --no-compile --target "$packages" "${packages##*/}" ||
		{ echo "boto3 could not be installed from PyPI"; return 77; }
	PYTHONPATH=$packages /usr/bin/python3 -m pytest -q -p no:cacheprovider "$1"
}
newer_calls_test=tests/system/control/test_control_operations.py::test_topics_and_the_cluster_policy
slow_tests() {	# slow_tests [PART]: the system tests that belong to that part of the long checks, or to any
	awk -v part="${1:-}" '/^[a-z]/ && (part == "" || $1 == part) { print "tests/system/" $2 }' tools/build/long-tests.txt
}

# Tracing comparisons would slow the simulators down. A position-independent program can collide with ASan's memory.
# lld links the 140 test programs in a quarter of the time.
build_with_clang() {
	run "packages for clang" sh tools/build/install-packages.sh clang || return
	run "build clang, ASan+UBSan" build clang "check TESTS=" CC=clang --enable-sanitize --enable-fuzz \
		CFLAGS="-O1 -g1 -fno-sanitize-coverage=trace-cmp,indirect-calls,stack-depth" CXXFLAGS=-O1 \
		LDFLAGS="-no-pie -fuse-ld=lld" || return
	run "LeakSanitizer" can_find_leaks || export ASAN_OPTIONS=detect_leaks=0
}
# The long simulations among these tests are left to the part "sanitizers".
clang_unit_tests() {
	run "make check under clang's ASan+UBSan" suite clang -vE \
		'mutants|torture/|sim/run$|sim/[a-z]*\.sh$|test_group_verdicts|schema_diff_test'
}
clang_simulators() {
	run "under clang's ASan+UBSan: simulator, 100 seeds" halves 100 "$out/clang/tests/sim/run"
	run "the same: simulator of the quorum, 20 seeds" halves 20 "$out/clang/tests/qsim/run"
	run "the same: simulator of a cluster, 20 seeds" halves 20 "$out/clang/tests/csim/run"
	run "the same: a backup and a restore, 2 seeds" "$out/clang/tests/csim/run" --from 1000000 --seeds 2
	run "the same: saturated volumes, 2 seeds" "$out/clang/tests/csim/run" --from 2000000 --seeds 2
	run "the same: the steady state, 4 seeds" "$out/clang/tests/csim/run" --from 3000000 --seeds 4
	run "the same: simulator of the control plane, 20 seeds" halves 20 "$out/clang/tests/opsim/run"
	run "the same: its incidents, 23 seeds" "$out/clang/tests/opsim/run" --from 1000000 --seeds 23
	run "the same: its cloud, 6 seeds" "$out/clang/tests/opsim/run" --from 2000008 --seeds 6
	run "the same: simulator of channels, 20 seeds" halves 20 "$out/clang/tests/chansim/run"
}
can_find_leaks() {
	"$out/clang/moldau" version 2>&1 | grep -q 'LeakSanitizer has encountered a fatal error' || return 0
	echo "LeakSanitizer needs ptrace, which is not allowed here"
	return 77
}

soak() {	# soak DIRECTORY DEFAULT-MINUTES: a passing run shows its report too
	minutes=${soak_minutes:-$2}
	run "soak on the $1 build, $minutes minutes" env MOLDAU_BUILD="$out/$1" INTEROP_CACHE="$out/gcc/interop-cache" \
		tests/soak/run "$minutes" && sed -n '/^client /,$p' "$log"
}

# The parts "packages" and "vm" test the same package, and building it compiles everything again.
build_package() {
	stamp=$MOLDAU_BUILD/deb/built-from
	commit=$(find_clean_commit) || commit=''
	[ -z "$commit" ] || [ "$(cat "$stamp" 2>/dev/null)" != "$commit" ] || return 0
	DEB_BUILD_OPTIONS="nocheck ${DEB_BUILD_OPTIONS:-}" make -C "$MOLDAU_BUILD" deb && echo "$commit" >"$stamp"
}
