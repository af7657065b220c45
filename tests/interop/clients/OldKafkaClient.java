// Java's kafka-clients 0.10, which has the old message format and no admin client: OldKafkaClient BOOTSTRAP.
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** The topic comes by auto-creation, with the broker's num.partitions. */
public class OldKafkaClient {
    static final String TOPIC = "old-java-" + UUID.randomUUID().toString().substring(0, 8);
    static final long TIME = System.currentTimeMillis();
    static final Map<String, String> sent = new TreeMap<>();    // "partition/offset" to "timestamp key value"
    static String bootstrap;
    static boolean failed;

    interface Body { void run() throws Exception; }

    static void step(String name, Body body) {
        try {
            body.run();
            System.out.println("ok " + name);
        } catch (Throwable e) {
            failed = true;
            e.printStackTrace(System.out);
            System.out.println("not ok " + name + ": " + e);
        }
    }

    static void until(String what, Callable<Boolean> check) throws Exception {
        for (long end = System.nanoTime() + 60_000_000_000L; !check.call(); Thread.sleep(10))
            if (System.nanoTime() > end)
                throw new AssertionError("not within 60 s: " + what);
    }

    static void same(Object got, Object want) {
        if (!got.equals(want))
            throw new AssertionError("got " + got + ", wanted " + want);
    }

    static void produce(String codec) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "acks", "all", "linger.ms", 5,
            "compression.type", codec);
        try (Producer<String, String> p = new KafkaProducer<>(new HashMap<>(settings), new StringSerializer(),
                new StringSerializer())) {
            Map<Future<RecordMetadata>, String> pending = new HashMap<>();
            for (int i = 0; i < 400; i++) {
                String key = i % 50 == 0 ? null : codec + i, value = i % 70 == 0 ? null : ("value " + i).repeat(9);
                pending.put(p.send(new ProducerRecord<>(TOPIC, null, TIME + i, key, value)),
                    (TIME + i) + " " + key + " " + value);
            }
            for (Map.Entry<Future<RecordMetadata>, String> entry : pending.entrySet()) {
                RecordMetadata m = entry.getKey().get(60, TimeUnit.SECONDS);
                same(sent.put(m.partition() + "/" + m.offset(), entry.getValue()) == null, true);
            }
        }
    }

    static KafkaConsumer<String, String> member() {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", TOPIC, "auto.offset.reset",
            "earliest", "enable.auto.commit", false, "max.partition.fetch.bytes", 5000);
        KafkaConsumer<String, String> c = new KafkaConsumer<>(new HashMap<>(settings), new StringDeserializer(),
            new StringDeserializer());
        c.subscribe(List.of(TOPIC));
        return c;
    }

    static void consume() throws Exception {
        try (KafkaConsumer<String, String> c = member()) {
            Map<String, String> got = new TreeMap<>();
            until("every record", () -> {
                for (ConsumerRecord<String, String> r : c.poll(100))
                    got.put(r.partition() + "/" + r.offset(), r.timestamp() + " " + r.key() + " " + r.value());
                return got.size() >= sent.size();
            });
            same(got, sent);
            c.commitSync();
        }
    }

    static void offsets() throws Exception {
        try (KafkaConsumer<String, String> c = member()) {
            until("an assignment", () -> c.poll(100).isEmpty() && !c.assignment().isEmpty());
            long committed = 0, ends = 0;
            c.seekToEnd(c.assignment());
            for (TopicPartition partition : c.assignment()) {
                committed += c.committed(partition).offset();
                ends += c.position(partition);
            }
            same(List.of(committed, ends), List.of((long) sent.size(), (long) sent.size()));
        }
    }

    public static void main(String[] args) {
        bootstrap = args[0];
        System.out.println("version " + System.getProperty("version"));
        for (String codec : List.of("none", "gzip", "snappy", "lz4"))
            step("produce-" + codec, () -> produce(codec));
        step("consume", OldKafkaClient::consume);
        step("offsets", OldKafkaClient::offsets);
        System.exit(failed ? 1 : 0);
    }
}
