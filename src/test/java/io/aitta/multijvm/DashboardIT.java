package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import com.google.protobuf.util.JsonFormat;
import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.api.admin.SimulatedResponses;
import io.aitta.common.PartitionId;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.tools.cli.Shell;
import io.aitta.topology.reconciler.LargeCluster;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the dashboard of a real cluster in a real browser: its content, its controls, and its behaviour on errors. */
@Tag("packaging")
@Timeout(360)
@SuppressWarnings("try")
class DashboardIT {
    private static final Duration CLIENT_LIMIT = Duration.ofSeconds(20);
    private static final Duration LOST_LIMIT = Duration.ofSeconds(15);
    /** After a timeout, the page waits 20 s before it asks again. */
    private static final Duration SLOW_LIMIT = Duration.ofSeconds(60);
    /** More than the page has elements that the Tab key can reach. */
    private static final int ENOUGH_TABS = 100;

    @TempDir
    static Path dir;

    private static Chromium browser;

    @RegisterExtension
    final Stage stage = new Stage();

    private Cluster cluster;
    private Page page;

    @BeforeAll
    static void startBrowser() {
        var executable = Chromium.installed();
        Prerequisites.require(executable.isPresent(), "Chromium (Debian: chromium)");
        browser = Chromium.start(executable.get(), dir);
    }

    @AfterAll
    static void endBrowser() {
        if (browser != null) {
            browser.close();
        }
    }

    @BeforeEach
    void takeCluster() {
        cluster = stage.shared(Cluster.Plan.forked(3));
        page = browser.newPage();
        page.size(1360, 1000, false);
    }

    /** No test may cause errors in the page, actions that the browser blocks, or requests to other hosts than the nodes. */
    @AfterEach
    void nothingWentWrongInThePage() {
        var complaints = page.complaints();
        var foreignRequests = page.sent().stream()
                .map(Page.Sent::url)
                .filter(url -> cluster.nodes().stream().noneMatch(node -> url.startsWith(pageOf(node))))
                .toList();
        page.close();
        assertThat(complaints).isEmpty();
        assertThat(foreignRequests).isEmpty();
    }

    private void open() {
        page.open(pageOf(cluster.node(1)));
        page.await("['live', 'degraded'].includes(one('#connection').dataset.state)"
                + " && all('#cluster-map .cell').length > 0");
    }

    /** The real response to a request of the API, for a test to change. */
    private ObjectNode api(String path) {
        return json(URI.create(pageOf(cluster.node(1)) + "aitta/v1/" + path));
    }

    private void stub(String path, ObjectNode response) {
        page.respond(path, new Page.Instead(200, response.toString()));
    }

    private boolean isSo(String condition) {
        return page.evaluate(condition).asBoolean();
    }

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

    /** Waits, because primaries may still change after the previous test. */
    private void awaitPrimariesAreShown() {
        Await.until(
                () -> "the page shows " + shownPrimaries() + ", the topology has " + primaries(),
                CLIENT_LIMIT,
                () -> shownPrimaries().equals(primaries()));
    }

    /** Partitions with the nodes of their primaries, such as "default/3 n1". */
    private Set<String> shownPrimaries() {
        return new HashSet<>(DevTools.JSON.convertValue(
                page.evaluate("all('#cluster-map .cell[data-role=\"ROLE_PRIMARY\"]').map((cell) =>"
                        + " `${cell.dataset.subject.split(' ')[1]} ${cell.closest('.node').dataset.node}`)"),
                new TypeReference<List<String>>() {}));
    }

    private Set<String> primaries() {
        return AdminCommands.groupsOf(cluster.topology())
                .flatMap(partition -> partition.getReplicasList().stream()
                        .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY)
                        .map(replica -> partition.getTable() + "/" + PartitionId.label(partition.getPartition()) + " "
                                + replica.getNode()))
                .collect(Collectors.toSet());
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

