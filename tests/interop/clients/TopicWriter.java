// Sends each line of the input as a record, and prints the errors: java TopicWriter BOOTSTRAP TOPIC.
// It compiles with every kafka-clients from 0.10.0 on.
import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;

public class TopicWriter {
    public static void main(String[] args) throws Exception {
        // On a busy machine, the producer's own start can outlast the default of max.block.ms.
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "max.block.ms", "600000");
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine();) {
            try {
                producer.send(new ProducerRecord<>(args[1], lines.nextLine())).get();
            } catch (ExecutionException e) {
                System.out.println(e.getCause());
            }
        }
    }
}
