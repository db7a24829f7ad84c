package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.TableOptions;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/**
 * Takes the README's picture of the dashboard. It writes into the source tree, so it runs only on request:
 * {@code mvn verify -Ppackaging -Dit.test=DashboardPicturesIT -Daitta.dashboard.pictures=true}.
 */
@Tag("packaging")
@Timeout(600)
@EnabledIfSystemProperty(
        named = "aitta.dashboard.pictures",
        matches = "true",
        disabledReason = "pictures are taken when asked for: -Daitta.dashboard.pictures=true")
@SuppressWarnings("try")
class DashboardPicturesIT {
    private static final Path PICTURE = Path.of("docs", "images", "dashboard.png");
    private static final Duration CLIENT_LIMIT = Duration.ofSeconds(20);
    /** How long the nodes serve requests before the picture, so that their JVMs are warm. */
    private static final Duration WARM_UP = Duration.ofSeconds(150);
    /** The pause between loading the page, which takes much CPU time from the nodes, and the picture. */
    private static final Duration AFTER_LOADING = Duration.ofSeconds(20);

    @RegisterExtension
    final Stage stage = new Stage();

    @TempDir
    Path dir;

    @Test
    void takesTheScreenshotForTheReadme() {
        var cluster = stage.cluster(Cluster.Plan.forked(3)).start();
        cluster.awaitWhole();
        var client = cluster.client(CLIENT_LIMIT);
        var admin = client.admin();
        admin.dropTable(DropTableRequest.newBuilder().setName("default").build());
        admin.createTable(CreateTableRequest.newBuilder()
                .setName("orders")
                .setPartitions(8)
                .setReplicas(3)
                .build());
        admin.createTable(CreateTableRequest.newBuilder()
                .setName("sessions")
                .setPartitions(6)
                .setReplicas(2)
                .setOptions(TableOptions.newBuilder().setDefaultTimeToLiveMillis(3_600_000))
                .build());
        admin.recordBackup(RecordBackupRequest.newBuilder()
                .setLocation("s3://backups/shop")
                .setNumber(1)
                .setStartedMillis(System.currentTimeMillis() - 1_000)
                .build());
        try (var browser = Chromium.start(Chromium.installed().orElseThrow(), dir);
                var page = browser.newPage();
                var some = new Traffic(client.table("orders"), 2, 3_000);
                var more = new Traffic(client.table("sessions"), 1, 200)) {
            Await.pass(WARM_UP);
            page.size(1360, 1400, false);
            page.prefer("light");
            page.open(DashboardInBrowser.pageOf(cluster.node(1)));
            page.await("said('#chart-cpu .value').endsWith('%') && all('#cluster-map .cell').length > 0", WARM_UP);
            Await.pass(AFTER_LOADING);
            page.await("all('.tile').every((tile) => tile.scrollWidth <= tile.clientWidth)");
            page.screenshot(PICTURE);
            assertThat(page.complaints()).isEmpty();
        }
    }
}
