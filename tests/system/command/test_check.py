"""The parts of ./check: counting, progress, the choice of tests for a change, and the search for packages."""

import fcntl
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from harness.cluster import wait_for

TOP = Path(__file__).resolve().parents[3]
TOOLS = TOP / "tools/build"


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=240, check=False, **options)


@pytest.mark.parametrize("workers", ["0", "1"])
def test_a_repeated_test_is_named_and_counted(tmp_path, workers):
    shutil.copy(TOP / "tests/system/conftest.py", tmp_path)
    (tmp_path / "test_late.py").write_text("""
from harness.cluster import Late
tries = []
def test_once():
    tries.append(1)
    if len(tries) == 1:
        raise Late("the machine stood still")
def test_always():
    raise Late("again")
def test_never():
    pass
""")
    environment = dict(os.environ, PYTHONPATH=str(TOP / "tests/system"))
    log = run(sys.executable, "-m", "pytest", "-q", "-n", workers, cwd=tmp_path, env=environment).stdout
    script = ["-f", TOOLS / "count-tests.awk", TOOLS / "allowed-skips.txt", "-"]
    counts, *notes = run("awk", "-v", "status=1", "-v", "step=s", *script, input=log).stdout.splitlines()
    assert counts == "2 1 0 2", log
    assert "    repeated: test_late.py::test_once: harness.cluster.Late: the machine stood still" in notes


@pytest.mark.parametrize(
    "log, counts",
    [
        ("    skipped: a: why\ntook 9 s\n5 passed, 0 failed, 1 skipped\n2 passed, 0 failed\n", "7 0 1 0"),
        ("5 passed, 0 failed, 1 skipped\n", "5 1 0 0"),
    ],
)
def test_only_a_nested_check_may_judge_its_own_skips(log, counts):
    script = ["-f", TOOLS / "count-tests.awk", TOOLS / "allowed-skips.txt", "-"]
    assert run("awk", "-v", "status=0", "-v", "step=s", *script, input=log).stdout.splitlines()[0] == counts


@pytest.mark.parametrize("ci, counts", [("", "0 0 1 0"), ("true", "0 1 0 0")])
def test_ci_may_not_skip_the_comparison_with_kafka(ci, counts):
    variables = ["-v", "status=77", "-v", "step=the same requests to Apache Kafka", "-v", f"ci={ci}"]
    script = ["-f", TOOLS / "count-tests.awk", TOOLS / "allowed-skips.txt", "-"]
    log = "Apache Kafka 4.4.0 did not come from Maven within 150 s\n"
    assert run("awk", *variables, *script, input=log).stdout.splitlines()[0] == counts


def test_a_step_that_hangs_is_ended_with_its_processes(tmp_path):
    shutil.copy(TOP / "check", tmp_path)
    shutil.copytree(TOOLS, tmp_path / "tools/build")
    (tmp_path / "tools/build/install-packages.sh").write_text("setsid flock held sleep 1000 &\nwait\n")
    done = run("env", f"CHECK_DIR={tmp_path}/out", "CHECK_STEP_SECONDS=3", tmp_path / "check")
    assert done.returncode == 1 and done.stdout.endswith("0 passed, 1 failed, 0 skipped\n"), done
    assert "This step did not end within 3 s." in done.stdout
    assert run("flock", "--timeout", "60", tmp_path / "held", "true").returncode == 0


@pytest.mark.parametrize("fault", ["os.kill(os.getpid(), 9)", "time.sleep(1000)"])
def test_a_test_that_crashes_or_hangs_ends_the_run_with_its_name(tmp_path, fault):
    shutil.copy(TOP / "tests/system/conftest.py", tmp_path)
    (tmp_path / "test_bad.py").write_text(f"import os, time\ndef test_bad(): {fault}\ndef test_next(): pass\n")
    (tmp_path / "configure.ac").touch()
    environment = dict(os.environ, PYTHONPATH=str(TOP / "tests/system"), PYTEST_TIMEOUT="3")
    script = f'. "{TOOLS}/check/commands.sh"; jobs=1 workers_per_core=1; system .'
    done = run("sh", "-c", script, cwd=tmp_path, env=environment)
    assert done.returncode != 0 and "FAILED test_bad.py::test_bad" in done.stdout, done


