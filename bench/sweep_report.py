"""The results of bench/sweep as lines, as a Markdown table and as JSON."""
import dataclasses
import math
from typing import Any, Optional

from sweep_measure import Cost, Row

RATIO_AIM, FLOOR_AIM = 2, 1.25
GROWTH_NOISE = 1.5      # caches and the idle processes of a larger broker explain this much
TABLE_ROWS_MIN = 15


@dataclasses.dataclass
class Result:
    """Of one row at one size. The sides are "moldau", "old", "peer" and "floor"."""
    row: Row
    size: int
    size_text: str
    smaller: Optional["Result"]
    costs: dict[str, Cost] = dataclasses.field(default_factory=dict)
    failures: dict[str, str] = dataclasses.field(default_factory=dict)

    def ratio(self, side: str, figure: str = "cpu") -> float | None:
        """That side's figure over Moldau's."""
        if side not in self.costs or "moldau" not in self.costs:
            return None
        return float(getattr(self.costs[side], figure) / getattr(self.costs["moldau"], figure))

    def over_floor(self) -> float | None:
        ratio = self.ratio("floor")
        return ratio and 1 / ratio

    def growth(self) -> float | None:
        """A command's CPU time leaves out the broker's work and the round trips, so its elapsed time counts."""
        if not self.smaller or "moldau" not in self.costs or "moldau" not in self.smaller.costs:
            return None
        large, small = self.costs["moldau"], self.smaller.costs["moldau"]
        return large.elapsed / small.elapsed if self.row.counts_elapsed else large.cpu / small.cpu

    def with_peer(self) -> "Result":
        return self.smaller if "peer" not in self.costs and self.smaller and "peer" in self.smaller.costs else self

    def score(self) -> float:
        """Below 1, the row misses an aim by this factor."""
        if "moldau" not in self.costs:
            return 0
        figures = ["cpu", "elapsed"] if self.row.counts_elapsed else ["cpu"]
        speed = min((self.with_peer().ratio("peer", figure) or math.inf) / RATIO_AIM for figure in figures)
        speed = max(speed, FLOOR_AIM * (self.ratio("floor") or 0))
        return min(speed, GROWTH_NOISE / (self.growth() or 1e-9))

    def to_json(self) -> dict[str, Any]:
        return {"row": self.row.name, "size": self.size, "unit": self.row.unit, "peer_name": self.row.peer,
                **{side: cost._asdict() for side, cost in self.costs.items()}, "cpu_ratio": self.ratio("peer"),
                "elapsed_ratio": self.ratio("peer", "elapsed"), "over_floor": self.over_floor(),
                "growth": self.growth(), "failures": self.failures}


def format_seconds(seconds: float) -> str:
    for unit, scale in ("s", 1), ("ms", 1e-3), ("µs", 1e-6):
        if seconds >= 0.9995 * scale:
            return f"{seconds / scale:.3g} {unit}"
    return f"{seconds * 1e9:.3g} ns"


def format_ratio(ratio: float | None) -> str:
    if ratio is None:
        return ""
    return f"{ratio:.0f}" if ratio >= 10 else f"{ratio:.2f}"


def format_line(result: Result) -> str:
    """Each side has its CPU time and its elapsed time."""
    parts = [f"{side} {format_seconds(cost.cpu)} / {format_seconds(cost.elapsed)}{'' if cost.is_steady else '†'}"
             for side in ("moldau", "old", "peer", "floor") if (cost := result.costs.get(side))]
    if result.ratio("peer"):
        parts.append(f"ratio {format_ratio(result.ratio('peer'))} / {format_ratio(result.ratio('peer', 'elapsed'))}")
    if result.growth():
        parts.append(f"growth {format_ratio(result.growth())}")
    parts += [f"{side} FAILED: {' '.join(reason.split())[:200]}" for side, reason in result.failures.items()]
    return f"{result.row.name:<26}{result.size:>7}  per {result.row.unit:<11}" + ", ".join(parts)


def format_cells(result: Result, has_old: bool) -> list[str]:
    own, compared = result.costs.get("moldau"), result.with_peer()
    peer = compared.costs.get("peer")
    peer_name = result.row.peer if peer else ""
    if compared is not result:
        peer_name += f" with {compared.size:,}"
    elapsed_ratio = compared.ratio("peer", "elapsed") if result.row.counts_elapsed else None
    cells = [f"{result.row.text}; {result.size:,} {result.size_text}",
             f"{format_seconds(own.cpu)} / {result.row.unit}" if own else "failed",
             format_seconds(own.elapsed) if own and result.row.counts_elapsed else "", peer_name,
             format_ratio(compared.ratio("peer")) + "†" * bool(peer and not peer.is_steady),
             format_ratio(elapsed_ratio), format_ratio(result.over_floor()), format_ratio(result.growth())]
    gain = result.ratio("old", "elapsed" if result.row.counts_elapsed else "cpu")
    return cells + [format_ratio(gain)] * has_old


def format_table(results: list[Result]) -> str:
    """At the larger size, worst first: all rows that miss an aim, the next ones, and the worst of Kafka's tools."""
    largest = sorted({result.row.name: result for result in results}.values(), key=Result.score)
    shown = largest[:max(TABLE_ROWS_MIN, sum(result.score() < 1 for result in largest))]
    tools = [result for result in largest[len(shown):] if result.row.name.startswith("kafka-")]
    if tools:
        shown.append(min(tools, key=lambda tool: tool.with_peer().ratio("peer", "elapsed") or 0))
    has_old = any("old" in result.costs for result in results)
    titles = ["Work", "Moldau's CPU", "Elapsed", "Peer", "CPU ratio", "Elapsed ratio", "Over the floor", "Growth"]
    titles += ["Gain over the old build"] * has_old
    lines = ["| " + " | ".join(cells) + " |" for cells in (titles, *(format_cells(row, has_old) for row in shown))]
    lines.insert(1, "|---" * len(titles) + "|")
    if len(shown) < len(largest):
        lines += ["", f"The other {len(largest) - len(shown)} rows meet their aims."]
    return "\n".join(lines)
