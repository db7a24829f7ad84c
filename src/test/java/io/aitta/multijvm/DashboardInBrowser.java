package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.Role;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** The base of the tests that open the dashboard of a real cluster in a real browser. */
@Timeout(360)
abstract class DashboardInBrowser {
    static final Duration CLIENT_LIMIT = Duration.ofSeconds(20);

    @TempDir
    static Path dir;

    private static Chromium browser;

    @RegisterExtension
    final Stage stage = new Stage();

    Cluster cluster;
    Page page;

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

    void open() {
        page.open(pageOf(cluster.node(1)));
        page.await("['live', 'degraded'].includes(one('#connection').dataset.state)"
                + " && all('#cluster-map .cell').length > 0");
    }

    /** The real response to a request of the API, for a test to change. */
    ObjectNode api(String path) {
        return json(URI.create(pageOf(cluster.node(1)) + "aitta/v1/" + path));
    }

    void stub(String path, ObjectNode response) {
        page.respond(path, new Page.Instead(200, response.toString()));
    }

    boolean isSo(String condition) {
        return page.evaluate(condition).asBoolean();
    }

    /** Waits, because primaries may still change after the previous test. */
    void awaitPrimariesAreShown() {
        Await.until(
                () -> "the page shows " + shownPrimaries() + ", the topology has " + primaries(),
                CLIENT_LIMIT,
                () -> shownPrimaries().equals(primaries()));
    }

    /** Partitions with the nodes of their primaries, such as "default/3 n1". */
    Set<String> shownPrimaries() {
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

    static ObjectNode json(URI address) {
        try {
            return (ObjectNode) DevTools.JSON.readTree(address.toURL());
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    void look(String table, String prefix) {
        page.await("all('#keys-table option').some((option) => option.value === '" + table + "')");
        page.evaluate("(one('#keys-table').value = '" + table + "', one('#keys-prefix').value = '', true)");
        // No click: panels above may still grow and move the field away from the pointer.
        page.evaluate("one('#keys-prefix').focus()");
        page.type(prefix);
        page.press("Enter");
    }

    /** Searches until the nearest replicas have a key. */
    void find(String table, String prefix) {
        Await.until("a key is listed", Cluster.READY_LIMIT, () -> {
            look(table, prefix);
            return Await.isSo(Duration.ofSeconds(2), () -> isSo("all('#keys-list .key').length > 0"));
        });
    }

    void stubOneKey(long remainingMillis) {
        var scan = DevTools.JSON.createObjectNode();
        scan.withArray("/keys")
                .addObject()
                .put("key", "session:1")
                .put("value", "v")
                .put("type", "string")
                .put("remaining_millis", remainingMillis);
        stub("/scan", scan);
    }

    String focused() {
        return page.evaluate("document.activeElement.id || document.activeElement.className")
                .asText();
    }

    static String pageOf(ClusterNode node) {
        return "http://" + node.httpHostPort() + "/";
    }
}
