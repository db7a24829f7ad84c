package io.aitta.tools.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import io.aitta.api.Eventually;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.GetTopRequest;
import io.aitta.proto.v1.GetTopResponse;
import io.aitta.proto.v1.TopEntry;
import io.aitta.proto.v1.TopOrder;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Known loads on a real node. Each is repeated until it shows, because a report covers only the last ten seconds. */
@Timeout(120)
class TopCommandTest extends SingleNodeFixture {
    private static final String BUSY = "local done = os.clock() + 0.05 while os.clock() < done do end";

    private final Shell shell = new Shell(endpoints());

    private static GetTopResponse top(String table, TopOrder order) {
        return aitta.client()
                .admin()
                .getTop(GetTopRequest.newBuilder()
                        .setTable(table)
                        .setOrder(order)
                        .build());
    }

    private static List<String> names(List<TopEntry> entries) {
        return entries.stream().map(TopEntry::getName).toList();
    }

    private static void eventually(String table, TopOrder order, Runnable load, Consumer<GetTopResponse> check) {
        Eventually.holds(() -> {
            load.run();
            check.accept(top(table, order));
        });
    }

    @Test
    void theKeyAndTheClientWithMostRequestsAreNamed() {
        createTable("frequent", 1);
        String prefix = "p".repeat(50);
        try (var redis = new RespClient(aitta.redisAddress())) {
            redis.call("SELECT", "frequent");
            redis.call("CLIENT", "SETNAME", "culprit");
            Runnable load = () -> List.of("a", "a", "a", "b").forEach(key -> redis.call("GET", prefix + key));

            eventually("frequent", TopOrder.TOP_ORDER_REQUESTS, load, top -> {
                assertThat(names(top.getKeysList()))
                        .hasSize(2)
                        .allMatch(name -> name.matches("p{40}\\.\\.\\.#\\p{XDigit}{8}"));
                assertThat(names(top.getCommandsList())).containsExactly("redis_get");
                assertThat(names(top.getClientsList())).containsExactly("127.0.0.1 culprit");
                assertThat(names(top.getUsersList())).containsExactly("anyone");
            });
        }
    }

    @Test
    void bytesAreCountedForRequestsAndResponsesOverGrpc() {
        var table = createTable("large", 1);
        table.set("read", "x".repeat(200_000)).await();
        Runnable load = () -> {
            List.of("small", "small", "small", "read")
                    .forEach(key -> table.get(key).await());
            table.set("written", "x".repeat(100_000)).await();
        };

        eventually(
                "large",
                TopOrder.TOP_ORDER_BYTES,
                load,
                top -> assertThat(names(top.getKeysList())).containsExactly("read", "written"));
    }

    @Test
    void aRequestOverHttpHasItsClientAndUser() {
        createTable("over-http", 1).set("k", "v").await();
        var address = aitta.httpAddress();
        var key = URI.create(
                "http://" + address.getHostString() + ":" + address.getPort() + "/aitta/v1/tables/over-http/keys/k");
        Runnable load = () -> HttpClient.newHttpClient()
                .sendAsync(HttpRequest.newBuilder(key).build(), BodyHandlers.discarding())
                .join();

        eventually("over-http", TopOrder.TOP_ORDER_REQUESTS, load, top -> {
            assertThat(names(top.getCommandsList())).contains("http_get");
            assertThat(List.of(top.getClientsList(), top.getUsersList()))
                    .allSatisfy(list -> assertThat(list)
                            .singleElement()
                            .extracting(TopEntry::getRequestsPerSecond)
                            .isEqualTo(top.getTotal().getRequestsPerSecond()));
        });
    }

    @Test
    void slowScriptsAreChargedTheirExecutionWhetherTheyReadOrWrite() {
        createTable("slow", 1);
        try (var redis = new RespClient(aitta.redisAddress())) {
            redis.call("SELECT", "slow");
            String reading = (String) redis.call("SCRIPT", "LOAD", BUSY);
            String writing = (String) redis.call("SCRIPT", "LOAD", "redis.call('INCR', KEYS[1]) " + BUSY);
            Runnable load = () -> List.of(reading, writing).forEach(sha -> redis.call("EVALSHA", sha, "1", "k"));

            eventually("slow", TopOrder.TOP_ORDER_TIME, load, top -> {
                assertThat(names(top.getScriptsList())).containsExactlyInAnyOrder(reading, writing);
                assertThat(top.getScriptsList())
                        .allMatch(script -> script.getExecutionMillisPerSecond() >= 49 * script.getRequestsPerSecond());
            });
        }
    }

    @ParameterizedTest
    @CsvSource({"keys, *", "scan, 0"})
    void aCommandOnAllKeysIsChargedItsReplyAndItsExecution(String command, String argument) {
        createTable("all-" + command, 1).set("k".repeat(5_000), "v").await();
        try (var redis = new RespClient(aitta.redisAddress())) {
            redis.call("SELECT", "all-" + command);

            eventually(
                    "all-" + command,
                    TopOrder.TOP_ORDER_TIME,
                    () -> redis.call(command, argument),
                    top -> assertThat(top.getCommandsList()).anySatisfy(entry -> {
                        assertThat(entry.getName()).isEqualTo("redis_" + command);
                        assertThat(entry.getBytesPerSecond() / entry.getRequestsPerSecond())
                                .isBetween(5_000.0, 5_500.0);
                        assertThat(entry.getExecutionMillisPerSecond()).isPositive();
                    }));
        }
    }

    @Test
    void commandsThatHaveBlockedCountAsReadsAndWrites() {
        createTable("blocked", 1);
        try (var redis = new RespClient(aitta.redisAddress())) {
            redis.call("SELECT", "blocked");
            Eventually.holds(() -> {
                redis.call("BLPOP", "list", "0.05");
                redis.call("XREAD", "BLOCK", "50", "STREAMS", "stream", "0");
                var traffic = aitta.client()
                        .admin()
                        .getInfo(GetInfoRequest.newBuilder().setTable("blocked").build())
                        .getTraffic();
                assertThat(traffic.getWritesPerSecond()).isPositive();
                assertThat(traffic.getReadsPerSecond()).isPositive();
            });
        }
    }

    @Test
    void theListsArePrintedWithTheirShares() {
        var table = createTable("printed", 1);
        Eventually.holds(() -> {
            table.get("k").await();
            assertThat(shell.run("-t", "printed", "top").out())
                    .startsWith("about ")
                    .containsPattern("KEY +TABLE +SHARE +REQUESTS/S +BYTES/S +EXECUTION MS/S\nk +printed +100 %")
                    .doesNotContain("SCRIPT");
        });
    }

    @Test
    void anIdleTableAndBadOptionsAreReported() {
        createTable("idle-top", 1);
        shell.run("-t", "idle-top", "top").prints("no requests in the last ten seconds\n");
        shell.run("top", "--by", "size").fails(2, "--by must be requests, bytes or time, not 'size'\n");
        shell.run("top", "--limit", "101").fails(2, "--limit must be 1 to 100, not 101\n");
    }
}
