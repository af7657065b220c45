"""Checks what the clients of a schema registry were told. No two schemas of one subject are compatible, and a schema
belongs to one subject. A call without a response, or with status 500, may take effect at any later time.
One that an isolated broker has turned away takes none."""
import collections
import dataclasses
from typing import Any

TURNED_AWAY = 503
STATUSES = {"register": {200, 409}, "delete": {200, 404}, "erase": {200, 404}}


@dataclasses.dataclass
class Call:
    kind: str                   # register, delete, erase (delete permanently), by id, by text or by version
    subject: str
    schema: str | None = None
    id: int | None = None       # a lookup is for a registration that had been acknowledged when it began
    broker: int = 0
    began: float = 0.0
    ended: float = 0.0
    status: int | None = None
    response: Any = None

    def is_undecided(self):
        return self.status in (None, 500)


def check_statuses(history):
    return [f"an unexpected status: {call}" for call in history
            if not call.is_undecided() and call.status not in STATUSES.get(call.kind, {200, 404})]


def check_ids(history, stored):
    """REGISTRY-2, also for ids that were deleted permanently."""
    schemas = collections.defaultdict(set)
    for call in history:
        if call.status == 200 and call.schema:
            schemas[call.response.get("id", call.id)].add(call.response.get("schema", call.schema))
    for version in stored:
        schemas[version["id"]].add(version["schema"])
    return [f"id {number} names {sorted(texts)}" for number, texts in schemas.items() if len(texts) > 1]


def check_lookups(calls):
    """Of one subject. Only a deletion that has begun explains a 404, and a soft one does not explain it for an id."""
    violations = []
    for call in calls:
        causes = {"erase"} if call.kind == "by id" else {"delete", "erase"}
        is_deleted = any(other.kind in causes and other.began < call.ended for other in calls)
        if call.id is not None and call.status == 404 and not is_deleted:
            violations.append(f"an acknowledged schema was not found: {call}")
        if call.id is not None and call.status == 200 and call.response["schema"] != call.schema:
            violations.append(f"another schema was found: {call}")
    return violations


def check_outcome(subject, calls, versions):
    """Of one subject, given its versions at the end."""
    sent = {call.kind for call in calls}
    done = {call.kind for call in calls if call.status == 200}
    acknowledged = {(c.schema, c.response["id"]) for c in calls if c.kind == "register" and c.status == 200}
    possible = {call.schema for call in calls if call.kind == "register" and call.status != 409}
    stored = {(version["schema"], version["id"]) for version in versions}
    is_live = any(not version.get("deleted") for version in versions)
    rules = {
        "incompatible schemas were accepted": len(acknowledged) > 1 or len(versions) > 1,
        "an acknowledged schema is lost": "erase" not in sent and not acknowledged <= stored,
        "a refused schema, or one that nobody sent, is stored": not {schema for schema, _ in stored} <= possible,
        "it is deleted, which nobody asked for": versions and not is_live and "delete" not in sent,
        "a soft deletion is lost": "delete" in done and is_live,
        "a permanent deletion is lost": "erase" in done and versions,
        "its deletion did not find it": any(c.kind in ("delete", "erase") and c.status == 404 for c in calls),
    }
    return [f"{subject}: {rule}: {calls[:10]}, {versions}" for rule, is_broken in rules.items() if is_broken]


def find_violations(history, stored):
    """stored: the entries of GET /schemas?deleted=true at the end."""
    history = [call for call in history if call.status != TURNED_AWAY]
    calls, versions = collections.defaultdict(list), collections.defaultdict(list)
    for call in history:
        calls[call.subject].append(call)
    for version in stored:
        versions[version["subject"]].append(version)
    violations = check_statuses(history) + check_ids(history, stored)
    for subject in sorted(calls.keys() | versions.keys()):
        violations += check_lookups(calls[subject]) + check_outcome(subject, calls[subject], versions[subject])
    return violations
