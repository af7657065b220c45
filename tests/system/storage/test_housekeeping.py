"""The loop of the storage process makes no call that may wait for the file system, and acknowledges appends while
another thread waits in one. Nothing here depends on how fast the machine is."""
from pathlib import Path

import kafka.record.default_records
import pytest

from harness.cluster import wait_for
from harness.held_disk import produce, start_holding_broker
from harness.kafka_schema import Connection
from harness.timing import scaled

# While $HELD exists, the storage process leaves a mark CALL:TOPIC there for its first such call on a topic's files. The
# call returns a second after the mark was renamed. A call of the loop leaves the mark loop:CALL:FILE instead.
SLOW_FILE_SYSTEM = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static void hold(const char *call, const char *path)
{
    static const char *const topics[] = { "bulk", "table", "fresh", "leftover" };
    char name[16] = "", mark[4096], passed[4200];
    const char *topic = NULL;

    prctl(PR_GET_NAME, name);
    if (strcmp(name, "mb:storage-0") != 0 || !strstr(path, "/broker-1") || access(getenv("HELD"), F_OK) != 0)
        return;
    if (syscall(SYS_gettid) == getpid()) {
        snprintf(mark, sizeof mark, "%s/loop:%s:%s", getenv("HELD"), call, strrchr(path, '/') + 1);
        REAL(mkdir)(mark, 0700);
        return;
    }
    for (unsigned i = 0; i < sizeof topics / sizeof *topics; i++)
        topic = strstr(strstr(path, "/broker-1"), topics[i]) ? topics[i] : topic;
    if (!topic)
        return;
    snprintf(mark, sizeof mark, "%s/%s:%s", getenv("HELD"), call, topic);
    snprintf(passed, sizeof passed, "%s.passed", mark);
    if (access(passed, F_OK) == 0 || REAL(mkdir)(mark, 0700) != 0)
        return;
    while (access(mark, F_OK) == 0)
        usleep(20000);
    sleep(1);
}

static void hold_file(const char *call, int fd)
{
    char link[64], path[4096] = "";

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) > 0 && !(strstr(path, "/moldau-journal.") && !strcmp(call, "fdatasync")))
        hold(strstr(path, "/compaction-checkpoint") && !strcmp(call, "fdatasync") ? "compaction" : call, path);
}

int fallocate(int fd, int how, off_t i, off_t n) { hold_file("fallocate", fd); return REAL(fallocate)(fd, how, i, n); }
int ftruncate(int fd, off_t n) { hold_file("ftruncate", fd); return REAL(ftruncate)(fd, n); }
int fdatasync(int fd) { hold_file("fdatasync", fd); return REAL(fdatasync)(fd); }
int fsync(int fd) { hold_file("fsync", fd); return REAL(fsync)(fd); }
int rename(const char *from, const char *to) { hold("rename", from); return REAL(rename)(from, to); }
int unlink(const char *path) { hold("unlink", path); return REAL(unlink)(path); }
int mkdir(const char *path, mode_t mode) { hold("mkdir", path); return REAL(mkdir)(path, mode); }
int rmdir(const char *path) { hold("rmdir", path); return REAL(rmdir)(path); }
"""


def keyed_batch():
    builder = kafka.record.default_records.DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 30)
    builder.append(0, None, b"key", bytes(600_000), [])
    return bytes(builder.build())


def pass_held_calls(cluster, held, *expected):
    """Lets each call return only after a record of another topic was acknowledged."""
    def have_passed():
        for mark in held.iterdir():
            assert not mark.name.startswith("loop:"), mark.name
            if mark.suffix != ".passed":
                produce(cluster, "orders")
                mark.rename(f"{mark}.passed")
        return all((held / f"{call}.passed").exists() for call in expected)

    wait_for(" ".join(expected), have_passed, 120)


@pytest.fixture(name="holding")
def holding_fixture(monkeypatch):
    settings = {"log.cleaner.backoff.ms": "200", "log.retention.check.interval.ms": "500"}
    with start_holding_broker(monkeypatch, SLOW_FILE_SYSTEM, settings) as holding:
        yield holding


def test_records_pass_reserves_and_the_removal_of_a_topic(holding):
    cluster, held = holding
    cluster.create_topic("bulk")
    held.mkdir()
    produce(cluster, "bulk", records=keyed_batch(), awaits_sync=False)
    pass_held_calls(cluster, held, "fallocate:bulk", "ftruncate:bulk")
    cluster.moldau("topics", "delete", "bulk")
    pass_held_calls(cluster, held, "rename:bulk", "unlink:bulk", "rmdir:bulk")


def test_records_pass_retention_and_compaction(holding):
    cluster, held = holding
    cluster.create_topic("bulk", configs={"segment.bytes": 1 << 20})
    cluster.create_topic("table", configs={"segment.bytes": 1 << 20})
    for topic in 4 * ["bulk", "table"]:
        produce(cluster, topic, records=keyed_batch())
    held.mkdir()
    cluster.moldau("configs", "set", "--topic", "bulk", "retention.bytes=1")
    cluster.moldau("configs", "set", "--topic", "table", "cleanup.policy=compact")
    pass_held_calls(cluster, held, "rename:bulk", "unlink:bulk", "compaction:table", "rename:table")


def test_records_pass_the_creation_and_the_recovery_of_replicas(holding):
    cluster, held = holding
    Path(cluster.brokers[1].log_dir, "leftover-0").mkdir()
    held.mkdir()
    for topic, call in ("fresh", "mkdir:fresh"), ("leftover", "fsync:leftover"):
        with Connection(cluster.bootstrap, timeout=scaled(120)) as connection:
            connection.call("CreateTopics", 5, timeout_ms=0, validate_only=False, topics=[
                {"name": topic, "num_partitions": 1, "replication_factor": 1, "assignments": [], "configs": []}])
        pass_held_calls(cluster, held, call)