@pytest.mark.parametrize(
    "log, shown",
    [
        ("installing: gcc\n", ""),
        ("files to compile: 4\n  CC       a.o\n  CCLD     a\n", ", 25 %"),
        ("programs to run: 4\nPASS: a.tap 1 - x\nPASS: a.tap 2 - y\nFAIL: b\n", ", 50 %"),
        ("....  [ 4/20]\n...F  [ 8/20]\n.s", ", 50 %"),
    ],
)
def test_progress_is_read_from_a_log(log, shown):
    assert run("awk", "-f", TOOLS / "progress.awk", input=log).stdout == shown


def test_a_nightly_run_takes_the_parts_that_passed_longest_ago_with_new_seeds(tmp_path):
    def night(minutes):
        before = len(record.read_text().splitlines())
        done = run(TOOLS / "nightly.py", check, record, str(minutes), "a", "broken", "c")
        runs = [json.loads(line) for line in record.read_text().splitlines()[before:]]
        assert all(f"{r['part']} got {r['seed']}\n" in done.stdout for r in runs), done
        return done.returncode, [(r["part"], r["result"]) for r in runs]
    check, record = tmp_path / "check", tmp_path / "record"
    check.write_text('#!/bin/sh\necho "$2 got $CHECK_SEED"\necho "1 passed, 0 failed, 0 skipped"\n[ "$2" != broken ]\n')
    check.chmod(0o755)
    record.write_text("a damaged line\n")
    assert night(0) == (0, [("a", "passed")])
    assert night(0) == (1, [("broken", "failed")])
    assert night(0) == (0, [("c", "passed")])
    assert night(5) == (1, [("broken", "failed"), ("a", "passed"), ("c", "passed")])
    assert len({json.loads(line)["seed"] for line in record.read_text().splitlines()[1:]}) > 1
    with record.open() as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        assert night(5) == (2, [])
    assert run(TOP / "check", "--nightly", "soon").returncode == 2


def test_a_nightly_run_repeats_a_failed_seed_until_it_passes(tmp_path):
    def night():
        status = run(TOOLS / "nightly.py", check, record, "0", "a").returncode
        return status, json.loads(record.read_text().splitlines()[-1])["seed"]
    check, record, bug = tmp_path / "check", tmp_path / "record", tmp_path / "bug"
    check.write_text(f'#!/bin/sh\necho "1 passed, 0 failed, 0 skipped"\n[ $CHECK_SEED != 5 ] || [ ! -e {bug} ]\n')
    check.chmod(0o755)
    record.write_text(json.dumps({"part": "a", "began": "", "seconds": 1, "seed": 5, "result": "failed"}) + "\n")
    bug.touch()
    assert night() == (1, 5)
    bug.unlink()
    assert night() == (0, 5)
    assert night() != (0, 5)


def test_a_strict_nightly_run_is_strict_in_its_parts(tmp_path):
    shutil.copy(TOP / "check", tmp_path)
    shutil.copytree(TOOLS / "check", tmp_path / "tools/build/check")
    (tmp_path / "tools/build/install-packages.sh").touch()
    (tmp_path / "part").write_text('#!/bin/sh\necho "called with $*"\n')
    (tmp_path / "part").chmod(0o755)
    # Once it has come to nightly.py, the script gives way to one that checks nothing.
    (tmp_path / "tools/build/nightly.py").write_text(f'#!/bin/sh\nmv part check\nexec {TOOLS}/nightly.py "$@"\n')
    (tmp_path / "tools/build/nightly.py").chmod(0o755)
    done = run("env", f"CHECK_DIR={tmp_path}/out", tmp_path / "check", "--strict", "--nightly", "0")
    assert "called with --strict --long lint\n" in done.stdout, done


