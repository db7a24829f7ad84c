package io.aitta.security;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** A certificate authority in a directory, made by the script that docs/SECURITY.md tells users to run. */
public final class TestCa {
    private static final Path SCRIPT = Path.of("deploy/make-test-ca").toAbsolutePath();

    private final Path dir;

    /** @param nodes such as {@code n1=127.0.0.1} */
    public TestCa(Path dir, String... nodes) {
        this.dir = dir;
        run(Map.of(), nodes);
    }

    /** Adds a node whose certificate has expired. */
    TestCa expired(String node) {
        run(Map.of("AITTA_CA_START", "-10d", "AITTA_CA_DAYS", "5"), node);
        return this;
    }

    private void run(Map<String, String> environment, String... nodes) {
        var command = new ArrayList<>(List.of("bash", SCRIPT.toString(), dir.toString()));
        command.addAll(List.of(nodes));
        try {
            var builder = new ProcessBuilder(command).redirectErrorStream(true);
            builder.environment().put("JAVA_HOME", System.getProperty("java.home"));
            // The script runs many short Java processes, for which C2 would take more time than it saves.
            builder.environment().put("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC");
            builder.environment().putAll(environment);
            var process = builder.start();
            String said = new String(process.getInputStream().readAllBytes());
            assertThat(process.waitFor(120, TimeUnit.SECONDS)).isTrue();
            assertThat(process.exitValue()).as(said).isZero();
        } catch (IOException failure) {
            throw new AssertionError(failure);
        } catch (InterruptedException failure) {
            Thread.currentThread().interrupt();
            throw new AssertionError(failure);
        }
    }

    public Path authority() {
        return dir.resolve("ca.crt");
    }

    public Path certificate(String node) {
        return dir.resolve(node + ".crt");
    }

    public Path key(String node) {
        return dir.resolve(node + ".key");
    }

    /** The TLS settings for connections from clients. */
    public Tls ofServer(String node) {
        return Tls.load(new TlsFiles(certificate(node), key(node), Optional.empty()));
    }

    /** The TLS settings for connections between nodes, which trust only this authority. */
    public NodeTls ofNode(String node) {
        return new NodeTls(Tls.load(new TlsFiles(certificate(node), key(node), Optional.of(authority()))));
    }
}
