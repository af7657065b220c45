"""The commands of docs/operating/migration.md. tests/interop/migration takes the same steps from Apache Kafka, under
faults."""

import subprocess

from harness.cluster import BUILD
from harness.manual import examples
from harness.procs import Pair
from harness.timing import scaled


def test_the_manual_moves_a_topic_and_its_group(tmp_path):
    create, describe, check, promote = examples("operating/migration.md",
                                                "run by tests/system/mirror/test_manual_migration.py")
    source, target = Pair(), Pair()
    environment = {"PATH": f"{BUILD}:/usr/bin:/bin", "MOLDAU_BOOTSTRAP": f"127.0.0.1:{target.port}"}
    options = {"cwd": tmp_path, "env": environment}
    try:
        source.start()
        target.start()
        source.moldau("topics", "create", "orders")
        subprocess.run([f"{BUILD}/moldau", "produce", "orders", "--bootstrap", f"127.0.0.1:{source.port}"],
                       input="".join(f"{number}\n" for number in range(100)), text=True, timeout=scaled(60), check=True)
        source.moldau("consume", "orders", "--group", "billing", "--from-beginning", "--count", "60")
        (tmp_path / "source.properties").write_text(f"bootstrap.servers=127.0.0.1:{source.port}\n")

        create.run(**options)
        describe.repeat_until_shown(**options)
        check.run(**options)
        promote.run(**options)
        assert target.moldau("consume", "orders", "--group", "billing", "--count", "1").split() == ["60"]
    finally:
        source.finish()
        target.finish()
