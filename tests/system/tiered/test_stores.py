"""The store port against a directory and against S3, and the commands that check a store."""

import collections
import fcntl
import json
import os
import random
import signal
import subprocess
import time

import pytest

from harness.cluster import BUILD, wait_for
from harness.tiered.s3_mock import IDENTITY_TOKEN, KEY_ID, ROLE_ARN, SECRET, S3Mock, s3_settings, without_key
from harness.tiered.store_check import check
from harness.timing import scaled
from harness.txnwire import crc32c
from harness.x509 import LOOPBACK, make_certificate

Response = collections.namedtuple("Response", "err result message hint")
DATA = random.Random(0).randbytes(3 << 20)


class Store:
    """One storetool process."""

    def __init__(self, directory, settings):
        self.source, self.target = directory / "source", directory / "target"
        self.source.write_bytes(DATA)
        command = [f"{BUILD}/tests/system/tiered/storetool", *(f"{name}={value}" for name, value in settings.items())]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def call(self, *words):
        print(*words, file=self.process.stdin, flush=True)
        return Response(*self.process.stdout.readline().rstrip("\n").split("\t"))

    def cancel_next(self, ms):
        print("cancel", ms, file=self.process.stdin)

    def put(self, key, length=0, tail="-", offset=0, rate=0, crc=-1):
        return self.call("put", key, self.source, offset, length, tail, rate, crc)

    def get(self, key, offset, length):
        """The bytes, or the name of the error."""
        err = self.call("get", key, self.target, offset, length).err
        return self.target.read_bytes() if err == "OK" else err

    def whole(self, key, cap=4 << 20):
        err = self.call("whole", key, self.target, cap).err
        return self.target.read_bytes() if err == "OK" else err

    def list(self, prefix="-", cap=1000):
        response = self.call("list", prefix, cap)
        assert response.err == "OK", response
        return [(key, int(size)) for key, size in (entry.split("=") for entry in response.result.split())]


@pytest.fixture
def open_store(tmp_path):
    stores = []

    def start(settings):
        stores.append(Store(tmp_path, settings))
        return stores[-1]

    yield start
    for store in stores:
        store.process.stdin.close()
        assert store.process.wait(scaled(30)) == 0


@pytest.fixture
def root(tmp_path):
    (tmp_path / "root").mkdir()
    return tmp_path / "root"


@pytest.fixture(params=["directory", "s3"])
def store(request, open_store, root):
    is_directory = request.param == "directory"
    settings = {"rsm.config.storage.root": root} if is_directory else s3_settings(request.getfixturevalue("s3").url)
    return open_store(settings | {"rsm.config.key.prefix": "some/prefix"})


# ---- both stores ----


def test_a_body_is_a_range_of_a_file_and_then_memory(store):
    body = DATA[7 : 7 + (2 << 20) + 5] + b"footer"
    assert store.put("a/b/object", len(body) - 6, "footer", offset=7).err == "OK"
    assert store.whole("a/b/object") == store.whole("a/b/object", len(body)) == body
    assert store.get("a/b/object", 1000, 1 << 20) == body[1000 : 1000 + (1 << 20)]
    assert store.get("a/b/object", len(body) - 1, 1) == b"r"
    assert store.whole("a/b/object", len(body) - 1) == "E_LIMIT"
    assert store.get("a/b/object", len(body) - 1, 2) == store.get("a/b/object", len(body), 1) == "E_RANGE"
    assert store.get("a/b/other", 0, 1) == store.whole("c/other") == "E_NOENT"
    assert store.put("empty").err == store.put("exact", 1 << 20).err == "OK"
    assert (store.whole("empty"), store.whole("exact")) == (b"", DATA[: 1 << 20])
    assert store.call("delete", "a/b/object").err == store.call("delete", "a/b/object").err == "OK"
    assert store.list() == [("empty", 0), ("exact", 1 << 20)]


def test_a_body_that_is_not_as_promised_is_not_stored(store):
    assert store.put("right", 999, "x", crc=crc32c(DATA[:999] + b"x")).err == "OK"
    assert "changed after it was checked" in store.put("wrong", 999, "y", crc=crc32c(DATA[:999] + b"x")).message
    assert "it ends too early" in store.put("short", len(DATA) + 1).message
    assert store.list() == [("right", 1000)]


