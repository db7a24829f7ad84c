package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.util.JsonFormat;
import io.aitta.Await;
import io.aitta.api.admin.SimulatedResponses;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.Table;
import io.aitta.tools.cli.Shell;
import io.aitta.topology.reconciler.LargeCluster;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What the dashboard shows of a cluster, and how it is used. */
@Tag("packaging")
@SuppressWarnings("try")
class DashboardIT extends DashboardInBrowser {
    /** More than the page has elements that the Tab key can reach. */
    private static final int ENOUGH_TABS = 100;

    // ---- what it shows -------------------------------------------------------------------------------------------

    @Test
    void theDashboardShowsTheNodesTablesAndReplicasOfTheTopology() {
        var table = stage.ownTable();
        open();
        // The epoch may still change shortly after tables were created or dropped.
        Await.until(
                "the page's epoch is the cluster's",
                CLIENT_LIMIT,
                () -> page.text("#cluster-version")
                        .endsWith(", epoch " + cluster.topology().getEpoch()));
        var topology = cluster.topology();
        assertThat(page.texts("#cluster-map .node-name")).containsExactly("n1", "n2", "n3");
        assertThat(page.texts("#cluster-map .state")).containsOnly("up");
        assertThat(page.text("[data-tile='Nodes up'] b")).isEqualTo("3 of 3");
        assertThat(page.texts("#tables-table tbody th"))
                .containsExactlyElementsOf(
                        topology.getTablesList().stream().map(Table::getName).toList())
                .contains(table);
        assertThat(page.texts("#nodes-table tbody th")).containsExactly("n1", "n2", "n3");
        page.await("said('.node[data-node=\"" + topology.getOrchestratorNode() + "\"] .star').length > 0");
        awaitPrimariesAreShown();
    }

    @Test
    void theDashboardChartsTheTraffic() {
        try (var traffic = new Traffic(cluster.client(CLIENT_LIMIT).table(stage.ownTable()), 2, 100)) {
            open();
            page.await(
                    "parseFloat(said('[data-tile=\"Writes\"] b')) > 0 && parseFloat(said('[data-tile=\"Reads\"] b')) > 0");
            page.await(
                    "all('#chart-throughput path.writes').some((path) => path.getAttribute('d').split('L').length > 2)");
            page.await("parseFloat(said('#chart-latency .write-p99 .value')) > 0");
            page.await("said('#slow-log-summary').startsWith('requests over ')");
            page.await("all('#nodes-table tbody tr').every((row) => row.innerText.includes('iB'))");
        }
    }

    @Test
    void theDashboardOpensWithHistoryVersionsCpuMemoryAndTheLastBackup() {
        var info = URI.create(pageOf(cluster.node(1)) + "aitta/v1/info?history=true");
        Await.until(
                "the nodes have a history",
                Cluster.READY_LIMIT,
                () -> json(info).at("/history/0/age_millis").asLong() >= 15_000);
        long opened = System.currentTimeMillis();
        open();
        page.await("all('#chart-memory .value').filter((value) => value.innerText.endsWith('iB')).length === 3");
        page.await("all('#chart-cpu .value').filter((value) => value.innerText.endsWith(' %')).length === 3");
        assertThat(page.texts("#nodes-table [data-label='Version']"))
                .containsOnly(cluster.topology().getNodes(0).getRelease());
        page.await("said('#cluster-version').startsWith('cluster version ')");
        cluster.client(CLIENT_LIMIT)
                .admin()
                .recordBackup(RecordBackupRequest.newBuilder()
                        .setLocation("/backups")
                        .setStartedMillis(opened)
                        .build());
        page.await("said('[data-tile=\"Last backup\"]:not([data-bad]) b').endsWith(' ago')");

        page.evaluate("one('#chart-throughput .plot').focus()");
        page.press("Home");
        var beforeOpening = page.evaluate("Array.from({length: 1000}, (none, i) => new Date(" + opened
                + " - 1000 * (i + 2)).toLocaleTimeString('en-GB')).includes(said('#chart-throughput .when'))");
        assertThat(beforeOpening.asBoolean())
                .as("the oldest sample is from before the page was opened")
                .isTrue();
    }

