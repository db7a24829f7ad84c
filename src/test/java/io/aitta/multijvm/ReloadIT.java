package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.Eventually;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Tag("forked")
@Timeout(600)
class ReloadIT {
    @TempDir
    Path dir;

    @Test
    void sighupReloadsTheConfigurationFileAndAnInvalidOneIsReported() throws Exception {
        Files.writeString(file(), "");
        int port = freePort();
        var shell = new Shell("127.0.0.1:" + port);
        try (var node = serve(port)) {
            assertThat(shell.run("wait-healthy").status()).isZero();

            reload(node, "aitta.quota.table.default = \"keys=1000\"");
            Eventually.holds(() -> assertThat(quotas(shell)).contains("keys=1000"));

            reload(node, "aitta.quota.table.default = many");
            Eventually.holds(() -> assertThat(findings(shell)).contains("its configuration is invalid"));
            assertThat(quotas(shell)).contains("keys=1000");

            reload(node, "");
            Eventually.holds(() -> assertThat(quotas(shell) + findings(shell))
                    .contains("nothing is set", "healthy")
                    .doesNotContain("configuration"));
        }
    }

    private Path file() {
        return dir.resolve("node.conf");
    }

    private Program serve(int grpcPort) {
        // If the tests run under nohup, the node would inherit that SIGHUP is ignored.
        var command = new ArrayList<>(List.of("env", "--default-signal=HUP"));
        command.addAll(Program.command(NodeClasses.classPath()));
        command.addAll(List.of("serve", "--config=" + file(), "--data-dir=" + dir.resolve("data")));
        command.add("--grpc-port=" + grpcPort);
        List.of("cluster", "replication", "http", "redis").forEach(name -> command.add("--" + name + "-port=0"));
        return Program.of(dir, command, Map.of());
    }

    private static int freePort() throws IOException {
        try (var socket = new ServerSocket(0)) {
            return socket.getLocalPort();
        }
    }

    private void reload(Program node, String content) throws IOException, InterruptedException {
        Files.writeString(file(), content);
        assertThat(new ProcessBuilder("sh", "-c", "kill -HUP " + node.pid())
                        .start()
                        .waitFor())
                .isZero();
    }

    private static String quotas(Shell shell) {
        return shell.run("config", "show", "quota").out();
    }

    private static String findings(Shell shell) {
        var result = shell.run("check");
        return result.out() + result.err();
    }
}