ATTEMPT = 'attempt() { echo "$1" >>"$out/ran"; [ ! -f "$out/$1" ] || . "$out/$1"; }\n'
QUICK_PARTS = {
    "parts.txt": "release one two steps\nrelease two one step\n",
    "release/one.sh": ATTEMPT + 'run "build something" attempt build && run first attempt first\n'
                                "run second attempt second\n",
    "release/two.sh": ATTEMPT + "run third attempt third\n",
}


class Release:
    """A checkout with the real ./check, in which the release checks are quick parts and there is nothing to compile."""

    def __init__(self, path):
        self.top, self.out = path / "checkout", path / "out"
        shutil.copytree(TOOLS, self.top / "tools/build")
        self.out.mkdir()
        shutil.copy(TOP / "check", self.top)
        for name, text in QUICK_PARTS.items():
            (self.top / "tools/build/check" / name).write_text(text)
        (self.top / "configure").write_text("#!/bin/sh\necho 'all check: ;' >Makefile\n")
        (self.top / "configure.ac").write_text("AC_INIT([moldau], [0.0.1])\n")
        (self.top / "tools/build/install-packages.sh").write_text("")
        for name in "check", "configure":
            (self.top / name).chmod(0o755)
        self.git("init", "-q")
        self.commit()

    def git(self, *arguments):
        done = run("git", "-c", "user.name=test", "-c", "user.email=test@example.org", *arguments, cwd=self.top)
        assert done.returncode == 0, done
        return done.stdout.strip()

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "-q", "--allow-empty", "-m", "a change")

    def check(self, *parts, seed=1, **scripts):
        """(exit status, the steps that ran). scripts: what a step does instead of passing."""
        (self.out / "ran").write_text("")
        for step in "first", "second", "third":
            (self.out / step).write_text(scripts.get(step, ""))
        done = run("env", f"CHECK_DIR={self.out}", f"CHECK_SEED={seed}", self.top / "check", "--release", *parts)
        self.output = done.stdout + done.stderr
        return done.returncode, (self.out / "ran").read_text().split()

    def has_passed(self):
        return f"Commit {self.git('rev-parse', 'HEAD')} has passed all release checks." in self.output


def test_each_part_has_a_row_and_a_file():
    rows = [line.split() for line in (TOOLS / "check/parts.txt").read_text().splitlines() if line[0] != "#"]
    assert sorted(TOOLS / f"check/{kind}/{name}.sh" for kind, name, *_ in rows) == sorted(TOOLS.glob("check/*/*"))


def test_a_release_check_continues_after_an_interruption_or_a_failure(tmp_path):
    release = Release(tmp_path)
    assert release.check(first="echo 7 passed", second="kill -TERM $$") == (130, ["build", "first", "second"])
    assert release.check(second="false") == (1, ["build", "second", "third"])
    assert "has not passed these parts yet: one\n" in release.output and not release.has_passed()
    assert release.check(second="echo user namespaces are not available; exit 77") == (1, ["build", "second"])
    assert "may not skip a whole step" in release.output
    assert release.check(second="echo 1 passed, 1 skipped") == (1, ["build", "second"])
    assert release.check() == (0, ["build", "second"]) and release.has_passed()
    total = release.output.splitlines()[-1]
    assert release.check() == (0, ["build"]) and release.has_passed()
    assert "in an earlier run, 7 passed" in release.output and release.output.splitlines()[-1] == total


def test_a_release_check_computes_in_the_background_but_not_while_it_measures(tmp_path):
    release = Release(tmp_path)
    checks = release.top / "tools/build/check"
    (checks / "parts.txt").write_text("release simulators computes\nrelease two waits\nrelease regress measures\n")
    (checks / "release/simulators.sh").write_text(ATTEMPT + "run first attempt first\n")
    (checks / "release/regress.sh").write_text(ATTEMPT + "run second attempt second\n")
    release.commit()
    outlast_the_foreground = 'until grep -q third "$out/ran"; do sleep 0.1; done; sleep 1; echo ended >>"$out/ran"'
    status, steps = release.check(first=f"{outlast_the_foreground}; false")
    assert status == 1 and steps[2:] == ["ended", "second"] and "parts yet: simulators\n" in release.output
    assert release.check(first='kill -KILL "$(cut -d " " -f 4 "/proc/$pid/stat")"') == (1, ["first"])
    assert release.check(first="echo 700 passed") == (0, ["first"]) and release.has_passed()
    assert re.fullmatch(r"70\d passed, 0 failed, 0 skipped", release.output.splitlines()[-1])


