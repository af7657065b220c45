// Runs many command lines of Kafka's tools in one JVM, for tests/interop/kafka-scripts.
//
// A line of the standard input has the tool's class, its standard input and its arguments. A line of the standard
// output has the exit status, and what the tool wrote to its two outputs. Fields are in base64, with commas between them.
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;

import org.apache.kafka.common.utils.internals.Exit;

public class ToolRunner {
    static final ByteArrayOutputStream output = new ByteArrayOutputStream(), errors = new ByteArrayOutputStream();
    static final List<Runnable> shutdownHooks = new ArrayList<>();
    static String result;

    // A tool may catch the error that stands for its exit and go on, so the first exit decides.
    static void recordExit(int status) {
        if (result == null)
            result = status + "," + Base64.getEncoder().encodeToString(output.toByteArray()) + ","
                + Base64.getEncoder().encodeToString(errors.toByteArray());
    }

    static String run(String[] fields) throws Exception {
        output.reset();
        errors.reset();
        shutdownHooks.clear();
        result = null;
        System.setIn(new ByteArrayInputStream(fields[1].getBytes(StandardCharsets.UTF_8)));
        try {
            Object arguments = Arrays.copyOfRange(fields, 2, fields.length);
            Class.forName(fields[0]).getMethod("main", String[].class).invoke(null, arguments);
            recordExit(0);
        } catch (InvocationTargetException e) {
            e.getCause().printStackTrace();
            recordExit(1);
        }
        shutdownHooks.forEach(Runnable::run);
        return result;
    }

    public static void main(String[] unused) throws Exception {
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in));
        PrintStream responses = System.out;

        System.setOut(new PrintStream(output, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(errors, true, StandardCharsets.UTF_8));
        Exit.setShutdownHookAdder((name, hook) -> shutdownHooks.add(hook));
        Exit.setExitProcedure((status, message) -> {
            recordExit(status);
            throw new Error("exit");
        });
        for (String line; (line = requests.readLine()) != null;) {
            responses.println(run(Arrays.stream(line.split(",", -1))
                .map(field -> new String(Base64.getDecoder().decode(field), StandardCharsets.UTF_8))
                .toArray(String[]::new)));
            responses.flush();
        }
        Runtime.getRuntime().halt(0);
    }
}
