import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Date;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.avro.LogicalTypes;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.kafka.connect.data.Decimal;
import org.apache.kafka.connect.data.Field;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.data.SchemaBuilder;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.data.Timestamp;
import org.apache.kafka.connect.storage.Converter;

/**
 * Avro with Confluent's frame to Connect's structs, for the types of order.avsc. Maven Central does not have
 * Confluent's converter. This one does less for each record, since its only schema is in the file `schema.file`.
 */
public class AvroConverter implements Converter {
    private GenericDatumReader<Object> reader;
    private BinaryDecoder decoder;
    private Schema schema;

    static SchemaBuilder convertSchema(org.apache.avro.Schema avro) {
        if (avro.getLogicalType() instanceof LogicalTypes.Decimal decimal)
            return Decimal.builder(decimal.getScale());
        if (avro.getLogicalType() instanceof LogicalTypes.TimestampMillis)
            return Timestamp.builder();
        SchemaBuilder struct = SchemaBuilder.struct();
        return switch (avro.getType()) {
            case BOOLEAN -> SchemaBuilder.bool();
            case INT -> SchemaBuilder.int32();
            case LONG -> SchemaBuilder.int64();
            case DOUBLE -> SchemaBuilder.float64();
            case STRING, ENUM -> SchemaBuilder.string();
            case UNION -> convertSchema(avro.getTypes().get(1)).optional();
            case ARRAY -> SchemaBuilder.array(convertSchema(avro.getElementType()).build());
            case MAP -> SchemaBuilder.map(Schema.STRING_SCHEMA, convertSchema(avro.getValueType()).build());
            default -> {
                avro.getFields().forEach(field -> struct.field(field.name(), convertSchema(field.schema()).build()));
                yield struct;
            }
        };
    }

    static Object convertValue(Schema schema, Object value) {
        if (value == null)
            return null;
        switch (schema.type()) {
            case STRING:
                return value.toString();
            case BYTES:
                return Decimal.toLogical(schema, ((ByteBuffer) value).array());
            case INT64:
                return schema.name() == null ? value : new Date((Long) value);
            case ARRAY:
                List<Object> list = new ArrayList<>();
                for (Object element : (List<?>) value)
                    list.add(convertValue(schema.valueSchema(), element));
                return list;
            case MAP:
                Map<String, Object> map = new HashMap<>();
                ((Map<?, ?>) value).forEach((k, v) -> map.put(k.toString(), convertValue(schema.valueSchema(), v)));
                return map;
            case STRUCT:
                Struct struct = new Struct(schema);
                for (Field field : schema.fields())
                    struct.put(field, convertValue(field.schema(), ((GenericRecord) value).get(field.index())));
                return struct;
            default:
                return value;
        }
    }

    public void configure(Map<String, ?> settings, boolean isKey) {
        try {
            var avro = new org.apache.avro.Schema.Parser().parse(new File(settings.get("schema.file").toString()));
            reader = new GenericDatumReader<>(avro);
            schema = convertSchema(avro).build();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public SchemaAndValue toConnectData(String topic, byte[] value) {
        try {
            decoder = DecoderFactory.get().binaryDecoder(value, 5, value.length - 5, decoder);
            return new SchemaAndValue(schema, convertValue(schema, reader.read(null, decoder)));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public byte[] fromConnectData(String topic, Schema schema, Object value) {
        throw new UnsupportedOperationException();
    }
}
