"""The rows of bench/regress that it shares with bench/sweep: those that once were far slower than their peers."""
import functools
from collections.abc import Callable

import sweep_commands as commands
import sweep_http as http
import sweep_protocol as protocol
from kafka_tools import Figures
from regress_rows import Rows
from sweep_measure import Row, Scene, measure_work, open_scene

SWEEP_ROWS: list[tuple[type[Scene], Row]] = [
    (commands.Pipe, commands.Pipe.produce_keyed),
    (http.ManagedTopics, http.ManagedTopics.msk_list_topics),
    (protocol.Members, protocol.Members.join),
    (commands.Avro, commands.Avro.produce_avro),
    (protocol.Access, protocol.Access.acl),
]


def measure(kind: type[Scene], row: Row, rows: Rows, build: str) -> Figures:
    """At the large size, in microseconds for one unit."""
    with open_scene(kind, kind.sizes[1], build, rows.directory, {}) as scene:
        cost = measure_work(scene, row.prepare(scene))
    return {"cpu_us": cost.cpu * 1e6, "elapsed_us": cost.elapsed * 1e6}


FEATURE_ROWS: dict[str, tuple[str, Callable[[Rows, str], Figures]]] = {
    row.name: (f"{row.text}; {kind.sizes[1]:,} {kind.size_text}", functools.partial(measure, kind, row))
    for kind, row in SWEEP_ROWS}
