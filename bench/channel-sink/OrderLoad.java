import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.InputStreamReader;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.BinaryEncoder;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * OrderLoad BOOTSTRAP TOPIC SCHEMA-FILE: each line of the input is a number of seeded orders to write in a new
 * transaction, or "commit". After each, it prints the bytes of all values so far. They name the schema 1.
 */
public class OrderLoad {
    static final Random RANDOM = new Random(1);
    static final String[] WORDS = "please leave the parcel at our door or with a neighbour after six".split(" ");

    static GenericRecord makeRecord(Schema schema, Object... values) {
        GenericRecord record = new GenericData.Record(schema);
        for (int i = 0; i < values.length; i++)
            record.put(i, values[i]);
        return record;
    }

    /** Small numbers are the more frequent, as popular articles are. */
    static int skewed(int limit) {
        return RANDOM.nextInt(1 + RANDOM.nextInt(limit));
    }

    static String makeNote() {
        StringBuilder note = new StringBuilder();
        for (int i = 3 + RANDOM.nextInt(8); i > 0; i--)
            note.append(WORDS[RANDOM.nextInt(WORDS.length)]).append(' ');
        return note.toString();
    }

    static GenericRecord makeOrder(Schema schema, long id) {
        Schema state = schema.getField("state").schema(), item = schema.getField("items").schema().getElementType();
        List<GenericRecord> items = new ArrayList<>();
        int city = skewed(2000);
        for (int i = 1 + RANDOM.nextInt(4); i > 0; i--) {
            int article = skewed(20_000);
            items.add(makeRecord(item, "SKU-" + (100_000 + article), 1 + skewed(5), article * 7919 % 5000 / 100.0));
        }
        GenericRecord address = makeRecord(schema.getField("address").schema(),
                (1 + skewed(200)) + " Street " + RANDOM.nextInt(500), "City " + city, 10_000 + city * 41);
        return makeRecord(schema, id, "customer-" + skewed(1_000_000),
                1_767_225_600_000L + id * 3 + RANDOM.nextInt(500),
                new GenericData.EnumSymbol(state, state.getEnumSymbols().get(skewed(4))),
                ByteBuffer.wrap(BigInteger.valueOf(skewed(100_000)).toByteArray()), RANDOM.nextInt(10) == 0,
                Long.toHexString(RANDOM.nextLong()), RANDOM.nextInt(4) == 0 ? makeNote() : null, address, items,
                Map.of("source", RANDOM.nextBoolean() ? "web" : "app", "campaign", "c" + skewed(50)));
    }

    public static void main(String[] args) throws Exception {
        Schema schema = new Schema.Parser().parse(new File(args[2]));
        GenericDatumWriter<GenericRecord> writer = new GenericDatumWriter<>(schema);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        BinaryEncoder encoder = EncoderFactory.get().binaryEncoder(out, null);
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "transactional.id", "orders",
                "transaction.timeout.ms", 900_000, "batch.size", 65_536, "linger.ms", 100);
        long id = 0, bytes = 0;
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.initTransactions();
            for (String line; (line = in.readLine()) != null; System.out.println(bytes)) {
                if (line.equals("commit")) {
                    producer.commitTransaction();
                    continue;
                }
                producer.beginTransaction();
                for (long end = id + Long.parseLong(line); id < end; id++) {
                    out.reset();
                    out.write(new byte[] {0, 0, 0, 0, 1});
                    writer.write(makeOrder(schema, id), encoder);
                    encoder.flush();
                    bytes += out.size();
                    producer.send(new ProducerRecord<>(args[1], Long.toString(id).getBytes(), out.toByteArray()));
                }
                producer.flush();
            }
        }
    }
}
