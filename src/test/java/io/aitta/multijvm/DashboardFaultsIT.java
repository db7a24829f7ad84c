package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.Await;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.CreateTableRequest;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The dashboard during faults: it raises no false alarm, and marks what is stale or missing. */
@Tag("packaging")
class DashboardFaultsIT extends DashboardInBrowser {
    private static final Duration LOST_LIMIT = Duration.ofSeconds(15);
    /** After a timeout, the page waits 20 s before it asks again. */
    private static final Duration SLOW_LIMIT = Duration.ofSeconds(60);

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
        String everything = ".tile, .panel:not(#disk, #keys, #holders)";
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
    void aPausedPageNoticesThatItsNodeIsGone() {
        open();
        page.evaluate("one('#pause').click()");
        int before = page.sent().size();
        Await.until(
                "the paused page polls twice",
                SLOW_LIMIT,
                () -> page.sent().stream()
                                .skip(before)
                                .filter(sent -> sent.url().endsWith("/nodes"))
                                .count()
                        >= 2);
        page.respond("", Page.Instead.REFUSAL);
        page.await("said('#connection-text') === 'paused, no connection' && one('#lost').checkVisibility()");
        page.await(areMarked("[data-tile=\"Nodes up\"]", "stale"));
    }

    @Test
    void aProbeThatFailsWithAnyTextEndsLive() {
        page.respond("/ready", new Page.Instead(502, "Bad Gateway"));
        open();
        page.await("said('#connection-text') === 'not ready' && said('#attention').includes('HTTP 502')");
    }

    @Test
    void aNodeInAMinorityLinksToTheOthers() {
        stub("/nodes", api("nodes").put("minority_warning", "ask one of them (--endpoints)"));
        open();
        page.await("said('#attention').includes('This node reaches no majority')");
        assertThat(page.texts("#attention a")).containsExactly("n2", "n3");
        assertThat(page.evaluate("one('#attention a').href").asText()).isEqualTo(pageOf(cluster.node(2)));
    }

    @Test
    void aTokenThatNoHeaderCanCarryIsRejectedInItsDialog() {
        open();
        page.evaluate("one('#token').click()");
        page.type("secr€t");
        page.press("Enter");
        page.await("one('#token-dialog').open && said('#token-why').includes('outside ASCII')");
        assertThat(page.evaluate("JSON.stringify(sessionStorage)").asText()).doesNotContain("secr");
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
}
