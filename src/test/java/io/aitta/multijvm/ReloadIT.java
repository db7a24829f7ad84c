package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.Eventually;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.ListSettingsRequest;
import io.aitta.testkit.AittaExtension;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

@Tag("forked")
class ReloadIT {
    private static final Path FILE = temporaryFile();

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.cluster(1).set("aitta.security.quota-file", FILE);

    private static Path temporaryFile() {
        try {
            return Files.createTempFile("aitta-reload-", "");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @AfterAll
    static void deleteFile() throws IOException {
        Files.delete(FILE);
    }

    @Test
    void sighupReloadsTheFilesAndAnInvalidOneIsReported() throws Exception {
        reload("default 1000 -");
        Eventually.holds(() -> assertThat(quotas()).contains("keys=1000"));

        reload("default many");
        Eventually.holds(() -> assertThat(findings()).contains("its configuration is invalid"));
        assertThat(quotas()).contains("keys=1000");

        reload("");
        Eventually.holds(() -> assertThat(quotas() + findings()).doesNotContain("keys=1000", "configuration"));
    }

    private static void reload(String content) throws IOException, InterruptedException {
        Files.writeString(FILE, content);
        String pid = Long.toString(aitta.nodes().get(0).pid());
        assertThat(new ProcessBuilder("sh", "-c", "kill -HUP " + pid).start().waitFor())
                .isZero();
    }

    private static String quotas() {
        return aitta.client()
                .admin()
                .listSettings(
                        ListSettingsRequest.newBuilder().setPrefix("quota").build())
                .toString();
    }

    private static String findings() {
        return aitta.client()
                .admin()
                .checkCluster(CheckClusterRequest.getDefaultInstance())
                .getFindingsList()
                .toString();
    }
}