@pytest.mark.parametrize("part", ["rnu first true\nrun second true\n", "run first true\nrun_part release one\nrnu\n",
                                  "step() { rnu; true; }\nrun first step\n"])
def test_a_mistyped_command_fails_its_part(tmp_path, part):
    release = Release(tmp_path)
    (release.top / "tools/build/check/release/two.sh").write_text(part)
    release.commit()
    assert release.check("two")[0] == 1
    assert re.search("rnu: (command )?not found", release.output) and " two" in release.output.split("parts yet:")[1]


@pytest.mark.parametrize("broken", ["", "system", "unit", "clang", "seeds", "drill", "lint"])
def test_ci_runs_each_step_once_and_fails_with_any(tmp_path, broken):
    release = Release(tmp_path)
    checks = release.top / "tools/build/check"
    with open(checks / "short.sh", "a") as script:
        script.write(ATTEMPT + """
            check_format() { :; }; lint_project() { :; }; build_tests() { :; }; short_programs() { :; }
            short_system() { attempt system; }; suite() { attempt unit; }; build_with_clang() { :; }
            clang_unit_tests() { run clang attempt clang; }; clang_simulators() { run seeds attempt seeds; }
            other_feature_tests() { run drill attempt drill; }""")
    shutil.copy(TOOLS / "check/parts.txt", checks)
    (checks / "long/lint.sh").write_text("run lint attempt lint\n")
    for program in release.top / "tests/unit/counted-work", release.out / "gcc/tests/torture/kill9":
        program.parent.mkdir(parents=True)
        program.symlink_to(shutil.which("true"))
    (release.out / (broken or "none")).write_text("false")
    done = run("env", f"CHECK_DIR={release.out}", release.top / "check", "--also", "features", "lint", "clang")
    steps = sorted((release.out / "ran").read_text().split())
    assert steps == ["clang", "drill", "lint", "seeds", "system", "unit"], done
    assert done.returncode == (1 if broken else 0), done


def test_a_step_that_ends_at_once_does_not_hang_the_check(tmp_path):
    release = Release(tmp_path)
    many_steps = 'for n in $(seq 300); do run "build $n" true; done'
    (release.top / "tools/build/check/release/two.sh").write_text(many_steps)
    release.commit()
    assert release.check("two") == (0, [])
    assert re.search(r"^build 300 +ok", release.output, re.MULTILINE)


def test_the_results_of_a_release_check_belong_to_one_commit(tmp_path):
    release = Release(tmp_path)
    assert release.check("two") == (0, ["third"]) and not release.has_passed()
    assert release.check("one") == (0, ["build", "first", "second"]) and release.has_passed()
    assert release.check("two", seed=2) == (0, ["third"]) and not release.has_passed()
    assert release.check("three") == (2, [])

    (release.top / "forgotten.c").touch()
    assert release.check() == (2, [])
    release.commit()
    assert release.check(first=f"echo edit >{release.top}/forgotten.c") == (1, ["build", "first"])
    release.git("checkout", "forgotten.c")
    assert release.check() == (0, ["build", "first", "second", "third"]) and release.has_passed()


@pytest.fixture
def select(tmp_path):
    """Selects with a build of two programs, of which one is made of src/sim/sim.c, and a script beside each."""
    (tmp_path / "Makefile").write_text("""
check_PROGRAMS = tests/one/run tests/two/run
TESTS = $(check_PROGRAMS) tests/one/seeds.sh tests/two/seeds.sh
tests/%/run: %.o ; @echo "  CCLD    " $@;true
""")
    for name in ".deps/one.Po", "one.o", "two.o", "tests/one/run", "tests/two/run":
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / ".deps/one.Po").write_text(f"one.o: \\\n {os.path.relpath(TOP, tmp_path)}/src/sim/sim.c\n")

    def select(*changed):
        result = run(TOOLS / "select-tests.py", tmp_path, input="\n".join(changed))
        assert result.returncode == 0, result.stderr
        return set(result.stdout.split())

    return select


