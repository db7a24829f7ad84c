package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.LoopDisk;
import io.aitta.client.AittaClient;
import io.aitta.platform.config.ConfigException;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A node on a disk that is smaller than the usual reserve. */
@Tag("slow")
class SmallDiskTest {
    private static final int DISK_MIB = 400;

    @TempDir
    Path dir;

    @Test
    void aNodeAcceptsWritesAndIsHealthyUntilItReachesItsReserve() throws IOException {
        try (var disk = LoopDisk.mount(dir.resolve("disk"), DISK_MIB);
                var node = on(disk).start().awaitReady(Duration.ofMinutes(1));
                var client = AittaClient.builder()
                        .endpoints(node.endpoint())
                        .deadline(Duration.ofSeconds(30))
                        .build()) {
            var shell = new Shell(node.endpoint());
            client.table("default").set("k", "v").await();
            assertThat(shell.run("wait-healthy", "--timeout", "30s").status()).isZero();
            assertThat(shell.run("check").out()).doesNotContain("disk of");

            Files.write(disk.path().resolve("other"), new byte[DISK_MIB / 2 << 20]);
            Await.until("check reports it", () -> shell.run("check").out().contains("rejects writes that add data"));
            var waited = shell.run("wait-healthy", "--timeout", "3s");
            assertThat(waited.status()).isOne();
            assertThat(waited.err()).contains("rejects writes that add data");
        }
    }

    @Test
    void aNodeDoesNotStartWithAReserveThatLeavesNoSpace() {
        try (var disk = LoopDisk.mount(dir.resolve("disk"), DISK_MIB)) {
            assertThatThrownBy(() -> on(disk).set("aitta.health.reserve", "512MiB")
                            .start()
                            .close())
                    .isInstanceOf(ConfigException.class)
                    .hasMessageContainingAll("reserve of 512 MiB", "lower aitta.health.reserve");
        }
    }

    private static AittaNode.Builder on(LoopDisk disk) {
        return AittaNode.builder().dataDir(disk.path().resolve("data"));
    }
}
