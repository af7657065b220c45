"""Small records are acknowledged while other work cannot finish. Nothing here depends on how fast the machine is."""
import pytest

from harness.authorization_table import batch
from harness.cluster import wait_for
from harness.held_disk import produce, start_holding_broker

# While the directory $HELD exists, the slow calls on files of the topic "bulk" and the syncs of checkpoints and of
# the log directory do not return. Each leaves a mark there.
HOLDING_DISK = r"""
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void hold(int fd, const char *call)
{
    char link[64], path[4096] = "", mark[4096];
    struct stat s;

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (access(getenv("HELD"), F_OK) != 0 || readlink(link, path, sizeof path - 1) < 0 || fstat(fd, &s) != 0)
        return;
    const char *what = strstr(path, "/bulk-") ? "bulk" : strstr(path, "/moldau-checkpoint.") ? "checkpoint" :
                       strcmp(strrchr(path, '/') ? strrchr(path, '/') : "", "/broker-1") == 0 ? "directory" : NULL;

    if (!what || (strcmp(call, "close") == 0 && (s.st_nlink > 0 || s.st_size <= 1 << 20)))
        return;
    snprintf(mark, sizeof mark, "%s/%s-%s", getenv("HELD"), call, what);
    mkdir(mark, 0700);
    while (access(mark, F_OK) == 0)
        usleep(20000);
}

int fdatasync(int fd) { hold(fd, "sync"); return syscall(SYS_fdatasync, fd); }
int fsync(int fd) { hold(fd, "sync"); return syscall(SYS_fsync, fd); }
int close(int fd) { hold(fd, "close"); return syscall(SYS_close, fd); }
"""
BULK_PARTITIONS = 36        # more than a lane has threads (saturation_sync_threads())
LARGE = batch(bytes(600_000))


@pytest.fixture(name="holding")
def holding_fixture(monkeypatch):
    """A broker with the topics orders and bulk, and the directory whose existence holds its disk."""
    with start_holding_broker(monkeypatch, HOLDING_DISK, {}) as (cluster, held):
        cluster.create_topic("bulk", BULK_PARTITIONS)
        yield cluster, held


def test_small_records_pass_bulk_syncs_and_checkpoints(holding):
    cluster, held = holding

    def count_waits():
        return cluster.brokers[1].metrics()['moldau_limit_reached_total{limit="disk_threads"}']

    waits_of_creation = count_waits()
    held.mkdir()
    for partition in range(BULK_PARTITIONS):
        produce(cluster, "bulk", partition, LARGE, awaits_sync=False)
    for mark in "sync-bulk", "sync-checkpoint", "sync-directory":
        wait_for(mark, (held / mark).exists, 60)
        produce(cluster, "orders")
    wait_for("the waiting syncs are counted", lambda: count_waits() > waits_of_creation)
    wait_for("they are logged", lambda: "requests to the disk wait for a thread" in cluster.brokers[1].log())


def test_small_records_pass_the_files_of_a_deleted_topic(holding):
    cluster, held = holding
    for _ in range(3):
        produce(cluster, "bulk", 0, LARGE)
    held.mkdir()
    cluster.moldau("topics", "delete", "bulk")

    def is_freeing_blocks():
        """If a checkpoint names the topic, the deletion first syncs one that does not. Records pass that too."""
        for mark in held.glob("sync-*"):
            produce(cluster, "orders")
            mark.rmdir()
        return (held / "close-bulk").exists()

    wait_for("its blocks are being freed", is_freeing_blocks, 60)
    produce(cluster, "orders")