    @Test
    void theChartsMarkTheElectionsOfANewTableAndInfoHasTheFsyncTimes() {
        stage.ownTable();
        open();
        page.await("all('#chart-latency .mark.election').length > 0");
        page.evaluate("one('#chart-latency .plot').focus()");
        Await.until("the keys reach the election", CLIENT_LIMIT, () -> {
            page.press("PageUp");
            return page.text("#chart-latency [aria-live]").contains(" became primary of ");
        });
        assertThat(json(URI.create(pageOf(cluster.node(1)) + "aitta/v1/info")).findValues("fsync_millis"))
                .hasSize(3)
                .allMatch(millis -> millis.asInt() > 0);
    }

    @ParameterizedTest
    @ValueSource(strings = {"light", "dark"})
    void eachKindOfMarkHasALegendAndATextForPointerAndKeyboard(String theme) throws IOException {
        var info = json(URI.create(pageOf(cluster.node(1)) + "aitta/v1/info?history=true"));
        var history = info.putArray("history");
        for (int age = 600_000; age > 0; age -= 5_000) {
            var sample = history.addObject().put("age_millis", age);
            sample.putObject("traffic").put("write_p99_millis", age % 120_000 == 0 ? 300 : 20);
            sample.putObject("nodes");
        }
        var events = info.putArray("events");
        var kinds = List.of("ELECTION", "MOVE", "LOAD", "PAUSE", "OF_A_LATER_RELEASE");
        for (int i = 0; i < kinds.size(); i++) {
            events.addObject()
                    .put("kind", "CLUSTER_EVENT_KIND_" + kinds.get(i))
                    .put("age_millis", 480_000 - 120_000 * i)
                    .put("count", i + 1)
                    .put("description", "<b>" + kinds.get(i));
        }
        page.respond("/info", new Page.Instead(200, info.toString()));
        page.prefer(theme);
        open();
        page.await("all('#chart-latency .mark').length === 4");
        assertThat(page.texts("#marks-legend li")).containsExactly("election", "move", "table load", "long pause");

        // The ages of the stub never grow, so a poll would move the marks. Without polls they stand still.
        page.respond("/info", new Page.Instead(503, "{}"));
        page.await("!one('[data-for=\"info\"]').hidden");
        page.evaluate("one('#chart-latency .plot').focus()");
        page.press("PageUp", "PageUp", "PageUp", "PageUp", "PageDown");
        assertThat(page.text("#chart-latency .events")).endsWith("<b>MOVE, and 1 more");
        assertThat(page.text("#chart-latency [aria-live]")).endsWith("<b>MOVE, and 1 more");
        page.press("Escape");
        assertThat(page.evaluate("one('#chart-latency .events').hidden").asBoolean())
                .isTrue();

        page.evaluate("one('#chart-latency .plot').dispatchEvent(new PointerEvent('pointermove',"
                + " {clientX: one('#chart-latency .mark.election').getBoundingClientRect().left + 1}))");
        assertThat(page.text("#chart-latency .events")).endsWith("<b>ELECTION");
        assertThat(tooPale()).isEmpty();
        page.screenshot(Path.of("target", "marks-" + theme + ".png"));
    }

    @Test
    void marksOfDifferentKindsDoNotCoverEachOther() throws IOException {
        var info = json(URI.create(pageOf(cluster.node(1)) + "aitta/v1/info?history=true"));
        var events = info.putArray("events");
        for (String kind : List.of("ELECTION", "LOAD")) {
            events.addObject().put("kind", "CLUSTER_EVENT_KIND_" + kind).put("age_millis", 5_000);
        }
        page.respond("/info", new Page.Instead(200, info.toString()));
        open();
        page.await("all('#chart-latency .mark').length === 2");
        assertThat(page.evaluate("one('#chart-latency .mark.election path').getBoundingClientRect().bottom"
                                + " <= one('#chart-latency .mark.load path').getBoundingClientRect().top")
                        .asBoolean())
                .isTrue();
    }

