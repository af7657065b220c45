import static org.junit.Assert.assertEquals;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.Test;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.StaticCredentialsProvider;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.kafka.KafkaClient;
import software.amazon.awssdk.services.kafka.model.ClientBroker;
import software.amazon.awssdk.services.kafka.model.ClusterState;

public class MoldauTest {
    private static final DockerImageName IMAGE =
            DockerImageName.parse(System.getenv().getOrDefault("MOLDAU_IMAGE", "moldau"));
    private static final Duration START_TIMEOUT = Duration.ofMinutes(3);
    /** With any image, the Kafka modules sometimes run their start script while Docker still writes it. */
    private static final int START_ATTEMPTS = 3;

    private static void writeAndRead(String servers) throws Exception {
        Map<String, Object> common = Map.of("bootstrap.servers", servers);
        Map<String, Object> reading =
                Map.of("bootstrap.servers", servers, "group.id", "test", "auto.offset.reset", "earliest");
        try (var admin = Admin.create(common);
                var producer = new KafkaProducer<>(common, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            admin.createTopics(List.of(new NewTopic("orders", 1, (short) 1))).all().get();
            producer.send(new ProducerRecord<>("orders", "hello")).get();
            consumer.subscribe(List.of("orders"));
            assertEquals("hello", consumer.poll(Duration.ofMinutes(2)).iterator().next().value());
        }
    }

    @Test
    public void theModuleForApacheKafka() throws Exception {
        try (var kafka = new KafkaContainer(IMAGE.asCompatibleSubstituteFor("apache/kafka"))) {
            kafka.withStartupTimeout(START_TIMEOUT).withStartupAttempts(START_ATTEMPTS).start();
            writeAndRead(kafka.getBootstrapServers());
        }
    }

    @Test
    public void theModuleForConfluent() throws Exception {
        try (var kafka = new ConfluentKafkaContainer(IMAGE.asCompatibleSubstituteFor("confluentinc/cp-kafka"))) {
            kafka.withStartupTimeout(START_TIMEOUT).withStartupAttempts(START_ATTEMPTS).start();
            writeAndRead(kafka.getBootstrapServers());
        }
    }

    @Test
    @SuppressWarnings("deprecation")
    public void theOlderModuleWithZooKeeper() throws Exception {
        var image = IMAGE.asCompatibleSubstituteFor("confluentinc/cp-kafka");
        try (var kafka = new org.testcontainers.containers.KafkaContainer(image)) {
            kafka.withStartupTimeout(START_TIMEOUT).withStartupAttempts(START_ATTEMPTS).start();
            writeAndRead(kafka.getBootstrapServers());
        }
    }

    @Test
    public void aManagedCluster() throws Exception {
        try (var moldau = new MskContainer(IMAGE)) {
            moldau.withStartupTimeout(START_TIMEOUT).start();
            KafkaClient msk = KafkaClient.builder().endpointOverride(moldau.getEndpoint()).region(Region.US_EAST_1)
                    .credentialsProvider(StaticCredentialsProvider.create(AwsBasicCredentials.create("test", "test")))
                    .build();
            String arn = msk.createCluster(r -> r.clusterName("test").kafkaVersion("3.9.x").numberOfBrokerNodes(2)
                    .brokerNodeGroupInfo(g -> g.instanceType("kafka.m5.large").clientSubnets("a", "b"))
                    .encryptionInfo(e -> e.encryptionInTransit(t -> t.clientBroker(ClientBroker.PLAINTEXT))))
                    .clusterArn();
            while (msk.describeCluster(r -> r.clusterArn(arn)).clusterInfo().state() == ClusterState.CREATING) {
                Thread.sleep(100);
            }
            writeAndRead(msk.getBootstrapBrokers(r -> r.clusterArn(arn)).bootstrapBrokerString());
        }
    }
}
