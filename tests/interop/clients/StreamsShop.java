// Kafka Streams with group.protocol=streams: java StreamsShop PROPERTIES-FILE.
// The records "customer" of the topic orders are joined with the table customers, which gives each one's region, and
// counted by region and minute into the topic counts. Prints a line whenever its tasks or the known endpoints change.
import java.time.Duration;
import java.util.*;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

public class StreamsShop {
    static Topology topology() {
        Serde<String> text = Serdes.String();
        StreamsBuilder builder = new StreamsBuilder();
        KTable<String, String> regions = builder.table("customers", Consumed.with(text, text), Materialized.as("regions"));
        builder.stream("orders", Consumed.with(text, text))
            .selectKey((key, customer) -> customer)
            .join(regions, (customer, region) -> region, Joined.with(text, text, text))
            .groupBy((customer, region) -> region, Grouped.with(text, text))
            .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofDays(1)))
            .count()
            .toStream()
            .map((window, count) -> KeyValue.pair(window.key() + "@" + window.window().start(), count.toString()))
            .to("counts", Produced.with(text, text));
        return builder.build();
    }

    static String describe(KafkaStreams streams) {
        if (streams.state() != KafkaStreams.State.RUNNING)
            return "starting";
        int active = 0, standby = 0;
        for (ThreadMetadata thread : streams.metadataForLocalThreads()) {
            active += thread.activeTasks().size();
            standby += thread.standbyTasks().size();
        }
        Set<Integer> ports = new TreeSet<>();
        for (StreamsMetadata instance : streams.metadataForAllStreamsClients())
            ports.add(instance.port());
        return "active=" + active + " standby=" + standby + " endpoints=" + ports;
    }

    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        settings.putAll(Map.of("application.id", "shop", "group.protocol", "streams",
            "processing.guarantee", "exactly_once_v2", "commit.interval.ms", "500", "transaction.timeout.ms", "30000"));
        settings.load(new java.io.FileReader(args[0]));
        KafkaStreams streams = new KafkaStreams(topology(), settings);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        for (String last = "";; Thread.sleep(300)) {
            String now;
            try {
                now = describe(streams);
            } catch (RuntimeException changing) {
                continue;
            }
            if (!now.equals(last))
                System.out.println("state " + now);
            last = now;
        }
    }
}
