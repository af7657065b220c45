import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedOutputStream;
import java.io.OutputStream;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.iceberg.BaseTable;
import org.apache.iceberg.Files;
import org.apache.iceberg.StaticTableOperations;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.expressions.ExpressionParser;
import org.apache.iceberg.io.FileIO;
import org.apache.iceberg.io.InputFile;
import org.apache.iceberg.io.OutputFile;
import org.apache.iceberg.util.ByteBuffers;
import org.apache.iceberg.util.DateTimeUtil;

/**
 * ReadTable DIRECTORY METADATA-URL FILTER: prints each row as a JSON array, by Iceberg's Java library. The directory
 * has a copy of the buckets, and the filter is an expression in the JSON of the REST catalog.
 */
public class ReadTable {
    record LocalCopy(String directory) implements FileIO {
        public InputFile newInputFile(String url) {
            return Files.localInput(url.replaceFirst("^s3://", directory + "/"));
        }

        public OutputFile newOutputFile(String url) {
            throw new UnsupportedOperationException();
        }

        public void deleteFile(String url) {
            throw new UnsupportedOperationException();
        }
    }

    /** Times become numbers, and what JSON cannot hold exactly becomes text. */
    static Object simplify(Object value) {
        List<Object> items = new ArrayList<>();
        if (value instanceof Record record) {
            for (int i = 0; i < record.size(); i++)
                items.add(simplify(record.get(i)));
            return items;
        }
        if (value instanceof List<?> list) {
            list.forEach(element -> items.add(simplify(element)));
            return items;
        }
        if (value instanceof Map<?, ?> map) {
            map.forEach((k, v) -> items.add(Arrays.asList(simplify(k), simplify(v))));
            return items;
        }
        if (value instanceof ByteBuffer buffer)
            return HexFormat.of().formatHex(ByteBuffers.toByteArray(buffer));
        if (value instanceof byte[] bytes)
            return HexFormat.of().formatHex(bytes);
        if (value instanceof Float || value instanceof Double)
            return Double.toHexString(((Number) value).doubleValue());
        if (value instanceof BigDecimal || value instanceof UUID)
            return value.toString();
        if (value instanceof LocalDate date)
            return DateTimeUtil.daysFromDate(date);
        if (value instanceof LocalTime time)
            return DateTimeUtil.microsFromTime(time);
        if (value instanceof LocalDateTime time)
            return DateTimeUtil.microsFromTimestamp(time);
        if (value instanceof OffsetDateTime time)
            return DateTimeUtil.microsFromTimestamptz(time);
        return value;
    }

    public static void main(String[] args) throws Exception {
        BaseTable table = new BaseTable(new StaticTableOperations(args[1], new LocalCopy(args[0])), "table");
        ObjectMapper json = new ObjectMapper();
        try (OutputStream out = new BufferedOutputStream(System.out)) {
            for (Record row : IcebergGenerics.read(table).where(ExpressionParser.fromJson(args[2])).build()) {
                out.write(json.writeValueAsBytes(simplify(row)));
                out.write('\n');
            }
        }
    }
}
