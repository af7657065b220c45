"""Runs Apache Kafka's own EndToEndLatency and ProducerPerformance, with records of 1,000 bytes and acks=all."""
import os
import re
import subprocess

from kdiff import brokers as kafka_distribution

RECORD_BYTES = 1000
PATIENCE_S = 300
Figures = dict[str, float]


def write_payloads(path: str) -> None:
    with open(path, "w") as file:
        file.writelines(os.urandom(RECORD_BYTES // 2).hex() + "\n" for _ in range(1000))


class KafkaTools:
    def __init__(self, build: str) -> None:
        cache = os.environ.get("INTEROP_CACHE")
        self.class_path = kafka_distribution.jars(build, cache, 600)
        directory = kafka_distribution.cache_directory(build, cache)
        jar = f"{directory}/kafka-tools-{kafka_distribution.KAFKA}.jar"
        if not os.path.exists(jar):
            subprocess.run(["mvn", "-B", "-q", "dependency:copy", f"-DoutputDirectory={directory}",
                            f"-Dartifact=org.apache.kafka:kafka-tools:{kafka_distribution.KAFKA}"], check=True,
                           cwd=directory)
        self.java = ["java", "-Xmx512m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp",
                     f"{jar}:{self.class_path}"]

    def run(self, arguments: list[str], pattern: str) -> Figures:
        """The named groups of the pattern in the output. The JVM has a session of its own, as each server has."""
        result = subprocess.run([*self.java, *arguments], capture_output=True, text=True, timeout=PATIENCE_S,
                                start_new_session=True, check=False)
        match = re.search(pattern, result.stdout)
        if not match:
            raise RuntimeError(f"{arguments[0]} failed: {(result.stdout + result.stderr)[-500:]}")
        return {name: float(value) for name, value in match.groupdict().items()}

    def end_to_end(self, bootstrap: str, topic: str, records: int) -> Figures:
        """One record at a time. The tool gives percentiles in whole milliseconds."""
        return self.run(["org.apache.kafka.tools.EndToEndLatency", "--bootstrap-server", bootstrap, "--topic", topic,
                         "--num-records", str(records), "--producer-acks", "all", "--record-size", str(RECORD_BYTES)],
                        r"Avg latency: (?P<mean_ms>[\d.]+) ms\s+Percentiles: 50th = \d+, 99th = (?P<p99_ms>\d+)")

    def produce(self, bootstrap: str, topic: str, rate: int, warmup_records: int, records: int,
                batch_bytes: int | None = None, payload_file: str | None = None, has_keys: bool = False) -> Figures:
        """rate: records a second; -1 for as many as possible. The figures leave out the warm-up. Without a file of
        payloads, one a line, the tool draws a random number for each byte."""
        options = ["--command-property", f"batch.size={batch_bytes}"] if batch_bytes else []
        options += ["--payload-file", payload_file] if payload_file else ["--record-size", str(RECORD_BYTES)]
        options += ["--key-distribution", "random", "--record-key-range", "1000000"] if has_keys else []
        return self.run(["org.apache.kafka.tools.ProducerPerformance", "--bootstrap-server", bootstrap, "--topic",
                         topic, "--num-records", str(warmup_records + records), "--warmup-records",
                         str(warmup_records), "--throughput", str(rate), *options],
                        r"steady state records sent, [\d.]+ records/sec \((?P<mb_per_s>[\d.]+) MB/sec\).*"
                        r" (?P<p99_ms>\d+) ms 99th, (?P<p999_ms>\d+) ms 99.9th")
