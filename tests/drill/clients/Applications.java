import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Function;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.state.Stores;

/** The drill's applications in Java, each on a thread. ../libraries.py describes the commands and the events. */
public class Applications extends Thread {
    static final Duration POLL = Duration.ofMillis(500), CLOSE = Duration.ofSeconds(10);

    final String kind;
    final List<String> topics;
    final Properties settings = new Properties();
    final BlockingQueue<ProducerRecord<String, String>> unsent = new LinkedBlockingQueue<>();
    volatile boolean stopping;

    Applications(String[] words) {
        super(words[1]);
        kind = words[2];
        topics = List.of(words[3].split(","));
        settings.putAll(Map.of("client.id", getName(), "bootstrap.servers", words[4]));
        if (words.length > 5)
            settings.putAll(Map.of("security.protocol", "SASL_SSL", "sasl.mechanism", "SCRAM-SHA-512",
                "sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required "
                    + "username=\"%s\" password=\"%s\";".formatted(words[5], words[6]),
                "ssl.truststore.type", "PEM", "ssl.truststore.location", words[7]));
    }

    void report(String event, Object detail) {
        System.out.println(event + " " + getName() + " " + detail.toString().replace('\n', ' '));
    }

    void reportResult(ProducerRecord<String, String> record, Exception error) {
        if (error == null)
            report("acknowledged", record.value());
        else
            report("failed", record.value() + " " + error);
    }

    /** The API demands that a call which has timed out is repeated. */
    void repeatAfterTimeout(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException error) {
                if (stopping)
                    throw error;
                report("error", error);
            }
        }
    }

    void commit(Producer<String, String> producer, ProducerRecord<String, String> record) {
        producer.beginTransaction();
        try {
            producer.send(record);
            producer.flush();       // or the commit can overtake the record; see docs/reference/clients.md
            repeatAfterTimeout(producer::commitTransaction);
            reportResult(record, null);
        } catch (KafkaException error) {
            reportResult(record, error);
            repeatAfterTimeout(producer::abortTransaction);
        }
    }

    void produce(boolean isTransactional) throws InterruptedException {
        if (isTransactional)
            settings.put("transactional.id", getName());
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        try {
            if (isTransactional)
                repeatAfterTimeout(producer::initTransactions);
            while (!stopping) {
                var record = unsent.poll(POLL.toMillis(), TimeUnit.MILLISECONDS);
                if (record == null)
                    continue;
                if (isTransactional)
                    commit(producer, record);
                else
                    producer.send(record, (metadata, error) -> reportResult(record, error));
            }
        } finally {
            producer.close(CLOSE);
        }
    }

    void pollUntilStopped(Function<Duration, ConsumerRecords<String, String>> poll) throws InterruptedException {
        while (!stopping) {
            try {
                poll.apply(POLL).forEach(record -> report("received", record.value() + " " + record.offset()));
            } catch (KafkaException error) {
                report("error", error);
                sleep(POLL.toMillis());
            }
        }
    }

    void consume(String protocol) throws InterruptedException {
        settings.putAll(Map.of("group.id", getName(), "group.protocol", protocol, "auto.offset.reset", "earliest"));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(topics);
            pollUntilStopped(consumer::poll);
        }
    }

    void share() throws InterruptedException {
        settings.put("group.id", getName());
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(topics);
            pollUntilStopped(consumer::poll);
        }
    }

    /** Counts the records, so that it has a store with a changelog. */
    void stream() throws InterruptedException {
        settings.putAll(Map.of("application.id", getName(), "state.dir", "streams-" + UUID.randomUUID()));
        var builder = new StreamsBuilder();
        builder.stream(topics, Consumed.with(Serdes.String(), Serdes.String()))
            .<String>processValues(() -> new ContextualFixedKeyProcessor<String, String, String>() {
                public void process(FixedKeyRecord<String, String> record) {
                    report("received", record.value() + " " + context().recordMetadata().orElseThrow().offset());
                    if (record.key() != null)
                        context().forward(record);
                }
            })
            .groupByKey(Grouped.with(Serdes.String(), Serdes.String()))
            .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")));
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> {
            report("error", error);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
        while (!stopping && !streams.state().hasCompletedShutdown())
            sleep(POLL.toMillis());
        streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
    }

    /** The library repeats a request whose response was lost, and is then told that its work is done already. */
    static void await(Future<?> result, Class<?> doneAlready) throws Exception {
        try {
            result.get();
        } catch (ExecutionException error) {
            if (!doneAlready.isInstance(error.getCause()))
                throw error;
        }
    }

    void administer() throws Exception {
        try (var admin = Admin.create(settings)) {
            admin.describeTopics(topics).allTopicNames().get();
            int replicas = Math.min(2, admin.describeCluster().nodes().get().size());
            await(admin.createTopics(List.of(new NewTopic(getName(), 1, (short) replicas))).all(),
                TopicExistsException.class);
            await(admin.deleteTopics(List.of(getName())).all(), UnknownTopicOrPartitionException.class);
        }
    }

    public void run() {
        try {
            switch (kind) {
                case "producer" -> produce(false);
                case "transactions" -> produce(true);
                case "consumer" -> consume("classic");
                case "kip848" -> consume("consumer");
                case "share" -> share();
                case "streams" -> stream();
                case "admin" -> administer();
                default -> throw new IllegalArgumentException(kind);
            }
        } catch (Exception error) {
            report("error", error);
        }
        report("ended", "");
    }

    public static void main(String[] args) throws IOException {
        Map<String, Applications> running = new HashMap<>();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "start" -> running.compute(words[1], (name, former) -> new Applications(words)).start();
                case "send" -> running.get(words[1]).unsent.add(
                    new ProducerRecord<>(words[2], Integer.valueOf(words[3]), words[3], words[4]));
                case "stop" -> running.get(words[1]).stopping = true;
                default -> throw new IllegalArgumentException(line);
            }
        }
        Runtime.getRuntime().halt(0);
    }
}
