"""producer.py BOOTSTRAP TOPIC - a librdkafka producer with default settings that sends 200 keyed records a second.

For each line on standard input it waits for all outstanding records, then prints the longest wait in milliseconds and
the numbers of acknowledged and of failed records since the previous line. SteadyProducer.java does the same."""
import select
import sys

from confluent_kafka import KafkaError, Message, Producer

INTERVAL_S = 0.005


def main() -> None:
    producer = Producer({"bootstrap.servers": sys.argv[1], "log_level": 0})
    waits: list[float] = []
    errors: list[KafkaError] = []

    def on_delivery(error: KafkaError | None, message: Message) -> None:
        if error:
            errors.append(error)
        else:
            waits.append(message.latency())

    sent = 0
    while True:
        producer.produce(sys.argv[2], b"x" * 100, str(sent), on_delivery=on_delivery)
        producer.poll(0)
        sent += 1
        if select.select([sys.stdin], [], [], INTERVAL_S)[0]:
            if not sys.stdin.readline():
                return
            producer.flush()
            print(round(max(waits, default=0) * 1000), len(waits), len(errors), flush=True)
            waits.clear()
            errors.clear()


if __name__ == "__main__":
    main()
