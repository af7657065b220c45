"""Probes that run beside a benchmark. A bare loop of writes and syncs tells the machine's stalls from a broker's."""
import contextlib
import multiprocessing
import os
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

from harness.cluster import wait_for

STALL_S = 0.02
BARE_PAUSE_S = 0.005
PATIENCE_S = 600
BARE_FIGURES = ["bare_longest_ms", "bare_stalled_ms"]


class Probe:
    """Repeats an action in a process of its own. It keeps the longest time, and the sum of the times over STALL_S."""

    def __init__(self, prepare: Callable[[], Callable[[], None]], pause_s: float) -> None:
        self.seconds: Any = multiprocessing.Array("d", 2)
        self.rounds: Any = multiprocessing.Value("q", 0)
        self.process = multiprocessing.Process(target=self.run, args=(prepare, pause_s), daemon=True)
        self.process.start()

    def run(self, prepare: Callable[[], Callable[[], None]], pause_s: float) -> None:
        os.setsid()         # its own share of the CPU, as each broker has
        action, due = prepare(), time.monotonic()
        while True:
            action()
            took_s = time.monotonic() - due     # a late wakeup counts too
            with self.seconds.get_lock():
                self.seconds[0] = max(self.seconds[0], took_s)
                self.seconds[1] += took_s if took_s > STALL_S else 0
            self.rounds.value += 1
            due = time.monotonic() + pause_s
            time.sleep(pause_s)

    def take_ms(self, waits: bool = True) -> tuple[int, int]:
        """Both figures since the last call. If it waits, they include the action that is under way."""
        rounds = self.rounds.value
        if waits:
            wait_for("the probe goes on", lambda: self.rounds.value > rounds, PATIENCE_S)
        with self.seconds.get_lock():
            longest_s, stalled_s = self.seconds
            self.seconds[:] = [0, 0]
        return round(longest_s * 1000), round(stalled_s * 1000)

    def take_longest_ms(self) -> int:
        return self.take_ms()[0]

    def take_bare_figures(self, waits: bool = True) -> dict[str, float]:
        return dict(zip(BARE_FIGURES, self.take_ms(waits), strict=True))


def prepare_bare_sync(directory: str | None) -> Callable[[], None]:
    """Overwrites one block and syncs it, as the journal does."""
    file, path = tempfile.mkstemp(dir=directory)
    os.unlink(path)

    def sync() -> None:
        os.pwrite(file, bytes(4096), 0)
        os.fdatasync(file)

    sync()
    return sync


@contextlib.contextmanager
def run_bare_loop(directory: str | None) -> Iterator[Probe]:
    probe = Probe(lambda: prepare_bare_sync(directory), BARE_PAUSE_S)
    try:
        probe.take_ms()
        yield probe
    finally:
        probe.process.kill()
        probe.process.join()