    private static ObjectNode json(URI address) {
        try {
            return (ObjectNode) DevTools.JSON.readTree(address.toURL());
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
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
            page.await("!one('#disk-measure').disabled");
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

    @Test
    void aKeyThatLooksLikeMarkupIsShownAsText() {
        var table = stage.ownTable();
        var nasty = "<img src=x onerror=\"alert('key')\">";
        var client = cluster.client(CLIENT_LIMIT).table(table);
        client.set(utf8(nasty), utf8("<script>alert('value')</script>")).await();
        client.set(utf8("line\nbreak \u202egpj.exe"), utf8("x")).await();
        client.set(ByteString.copyFrom(new byte[] {(byte) 0xff, 0, '<'}), utf8("bytes"))
                .await();
        open();
        look(table, "<img");
        page.await("said('#keys-list .key') === " + Page.quoted(nasty));
        assertThat(page.texts("#keys-list td")).contains("<script>alert('value')</script>");
        page.evaluate("one('#keys-list .key').click()"); // not by the pointer: see look()
        assertThat(page.texts("#keys-detail dd")).contains(table, "31 bytes", "never");
        assertThat(page.texts("#keys-detail pre")).containsExactly(nasty, "<script>alert('value')</script>");
        assertThat(page.evaluate("all('#keys img, #keys script').length").asInt())
                .isZero();
        look(table, "");
        page.await("all('#keys-list .key').length === 3");
        assertThat(page.texts("#keys-list .key"))
                .as("what cannot be seen is written out")
                .contains("\\xff\\x00<", "line\\nbreak \\xe2\\x80\\xaegpj.exe")
                .noneMatch(key -> key.contains("\n") || key.contains("\u202e"));

        client.execute("RPUSH", "jobs", "<b>", "2", "3", "4", "5", "6").await();
        Await.until("the nearest replica has the list", () -> {
            look(table, "jobs");
            return Await.isSo(
                    Duration.ofSeconds(2), () -> page.texts("#keys-list td").contains("list"));
        });
        assertThat(page.texts("#keys-list td")).contains("<b>, 2, 3, 4, 5…", "6 elements");
    }

    @Test
    void aCollectionIsShownAsAPagedTable() {
        var table = stage.ownTable();
        var client = cluster.client(CLIENT_LIMIT).table(table);
        var scores = new ArrayList<>(List.of("ZADD", "zset"));
        IntStream.range(0, 120).forEach(i -> scores.addAll(List.of(i + ".5", "m" + i)));
        client.execute(scores.toArray(String[]::new)).await();
        client.execute("HSET", "hash", "<b>", "x".repeat(1 << 20)).await();
        client.execute("RPUSH", "list", "\0", "").await();
        client.execute("SADD", "set", "m").await();
        client.execute("XADD", "stream", "1-1", "field", "value").await();
        open();
        Await.until("the nearest replicas have the keys", () -> {
            look(table, "");
            return Await.isSo(
                    Duration.ofSeconds(2), () -> page.texts("#keys-list .key").size() == 5);
        });

        assertThat(cellsOf("hash")).containsExactly("<b>", "x".repeat(256) + "… (1.0 MiB)", "never");
        assertThat(cellsOf("list")).containsExactly("0", "\\x00", "1", "(empty)");
        assertThat(cellsOf("set")).containsExactly("m");
        assertThat(cellsOf("stream")).containsExactly("1-1", "fieldvalue");
        assertThat(cellsOf("zset")).hasSize(3 * 50).startsWith("0", "m0", "0.5");
        turnPage("next", "51–100 of 120");
        turnPage("next", "101–120 of 120");
        assertThat(page.texts("#elements-table td")).endsWith("119", "m119", "119.5");
        assertThat(page.evaluate("one('#elements-next').disabled").asBoolean()).isTrue();
        assertThat(focused()).isEqualTo("elements-previous");
        turnPage("previous", "51–100 of 120");
        assertThat(page.texts("#elements-table td")).startsWith("50", "m50", "50.5");
    }

    private List<String> cellsOf(String key) {
        page.evaluate("all('#keys-list .key').find((key) => key.textContent === '" + key + "').click()");
        page.await("all('#elements-table td').length > 0");
        return page.texts("#elements-table td");
    }

    private void turnPage(String button, String range) {
        page.evaluate("one('#elements-" + button + "').focus()");
        page.press("Enter");
        page.await("said('#elements-range') === '" + range + "'");
    }

    private void look(String table, String prefix) {
        page.await("all('#keys-table option').some((option) => option.value === '" + table + "')");
        page.evaluate("(one('#keys-table').value = '" + table + "', one('#keys-prefix').value = '', true)");
        // No click: panels above may still grow and move the field away from the pointer.
        page.evaluate("one('#keys-prefix').focus()");
        page.type(prefix);
        page.press("Enter");
    }

    @Test
    void lineBreaksAndJoinedEmojiAreShownAsText() {
        var table = stage.ownTable();
        String key = "a\n👩\u200d💻";
        String value = "<h1>\n\tkäse\n</h1>";
        cluster.client(CLIENT_LIMIT).table(table).set(key, value).await();
        open();
        find(table, "");
        assertThat(page.text("#keys-list .key")).isEqualTo("a\\n👩\u200d💻");
        assertThat(page.text("#keys-list .cut")).isEqualTo("<h1>\\n\\tkäse\\n</h1>");
        find(table, page.text("#keys-list .key"));
        page.evaluate("one('#keys-list .key').click()");
        assertThat(page.texts("#keys-detail pre")).endsWith(value);
        page.screenshot(Path.of("target", "text.png"));
    }

    /** Searches until the nearest replicas have a key. */
    private void find(String table, String prefix) {
        Await.until("a key is listed", Cluster.READY_LIMIT, () -> {
            look(table, prefix);
            return Await.isSo(Duration.ofSeconds(2), () -> isSo("all('#keys-list .key').length > 0"));
        });
    }

    private void stubOneKey(long remainingMillis) {
        var scan = DevTools.JSON.createObjectNode();
        scan.withArray("/keys")
                .addObject()
                .put("key", "session:1")
                .put("value", "v")
                .put("type", "string")
                .put("remaining_millis", remainingMillis);
        stub("/scan", scan);
    }

    @Test
    void aFailedSearchLeavesNoRowsOfTheOneBefore() {
        stubOneKey(60_000);
        open();
        find("default", "");
        page.respond("/scan", new Page.Instead(503, "{\"message\":\"no quorum\"}"));
        look("_meta", "");
        page.await("said('[data-for=\"keys\"]') === 'no quorum'");
        assertThat(page.texts("#keys-list .key")).isEmpty();
        assertThat(page.text("#keys-summary")).isEqualTo("the search has failed");

        stubOneKey(60_000);
        find("default", "");
        page.evaluate("(one('#keys-table').value = '_meta', one('#keys-table').dispatchEvent(new Event('change')))");
        assertThat(page.texts("#keys-list .key"))
                .as("under another table's name")
                .isEmpty();
    }

    @Test
    void theTimeToLiveOfAKeyCountsDown() {
        stubOneKey(1_500);
        open();
        find("default", "");
        page.evaluate("one('#keys-list .key').click()");
        page.await("said('#keys-list [data-label=\"Expires\"]') === 'expired'"
                + " && said('#keys-detail dd:last-of-type') === 'expired'");
    }

    @Test
    void aReloadRepeatsTheSearchWithoutPuttingItInTheAddress() {
        stubOneKey(60_000);
        open();
        find("_meta", "session:");
        page.reload();
        page.await("said('#keys-list .key') === 'session:1'");
        assertThat(page.evaluate("`${one('#keys-table').value} ${one('#keys-prefix').value} ${location.href}`")
                        .asText())
                .isEqualTo("_meta session: " + pageOf(cluster.node(1)));
    }

    @Test
    void pagingShowsEveryKeyOnceAndKeepsTheKeyboardsPlace() {
        var table = stage.ownTable();
        var client = cluster.client(CLIENT_LIMIT).table(table);
        for (int i = 0; i < 70; i++) {
            client.set(utf8("key-" + i), utf8("value " + i)).await();
        }
        open();
        look(table, "key-");
        page.await("all('#keys-list .key').length === 50");
        page.evaluate("one('#keys-more').focus()");
        page.press("Enter");
        page.await("all('#keys-list .key').length === 70 && one('#keys-more').hidden");
        assertThat(page.texts("#keys-list .key")).doesNotHaveDuplicates();
        assertThat(isSo("document.activeElement === all('#keys-list .key')[50]"))
                .isTrue();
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

    private String focused() {
        return page.evaluate("document.activeElement.id || document.activeElement.className")
                .asText();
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

    // ---- on a phone ----------------------------------------------------------------------------------------------

    private void openOnAPhone() {
        page.size(390, 844, true);
        open();
    }

    /** Whether an element is on the screen, with nothing of another element over its middle. */
    private static String isInSight(String selector) {
        return "[one('%s')].every((it) => { const box = it.getBoundingClientRect();".formatted(selector)
                + " return it.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2)); })";
    }

    @Test
    void aTapOnAChartShowsTheValuesOfThatTime() {
        openOnAPhone();
        page.await("said('#chart-throughput .value').endsWith('/s')");
        Await.until("a tap chooses a time", CLIENT_LIMIT, () -> {
            page.tap("#chart-throughput .plot");
            return Await.isSo(Duration.ofSeconds(2), () -> focused().equals("plot"))
                    && page.text("#chart-throughput .when").matches("\\d\\d:\\d\\d:\\d\\d");
        });
        page.screenshot(Path.of("target", "phone-chart.png"));
    }

    @Test
    void theSelectedCellsDoNotCoverTheirDetailsOnAPhone() {
        openOnAPhone();
        page.evaluate("one('#cluster-map .cell').click()");
        page.await("""
                (() => {
                  const cell = all('.cell[data-lit]').at(-1);
                  cell.scrollIntoView({block: 'end', behavior: 'instant'});
                  scrollBy({top: 60, behavior: 'instant'});
                  const box = cell.getBoundingClientRect();
                  return one('#inspector').contains(document.elementFromPoint(box.x + 8, box.y + 8));
                })()""");
        page.screenshot(Path.of("target", "phone-map.png"));
    }

    private static ObjectNode slowLogOf(List<String> tables) {
        var log = DevTools.JSON.createObjectNode().put("threshold_millis", 100);
        for (int i = 0; i < 5 * tables.size(); i++) {
            log.withArray("/requests")
                    .addObject()
                    .put("operation", "set")
                    .put("table", tables.get(i % tables.size()))
                    .put("millis", 900 - i)
                    .put("outcome", "ok");
        }
        return log;
    }

    @Test
    void aGroupOfTheSlowLogOpensInSightOnAPhone() {
        stub("/slow-log", slowLogOf(List.of("a", "b", "c", "d", "e", "f")));
        openOnAPhone();
        page.await("all('#slow-log-groups .key').length === 6");
        page.evaluate("one('#slow-log-groups .key').scrollIntoView({block: 'center', behavior: 'instant'})");
        page.evaluate("one('#slow-log-groups .key').click()");
        page.await(isInSight("#slow-log-group h3"));
        page.screenshot(Path.of("target", "phone-slow-log.png"));
    }

    @Test
    void theLongestTableNameFitsAPhone() {
        String name = "customer_order_history_".repeat(3).substring(0, 64);
        for (String path : List.of("topology", "nodes", "info", "partitions?live=true")) {
            var response = api(path);
            if (path.equals("nodes")) {
                response.withObject("/counts/tables/default/under_replicated").put("data", 1);
            }
            String renamed = response.toString().replace("\"default\"", Page.quoted(name));
            page.respond("/" + path.replace("?live=true", ""), new Page.Instead(200, renamed));
        }
        var moves = api("migrations");
        moves.withArray("/migrations")
                .addObject()
                .put("id", 1)
                .put("table", name)
                .put("partition", 0)
                .put("to", "n2");
        stub("/migrations", moves);
        var top = api("top");
        top.putArray("keys").addObject().put("name", "k").put("table", name);
        stub("/top", top);
        stub("/slow-log", slowLogOf(List.of(name)));
        stubOneKey(60_000);
        openOnAPhone();
        find(name, "");
        page.await("['#attention', '#migrations-list', '#top-keys', '#slow-log-groups', '#tables-table']"
                + ".every((place) => said(place).includes('" + name + "'))");
        page.evaluate("['#slow-log-groups .key', '#keys-list .key', '.cell[data-subject*=customer]']"
                + ".forEach((button) => one(button).click())");
        page.await("innerWidth === 390 && document.documentElement.scrollWidth <= 390"
                + " && all('.panel, .scroller').every((place) => place.scrollWidth <= place.clientWidth)");
        for (String place : List.of("overview", "map", "migrations", "disk")) {
            page.evaluate("one('#" + place + "').scrollIntoView({behavior: 'instant'})");
            page.screenshot(Path.of("target", "phone-long-" + place + ".png"));
        }
    }

    // ---- false alarms --------------------------------------------------------------------------------------------

    /** Stubs the live state, in which all replicas on n3 report that they have failed. */
    private void stubFailedReplicas(boolean areStarting) {
        var live = api("partitions?live=true");
        live.findParents("role").stream()
                .filter(replica -> replica.path("node").asText().equals("n3"))
                .forEach(replica -> replica.withObject("/state")
                        .put("known", true)
                        .put("failed", true)
                        .put("starting", areStarting));
        stub("/partitions", live);
    }

    @Test
    void aReplicaThatStartsOrStopsHasNotFailed() {
        stubFailedReplicas(true);
        open();
        page.await("said('#attention').includes(' with a replica that is starting')");
        assertThat(page.text("#attention")).doesNotContain("failed");
        assertThat(page.texts("#node-n3 .cell[data-flag='busy']")).isNotEmpty();

        stubFailedReplicas(false);
        page.await("said('#attention [data-kind=\"bad\"]').includes(' with a failed replica')");

        var nodes = api("nodes");
        nodes.withObject("/nodes/2").put("fault", "stopping").put("fault_message", "n3 is stopping");
        stub("/nodes", nodes);
        page.await("said('#attention').includes('n3 is stopping') && !said('#attention').includes('failed')");
    }

    @Test
    void aNodeThatIsStoppedForMaintenanceIsNotDown() {
        var nodes = api("nodes");
        nodes.withObject("/nodes/2")
                .put("state", "NODE_STATE_DOWN")
                .put("fault", "stopping")
                .putObject("maintenance")
                .put("end_millis", System.currentTimeMillis());
        stub("/nodes", nodes);
        open();
        page.await("said('#attention').includes('n3 is in planned maintenance')");
        assertThat(page.texts("#nodes-table tr:last-child .state")).containsExactly("in maintenance");
        assertThat(page.texts("#nodes-table .state[data-planned], #node-n3 .state[data-planned]"))
                .containsExactly("in maintenance", "in maintenance");
    }

    // ---- stale data ----------------------------------------------------------------------------------------------

    /** Whether each of these panels and tiles has a visible mark that begins with a text. */
    private static String areMarked(String places, String text) {
        return "all(" + Page.quoted(places) + ").map((place) => place.querySelector('.freshness'))"
                + ".every((mark) => mark?.checkVisibility() && mark.textContent.startsWith('" + text + "'))";
    }

    @Test
    void statisticsThatTimeOutAreMarkedAsStaleOrAsNotLoaded() {
        page.respond("/slow-log", Page.Instead.SILENCE);
        open();
        page.await("said('[data-tile=\"Writes\"] b').endsWith('/s') && said('#top-summary') !== ''");
        page.respond("/info", Page.Instead.SILENCE);
        page.respond("/top", Page.Instead.SILENCE);
        page.await(areMarked("#traffic, #nodes, #tables, #balance, #top", "stale, as of "), SLOW_LIMIT);
        page.await(areMarked("[data-tile='Writes'], [data-tile='Stored']", "stale"));
        page.await(areMarked("#slow-log", "failed to load"));
        page.await("said('#connection-text') === 'partly stale'");
        assertThat(page.text("#attention")).contains("Not up to date: ", "load and latency");
        assertThat(page.text("[data-for='top']")).isEqualTo("no response within 5 s");
        page.await("one('#map .freshness').hidden && one('[data-tile=\"Nodes up\"] .freshness').hidden", SLOW_LIMIT);
        page.await("!said('#cluster-map').includes('writes')");
        page.screenshot(Path.of("target", "stale.png"));

        page.respondNothing();
        // Resuming polls at once, without the backoff.
        page.evaluate("(one('#pause').click(), one('#pause').click())");
        page.await(
                "one('#connection').dataset.state === 'live' && all('.freshness').every((mark) => mark.hidden)",
                SLOW_LIMIT);
    }

    @Test
    void aPausedPageSaysHowOldItIsAndKeepsTheWarningOfADeadNode() {
        String everything = ".tile, .panel:not(#disk, #keys)";
        open();
        page.await("said('#slow-log-summary') !== '' && said('#top-summary') !== '' && said('#balancer') !== ''");
        page.respond("", Page.Instead.REFUSAL);
        page.await("!one('#lost').hidden");
        page.evaluate("one('#pause').click()");
        assertThat(page.text("#connection-text")).isEqualTo("paused, no connection");
        assertThat(isSo("one('#lost').checkVisibility()")).isTrue();
        assertThat(isSo("all('" + everything + "').every((place) => place.dataset.freshness !== 'current')"))
                .isTrue();
        page.await(areMarked("#map, #nodes, #tables", "stale, as of "));
        page.size(390, 844, true);
        page.screenshot(Path.of("target", "phone-paused-lost.png"));

        page.respondNothing();
        page.evaluate("one('#pause').click()");
        Await.until("all is marked as paused", SLOW_LIMIT, () -> {
            page.await("one('#connection').dataset.state === 'live'", SLOW_LIMIT);
            page.evaluate("one('#pause').click()");
            boolean isMarked = isSo(areMarked(everything, "paused"));
            page.evaluate("one('#pause').click()");
            return isMarked;
        });
    }

    @Test
    void aNodeThatIsNotReadySaysWhy() {
        page.respond("/ready", new Page.Instead(500, "not ready: the node has not joined the <b>cluster\n"));
        open();
        page.await("said('#connection-text') === 'not ready'");
        assertThat(page.texts("#attention [data-kind='bad']"))
                .contains("This node is not ready: the node has not joined the <b>cluster");
        page.respondNothing();
        page.await("one('#connection').dataset.state === 'live' && !said('#attention').includes('ready')", SLOW_LIMIT);
    }

    @Test
    void aPrimaryWithoutAQuorumIsNotShownAsHealthy() {
        var nodes = api("nodes");
        nodes.withObject("/nodes/1").put("state", "NODE_STATE_UNREACHABLE");
        nodes.withObject("/nodes/2").put("state", "NODE_STATE_UNREACHABLE");
        stub("/nodes", nodes);
        open();
        page.await("all('#node-n1 .cell').every((cell) => cell.dataset.flag === 'bad')");
        page.evaluate("one('#node-n1 .cell').click()");
        assertThat(page.text("#inspector dd")).isEqualTo("no quorum");
    }

    // ---- errors and missing data ---------------------------------------------------------------------------------

    @Test
    void aTokenIsAskedForWhenItIsNeededAndKeptByItsTabOnly() {
        var denied = "{\"code\":\"UNAUTHENTICATED\",\"reason\":\"NO_TOKEN\",\"message\":\"a token is needed\"}";
        page.respond("", new Page.Instead(401, denied));
        page.open(pageOf(cluster.node(1)));
        page.await("one('#token-dialog').open && document.activeElement.id === 'token-input'");
        assertThat(page.text("#connection-text")).isEqualTo("a token is needed");
        page.respondNothing();
        page.type("a secret");
        page.press("Enter");
        page.await("!one('#token-dialog').open && one('#connection').dataset.state === 'live'", SLOW_LIMIT);
        assertThat(page.sent())
                .anyMatch(sent -> "Bearer a secret".equals(sent.headers().get("authorization")));
        assertThat(page.sent()).noneMatch(sent -> sent.url().contains("secret"));
        assertThat(page.evaluate("JSON.stringify(sessionStorage)").asText()).contains("a secret");
        assertThat(page.evaluate("JSON.stringify(localStorage) + document.cookie")
                        .asText())
                .doesNotContain("a secret");
        page.click("#token");
        page.click("#token-forget");
        page.await("!one('#token-dialog').open");
        assertThat(page.evaluate("JSON.stringify(sessionStorage)").asText()).doesNotContain("a secret");
    }

    @Test
    void aFailedRequestIsReportedInItsPanelAndTheRestIsShown() {
        var unknown = "{\"code\":\"NOT_FOUND\",\"reason\":\"PATH_UNKNOWN\",\"message\":\"there is nothing\"}";
        for (var path : List.of("/info", "/slow-log", "/migrations", "/partitions")) {
            page.respond(path, new Page.Instead(404, unknown));
        }
        open();
        page.await("said('[data-for=\"slow-log\"]').includes('aitta/v1/slow-log is missing')");
        page.await("said('[data-for=\"info\"]').includes('aitta/v1/info is missing')");
        page.await("said('[data-for=\"migrations\"]').includes('aitta/v1/migrations is missing')");
        awaitPrimariesAreShown();
        page.respond("/nodes", new Page.Instead(503, "{\"reason\":\"ORCHESTRATOR\",\"message\":\"<b>not now</b>\"}"));
        page.await("said('[data-for=\"nodes\"]') === '<b>not now</b>'");
    }

    @Test
    void aRemovedNodeIsListedWithoutAWarning() throws IOException {
        var nodes = (ObjectNode) DevTools.JSON.readTree(
                URI.create(pageOf(cluster.node(1)) + "aitta/v1/nodes").toURL());
        nodes.withArray("/nodes").addObject().put("id", "n4").put("state", "NODE_STATE_REMOVED");
        page.respond("/nodes", new Page.Instead(200, nodes.toString()));
        open();
        page.await("all('#nodes-table tbody tr').length === 4");
        assertThat(page.text("#nodes-table tbody tr:last-child")).startsWith("n4removed");
        assertThat(page.texts("#cluster-map .node-name")).containsExactly("n1", "n2", "n3");
        assertThat(page.text("[data-tile='Nodes up'] b")).isEqualTo("3 of 3");
        assertThat(page.text("#attention")).doesNotContain("n4");
    }

    @Test
    void anAdminOnlyPanelSaysSoAndTheRestIsShown() {
        var noToken = "{\"code\":\"UNAUTHENTICATED\",\"reason\":\"NO_TOKEN\",\"message\":\"a token is needed\"}";
        page.respond("/slow-log", new Page.Instead(401, noToken));
        open();
        page.await("said('[data-for=\"slow-log\"]').includes('only administrators of all tables may see it (a token')");
        assertThat(page.evaluate("one('#token-dialog').open").asBoolean()).isFalse();
        awaitPrimariesAreShown();
        var notAdmin =
                "{\"code\":\"PERMISSION_DENIED\",\"reason\":\"PERMISSION_DENIED\",\"message\":\"it lacks a role\"}";
        page.respond("/slow-log", new Page.Instead(403, notAdmin));
        page.click("#token");
        page.type("a reader's");
        page.press("Enter");
        page.await(
                "said('[data-for=\"slow-log\"]').includes('only administrators of all tables may see it (it lacks')");
        page.await("one('#connection').dataset.state === 'live'", SLOW_LIMIT);
    }

    @Test
    void aTokenForSomeTablesSeesThemWithOneNoticeAndNoErrors() throws IOException {
        String admin = Tokens.create();
        String shop = Tokens.create();
        var tokens = Files.write(
                dir.resolve("tokens"),
                List.of(
                        TokenFile.line("ops", admin, Grant.parse("admin")),
                        TokenFile.line("shop", shop, Grant.parse("read-write:orders"))));
        cluster = stage.cluster(Cluster.Plan.of(1).with("aitta.security.token-file=" + tokens));
        cluster.authenticateWith(admin);
        var client = cluster.start().client(CLIENT_LIMIT);
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("orders")
                        .setPartitions(2)
                        .build());
        client.table("orders").set("cart:1", "full").await();
        page.open(pageOf(cluster.node(1)));
        useToken(admin);
        page.await("all('#tables-table tbody th').length === 3 && said('#slow-log-summary') !== ''");

        useToken(shop);
        page.await("said('[data-tile=\"Partitions\"] b') === '2 + 1 internal' && !one('#some-tables').hidden");
        int before = page.sent().size();
        assertThat(page.texts("#tables-table tbody th")).containsExactly("orders");
        look("orders", "");
        page.await("said('#keys-list .key') === 'cart:1'");
        page.evaluate("(one('#map-table').value = 'orders', one('#map-table').dispatchEvent(new Event('change')))");
        page.evaluate("one('#cluster-map .cell').click()");
        page.await("said('#inspector').includes('active')");
        assertThat(page.evaluate(
                                "all('.notice, #attention li').filter((one) => one.checkVisibility()).map((one) => one.id).join()")
                        .asText())
                .isEqualTo("some-tables");
        assertThat(page.evaluate("document.body.innerText").asText()).doesNotContain("_meta", "Slow log");
        assertThat(page.sent().stream().skip(before))
                .noneMatch(sent -> sent.url().matches(".*/v1/(info|migrations|top\\b|slow-log).*"));
        page.screenshot(Path.of("target", "some-tables.png"));
    }

    private void useToken(String token) {
        page.evaluate("(one('#token-input').value = '" + token + "', one('#token-form').requestSubmit())");
    }

    // ---- lost nodes ----------------------------------------------------------------------------------------------

    /** A node that has just started responds slowly. The page once waited so long afterwards that it reported the node lost. */
    @Test
    void oneSlowResponseDoesNotDelayTheNextPoll() {
        open();
        page.evaluate("""
                (() => {
                  const send = window.fetch;
                  let respondedAt = null;
                  window.fetch = async (address, options) => {
                    if (!String(address).endsWith('/nodes')) return send(address, options);
                    if (respondedAt !== null) {
                      window.pauseMillis ??= performance.now() - respondedAt;
                      return send(address, options);
                    }
                    const response = await send(address, options);
                    await new Promise((resume) => setTimeout(resume, 3000));
                    respondedAt = performance.now();
                    return response;
                  };
                })()""");
        page.await("window.pauseMillis !== undefined", Duration.ofSeconds(30));
        assertThat(page.evaluate("window.pauseMillis").asDouble()).isLessThan(6000);
    }

    @Test
    void aLostNodeShowsWithinSecondsEvenIfItServedThePage() {
        open();
        page.await("all('#attention li').length === 0");
        var victim = cluster.node(3);
        cluster.kill(victim);
        long killed = System.nanoTime();
        page.await("one('.node[data-node=\"n3\"]').dataset.live === 'false'", LOST_LIMIT);
        stage.say("shown %d ms after the kill", (System.nanoTime() - killed) / 1_000_000);
        page.await("said('#attention').includes('n3 is ') && said('[data-tile=\"Nodes up\"] b') === '2 of 3'");
        page.await("all('.node[data-node=\"n3\"] .cell:not([data-flag=\"bad\"])').length === 0");
        // New primaries are elected only after the loss of the node is noticed.
        Await.until(
                () -> "no primary is shown on n3: " + shownPrimaries(),
                LOST_LIMIT,
                () -> shownPrimaries().stream().noneMatch(primary -> primary.endsWith(" n3")));
        awaitPrimariesAreShown();
        assertThat(page.evaluate("document.title").asText()).startsWith("(");

        cluster.begin(victim);
        cluster.kill(cluster.node(1));
        page.await("one('#connection').dataset.state === 'lost' && !one('#lost').hidden");
        assertThat(page.text("#lost")).contains("does not respond", "The data shown is from");
        assertThat(page.evaluate("all('#lost a').map((a) => a.href).join(' ')").asText())
                .contains(pageOf(cluster.node(2)));
        cluster.restart(cluster.node(1));
        page.await("one('#connection').dataset.state === 'live' && one('#lost').hidden", SLOW_LIMIT);
        page.await("said('[data-tile=\"Nodes up\"] b') === '3 of 3'", LOST_LIMIT);
    }

    static String pageOf(ClusterNode node) {
        return "http://" + node.httpHostPort() + "/";
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