    @Test
    void theTopListsNameTheKeyWithTheLoadAndCanBeSortedByBytes() {
        var table = cluster.client(CLIENT_LIMIT).table(stage.ownTable());
        open();
        Await.until("the frequent key is the first", Cluster.READY_LIMIT, () -> {
            IntStream.range(0, 20).forEach(i -> table.get("<b>frequent").await());
            table.set("large", "x".repeat(50_000)).await();
            return page.texts("#top-keys code").indexOf("<b>frequent") == 0;
        });

        page.evaluate(
                "(one('#top-order').value = 'TOP_ORDER_BYTES', one('#top-order').dispatchEvent(new Event('change')))");

        Await.until("the large key is the first", Cluster.READY_LIMIT, () -> {
            table.set("large", "x".repeat(50_000)).await();
            return page.texts("#top-keys code").indexOf("large") == 0;
        });
        assertThat(page.texts("#top-clients code")).contains("127.0.0.1");
    }

    @Test
    void aSpikeStaysInTheTopLists() {
        var spike = DevTools.JSON.createObjectNode();
        spike.withObject("/total").put("requests_per_second", 1e9);
        spike.withArray("/keys").addObject().put("name", "spike").put("requests_per_second", 1e9);
        stub("/top", spike);
        open();
        page.await("said('#top-keys code') === 'spike'");
        page.respondNothing();
        page.await("said('#top-keys code') !== 'spike'", Cluster.READY_LIMIT);

        page.evaluate("(one('#top-when').value = 'peak', one('#top-when').dispatchEvent(new Event('change')))");

        assertThat(page.text("#top-keys code")).isEqualTo("spike");
        assertThat(page.text("#top-summary")).contains("the busiest");
    }

    @Test
    void measuringTheDiskKeepsTheFocus() {
        page.respond("/disk-usage", Page.Instead.SILENCE);
        open();
        page.evaluate("one('#disk-measure').focus()");
        page.press("Enter");
        page.await("said('[data-for=\"disk\"]').includes('no response')");
        assertThat(focused()).isEqualTo("disk-measure");
    }

    @Test
    void thePanelOfTheAddressIsInViewAfterAReloadAndAfterBack() {
        String isInView =
                "[one('#keys-title').getBoundingClientRect()].every((box) => box.top > 0 && box.bottom < innerHeight)";
        page.size(1360, 600, false);
        page.open(pageOf(cluster.node(1)) + "#keys");
        page.reload();
        page.await("all('#cluster-map .cell').length > 0 && said('#top-summary') !== '' && " + isInView);

        page.evaluate("one('nav a[href=\"#nodes\"]').click()");
        page.await("!" + isInView);
        page.evaluate("one('#tables').style.minHeight = '3000px'");
        page.evaluate("history.back()");
        page.await("location.hash === '#keys' && " + isInView);
    }

