"""Random requests of the members of random groups, to both brokers (run --groups N): what no case thinks of.

What docs/internals/kafka-diff.md says of sequences is left out: each group has an offset from the start, an id that did not join
does not leave, and a member does not ask while its last request waits."""
import random
import select
import time

from .cases.groups import subscription
from .diff import Both, Id

STEPS = 40
INSTANCE = {"JoinGroup": 5, "SyncGroup": 3, "Heartbeat": 3, "OffsetCommit": 7, "LeaveGroup": 3}	# since which version
KINDS = (("JoinGroup",) * 5 + ("SyncGroup",) * 6 + ("Heartbeat", "OffsetCommit") * 2 +
         ("LeaveGroup", "OffsetDelete", "DescribeGroups"))
PATIENCE = 3		# seconds until an answer of one side only is a difference


class Member:
    def __init__(self, d):
        self.conn = d.connect()
        self.id, self.instance, self.generation, self.protocol = "", None, -1, "range"
        self.asked = None	# what is not answered: (case, api, version, body)


def readable(conn):
    return bool(select.select([conn.s], [], [], 0)[0])


class Run:
    def __init__(self, d, topic, seed):
        self.d, self.topic, self.rng = d, topic, random.Random(seed)
        self.v, self.name = self.rng.randrange(10), d.unique("random")
        self.members = [Member(d) for _ in range(self.rng.randrange(1, 5))]
        self.ids, self.joined = [], {}	# all ids that were given out; instances of those that joined
        self.trace = [f"seed {seed}"]
        self.ask(self.members[0], "OffsetCommit", self.commit(0), generationIdOrMemberEpoch=-1)

    def version(self, api):
        served = self.d.versions(api)
        return max(served[0], min(self.v, served[-1]))

    def mostly(self, usual, *others):
        return self.rng.choice([usual] * 8 + list(others))

    def ask(self, m, api, body, **more):
        v = self.version(api)
        body = {**body, **more}
        if "groupInstanceId" in body and v < INSTANCE[api]:
            del body["groupInstanceId"]
        case = f"member {self.members.index(m)}"
        self.trace.append(f"{case}: {api} {v} " + str({k: self.shown(x) for k, x in body.items() if k != "groupId"}))
        self.d.send(api, v, body, m.conn)
        m.asked = case, api, v, body
        return self.settle()

    def shown(self, x):
        return self.d.pairs.of[0].get(("member", x.side[0]), "an id") if isinstance(x, Both) else x

    # -- answers
    def settle(self):
        """Takes what both have answered until nothing more comes. False: the group ends here."""
        end, calm = time.monotonic() + PATIENCE, 0
        while calm < 3:
            waiting = [m for m in self.members if m.asked]
            seen = [[readable(c) for c in m.conn] for m in waiting]
            if any(a != b for a, b in seen):
                if time.monotonic() > end:
                    self.trace += [f"{m.asked[:3]} is answered by one only" for m, (a, b) in zip(waiting, seen) if a != b]
                    self.d.result(f"{self.name}: who is answered", [("", *map(str, zip(*seen)))])
                    return False
            elif any(a for a, _ in seen):
                if not self.take([m for m, (a, _) in zip(waiting, seen) if a]):
                    return False
                calm = 0
                continue
            else:
                calm += 1
            time.sleep(0.003)
        return True

    def take(self, answered):
        failed = self.d.failed
        got = [(m, m.asked, [self.d.answer(c, *m.asked[1:3]) for c in m.conn]) for m in answered]
        joins = [[a["body"] for a in both] for _, asked, both in got
                 if asked[1] == "JoinGroup" and all(isinstance(a, dict) for a in both)]
        for both in joins:		# before the list that the leader gets
            ids = [self.d.pairs.name(n, "member", a["memberId"]) for n, a in enumerate(both)]
            if all(isinstance(i, Id) for i in ids):
                self.d.pairs.pair(*ids)
        for both in joins:		# Kafka takes any member when the leader is gone: from there on nothing compares
            if len({self.d.pairs.of[n].get(("member", a["leader"])) for n, a in enumerate(both)}) > 1:
                return False
        for m, asked, both in got:
            m.asked = None
            self.d.compare(*asked, both, False)
            if not all(isinstance(a, dict) for a in both):
                m.conn = self.d.connect()
            elif asked[1] == "JoinGroup":
                self.learn(m, Both(*(a["body"] for a in both)), asked[3].get("groupInstanceId"))
        return self.d.failed == failed

    def learn(self, m, r, instance):
        error = r.side[0]["errorCode"]
        if error in (0, 79):
            m.id = next((i for i in self.ids if i.side == r["memberId"].side), r["memberId"])
            if m.id not in self.ids:
                self.ids.append(m.id)
        if error == 0:
            m.generation, m.protocol, m.instance = r.side[0]["generationId"], r.side[0]["protocolName"], instance
            self.joined[m.id.side] = instance
        elif error == 25:
            m.id, m.generation = "", -1

    # -- requests
    def commit(self, partition):
        return {"groupId": self.name, "memberId": "", "topics": [{"name": self.topic, "partitions": [
            {"partitionIndex": partition, "committedOffset": self.rng.randrange(100)}]}]}

    def step(self):
        """One request of somebody whose last one was answered. False: the group ends here."""
        r, free = self.rng, [m for m in self.members if not m.asked]
        if not free:
            free = [Member(self.d)]
            self.members += free
        m = r.choice(free)
        busy = [k.asked[3].get("memberId") for k in self.members if k.asked]
        who = r.choice([i for i in [m.id] * 8 + ["", "nobody"] + self.ids if i == "" or i not in busy] or [""])
        known = isinstance(who, Both) and who.side in self.joined
        instance = self.joined[who.side] if known else None if isinstance(who, Both) else self.mostly(None, "i0", "i1")
        if instance in [k.asked[3].get("groupInstanceId") for k in self.members if k.asked]:
            instance = None
        body = {"groupId": self.name, "memberId": who, "groupInstanceId": instance}
        generation = self.mostly(m.generation, -1, 0, m.generation + 1, m.generation - 1)
        kind = r.choice(KINDS)
        if kind == "JoinGroup":
            protocols = self.mostly({"range": subscription(self.topic)}, {"range": b"n"}, {"range": b"m", "rr": b"x"}, {"rr": b"x"}, {})
            return self.ask(m, kind, body, sessionTimeoutMs=60000, rebalanceTimeoutMs=60000,
                            protocolType=self.mostly("consumer", "connect"),
                            protocols=[{"name": n, "metadata": x} for n, x in protocols.items()])
        if kind == "SyncGroup":
            more = {"protocolType": "consumer", "protocolName": self.mostly(m.protocol, "rr")} if self.version(kind) >= 5 else {}
            return self.ask(m, kind, body, generationId=generation, **more, assignments=[
                {"memberId": i, "assignment": b"%d" % n} for n, i in enumerate(self.ids) if r.random() < 0.9])
        if kind == "Heartbeat":
            return self.ask(m, kind, body, generationId=generation)
        if kind == "OffsetCommit":
            return self.ask(m, kind, {**self.commit(r.randrange(4)), **body}, generationIdOrMemberEpoch=generation)
        if kind == "LeaveGroup":
            if isinstance(who, Both) and not known:
                return True
            one = {"memberId": who}
            return self.ask(m, kind, {"groupId": self.name, **one} if self.version(kind) < 3 else
                            {"groupId": self.name, "members": [{**one, "groupInstanceId": instance}]})
        if kind == "OffsetDelete":
            return self.ask(m, kind, {"groupId": self.name, "topics": [
                {"name": self.topic, "partitions": [{"partitionIndex": 0}]}]})
        if any(k.asked and not isinstance(k.asked[3].get("memberId"), Both) for k in self.members):
            return True		# it would show ids that nobody was told yet
        return self.ask(m, kind, {"groups": [self.name]})


def run(d, groups, seed):
    d.until("FindCoordinator", 0, {"key": "g"}, lambda r: r["errorCode"] == 0)
    topic = d.topic(3)
    for n in range(seed, seed + groups):
        failed, g = d.failed, Run(d, topic, n)
        all(g.step() for _ in range(STEPS))
        if d.failed != failed:
            print("\n".join("     " + line[:200] for line in g.trace[-20:]), flush=True)
        for m in g.members:
            for c in m.conn:
                c.close()
