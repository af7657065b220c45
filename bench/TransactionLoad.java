// java TransactionLoad BOOTSTRAP TOPIC PRODUCERS SECONDS
// Each producer commits transactions of two small records to different partitions, as fast as it can. After a warm-up
// of the same length, prints the transactions per second and the longest one in milliseconds.
import java.util.*;
import java.util.concurrent.atomic.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class TransactionLoad {
    static final AtomicLong committed = new AtomicLong(), longestNanos = new AtomicLong();

    static void produce(String bootstrap, String topic, int number, AtomicInteger ready) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "linger.ms", 0,
            "transactional.id", "load-" + UUID.randomUUID());
        Producer<byte[], byte[]> producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        int partitions = producer.partitionsFor(topic).size();
        producer.initTransactions();
        ready.incrementAndGet();
        for (int i = number; ; i++) {
            long began = System.nanoTime();
            producer.beginTransaction();
            for (int k = 0; k < 2; k++)
                producer.send(new ProducerRecord<>(topic, (i + k) % partitions, null, new byte[100]));
            // The client's sender can miss records that are sent while it is descheduled, and commit before them.
            producer.flush();
            producer.commitTransaction();
            committed.incrementAndGet();
            longestNanos.accumulateAndGet(System.nanoTime() - began, Math::max);
        }
    }

    public static void main(String[] args) throws Exception {
        int producers = Integer.parseInt(args[2]), seconds = Integer.parseInt(args[3]);
        AtomicInteger ready = new AtomicInteger();
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        for (int i = 0; i < producers; i++) {
            int number = i;
            new Thread(() -> produce(args[0], args[1], number, ready)).start();
        }
        while (ready.get() < producers)
            Thread.sleep(10);
        Thread.sleep(seconds * 1000L);
        committed.set(0);
        longestNanos.set(0);
        Thread.sleep(seconds * 1000L);
        System.out.println(committed.get() / seconds + " " + longestNanos.get() / 1000000);
        Runtime.getRuntime().halt(0);
    }
}