def test_a_change_selects_its_tests(select):
    assert select("docs/internals/testing.md") == set()
    assert "tests/interop/kafka-diff" in select("proto/kafka/fetch.wire")
    assert select("src/sim/sim.c") == {"tests/one/run", "tests/one/seeds.sh"}
    assert select("tests/two/seeds.txt") == {"tests/two/run", "tests/two/seeds.sh"}
    assert "tests/system/quorum/test_zookeeper.py" in select("tests/system/harness/zookeeper.py")
    assert {Path(name).parent.name for name in select("tools/mirror/verify.c")} == {"mirror"}


def test_every_row_of_the_table_of_changes_names_what_exists():
    for line in (TOOLS / "changed-tests.txt").read_text().splitlines():
        if not line.startswith("#"):
            pattern, *places = line.split()
            assert list(TOP.glob(pattern)), line
            assert all(list((TOP / "tests/system").glob(place)) for place in set(places) - {"short", "kafka"}), line


def test_a_wide_change_selects_what_fits_into_minutes(select):
    rows = [line.split() for line in (TOOLS / "test-seconds.txt").read_text().splitlines() if line[0] != "#"]
    seconds = {f"tests/system/{name}": int(taken) for taken, name in rows}
    changed_test = "tests/system/storage/test_journal.py"
    selected = select("src/base/str.c", "src/tier/x.c", "src/quorum/x.c", "src/backup/erasure.c", changed_test)
    assert {"tools/build/short-tests.txt", changed_test} < selected
    assert 0 < sum(seconds.get(name, 0) for name in selected) <= 6 * (290 - 68)


def test_a_fingerprint_follows_the_headers_that_a_file_reads(tmp_path):
    def ask(command, *names):
        return run(TOOLS / "dependencies.py", tmp_path, command, input="\n".join(names)).stdout.split()
    (tmp_path / ".deps").mkdir()
    (tmp_path / ".deps/str.Po").write_text(f"str.o: {TOP}/src/base/str.c \\\n made.h {TOP}/src/base/str.h\nmade.h:\n")
    (tmp_path / ".deps/buf.Po").write_text("# dummy\n")
    (tmp_path / "made.h").write_text("int a;")
    before = ask("fingerprints", "src/base/str.c", "src/base/buf.c")
    assert before == ask("fingerprints", "src/base/str.c", "src/base/buf.c") and before[3] == "-"
    (tmp_path / "made.h").write_text("int b;")
    assert ask("fingerprints", "src/base/str.c")[1] not in (before[1], "-")
    assert ask("readers", "src/base/str.h") == ["src/base/str.c"] and ask("readers", "src/base/buf.h") == []


def test_a_failed_wait_shows_what_it_saw_last():
    def count():
        return 41
    wanted = 42
    with pytest.raises(AssertionError, match=r"(?s)the answer.*count\(\) returned 41.*wanted = 42"):
        wait_for("the answer", lambda: all(count() == wanted for _ in range(1)), 0)


@pytest.mark.parametrize("body, shown", [("assert 6 * 7 == len('abc')", "assert (6 * 7) == 3"),
                                         ("pytest.skip('no')", "would count as a success")])
def test_an_isolated_test_fails_with_its_values(tmp_path, body, shown):
    (tmp_path / "test_inside.py").write_text(
        f"import pytest\nfrom harness.isolated import isolated\n@isolated\ndef test_it(): {body}\n")
    environment = dict(os.environ, PYTHONPATH=f"{TOP}/tests/system:{tmp_path}")
    done = run(sys.executable, "-m", "pytest", "-q", cwd=tmp_path, env=environment)
    if "1 skipped" in done.stdout.splitlines()[-1]:
        pytest.skip("user namespaces are not available")
    assert done.returncode == 1 and shown in done.stdout, done


