"""Runs operations on one cluster, and writes results.json. ./run starts it in namespaces and an empty directory."""
import argparse
import contextlib
import dataclasses
import json
import os
import signal
import sys
import time
import traceback
from pathlib import Path

from applications import (
    PARTITIONS,
    PAYMENTS,
    SEND_INTERVAL_S,
    TIMED_INTERVAL_S,
    TOPICS,
    Applications,
    standard_set,
    timed_set,
)
from followers import ChannelReader, Standby
from judge import Judge, summarize
from operations import OPERATIONS
from sites import SITES, moldau

from harness.cluster import BUILD

ARCHIVE_MB = 60     # of a topic that nobody uses, so that a copy keeps a limited volume busy for some seconds
PERMISSIONS = ("--produce", "orders", "--consume", "orders*", "--produce", PAYMENTS, "--consume", PAYMENTS,
               "--group", "app_*", "--transactional-id", "app_*")


class Drill:
    def __init__(self, options, stack):
        self.options, self.site_name = options, options.site
        self.site = SITES[options.site](options, stack)
        self.site.start(options.last_release or BUILD)
        for topic in TOPICS:
            moldau("topics", "create", topic, "--partitions", PARTITIONS)
        self.apps = Applications(options.commands, self.site.create_user("shop", *PERMISSIONS),
                                 TIMED_INTERVAL_S if options.timed else SEND_INTERVAL_S)
        stack.callback(self.apps.close)
        self.judge = Judge(self.apps)
        if options.site != "kafka":
            moldau("acls", "add", "--allow-principal", "User:shop", "--operation", "All", "--topic", "app_",
                   "--resource-pattern-type", "prefixed")
            self.channel = ChannelReader(self.apps, stack)
            self.standby = Standby(self.apps, self.create_mirror_user(), stack)
        if options.site != "kafka" and not options.short:
            moldau("topics", "create", "archive", "--partitions", 6, "--config", "backup.enable=false")
            moldau("produce", "archive", stdin=("x" * 9999 + "\n") * (100 * ARCHIVE_MB))
        apps = timed_set(options.timed) if options.timed else standard_set(options.commands)
        for app in apps:
            if app.kind == "share":
                moldau("configs", "set", "--group", app.name, "share.auto.offset.reset=earliest")
        self.site.wait_healthy()
        self.apps.start_gradually(apps)
        self.judge.settle()

    def create_mirror_user(self):
        access = self.site.create_user("mirror", "--consume", "*")
        moldau("acls", "add", "--allow-principal", "User:mirror", "--operation", "Describe", "--operation",
               "DescribeConfigs", "--topic", "*", "--group", "*", "--cluster-resource")
        moldau("acls", "add", "--allow-principal", "User:mirror", "--operation", "Describe", "--transactional-id", "*")
        return access

    def begin(self, newcomers_read=TOPICS, starts_newcomers=True, library=None):
        """Waits count from here. Returns the site."""
        if not self.options.timed:
            self.judge.prepare_newcomers(newcomers_read, library)
        self.judge.begin()
        if starts_newcomers:
            self.judge.start_newcomers()
        return self.site

    def run(self, operation):
        began = time.monotonic()
        print(f"{time.strftime('%T')} {self.site_name}: {operation.name}")
        try:
            operation.run(self)
        except AssertionError as error:     # The later operations still run, if the applications go on.
            print(traceback.format_exc())
            self.judge.faults.append(f"the operation has failed: {error}")
        self.site.wait_healthy()
        self.site.wait_for_preferred_leaders()
        seconds = time.monotonic() - self.judge.began_at
        rows, faults = self.judge.finish(operation.effect)
        for line in summarize(rows) + [f"FAULT: {fault}" for fault in faults]:
            print("    " + line)
        print(f"{'not ok' if faults else 'ok'} {self.site_name} {operation.name}, {time.monotonic() - began:.0f} s")
        return {"site": self.site_name, "operation": operation.name, "title": operation.run.__doc__,
                "effect": operation.effect.name, "seconds": round(seconds, 1), "load": round(os.getloadavg()[0], 1),
                "faults": faults, "applications": [dataclasses.asdict(row) for row in rows]}


def main():
    options, results = argparse.Namespace(**json.loads(Path("options.json").read_text())), []
    # The volumes' loop devices would outlast the namespaces, so they are removed after a signal too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.ExitStack() as stack:
        try:
            drill = Drill(options, stack)
            for name in options.operations:
                results.append(drill.run(OPERATIONS[name]))
                Path("results.json").write_text(json.dumps(results))
        except Exception:
            print(f"not ok {options.site} {options.operations[len(results)]}\n{traceback.format_exc()}")
            return 1
    return 0


sys.exit(main())
