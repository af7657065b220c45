import com.github.dockerjava.api.command.InspectContainerResponse;
import java.io.IOException;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import org.testcontainers.containers.ContainerLaunchException;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.utility.DockerImageName;

/** Amazon MSK's API at {@link #getEndpoint}, with the key test:test. See docs/start/ci.md. */
public final class MskContainer extends GenericContainer<MskContainer> {
    private static final int API_PORT = 9080;
    /** One for each listener of each broker. */
    private static final Integer[] KAFKA_PORTS = {9100, 9101, 9102, 9103, 9104, 9105};

    public MskContainer(DockerImageName image) {
        super(image);
        withCommand("msk");
        withExposedPorts(KAFKA_PORTS);
        addExposedPort(API_PORT);
        withEnv("MOLDAU_ACCESS_KEY", "test:test");
        withEnv("MOLDAU_AWAIT_ADDRESS", "true");
        withSharedMemorySize(1L << 30);
        waitingFor(Wait.forLogMessage("^ready.*", 1));
    }

    public URI getEndpoint() {
        return URI.create("http://" + getHost() + ":" + getMappedPort(API_PORT));
    }

    @Override
    protected void containerIsStarting(InspectContainerResponse info) {
        List<String> command = new ArrayList<>(List.of("moldau-advertise", getHost()));
        for (int port : KAFKA_PORTS) {
            command.add(getMappedPort(port).toString());
        }
        try {
            ExecResult result = execInContainer(command.toArray(new String[0]));
            if (result.getExitCode() != 0) {
                throw new ContainerLaunchException(result.getStderr());
            }
        } catch (IOException | InterruptedException e) {
            throw new ContainerLaunchException("moldau-advertise has failed", e);
        }
    }
}
