"""A ReplicatedCluster with tiered storage. Its store is a directory, unless the settings name a bucket."""

import contextlib
import json
import os
import subprocess

from cluster import BUILD, wait_for
from replicated import ReplicatedCluster

SEGMENT_BYTES = 1 << 20
TOPIC_CONFIGS = {"remote.storage.enable": "true", "segment.bytes": SEGMENT_BYTES, "local.retention.bytes": 1}


class TieredCluster(ReplicatedCluster):
    def __init__(self, brokers=1, quorum=1, settings=None):
        super().__init__(brokers, quorum, settings)
        self.store = f"{self.dir}/store"
        defaults = {"remote.log.storage.system.enable": "true", "log.retention.check.interval.ms": 200}
        if "rsm.config.storage.s3.bucket.name" not in self.settings:
            os.mkdir(self.store)
            defaults["rsm.config.storage.root"] = self.store
        for target in [self, *self.brokers.values()]:
            target.settings = defaults | target.settings

    def create_tiered_topic(self, name, partitions=1, replicas=None, configs=None):
        """Its segments have 1 MiB, and leave the brokers' disks as soon as they are uploaded."""
        configs = TOPIC_CONFIGS | (configs or {})
        hosts = replicas or min(len(self.serving()), 3)
        shares_first_claim = hosts > 1 and configs["remote.storage.enable"] == "true" and not self.known_places()
        self.create_topic(name, partitions, replicas, configs)
        # If the broker that made the claim were stopped before this, the others could not tell that they are no copy.
        if shares_first_claim:
            wait_for("the replicas' brokers have used the store", lambda: len(self.known_places()) >= hosts)

    def known_places(self):
        """One hash for each broker that has owned the store in this term (TIER-9)."""
        addresses = ",".join(node.address for node in self.quorum.nodes.values())
        command = [f"{BUILD}/moldau", "quorum", "get", "/cluster/tier-owner", "--quorum", addresses, "-o", "json"]
        result = subprocess.run(command, capture_output=True, timeout=60, check=False)
        return json.loads(json.loads(result.stdout)["value"])[-1] if result.returncode == 0 else []

    def objects(self, suffix=""):
        """The sorted paths of the objects in the directory; claims only by their suffix."""
        found = [os.path.join(parent, name) for parent, _, names in os.walk(self.store) for name in names]
        return sorted(path for path in found if path.endswith(suffix) and "/.incoming/" not in path and
                      ("/owner/" not in path or suffix == ".claim"))

    @contextlib.contextmanager
    def store_away(self):
        """Every request to the directory fails meanwhile."""
        os.rename(self.store, self.store + ".away")
        try:
            yield
        finally:
            os.rename(self.store + ".away", self.store)
