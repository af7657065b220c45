"""UpdateFeatures, subscriptions to client metrics, AlterReplicaLogDirs."""
from ..diff import Both

CLIENT_METRICS = 16
UPGRADE, DOWNGRADE = 1, 2


def features(d):
    def update(case, version, name, level, kind=UPGRADE, **more):
        how = {"upgradeType": kind} if version else {"allowDowngrade": kind != UPGRADE}
        d.ask(case, "UpdateFeatures", version,
              {"featureUpdates": [{"feature": name, "maxVersionLevel": level, **how}], **more})

    def wait_for_level(level):
        request = {"clientSoftwareName": "diff", "clientSoftwareVersion": "1"}
        d.until("ApiVersions", 4, request, lambda r: level in [
            f["maxVersionLevel"] for f in r["finalizedFeatures"] if f["name"] == "transaction.version"])
        d.ask(f"transaction.version is {level}", "ApiVersions", 4, request)
    for v in d.versions("UpdateFeatures"):
        update("the same level", v, "group.version", 1)
        update("above the supported range", v, "group.version", 9)
        update("a negative level", v, "group.version", -1, DOWNGRADE)
        update("a downgrade as an upgrade", v, "transaction.version", 1)
        update("an unknown feature", v, "no.such.version", 1)
        update("an unknown feature, disabled", v, "no.such.version", 0, DOWNGRADE)
        update("a lossy downgrade of the metadata", v, "metadata.version", 25, DOWNGRADE)
    update("an unknown upgrade type", 2, "group.version", 1, 0)
    update("validate only", 2, "transaction.version", 0, DOWNGRADE, validateOnly=True)
    update("a downgrade", 2, "transaction.version", 1, DOWNGRADE)
    wait_for_level(1)
    update("an upgrade as a downgrade", 2, "transaction.version", 2, DOWNGRADE)
    update("an upgrade", 2, "transaction.version", 2)
    wait_for_level(2)


def subscriptions(d):
    resource = {"resourceType": CLIENT_METRICS, "resourceName": "all/producers"}

    def alter(case, settings, operation=0):
        d.ask("subscription: " + case, "IncrementalAlterConfigs", 1, {"resources": [{**resource, "configs": [
            {"name": k, "value": v, "configOperation": operation} for k, v in settings.items()]}]})

    def describe(case, exists):
        d.until("ListConfigResources", 0, {}, lambda r: bool(r["configResources"]) == exists)
        d.ask(case, "ListConfigResources", 1, {"resourceTypes": [CLIENT_METRICS]})
        d.ask(case, "DescribeConfigs", 4, {"resources": [resource], "includeSynonyms": True})
    good = {"metrics": "org.apache.kafka.producer.", "interval.ms": "1000", "match": "client_id=a.*"}
    describe("no subscription", False)
    for bad in ({"interval.ms": "99"}, {"interval.ms": "soon"}, {"unknown": "1"}, {"match": "colour=red"},
                {"match": "client_id=("}, {"match": "client_id"}):
        alter(str(bad), bad)
    alter("created", good)
    describe("a subscription", True)
    alter("deleted", dict.fromkeys(good), operation=1)
    describe("a deleted subscription", False)


def log_directories(d):
    topic = d.topic(1)
    own = d.ask("", "DescribeLogDirs", 4, {"topics": []}, quiet=True)["results"][0]["logDir"]
    for v in d.versions("AlterReplicaLogDirs"):
        for case, path, name, partition in [("its own directory", own, topic, 0),
                                            ("another directory", Both("/none", "/none"), topic, 0),
                                            ("an unknown partition", own, topic, 5),
                                            ("an unknown topic", own, "not-there", 0)]:
            d.ask(case, "AlterReplicaLogDirs", v,
                  {"dirs": [{"path": path, "topics": [{"name": name, "partitions": [partition]}]}]})


def run(d):
    features(d)
    subscriptions(d)
    log_directories(d)
