// Load BOOTSTRAP TOPIC RATE WARMUP_SECONDS SECONDS PASSES [NAME VALUE]...
// The counterpart of load.c for Kafka's Java clients.
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class Load {
	static final int RECORD_BYTES = 500, TIME_BYTES = 8, NOISE_BYTES = RECORD_BYTES - TIME_BYTES;
	static final int NOISE_STARTS = 65521, PARTITIONS_MAX = 10000, BUCKET_US = 100, BUCKETS = 600000;
	static final long DRAIN_US = 120000000;

	final String topic;
	final KafkaProducer<byte[], byte[]> producer;
	final KafkaConsumer<byte[], byte[]> consumer;
	final byte[] noise = new byte[NOISE_STARTS + RECORD_BYTES];
	final long[] histogram = new long[BUCKETS], nextKey = new long[PARTITIONS_MAX];
	final AtomicLong consumed = new AtomicLong(), failed = new AtomicLong(), wrong = new AtomicLong();
	volatile long beginUs = Long.MAX_VALUE;
	volatile boolean stopping;
	long sent, measured, maxUs;

	Load(Map<String, Object> settings, String topic) {
		this.topic = topic;
		new Random(1).nextBytes(noise);
		producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
		settings.putAll(Map.of("group.id", topic, "auto.offset.reset", "earliest"));
		consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
	}

	static long nowUs() {
		return System.nanoTime() / 1000;
	}

	boolean checkRecord(ConsumerRecord<byte[], byte[]> record) {
		if (record.serializedKeySize() != Long.BYTES || record.serializedValueSize() != RECORD_BYTES)
			return false;
		long key = ByteBuffer.wrap(record.key()).getLong();

		if (key < nextKey[record.partition()])
			return false;
		nextKey[record.partition()] = key + 1;
		int start = (int)(key % NOISE_STARTS);

		return Arrays.equals(record.value(), TIME_BYTES, RECORD_BYTES, noise, start, start + NOISE_BYTES);
	}

	void takeRecord(ConsumerRecord<byte[], byte[]> record) {
		if (!checkRecord(record)) {
			wrong.incrementAndGet();
			return;
		}
		long dueUs = ByteBuffer.wrap(record.value()).getLong(), us = nowUs() - dueUs;

		if (dueUs >= beginUs) {
			histogram[(int)Math.min(us / BUCKET_US, BUCKETS - 1)]++;
			maxUs = Math.max(maxUs, us);
			measured++;
		}
		consumed.incrementAndGet();
	}

	void consume() {
		consumer.subscribe(List.of(topic));
		while (!stopping)
			consumer.poll(Duration.ofMillis(100)).forEach(this::takeRecord);
		consumer.close();
	}

	void sendRecord(long dueUs) {
		var value = ByteBuffer.allocate(RECORD_BYTES).putLong(dueUs);
		var key = ByteBuffer.allocate(Long.BYTES).putLong(sent);

		value.put(noise, (int)(sent++ % NOISE_STARTS), NOISE_BYTES);
		producer.send(new ProducerRecord<>(topic, key.array(), value.array()), (metadata, error) -> {
			if (error != null)
				failed.incrementAndGet();
		});
	}

	void produce(long rate, long seconds) throws InterruptedException {
		long startUs = nowUs(), first = sent;

		for (long now = startUs; now < startUs + seconds * 1000000; now = nowUs()) {
			long dueUs = rate > 0 ? startUs + (sent - first) * 1000000 / rate : now;

			if (dueUs > now)
				Thread.sleep(1);
			else
				sendRecord(dueUs);
		}
	}

	void drain() throws InterruptedException {
		long deadline = nowUs() + DRAIN_US;

		while (consumed.get() + failed.get() + wrong.get() < sent && nowUs() < deadline)
			Thread.sleep(10);
	}

	double percentileMs(double fraction) {
		int bucket = 0;

		for (long below = histogram[0]; below < fraction * measured;)
			below += histogram[++bucket];
		return (bucket + 1) * BUCKET_US / 1000.0;
	}

	void runPass(long rate, long seconds) throws InterruptedException {
		long before = sent;

		Arrays.fill(histogram, 0);
		measured = maxUs = 0;
		beginUs = nowUs();
		System.out.println("begin");
		produce(rate, seconds);
		producer.flush();
		double elapsed = (nowUs() - beginUs) / 1e6;

		drain();
		System.out.println("end");
		System.out.printf(Locale.ROOT, "{\"records\": %d, \"records_per_s\": %.0f, \"missing\": %d, " +
			"\"wrong\": %d, \"p50_ms\": %.1f, \"p99_ms\": %.1f, \"max_ms\": %.1f}%n", sent - before,
			(sent - before) / elapsed, sent - consumed.get(), wrong.get(), percentileMs(0.5),
			percentileMs(0.99), maxUs / 1000.0);
	}

	void run(long rate, long warmupSeconds, long seconds, int passes) throws InterruptedException {
		var reader = new Thread(this::consume);

		reader.setDaemon(true);
		reader.start();
		sendRecord(nowUs());
		drain();		// the group has formed
		produce(rate, warmupSeconds);
		drain();
		for (int i = 0; i < passes; i++)
			runPass(rate, seconds);
		stopping = true;
		reader.join();
		producer.close();
	}

	public static void main(String[] args) throws InterruptedException {
		var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", args[0]));

		for (int i = 6; i < args.length; i += 2)
			settings.put(args[i], args[i + 1]);
		new Load(settings, args[1]).run(Long.parseLong(args[2]), Long.parseLong(args[3]), Long.parseLong(args[4]),
			Integer.parseInt(args[5]));
	}
}
