package io.aitta.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.tools.cli.command.IoStreams;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests how {@code aitta quickstart} fails. {@code QuickstartIT} tests how it succeeds. */
@Timeout(60)
class QuickstartCommandTest {
    @Test
    void aPortInUseIsNamedBeforeAnythingIsStarted() throws Exception {
        int base = QuickstartPorts.free(2);
        try (var taken = new ServerSocket(base + 11, 1, InetAddress.getByName("127.0.0.1"))) {
            assertThat(errorsOfQuickstart(Map.of(), 2, base))
                    .contains(
                            "port " + taken.getLocalPort() + " (the cluster port of n2) cannot be used", "--base-port")
                    .doesNotContain("starting");
        }
    }

    @Test
    void aNodeThatCannotStartShowsItsLogAndNamesNoDeletedFile() {
        assertThat(errorsOfQuickstart(Map.of("AITTA_JAVA_OPTS", "-Xnonsense"), 1, QuickstartPorts.free(1)))
                .contains("node n1 stopped with exit code 1", "\n  Unrecognized option: -Xnonsense")
                .doesNotContain("node.log");
    }

    private static String errorsOfQuickstart(Map<String, String> environment, int nodes, int basePort) {
        var errors = new ByteArrayOutputStream();
        var err = new PrintStream(errors, true, StandardCharsets.UTF_8);
        try (var cli = new Cli(new IoStreams(InputStream.nullInputStream(), System.out, err, environment, false))) {
            assertThat(cli.run("quickstart", "--nodes=" + nodes, "--base-port=" + basePort))
                    .isEqualTo(3);
        }
        return errors.toString(StandardCharsets.UTF_8);
    }
}