def test_listings_are_sorted_and_complete_with_any_page_size(store):
    keys = sorted(["t/1/a", "t/1/b", "t/1-x", "t/1.y", "t/10/a", "t/1_z", "t/2/deep/er", "t/Z", "t0", "u/1/a"])
    for key in keys:
        assert store.put(key, len(key)).err == "OK"
    for cap in 1, 2, 3, 10, 1000:
        assert store.list(cap=cap) == [(key, len(key)) for key in keys]
        assert [key for key, _ in store.list("t/1/", cap)] == ["t/1/a", "t/1/b"]
    assert store.list("nothing/") == []


def test_more_gets_than_threads_run_at_once(store):
    assert store.put("object", 64_000).err == "OK"
    expected = "".join(f"crc={crc32c(DATA[i * 1000 : (i + 1) * 1000])} " for i in range(64))
    assert store.call("gets", "object", 1000, 64)[:2] == ("OK", expected)


def test_a_put_keeps_to_its_rate_and_can_be_cancelled(store):
    start = time.monotonic()
    assert store.put("paced", 300_000, rate=1_000_000).err == "OK"
    assert time.monotonic() - start >= 0.29
    store.cancel_next(100)
    assert store.put("endless", 300_000, rate=100).err == "E_CLOSED"
    assert store.list() == [("paced", 300_000)]


# ---- the directory ----


def test_a_missing_directory_is_a_failure_and_is_not_created(open_store, root):
    store = open_store({"rsm.config.storage.root": root / "missing"})
    assert store.whole("key") == store.call("list", "-", 1).err == store.call("delete", "key").err == "E_IO"
    assert "Create or mount" in store.put("key").hint
    assert not os.listdir(root)


def test_the_directory_keeps_nothing_that_is_not_an_object(open_store, root):
    (root / ".incoming").mkdir()
    for name in "abandoned", "being-written":
        (root / ".incoming" / name).touch()
    os.utime(root / ".incoming/abandoned", (0, 0))
    (root / "not a key").touch()
    store = open_store({"rsm.config.storage.root": root})
    assert store.put("a/b/c", 1).err == "OK" and store.list() == [("a/b/c", 1)]
    assert store.call("delete", "a/b/c").err == "OK"
    assert sorted(str(p.relative_to(root)) for p in root.rglob("*")) == [
        ".incoming",
        ".incoming/being-written",
        "not a key",
    ]


def test_an_object_that_hangs_fails_in_time_and_takes_few_threads(open_store, root):
    store = open_store({"rsm.config.storage.root": root, "rsm.config.storage.root.timeout.ms": 1000})
    (root / "sound").write_bytes(DATA[:10])
    os.mkfifo(root / "hung")
    response = store.call("gets", "hung", 1, 64)
    assert response.err == "E_TIMEOUT" and "rsm.config.storage.root.timeout.ms" in response.hint
    assert len(os.listdir(f"/proc/{store.process.pid}/task")) <= 40
    wait_for("another object is read", lambda: store.whole("sound") == DATA[:10])
    os.rename(root / "sound", root / "hung")        # the threads that wait for the FIFO never return
    wait_for("the object is read", lambda: store.whole("hung") == DATA[:10])
    wait_for("and by many at once", lambda: store.call("gets", "hung", 1, 10).err == "OK")


