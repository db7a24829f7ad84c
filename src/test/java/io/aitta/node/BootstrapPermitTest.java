package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.config.TestSettings;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** {@code JoinerTest} shows what a node does without the permit. Nothing here listens or connects. */
class BootstrapPermitTest {
    private static final String HOST = "192.0.2.1";

    @TempDir
    Path dir;

    private BootstrapPermit permit(String host, String seeds) {
        var keys = new HashMap<>(Map.of("aitta.node.host", host, "aitta.node.data-dir", dir.toString()));
        if (!seeds.isEmpty()) {
            keys.put("aitta.node.seeds", seeds);
        }
        var settings = TestSettings.with(keys);
        return new BootstrapPermit(settings.node(), host + ":7401");
    }

    private Shell.Result bootstrap() {
        return new Shell("127.0.0.1:1").run("bootstrap", dir.toString());
    }

    @Test
    void onlyANodeThatOtherMachinesCanJoinAndThatHasNoOtherSeedNeedsIt() {
        assertThat(permit(HOST, "").whyMissing().orElseThrow()).contains("'aitta bootstrap " + dir + "'");
        assertThat(permit(HOST, HOST + ":7401").whyMissing()).isPresent();
        assertThat(permit(HOST, HOST + ":7401,192.0.2.2:7401").whyMissing()).isEmpty();
        assertThat(permit("127.0.0.1", "").whyMissing()).isEmpty();
    }

    @Test
    void theCommandReachesAWaitingNodeAndCountsOnce() {
        var waiting = permit(HOST, "");
        assertThat(bootstrap().out()).contains("may now bootstrap");
        assertThat(waiting.whyMissing()).isEmpty();

        waiting.useUp();
        assertThat(permit(HOST, "").whyMissing()).isPresent();
    }

    @Test
    void aDirectoryOfAClusterNeedsNoneAndGetsNone() throws IOException {
        Files.createFile(dir.resolve("cluster.bin"));
        assertThat(permit(HOST, "").whyMissing()).isEmpty();
        assertThat(bootstrap().out()).contains("nothing was changed");
        assertThat(dir.toFile().list()).containsExactly("cluster.bin");
    }
}
