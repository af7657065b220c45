// Prints the value of each record until it is killed: java TopicReader BOOTSTRAP TOPIC GROUP.
// With -Dto.end=true it reads partition 0 without a group, and prints "end" when its position reaches the end offset.
// GROUP_PROTOCOL in the environment sets group.protocol.
// It compiles with every kafka-clients from 0.10.0 on.
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

public class TopicReader {
    // poll(Duration) came with 2.0, and poll(long) went with 4.0.
    static void printRecords(KafkaConsumer<String, String> consumer) throws Exception {
        Object records;
        try {
            records = KafkaConsumer.class.getMethod("poll", Duration.class).invoke(consumer, Duration.ofMillis(200));
        } catch (NoSuchMethodException e) {
            records = KafkaConsumer.class.getMethod("poll", long.class).invoke(consumer, 200L);
        }
        for (ConsumerRecord<?, ?> record : (ConsumerRecords<?, ?>) records)
            System.out.println(record.value());
    }

    static void readToEnd(KafkaConsumer<String, String> consumer, TopicPartition partition) throws Exception {
        consumer.assign(List.of(partition));
        consumer.seekToEnd(List.of(partition));
        long end = consumer.position(partition);
        consumer.seekToBeginning(List.of(partition));
        while (consumer.position(partition) < end)
            printRecords(consumer);
        System.out.println("end");
    }

    public static void main(String[] args) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", args[2],
            "auto.offset.reset", "earliest",
            "group.protocol", System.getenv().getOrDefault("GROUP_PROTOCOL", "classic"));
        KafkaConsumer<String, String> consumer =
            new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        if (Boolean.getBoolean("to.end"))
            readToEnd(consumer, new TopicPartition(args[1], 0));
        else
            consumer.subscribe(List.of(args[1]));
        while (true)
            printRecords(consumer);
    }
}