def test_a_request_that_has_timed_out_leaves_its_memory_alone(open_store, root):
    store = open_store({"rsm.config.storage.root": root, "rsm.config.storage.root.timeout.ms": 500})
    (root / "object").write_bytes(DATA)
    before = signal.signal(signal.SIGIO, signal.SIG_IGN)
    with open(root / "object", "rb+") as leased:    # others wait in open() meanwhile
        fcntl.fcntl(leased, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        assert store.whole("object") == store.get("object", 0, len(DATA)) == "E_TIMEOUT"
    signal.signal(signal.SIGIO, before)
    wait_for("the object is read", lambda: store.whole("object") == DATA)


# ---- S3 ----


def test_keys_of_others_are_passed_over(open_store, s3):
    for key in "a b/1", "a b/2", "a&b", "ours", "z z":
        s3.write(key, b"")
    assert open_store(s3_settings(s3.url)).list(cap=1) == [("ours", 0)]


def test_failures_that_pass_are_repeated(open_store, proxy):
    store = open_store(s3_settings(proxy.url, s3_progress_timeout_ms=3000))
    proxy.script("PUT", "slow_down", "reset", "internal_error", None, "lost_response", "silent")
    proxy.script("GET", "wrong_range", "cut", "stall", "cut", "cut", "cut", None, "cut")
    proxy.script("LIST", "slow_down", "reset")
    proxy.script("DELETE", "lost_response")
    assert store.put("first", len(DATA)).err == store.put("second", 10).err == "OK"
    assert store.get("first", 5, len(DATA) - 5) == DATA[5:]
    assert store.whole("first") == DATA
    assert store.call("delete", "second").err == "OK"
    assert store.list() == [("first", len(DATA))]
    assert not any(proxy.scripted.values())


def test_failures_that_last_are_reported(open_store, proxy):
    store = open_store(s3_settings(proxy.url))
    assert store.put("key", 100).err == "OK"
    proxy.always["*"] = "slow_down"
    assert store.put("other")[::2] == ("E_IO", "503 SlowDown: injected: PUT s3://moldau-test/other")
    assert proxy.injected["slow_down"] == 4
    proxy.always["*"] = "html"
    assert store.put("other").err == store.get("key", 50, 10) == store.call("list", "-", 1).err == "E_IO"
    proxy.always["*"] = "silent"
    store.cancel_next(100)
    assert store.call("gets", "key", 1, 40).err == "E_CLOSED"
    assert open_store(s3_settings(proxy.url, s3_progress_timeout_ms=100)).put("key", 100).err == "E_TIMEOUT"


def test_the_store_refuses_a_body_that_was_damaged_on_the_way(open_store, proxy):
    store = open_store(s3_settings(proxy.url))
    proxy.script("PUT", "corrupt")
    assert store.put("key", 5000, crc=crc32c(DATA[:5000])).err == "OK"
    assert store.whole("key") == DATA[:5000] and proxy.requests["PUT"] == 2


def test_a_credentials_file_may_change(open_store, tmp_path):
    file = tmp_path / "credentials"
    with S3Mock() as s3:
        store = open_store(without_key(s3.url, aws_credentials_file=file))
        assert store.put("key")[::2] == ("E_PERM", f"no credentials in {file}: No such file or directory")
        file.write_text(f"[default]\naws_access_key_id = {KEY_ID}\naws_secret_access_key = {SECRET}\n")
        wait_for("the file is read", lambda: store.put("key").err == "OK")
        s3.keys = {"next": ("secret", "token", float("inf"))}
        file.write_text("aws_access_key_id=next\naws_secret_access_key=secret\naws_session_token=token\n")
        assert store.put("key").err == "OK"
        file.write_text("aws_access_key_id=half")
        time.sleep(1.1)
        assert store.put("key").err == "OK"


def test_a_web_identity_is_exchanged_before_its_session_ends(open_store, tmp_path):
    file = tmp_path / "token"
    file.write_text(IDENTITY_TOKEN + "\n")
    with S3Mock() as s3:
        settings = without_key(
            s3.url, aws_web_identity_token_file=file, aws_role_arn=ROLE_ARN, aws_sts_endpoint_url=s3.url
        )
        s3.write("key", DATA[:100])
        assert open_store(settings).call("gets", "key", 1, 20).err == "OK" and s3.sessions == 1
        s3.session_s = 10
        store = open_store(settings)
        assert store.put("key").err == "OK" and s3.sessions == 2
        s3.identity_token, s3.session_s = "renewed", 3600
        file.write_text("renewed")
        while s3.sessions == 2:
            assert store.put("key").err == "OK"
            time.sleep(0.1)
        file.write_text("wrong")
        assert "400 InvalidIdentityToken" in open_store(settings).put("key").message


def test_a_pod_identity_is_renewed_with_the_token_that_the_file_has_then(open_store, tmp_path):
    file = tmp_path / "token"
    file.write_text(IDENTITY_TOKEN + "\n")
    with S3Mock() as s3:
        settings = without_key(
            s3.url, aws_container_credentials_url=f"{s3.url}/v1/credentials", aws_container_token_file=file
        )
        s3.session_s = 10
        store = open_store(settings)
        assert store.put("key").err == "OK" and s3.sessions == 1
        s3.identity_token, s3.session_s = "renewed", 3600
        file.write_text("renewed")
        while s3.sessions == 1:
            assert store.put("key").err == "OK"
            time.sleep(0.1)
        file.write_text("wrong")
        assert "400 InvalidTokenException" in open_store(settings).put("key").message
        file.write_text("two\nlines")
        assert "no authorization token in" in open_store(settings).put("key").message


def test_expired_credentials_of_an_instance_stay_in_use(open_store):
    with S3Mock() as s3:
        s3.grace_s = 2 * s3.session_s
        store = open_store(without_key(s3.url, aws_instance_metadata_url=s3.url))
        assert [store.put("key").err for _ in range(3)] == ["OK"] * 3 and s3.sessions == 1


def test_an_instance_profile_is_asked_for_only_at_the_address_that_is_set(open_store):
    with S3Mock() as s3:
        settings = without_key(s3.url, aws_instance_metadata_url=s3.url)
        assert open_store(settings).put("key").err == "OK" and s3.sessions == 1
        s3.instance_role = "../user-data"
        assert "no credentials in the response" in open_store(settings).put("key").message
        s3.instance_role = None
        assert "security-credentials/: 404" in open_store(settings).put("key").message
        assert "no credentials for S3 are set" in open_store(without_key(s3.url)).put("key").message


def test_https_needs_a_trusted_certificate(tmp_path):
    pem = tmp_path / "server.pem"
    make_certificate(pem, "/CN=s3", LOOPBACK)
    with S3Mock(pem) as s3:
        assert check(s3_settings(s3.url, s3_ca_file=pem)).returncode == 0
        refused = check(s3_settings(s3.url))
        assert refused.returncode == 1 and "rsm.config.storage.s3.ca.file" in refused.stderr


# ---- checking a store ----


def test_the_check_passes_and_leaves_nothing(s3, root):
    for settings in s3_settings(s3.url), {"rsm.config.storage.root": root}:
        result = json.loads(check(settings, "--output", "json").stdout)
        assert result["ok"] and [s["name"] for s in result["steps"]] == ["put", "get", "list", "delete", "missing"]
        assert not result["ignores_checksums"]
    assert not s3.objects() and os.listdir(root) == [".incoming"]


def test_the_check_finds_a_store_that_ignores_checksums():
    with S3Mock() as s3:
        s3.checked_bytes = 0
        result = json.loads(check(s3_settings(s3.url), "--output", "json").stdout)
        assert result["ok"] and result["ignores_checksums"] and not s3.objects()


def test_the_check_says_what_to_change(s3):
    for status, advice, changes in [
        (1, "Create the bucket", {"s3_bucket_name": "other"}),
        (1, "Set rsm.config.storage.s3.region", {"s3_region": "us-east-1"}),
        (1, "Correct the access key id", {"aws_access_key_id": "other"}),
        (1, "Correct the secret access key", {"aws_secret_access_key": "not-to-be-shown"}),
        (1, "no credentials for S3 are set", {"aws_access_key_id": None, "aws_secret_access_key": None}),
        (2, "endpoint.url, such as", {"s3_endpoint_url": None}),
        (2, "without a path", {"s3_endpoint_url": s3.url + "/bucket"}),
        (2, "the name alone", {"s3_bucket_name": "s3://bucket"}),
        (2, "must be set together", {"aws_secret_access_key": None}),
        (2, "set only one of", {"aws_credentials_file": "/file"}),
        (2, "container.credentials.url must be", {"aws_container_credentials_url": "file:///token"}),
        (2, "not both", {"root": "/directory"}),
    ]:
        result = check(s3_settings(s3.url, **changes))
        assert result.returncode == status and advice in result.stderr, (changes, result.stderr)
        assert "not-to-be-shown" not in result.stdout + result.stderr and SECRET not in result.stdout + result.stderr


def test_the_check_finds_a_missing_permission():
    with S3Mock() as s3:
        s3.denied = {"LIST"}
        result = json.loads(check(s3_settings(s3.url), "--output", "json").stdout)
        assert result["steps"][-1]["name"] == "list" and not result["ok"] and "s3:ListBucket" in result["hint"]
        assert not s3.objects()


def test_n_warns_of_a_store_that_does_not_work_and_refuses_wrong_settings(s3, tmp_path):
    def run(settings):
        common = {"node.id": 1, "log.dirs": tmp_path, "remote.log.storage.system.enable": "true"}
        (tmp_path / "conf").write_text("".join(f"{name}={value}\n" for name, value in (common | settings).items()))
        (tmp_path / "conf").chmod(0o600)
        command = [f"{BUILD}/moldau-broker", "-n", "-c", tmp_path / "conf"]
        result = subprocess.run(command, capture_output=True, text=True, timeout=scaled(60), check=False)
        return result.returncode, result.stdout + result.stderr

    assert run(s3_settings(s3.url)) == (0, "the settings are valid\n")
    assert check({}, "--config", tmp_path / "conf").returncode == 0
    for status, advice, settings in [
        (0, "Create the bucket", s3_settings(s3.url, s3_bucket_name="other")),
        (0, "Tiered storage is off. Set rsm.config.storage.s3.endpoint.url", s3_settings(None)),
        (2, "must be https://HOST", s3_settings("s3.example.com")),
    ]:
        assert run(settings)[0] == status and advice in run(settings)[1]
