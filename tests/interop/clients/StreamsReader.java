// Kafka Streams prints the value of each record until it is killed:
// java StreamsReader STATE-DIRECTORY GROUP-PROTOCOL BOOTSTRAP TOPIC GROUP.
import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.Consumed;

public class StreamsReader {
    public static void main(String[] args) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(args[3], Consumed.with(Serdes.String(), Serdes.String()))
            .foreach((key, value) -> System.out.println(value));

        Properties settings = new Properties();
        settings.putAll(Map.of("state.dir", args[0], "group.protocol", args[1], "bootstrap.servers", args[2],
            "application.id", args[4], "commit.interval.ms", 1000));
        new KafkaStreams(builder.build(), settings).start();
    }
}
