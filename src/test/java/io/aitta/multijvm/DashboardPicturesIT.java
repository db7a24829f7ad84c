package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.TableOptions;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/**
 * Takes the README's pictures of the dashboard. It writes into the source tree, so it runs only on request:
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
    private static final Path PICTURES = Path.of("docs", "images");
    private static final Duration CLIENT_LIMIT = Duration.ofSeconds(20);
    /** How long the nodes serve requests before the first picture, so that their JVMs are warm. */
    private static final Duration WARM_UP = Duration.ofSeconds(150);
    /** The pause between loading the page, which takes much CPU time from the nodes, and the picture. */
    private static final Duration AFTER_LOADING = Duration.ofSeconds(20);

    @RegisterExtension
    final Stage stage = new Stage();

    @TempDir
    Path dir;

    @Test
    void takesTheScreenshotsForTheReadme() {
        var cluster = stage.cluster(Cluster.Plan.forked(3)
                        .with("aitta.slow-log.threshold=40ms", "aitta.replica.snapshot-bandwidth=1MiB"))
                .start();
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
        var orders = client.table("orders");
        for (int i = 0; i < 8; i++) {
            orders.set(
                            ByteString.copyFromUtf8("customer:%03d".formatted(i)),
                            ByteString.copyFromUtf8(
                                    "{\"name\":\"Customer %d\",\"since\":%d}".formatted(i, 1990 + i % 30)))
                    .await();
        }
        admin.recordBackup(RecordBackupRequest.newBuilder()
                .setLocation("s3://backups/shop")
                .setNumber(1)
                .setStartedMillis(System.currentTimeMillis() - 1_000)
                .build());
        var ranking = new ArrayList<>(List.of("ZADD", "customer:by-revenue"));
        IntStream.range(0, 2_500)
                .forEach(i -> ranking.addAll(List.of(i * i % 9_973 + ".5", "customer:%03d".formatted(i))));
        orders.execute(ranking.toArray(String[]::new)).await();
        try (var browser = Chromium.start(Chromium.installed().orElseThrow(), dir);
                var page = browser.newPage();
                var phone = browser.newPage();
                var some = new Traffic(client.table("orders"), 2, 3_000);
                var more = new Traffic(client.table("sessions"), 1, 200)) {
            Await.pass(WARM_UP);
            page.size(1360, 1400, false);
            page.prefer("light");
            page.open(DashboardIT.pageOf(cluster.node(1)));
            page.await("said('#chart-cpu .value').endsWith('%') && all('#cluster-map .cell').length > 0", WARM_UP);
            Await.pass(AFTER_LOADING);
            page.await("all('.tile').every((tile) => tile.scrollWidth <= tile.clientWidth)");
            page.screenshot(PICTURES.resolve("dashboard.png"));
            phone.size(390, 1180, true);
            phone.prefer("light");
            phone.open(DashboardIT.pageOf(cluster.node(2)));
            phone.await("said('#chart-cpu .value').endsWith('%') && all('#cluster-map .cell').length > 0", WARM_UP);
            Await.pass(AFTER_LOADING);
            phone.screenshot(PICTURES.resolve("dashboard-phone.png"));
            page.prefer("dark");
            page.click("#keys-prefix");
            page.evaluate("(one('#keys-table').value = 'orders', true)");
            page.type("customer:");
            page.press("Enter");
            page.await("all('#keys-list .key').length === 9");
            page.evaluate("all('#keys-list .key').at(-1).click()");
            page.await("all('#elements-table td').length > 0");
            cluster.grow(1);
            page.await(
                    "all('#migrations-list progress').some((bar) => bar.value > 15 && bar.value < 90)",
                    CLIENT_LIMIT.multipliedBy(5));
            page.evaluate("(one('#migrations').scrollIntoView({behavior: 'instant'}), true)");
            page.screenshot(PICTURES.resolve("dashboard-dark.png"));
            cluster.kill(cluster.node(3));
            page.prefer("light");
            page.size(1360, 1080, false);
            page.evaluate("(scrollTo({top: 0, behavior: 'instant'}), true)");
            page.await("one('.node[data-node=\"n3\"]').dataset.live === 'false'");
            page.evaluate("(one('.node[data-node=\"n3\"] .cell').focus({preventScroll: true}), true)");
            Await.pass(Duration.ofSeconds(5));
            page.screenshot(PICTURES.resolve("dashboard-lost-node.png"));
            assertThat(page.complaints()).isEmpty();
        }
        assertThat(PICTURES).isDirectoryContaining(file -> Files.exists(file) && file.endsWith("dashboard.png"));
    }
}
