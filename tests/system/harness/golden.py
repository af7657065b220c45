"""The data of earlier releases in tests/golden."""

from pathlib import Path

GOLDEN = Path(__file__).resolve().parents[2] / "golden"
# The commits for which tests/golden/add-release has been run: 0.6.0 and all later releases.
RELEASES = sorted(archive.parent.name for archive in GOLDEN.glob("*/managed.tar.xz"))