    @Test
    void theDiskIsMeasuredOnlyOnRequestAndAPrefixCanBeOpened() {
        String name = stage.ownTable();
        var table = cluster.client(CLIENT_LIMIT).table(name);
        table.set("<b>logs:app:1", "x".repeat(90_000)).await();
        table.set("<b>logs:web:1", "x".repeat(50_000)).await();
        table.set("user:1", "x".repeat(10_000)).await();
        open();
        page.await("all('#disk-table option').some((option) => option.value === '" + name + "')");
        page.evaluate(
                "(one('#disk-table').value = '" + name + "', one('#disk-table').dispatchEvent(new Event('change')))");
        assertThat(page.sent()).noneMatch(sent -> sent.url().contains("disk-usage"));

        Await.until("all keys were read", Cluster.READY_LIMIT, () -> {
            page.click("#disk-measure");
            page.await("!one('#disk-measure').ariaDisabled");
            return page.text("#disk-summary").matches("as of .*: 3 keys .* all read");
        });

        assertThat(page.texts("#disk-nodes tbody th")).containsExactly("n1", "n2", "n3");
        assertThat(page.texts("#disk-tables tbody th")).containsExactly(name);
        assertThat(page.texts("#disk-keys code")).containsExactly("<b>logs:app:1", "<b>logs:web:1", "user:1");
        assertThat(page.texts("#disk-prefixes button"))
                .containsExactly("<b>logs:", "<b>logs:app:", "<b>logs:web:", "user:");

        page.click("#disk-prefixes button");
        page.await("all('#disk-keys code').length === 2 && one('#disk-prefix').value === '<b>logs:'");
    }

    @Test
    void theSlowLogIsGroupedByOperationAndTable() {
        var log = DevTools.JSON.createObjectNode().put("threshold_millis", 100);
        for (var request : List.of("get a 900", "set a 150", "set b 200", "set a 700", "set a 300")) {
            var words = request.split(" ");
            log.withArray("/requests")
                    .addObject()
                    .put("operation", words[0])
                    .put("table", words[1])
                    .put("millis", Integer.parseInt(words[2]))
                    .put("outcome", "ok");
        }
        page.respond("/slow-log", new Page.Instead(200, log.toString()));
        open();
        page.await("all('#slow-log-groups tbody tr').length === 3");
        assertThat(page.texts(
                        "#slow-log-groups :is(.key, [data-label='Table'], [data-label='Count'], [data-label='Worst'])"))
                .containsExactly("set", "a", "3", "700 ms", "get", "a", "1", "900 ms", "set", "b", "1", "200 ms");
        page.evaluate("one('#slow-log-groups .key').click()");
        assertThat(page.texts("#slow-log-table [data-label='Took']")).containsExactly("700 ms", "300 ms", "150 ms");
    }

    @Test
    void anExpiringCertificateMixedVersionsAndAnOldBackupNeedAttention() {
        var api = URI.create(pageOf(cluster.node(1)) + "aitta/v1/");
        var info = json(api.resolve("info"));
        info.withArray("/nodes/1/certificates")
                .addObject()
                .put("file", "/etc/n2.crt")
                .put("renewal_due", true)
                .put(
                        "not_after_millis",
                        info.get("wall_time_millis").asLong()
                                + Duration.ofHours(50).toMillis());
        info.putObject("last_backup")
                .put(
                        "started_millis",
                        info.get("wall_time_millis").asLong()
                                - Duration.ofDays(3).toMillis());
        var nodes = json(api.resolve("nodes"));
        ((ObjectNode) nodes.at("/nodes/2")).put("release", "9.9.9");
        page.respond("/info", new Page.Instead(200, info.toString()));
        page.respond("/nodes", new Page.Instead(200, nodes.toString()));
        open();
        page.await("said('#attention').includes('the certificate /etc/n2.crt of n2 expires in 2 d 2 h')");
        page.await("/different versions: .*9.9.9/.test(said('#attention'))");
        assertThat(page.text("[data-tile='Last backup'][data-bad] b")).isEqualTo("3 d ago");
    }

