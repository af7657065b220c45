import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Produces with each properties file given, and prints "ok" or the exception's name for each. Arguments: TOPIC FILE... */
public class JavaLogins {
    public static void main(String[] args) throws Exception {
        for (int i = 1; i < args.length; i++) {
            Properties properties = new Properties();
            try (FileReader reader = new FileReader(args[i])) {
                properties.load(reader);
            }
            try (KafkaProducer<String, String> producer =
                     new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
                // Long enough for a re-authentication.
                for (int n = 0; n < 4; n++) {
                    producer.send(new ProducerRecord<>(args[0], "java")).get();
                    Thread.sleep(500);
                }
                System.out.println("ok");
            } catch (Exception e) {
                Throwable cause = e;
                while (cause.getCause() != null && !cause.getClass().getName().contains(".errors.")) {
                    cause = cause.getCause();
                }
                System.out.println(cause.getClass().getSimpleName());
            }
        }
    }
}
