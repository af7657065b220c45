// For each line with two Avro schemas, prints how Apache Avro writes them, and whether each can read the other's data.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

public class AvroJudge {
    static Schema parse(JsonNode text, List<Object> results) {
        try {
            Schema schema = new Schema.Parser().parse(text.asText());

            results.add(Map.of("text", schema.toString()));
            return schema;
        } catch (RuntimeException invalid) {
            results.add(Map.of("error", invalid.toString()));
            return null;
        }
    }

    static Object canRead(Schema reader, Schema writer) {
        if (reader == null || writer == null)
            return null;
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult()
                .getIncompatibilities().isEmpty();
        } catch (RuntimeException failure) {
            return failure.toString();
        }
    }

    public static void main(String[] arguments) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream out = new PrintStream(System.out, false, "UTF-8");
        ObjectMapper json = new ObjectMapper();

        for (String line; (line = in.readLine()) != null;) {
            JsonNode pair = json.readTree(line);
            List<Object> results = new ArrayList<>();
            Schema a = parse(pair.get(0), results), b = parse(pair.get(1), results);

            results.add(canRead(a, b));
            results.add(canRead(b, a));
            out.println(json.writeValueAsString(results));
        }
        out.flush();
    }
}