    /** The shared cluster's other tables have 3 replicas too, so every partition has one on n3. */
    @Test
    void thePageTheCommandsAndTheMetricsAgreeInHealthFailureAndMaintenance() {
        String table = stage.ownTable();
        var topology = cluster.topology();
        int data = topology.getPartitionsCount() - 1;
        int internal = (int) AdminCommands.groupsOf(topology).count() - data;
        var victim = cluster.node(3);
        var shell = new Shell(cluster.node(1).endpoint().toString());
        open();
        allAgree(shell, table, new Expected(data, internal, "3 of 3", "", false));

        cluster.kill(victim);
        allAgree(shell, table, new Expected(data, internal, "2 of 3", " (1 down)", true));
        page.screenshot(Path.of("target", "node-down.png"));
        // The new primary of n3's partition has never heard from n3, which does not mean that n3 lacks the whole log.
        Await.until(
                "the metrics have the lag that info shows",
                Cluster.READY_LIMIT,
                () -> lagInMetrics(table)
                        == shell.run("-o", "json", "-t", table, "info")
                                .json()
                                .at("/tables/0/max_lag")
                                .asLong());

        cluster.kill(cluster.node(2));
        String all = data + " + " + internal + " internal";
        awaitTiles(List.of("1 of 3", all, all, all));
        page.await("said('#attention').includes('without a quorum, as this node sees it: " + all + "')");
        page.await("all('#cluster-map .cell:not([data-flag=\"bad\"])').length === 0");
        page.await("said('#attention').includes('This node is not ready: ')", Cluster.READY_LIMIT);
        page.screenshot(Path.of("target", "no-quorum.png"));
        assertThat(shell.run("check").out()).contains("without quorum: " + all, "no quorum for _meta/0");
        assertThat(shell.run("info").out()).contains("without quorum: 3 + 1 internal");
        assertThat(cluster.node(1).metric("aitta_partitions_without_quorum{kind=\"data\"}"))
                .isEqualTo(data);

        cluster.begin(cluster.node(2));
        cluster.restart(victim);
        assertThat(shell.run("wait-healthy").status()).isZero();
        assertThat(shell.run("node", "maintenance", "n3", "--for", "10m").status())
                .isZero();
        cluster.stop(victim);
        allAgree(shell, table, new Expected(data, internal, "2 of 3 (1 in maintenance)", " (1 in maintenance)", false));
        page.await("all('#attention li').length === 1 && said('#attention').includes('n3 is in planned maintenance')");
        assertThat(page.texts(".tile:is([data-bad], [data-warn]):not([data-tile='Last backup'])"))
                .isEmpty();
        assertThat(shell.run("info").out()).containsPattern("n3 +maintenance ").doesNotContain("down");
        page.screenshot(Path.of("target", "maintenance.png"));

        cluster.restart(victim);
        assertThat(shell.run("node", "end-maintenance", "n3").status()).isZero();
    }

    /** The largest lag of the table's replicas, according to the primaries on n1 and n2. */
    private long lagInMetrics(String table) {
        return cluster.allBut(cluster.node(3)).stream()
                .flatMap(node -> node.get("/metrics").orElseThrow().body().lines())
                .filter(line -> line.startsWith("aitta_replication_lag_entries{") && line.contains('"' + table + '"'))
                .mapToLong(line -> (long) Double.parseDouble(line.substring(line.lastIndexOf(' '))))
                .max()
                .orElse(-1);
    }

    private void awaitTiles(List<String> tiles) {
        Supplier<List<String>> shown = () -> page.texts(".tile b").subList(0, tiles.size());
        Await.until(
                () -> "the tiles " + shown.get() + " are " + tiles,
                Cluster.READY_LIMIT,
                () -> shown.get().equals(tiles));
    }

    /** @param absent what {@code aitta check} says after the number of nodes */
    private record Expected(int data, int internal, String nodesUp, String absent, boolean isDegraded) {}

