import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Java's share consumer: ShareClient explicit|work|poison BOOTSTRAP GROUP TOPIC. The group starts at the earliest offset. */
public class ShareClient {
    static KafkaShareConsumer<String, String> subscribe(String[] args, Map<String, Object> more) {
        Map<String, Object> settings = new HashMap<>(more);
        settings.put("bootstrap.servers", args[1]);
        settings.put("group.id", args[2]);
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(args[3]));
        return consumer;
    }

    /** Each record's value names its acknowledgement. Prints the deliveries, until "last" has arrived and all is quiet. */
    static void explicit(String[] args) {
        Set<String> renewed = new HashSet<>();
        try (var consumer = subscribe(args, Map.of("share.acknowledgement.mode", "explicit"))) {
            for (long quietFrom = Long.MAX_VALUE; System.currentTimeMillis() - 3000 < quietFrom;) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    System.out.println(record.value() + " " + record.deliveryCount().orElseThrow());
                    consumer.acknowledge(record, switch (record.value()) {
                        case "release" -> AcknowledgeType.RELEASE;
                        case "reject" -> AcknowledgeType.REJECT;
                        case "renew" -> renewed.add(record.value()) ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT;
                        default -> AcknowledgeType.ACCEPT;
                    });
                    if (record.value().equals("last") || quietFrom != Long.MAX_VALUE)
                        quietFrom = System.currentTimeMillis();
                }
                consumer.commitSync().values().forEach(error -> error.ifPresent(e -> { throw e; }));
            }
        }
    }

    /** Prints "got PARTITION OFFSET" for each delivery and "confirmed PARTITION OFFSET" for each commit that succeeded. */
    static final int POLL_RECORDS = 100;

    static void work(String[] args, AtomicBoolean stop) {
        try (var consumer = subscribe(args, Map.of("max.poll.records", POLL_RECORDS))) {
            consumer.setAcknowledgementCommitCallback((offsets, error) -> {
                if (error == null)
                    offsets.forEach((partition, own) -> own.forEach(offset -> print("confirmed", partition.partition(), offset)));
            });
            while (!stop.get()) {
                var records = consumer.poll(Duration.ofMillis(200));
                for (var record : records)
                    print("got", record.partition(), record.offset());
                if (records.count() < POLL_RECORDS)
                    System.out.println(Thread.currentThread().getName() + " drained all");
            }
        }
    }

    /** Rejects the records whose values begin with "reject", and releases those with "release" each time. */
    static void poison(String[] args, AtomicBoolean stop) {
        try (var consumer = subscribe(args, Map.of("share.acknowledgement.mode", "explicit"))) {
            while (!stop.get())
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    var type = switch (record.value().split(" ")[0]) {
                        case "release" -> AcknowledgeType.RELEASE;
                        case "reject" -> AcknowledgeType.REJECT;
                        default -> AcknowledgeType.ACCEPT;
                    };
                    if (type == AcknowledgeType.ACCEPT)
                        System.out.println(record.value());
                    consumer.acknowledge(record, type);
                }
        }
    }

    static void print(String event, int partition, long offset) {
        System.out.println(Thread.currentThread().getName() + " " + event + " " + partition + " " + offset);
    }

    public static void main(String[] args) throws Exception {
        if (args[0].equals("explicit")) {
            explicit(args);
            return;
        }
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        AtomicBoolean stop = new AtomicBoolean();
        for (int i = 0; i < 4; i++)
            new Thread(args[0].equals("poison") ? () -> poison(args, stop) : () -> work(args, stop)).start();
        System.in.readAllBytes();
        stop.set(true);
    }
}
