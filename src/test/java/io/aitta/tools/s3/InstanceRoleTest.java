package io.aitta.tools.s3;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.aitta.ChildJvm;
import io.aitta.tools.backup.BackupException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * The credentials and the region come from a stub of EC2's metadata service. The SDK finds that service through the environment of
 * the process, so the client runs in a JVM of its own, whose only variable names the stub.
 */
@Timeout(120)
class InstanceRoleTest {
    private static final String VARIABLE = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
    private static final String CREDENTIALS = """
            {"AccessKeyId": "id", "SecretAccessKey": "secret", "Token": "token", "Expiration": "2200-01-01T00:00:00Z"}""";

    /** A start asks for each value three times, so this outage fails one start, and delays the next. */
    private final AtomicInteger roleFailures = new AtomicInteger(4);

    private final AtomicInteger regionFailures = new AtomicInteger(4);

    /** Creates three clients, and sends no request with them. */
    static final class Starts {
        public static void main(String[] arguments) {
            if (!System.getenv(VARIABLE).startsWith("http://127.0.0.1:")) {
                throw new IllegalStateException("the SDK would ask the real metadata service");
            }
            for (int start = 0; start < 3; start++) {
                var clock = new VirtualClock();
                clock.shortestPause = Duration.ofSeconds(15);
                var clients = new S3Clients(System.getenv(), warning -> {}, clock, S3Clients.READ_TIMEOUT);
                try (var client = clients.create()) {
                    System.out.println(
                            "started in " + client.serviceClientConfiguration().region());
                } catch (BackupException temporary) {
                    System.out.println("unavailable: " + temporary.getMessage());
                }
            }
        }
    }

    @Test
    void anOutageOfTheMetadataServiceIsNoWrongConfiguration(@TempDir Path home) throws Exception {
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", this::respond);
        server.start();
        var child = ChildJvm.of(List.of("-Duser.home=" + home), Starts.class).redirectErrorStream(true);
        child.environment().clear();
        child.environment()
                .put(VARIABLE, "http://127.0.0.1:" + server.getAddress().getPort());
        var process = child.start();
        try {
            assertThat(new String(process.getInputStream().readAllBytes(), UTF_8))
                    .containsSubsequence(
                            "unavailable: there are no credentials",
                            "unavailable: set AWS_REGION",
                            "started in eu-north-1");
        } finally {
            process.destroyForcibly();
            server.stop(0);
        }
    }

    private void respond(HttpExchange exchange) throws IOException {
        String path = exchange.getRequestURI().getPath();
        boolean isForRegion = path.endsWith("/document");
        boolean isForRole = path.endsWith("/role");
        boolean fails =
                isForRegion && regionFailures.getAndDecrement() > 0 || isForRole && roleFailures.getAndDecrement() > 0;
        String body = isForRegion ? "{\"region\":\"eu-north-1\"}" : isForRole ? CREDENTIALS : "role";
        try (exchange) {
            // After any other error, the SDK's search for the region sleeps.
            exchange.sendResponseHeaders(fails ? isForRegion ? 404 : 503 : 200, body.length());
            exchange.getResponseBody().write(body.getBytes(UTF_8));
        }
    }
}