    private void allAgree(Shell shell, String table, Expected expected) {
        String all = expected.data + " + " + expected.internal + " internal";
        String ofTable = expected.isDegraded ? "3 + 1 internal" : "0";
        awaitTiles(List.of(expected.nodesUp, all, expected.isDegraded ? all : "0", "0"));
        assertThat(page.texts("#tables-table [data-label='Under-replicated']")
                        .get(page.texts("#tables-table tbody th").indexOf(table)))
                .isEqualTo(ofTable);
        int replicas = 3 * (expected.data + expected.internal);
        page.await("all('#cluster-map .cell').length === " + replicas);

        String summary = "3 nodes%s, %d partitions + %d internal, %d replicas"
                .formatted(expected.absent, expected.data, expected.internal, replicas);
        String verdict = (expected.isDegraded ? "degraded: " : "healthy: ") + summary;
        var check = new AtomicReference<String>();
        // Elections may still be in progress.
        Await.until(() -> "check prints " + verdict + ", not " + check, Cluster.READY_LIMIT, () -> {
            check.set(shell.run("check").out());
            return check.get().startsWith(verdict);
        });
        assertThat(check.get().contains("under-replicated: " + all)).isEqualTo(expected.isDegraded);
        String info = shell.run("info").out();
        assertThat(info).contains(summary);
        assertThat(info.contains("under-replicated: 3 + 1 internal")).isEqualTo(expected.isDegraded);
        assertThat(shell.run("table", "list").out().lines())
                .anyMatch(line -> line.startsWith(table + " ") && line.endsWith("  " + ofTable));
        var nodes = shell.run("-o", "json", "node", "list").json();
        assertThat(expected.nodesUp).startsWith(nodes.at("/counts/nodes_up") + " of 3");

        var node = cluster.node(1);
        assertThat(expected.nodesUp).startsWith(node.metric("aitta_nodes{state=\"up\"}") + " of 3");
        assertThat(node.metric("aitta_nodes{state=\"down\"}") + node.metric("aitta_nodes{state=\"unreachable\"}"))
                .isEqualTo(nodes.at("/counts/nodes_down").asLong());
        assertThat(node.metric("aitta_nodes{state=\"maintenance\"}"))
                .isEqualTo(nodes.at("/counts/nodes_in_maintenance").asLong());
        Map.of("data", expected.data, "internal", expected.internal).forEach((kind, count) -> {
            String label = "{kind=\"" + kind + "\"}";
            assertThat(node.metric("aitta_partitions" + label)).isEqualTo((long) count);
            assertThat(node.metric("aitta_partitions_under_replicated" + label))
                    .isEqualTo(expected.isDegraded ? count : 0);
            assertThat(node.metric("aitta_partitions_without_quorum" + label)).isZero();
        });
    }

    @Test
    void aHundredNodesFitOnAFewScreensWithTheOutliersFirst() throws IOException {
        var large = LargeCluster.simulate();
        assertThat(large.topology().partitions()).hasSizeGreaterThanOrEqualTo(1_000);
        var printer = JsonFormat.printer().preservingProtoFieldNames().includingDefaultValueFields();
        for (var response : SimulatedResponses.of(large).entrySet()) {
            page.respond(response.getKey(), new Page.Instead(200, printer.print(response.getValue())));
        }
        open();
        page.await("said('#balance-summary').includes('outliers') && said('#balancer').includes("
                + Page.quoted(large.balance()) + ")");
        for (String theme : List.of("light", "dark")) {
            page.prefer(theme);
            page.size(1360, 3_400, false);
            page.screenshot(Path.of("target", "large-" + theme + ".png"));
            assertThat(tooPale()).isEmpty();
        }
        assertThat(page.text("[data-tile='Nodes up'] b")).isEqualTo("99 of 100");
        assertThat(page.texts(".zone h3")).containsExactly("Zone z0", "Zone z1", "Zone z2");
        var busiest = Collections.max(
                large.usage().nodes().entrySet(),
                Comparator.comparingDouble(node -> node.getValue().loadShare()));
        assertThat(page.texts(".zone tbody th"))
                .hasSize(18)
                .contains("n41", "n100", busiest.getKey().value());
        assertThat(page.texts("#cluster-map .node-name")).hasSize(3).startsWith("n41");
        assertThat(page.evaluate("document.documentElement.scrollHeight").asInt())
                .isLessThan(5_000);

        page.evaluate("one('.zone .more').click()");
        page.evaluate("all('.zone .key').find((node) => node.textContent === 'n10').click()");
        assertThat(page.texts("#cluster-map .node-name")).startsWith("n10", "n41");
        assertThat(page.text("#inspector h3")).isEqualTo("Node n10");

        page.evaluate("(one('.zone .more').click(), scrollTo({top: 0, behavior: 'instant'}))");
        page.prefer("light");
        page.size(390, 1_900, true);
        page.await("innerWidth === 390 && document.documentElement.scrollWidth <= 390");
        page.screenshot(Path.of("target", "large-phone.png"));
    }

