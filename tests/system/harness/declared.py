"""Random files for `moldau apply`, a model of what they leave in a cluster, and what the cluster really has."""
import dataclasses
import random
from typing import Any

from harness.kafka_schema import Connection

TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = 2, 3, 4, 5
LITERAL, PREFIXED, DENY, ALLOW = 3, 4, 2, 3
OPERATIONS = {"All": 2, "Read": 3, "Write": 4, "Create": 5, "Delete": 6, "Describe": 8}
PRESETS = {"produce": (TOPIC, ["Write", "Describe", "Create"]), "consume": (TOPIC, ["Read", "Describe"]),
           "groups": (GROUP, ["Read"]), "transactional-ids": (TRANSACTIONAL_ID, ["Write", "Describe"])}
SETTINGS = {"retention.ms": ["-1", "3600000", "86400000"], "cleanup.policy": ["compact", "delete", "compact,delete"],
            "max.message.bytes": ["1000", "2000000"], "min.cleanable.dirty.ratio": ["0.25"]}
TOPICS, USERS = [f"r-{letter}" for letter in "abcdef"], [f"r-user{n}" for n in range(4)]
PASSWORDS = {"FIRST": "first-secret", "SECOND": "second-secret"}
SOURCE_TOPIC = 1
File = dict[str, Any]


@dataclasses.dataclass
class State:
    """Only names that begin with "r-" count."""
    topics: dict[str, tuple[int, dict[str, str]]] = dataclasses.field(default_factory=dict)
    acls: set[tuple[str, int, int, str, str, int, int]] = dataclasses.field(default_factory=set)
    quotas: dict[tuple[str | None, str | None], dict[str, float]] = dataclasses.field(default_factory=dict)
    passwords: dict[str, str] = dataclasses.field(default_factory=dict)


def make_topic(rng: random.Random, partitions: int) -> File:
    if rng.random() < 0.2:
        return {"absent": True}
    names = rng.sample(sorted(SETTINGS), rng.randrange(4))
    return {"partitions": partitions + rng.randrange(2), "config": {name: rng.choice(SETTINGS[name]) for name in names}}


def make_user(rng: random.Random) -> File:
    if rng.random() < 0.2:
        return {"absent": True}
    names = [*TOPICS, "r-*", "*"]
    user: File = {key: rng.sample(names, rng.randrange(3)) for key in PRESETS}
    user["acls"] = [{rng.choice(["allow", "deny"]): rng.sample(sorted(OPERATIONS), 2), "topic": rng.choice(names),
                     "host": rng.choice(["*", "10.0.0.1"])} for _ in range(rng.randrange(3))]
    if rng.random() < 0.6:
        user["password"] = {"env": rng.choice(sorted(PASSWORDS))}
    if rng.random() < 0.5:
        user["quotas"] = {rng.choice(["producer_byte_rate", "consumer_byte_rate"]): rng.choice([1000, 2000])}
    return user


def make_file(rng: random.Random, state: State) -> File:
    """It names only some topics and users, so that the others must stay."""
    users = {name: make_user(rng) for name in rng.sample(USERS, 3)}
    quotas: list[File] = [{"client-id": "r-etl", "request_percentage": rng.choice([12.5, 50])}]
    quotas += [{"user": name, "client-id": "r-etl", "producer_byte_rate": 5} for name, user in users.items()
               if "absent" not in user]
    return {"topics": {name: make_topic(rng, state.topics.get(name, (1, {}))[0]) for name in rng.sample(TOPICS, 4)},
            "users": users, "quotas": [quota for quota in quotas if rng.random() < 0.5]}


def expect_user(state: State, name: str, user: File) -> None:
    def add(resource: int, pattern: str, operations: list[str], permission: int = ALLOW, host: str = "*") -> None:
        kind, bare = (PREFIXED, pattern[:-1]) if pattern.endswith("*") and pattern != "*" else (LITERAL, pattern)
        state.acls |= {(f"User:{name}", resource, kind, bare, host, OPERATIONS[o], permission) for o in operations}

    state.acls = {acl for acl in state.acls if acl[0] != f"User:{name}"}
    state.quotas = {entity: limits for entity, limits in state.quotas.items() if entity[0] != name}
    for key, (resource, operations) in PRESETS.items():
        for pattern in user.get(key, []):
            add(resource, pattern, operations)
    for acl in user.get("acls", []):
        add(TOPIC, acl["topic"], acl.get("allow") or acl["deny"], ALLOW if "allow" in acl else DENY, acl["host"])
    if "quotas" in user:
        state.quotas[name, None] = user["quotas"]
    if "password" in user:
        state.passwords[name] = PASSWORDS[user["password"]["env"]]
    if "absent" in user:
        state.passwords.pop(name, None)


def expect(state: State, file: File) -> None:
    """Changes the state as the file should."""
    for name, topic in file["topics"].items():
        state.topics.pop(name, None)
        if "absent" not in topic:
            state.topics[name] = topic["partitions"], topic["config"]
    for name, user in file["users"].items():
        expect_user(state, name, user)
    for quota in file["quotas"]:
        limits = {key: value for key, value in quota.items() if key not in ("user", "client-id")}
        state.quotas[quota.get("user"), quota["client-id"]] = limits


def observe(admin: Connection, find_password: Any) -> State:
    """find_password(user) tries PASSWORDS."""
    state = State()
    for topic in admin.call("Metadata", 9, topics=None)["topics"]:
        if topic["name"].startswith("r-"):
            resource = {"resource_type": TOPIC, "resource_name": topic["name"], "configuration_keys": None}
            configs = admin.call("DescribeConfigs", 4, resources=[resource])["results"][0]["configs"]
            own = {config["name"]: config["value"] for config in configs if config["config_source"] == SOURCE_TOPIC}
            state.topics[topic["name"]] = len(topic["partitions"]), own
    described = admin.call("DescribeAcls", 3, resource_type_filter=1, resource_name_filter=None, pattern_type_filter=1,
                           principal_filter=None, host_filter=None, operation=1, permission_type=1)
    state.acls = {(acl["principal"], resource["resource_type"], resource["pattern_type"], resource["resource_name"],
                   acl["host"], acl["operation"], acl["permission_type"])
                  for resource in described["resources"] for acl in resource["acls"]
                  if acl["principal"].startswith("User:r-")}
    for entry in admin.call("DescribeClientQuotas", 1, components=[], strict=False)["entries"]:
        entity = {part["entity_type"]: part["entity_name"] for part in entry["entity"]}
        if all((name or "").startswith("r-") for name in entity.values()):
            limits = {value["key"]: value["value"] for value in entry["values"]}
            state.quotas[entity.get("user"), entity.get("client-id")] = limits
    for user in admin.call("DescribeUserScramCredentials", 0, users=None)["results"]:
        if user["user"].startswith("r-"):
            state.passwords[user["user"]] = find_password(user["user"])
    return state
