// SteadyProducer BOOTSTRAP TOPIC - the counterpart of producer.py for Kafka's Java client, with default settings.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public class SteadyProducer {
	public static void main(String[] args) throws Exception {
		var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", args[0]),
			new StringSerializer(), new StringSerializer());
		var input = new BufferedReader(new InputStreamReader(System.in));
		AtomicLong longestNs = new AtomicLong(), acknowledged = new AtomicLong(), failed = new AtomicLong();
		String value = "x".repeat(100);

		for (long sent = 0;; sent++) {
			long began = System.nanoTime();

			producer.send(new ProducerRecord<>(args[1], Long.toString(sent), value), (metadata, error) -> {
				(error == null ? acknowledged : failed).incrementAndGet();
				longestNs.accumulateAndGet(System.nanoTime() - began, Math::max);
			});
			Thread.sleep(5);
			if (input.ready() && input.readLine() != null) {
				producer.flush();
				System.out.println(longestNs.getAndSet(0) / 1000000 + " " + acknowledged.getAndSet(0) + " " +
					failed.getAndSet(0));
			}
		}
	}
}