    // ---- how it is used ------------------------------------------------------------------------------------------

    @Test
    void theDashboardCanBeUsedWithTheKeyboardAlone() {
        open();
        page.press("Tab");
        assertThat(focused()).isEqualTo("skip");
        var stops = new HashSet<String>();
        for (int i = 0; i < ENOUGH_TABS && !focused().equals("keys-prefix"); i++) {
            page.press("Tab");
            stops.add(focused());
            assertThat(page.evaluate("getComputedStyle(document.activeElement).outlineStyle")
                            .asText())
                    .as("where the focus is can be seen: " + focused())
                    .isNotEqualTo("none");
        }
        assertThat(stops)
                .contains("pause", "token", "theme", "map-table", "node-name", "plot", "keys-table", "keys-prefix");

        page.evaluate("one('#cluster-map [tabindex=\"0\"]').focus()");
        assertThat(page.text("#inspector h3")).isEqualTo("Node n1");
        page.press("ArrowRight");
        var first = page.text("#inspector h3");
        assertThat(first).startsWith("Partition ");
        assertThat(page.texts("#inspector .replicas tbody th")).containsExactlyInAnyOrder("n1", "n2", "n3");
        page.press("ArrowDown");
        assertThat(page.text("#inspector h3")).startsWith("Partition ").isNotEqualTo(first);
        page.press("Enter");
        var held = page.text("#inspector h3");
        page.press("ArrowUp", "Tab");
        assertThat(page.text("#inspector h3")).as("what Enter held is shown on").isEqualTo(held);

        page.evaluate("one('#chart-throughput .plot').focus()");
        page.press("ArrowLeft");
        assertThat(page.text("#chart-throughput .when")).matches("\\d\\d:\\d\\d:\\d\\d");
        assertThat(page.text("#chart-throughput [aria-live]")).contains("reads", "writes");
    }

    @ParameterizedTest
    @ValueSource(strings = {"light", "dark"})
    void theDashboardIsReadableInBothThemesAndFitsAPhone(String theme) throws IOException {
        page.prefer(theme);
        open();
        assertThat(tooPale()).isEmpty();
        page.size(390, 844, true);
        page.await("innerWidth === 390 && document.documentElement.scrollWidth <= 390");
        assertThat(tooPale()).isEmpty();
        var darkness =
                page.evaluate("getComputedStyle(document.body).backgroundColor").asText();
        page.click("#theme");
        page.click("#theme");
        assertThat(page.text("#theme")).isEqualTo("Theme: dark");
        var chosen =
                page.evaluate("getComputedStyle(document.body).backgroundColor").asText();
        assertThat(chosen.equals(darkness))
                .as("the system's theme until one is chosen")
                .isEqualTo(theme.equals("dark"));
        page.open(pageOf(cluster.node(1)));
        assertThat(page.text("#theme")).as("remembered").isEqualTo("Theme: dark");
    }

    private List<String> tooPale() throws IOException {
        try (var script = DashboardIT.class.getResourceAsStream("/dashboard-contrast.js")) {
            var source = new String(script.readAllBytes(), StandardCharsets.UTF_8);
            return DevTools.JSON.convertValue(
                    page.evaluate(source.substring(source.indexOf('\n'))), new TypeReference<List<String>>() {});
        }
    }
}