def test_without_apt_what_is_missing_is_named(tmp_path):
    shutil.copy(TOOLS / "install-packages.sh", tmp_path)
    (tmp_path / "packages.txt").write_text(
        "build libevent-dev libevent-devel pc:libevent\n"
        "optional libnone-dev none-devel pc:none\n"
        "check python3-absent python3-absent-rpm py:absent\n"
    )
    for program in "awk", "dirname", "pkg-config":
        (tmp_path / program).symlink_to(shutil.which(program))
    (tmp_path / "dnf").symlink_to(shutil.which("false"))

    def install(*kinds):
        return run("/bin/sh", tmp_path / "install-packages.sh", *kinds, env={**os.environ, "PATH": str(tmp_path)})

    built = install("build")
    assert built.returncode == 0 and "built without them: none\n" in built.stderr, built
    checked = install("build", "check")
    assert checked.returncode == 1 and "missing: absent\n" in checked.stderr, checked
    assert checked.stderr.endswith("sudo dnf install none-devel python3-absent-rpm\n")


def private_apt(root):
    """Returns the environment of an apt below root, whose dpkg only notes its arguments in root/installed."""
    for directory in ("etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/apt/lists/partial", "var/lib/dpkg",
                      "var/cache/apt/archives/partial", "var/log/apt", "repository", "bin"):
        (root / directory).mkdir(parents=True)
    (root / "var/lib/dpkg/status").touch()
    (root / "repository/empty.deb").write_bytes(b"deb")
    (root / "repository/Packages").write_text("".join(
        f"Package: {name}\nVersion: 1\nArchitecture: all\nFilename: ./empty.deb\nSize: 3\n"
        f"SHA256: {hashlib.sha256(b'deb').hexdigest()}\nDescription: none\n\n" for name in ("dpkg", "moldau-absent")))
    (root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] file:{root}/repository ./\n")
    for name, script in ("id", "echo 0"), ("noting-dpkg", f'echo "$@" >>{root}/installed'):
        (root / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
        (root / "bin" / name).chmod(0o755)
    (root / "apt.conf").write_text(f'Dir "{root}"; Dir::State::status "{root}/var/lib/dpkg/status";\n'
                                   f'Dir::Bin::dpkg "{root}/bin/noting-dpkg"; APT::Sandbox::User "root";\n')
    return {**os.environ, "APT_CONFIG": str(root / "apt.conf"), "PATH": f"{root}/bin:{os.environ['PATH']}"}


@pytest.mark.skipif(not shutil.which("apt-get"), reason="needs apt")
@pytest.mark.parametrize("lock", ["lib/apt/lists/lock", "lib/dpkg/lock-frontend", "cache/apt/archives/lock"])
def test_a_lock_of_apt_is_waited_for_until_a_deadline(tmp_path, lock):
    environment = private_apt(tmp_path)
    (tmp_path / "packages.txt").write_text("build moldau-absent\n")
    command = ["/bin/sh", shutil.copy(TOOLS / "install-packages.sh", tmp_path), "build"]
    with open(tmp_path / "var" / lock, "w") as held:
        fcntl.lockf(held, fcntl.LOCK_EX)
        late = run(*command, env={**environment, "APT_LOCK_SECONDS": "0"})
        assert late.returncode == 1 and lock in late.stderr and "still in use after 0 s" in late.stderr, late
        waiting = subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, text=True)
        told = next(line for line in waiting.stderr if "waiting for up to 900 s" in line)
        assert lock in told and waiting.poll() is None
    errors = waiting.communicate(timeout=120)[1]
    assert waiting.returncode == 0 and "--unpack" in (tmp_path / "installed").read_text(), errors


def test_no_test_is_imported():
    """What two tests share belongs in the package harness."""
    pattern = r"^\s*(from|import) ([a-z_.]*\.)?(test_\w+|conftest)\b"
    found = subprocess.run(["grep", "-rInE", pattern, "tests", "bench"], cwd=TOP, capture_output=True, text=True,
                           check=False)
    assert (found.returncode, found.stdout) == (1, "")
