package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.aitta.Await;
import io.aitta.api.Eventually;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.SetSettingRequest;
import io.aitta.redis.port.RespClient;
import io.aitta.testkit.AittaExtension;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.http.HttpRequest.BodyPublishers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.slf4j.LoggerFactory;

/** Keys over HTTP are no way around the roles, quotas, limits, metrics and audit log of the gRPC port. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class KeysOverHttpProtectionTest {
    private static final String AUTH = "Authorization";
    private static final String LARGE = "x".repeat(512 << 10);

    private static final String READ_K = "{'then_operations':[{'get':{'key':'aw=='}}]}";

    private static final String ADMIN = Tokens.create();
    private static final String WRITER = Tokens.create();
    private static final String READER = Tokens.create();
    private static final Path TOKENS = fileWith(
            TokenFile.line("ops", ADMIN, Grant.parse("admin")),
            TokenFile.line("writer", WRITER, Grant.parse("read-write:orders")),
            TokenFile.line("reader", READER, Grant.parse("read-only:orders")));

    /** It has memory for a few connections and one large value in flight, but not for two. */
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess()
            .set("aitta.security.token-file", TOKENS)
            .set("aitta.quota.table.metered", "bytes=100")
            .set("aitta.quota.table.split", "bytes=100")
            .set("aitta.limits.value-bytes", "512 KiB")
            .set("aitta.limits.memory", "1200 KiB")
            .clientSettings(client -> client.token(ADMIN));

    private static KeyClient orders;

    private static Path fileWith(String... lines) {
        try {
            return Files.write(Files.createTempFile("aitta-http", null), List.of(lines));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @BeforeAll
    static void createOrders() {
        orders = createTable("orders");
    }

    private static KeyClient createTable(String name) {
        return createTable(name, 1);
    }

    private static KeyClient createTable(String name, int partitions) {
        aitta.client()
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(name)
                        .setPartitions(partitions)
                        .build());
        // The client waits for the primary; HTTP requests would get 503 until there is one.
        aitta.client().table(name).set("k", "v").await();
        return new KeyClient(aitta.httpAddress(), name);
    }

    @AfterAll
    static void deleteFiles() throws IOException {
        Files.delete(TOKENS);
    }

    @Test
    void keysNeedATokenEvenOnTheSameMachine() {
        orders.get("k").assertError(401, "NO_TOKEN");
        orders.send("HEAD", orders.path("k"), BodyPublishers.noBody()).assertStatus(401);
        orders.put("k", LARGE).assertError(401, "NO_TOKEN");
        orders.delete("k", AUTH, bearer(Tokens.create())).assertError(401, "UNKNOWN_TOKEN");
    }

    @Test
    void aTokenHasItsRoleForItsTablesOnly() {
        orders.put("role", "v", AUTH, bearer(WRITER)).assertStatus(204);
        orders.put("role", "x", AUTH, bearer(READER)).assertError(403, "PERMISSION_DENIED");
        orders.delete("role", AUTH, bearer(READER)).assertError(403, "PERMISSION_DENIED");
        assertThat(orders.get("role", AUTH, bearer(READER)).text()).isEqualTo("v");
        orders.delete("role", AUTH, bearer(WRITER)).assertStatus(204);
        orders.transaction(READ_K, AUTH, bearer(WRITER)).assertStatus(200);
        orders.transaction(READ_K, AUTH, bearer(READER)).assertError(403, "PERMISSION_DENIED");
        orders.transaction(READ_K).assertError(401, "NO_TOKEN");
        for (String read : List.of("multi-get", "scan", "count")) {
            String body = read.equals("multi-get") ? "{'keys':['aw==']}" : "{'range':{'prefix':'aw=='}}";
            orders.post(read, body, AUTH, bearer(READER)).assertStatus(200);
            orders.post(read, body).assertError(401, "NO_TOKEN");
            new KeyClient(orders.address(), "default")
                    .post(read, body, AUTH, bearer(READER))
                    .assertError(403, "PERMISSION_DENIED");
        }
        orders.post("snapshots/close", "{}").assertError(401, "NO_TOKEN");
        orders.post("leases", "{'lease_millis':1000}", AUTH, bearer(READER)).assertError(403, "PERMISSION_DENIED");

        var other = new KeyClient(orders.address(), "default");
        other.get("k?table=orders", AUTH, bearer(WRITER)).assertError(403, "PERMISSION_DENIED");
        other.put("k", "v", AUTH, bearer(WRITER)).assertError(403, "PERMISSION_DENIED");
        other.delete("k", AUTH, bearer(WRITER)).assertError(403, "PERMISSION_DENIED");
        other.transaction(READ_K, AUTH, bearer(WRITER)).assertError(403, "PERMISSION_DENIED");
    }

    @Test
    void theAuditLogHasDeniedRequestsButNoKeysOrValues() {
        var log = (Logger) LoggerFactory.getLogger(AuditLog.LOGGER);
        var logged = new ListAppender<ILoggingEvent>();
        Level before = log.getLevel();
        log.setLevel(Level.INFO);
        logged.start();
        log.addAppender(logged);
        try {
            orders.put("secret", "secret", AUTH, bearer(WRITER)).assertStatus(204);
            orders.put("secret", "secret", AUTH, bearer(READER)).assertStatus(403);
            orders.send("PUT", "/tables/orders/keys/secret", BodyPublishers.noBody())
                    .assertStatus(401);
        } finally {
            log.detachAppender(logged);
            log.setLevel(before);
        }
        assertThat(logged.list)
                .map(ILoggingEvent::getFormattedMessage)
                .noneMatch(line -> line.contains("secret"))
                .satisfiesExactly(
                        denied -> assertThat(denied).contains("who=reader", "\"http Set\" reason=PERMISSION_DENIED"),
                        mistyped -> assertThat(mistyped).contains("\"http /tables/orders/keys/...\" reason=NO_TOKEN"));
    }

    @Test
    void requestsUseUpTheQuotaOfTheirTable() {
        var metered = createTable("metered");
        String lease = "leases/"
                + metered.post("leases", "{'lease_millis':600000}", AUTH, bearer(ADMIN))
                        .at("/lease");
        metered.put("k", LARGE, AUTH, bearer(ADMIN)).assertStatus(204);

        var rejected = metered.get("k", AUTH, bearer(ADMIN)).assertError(429, "QUOTA_EXCEEDED");

        assertThat(Long.parseLong(rejected.header("Retry-After"))).isGreaterThan(1_000);
        metered.transaction(READ_K, AUTH, bearer(ADMIN)).assertError(429, "QUOTA_EXCEEDED");
        orders.get("k", AUTH, bearer(ADMIN)).assertStatus(200);
        metered.post("locks/list", "", AUTH, bearer(ADMIN)).assertError(429, "QUOTA_EXCEEDED");
        // The quota costs no holder its lease.
        for (String action : List.of("/keep-alive", "/revoke", "/end")) {
            metered.post(lease + action, "", AUTH, bearer(ADMIN)).assertStatus(200);
        }
    }

    /** The keys a (YQ==) and b (Yg==) are in different partitions. */
    @Test
    @Tag("slow")
    void aTransactionAcrossPartitionsThatExceedsTheQuotaIsAppliedOrRejectedAsAWhole() throws IOException {
        createTable("split", 2);
        var table = aitta.client().table("split");
        String large = "x".repeat(50_000);
        // The first key alone is larger than the quota.
        table.execute("MSET", "a", large, "b", "first").await();

        new KeyClient(aitta.httpAddress(), "split")
                .transaction(
                        "{'then_operations':[{'delete':{'key':'YQ=='}},{'delete':{'key':'Yg=='}}]}",
                        AUTH,
                        bearer(ADMIN))
                .assertError(429, "QUOTA_EXCEEDED");
        try (var redis = new RespClient(aitta.redisAddress())) {
            redis.call("AUTH", "ops@split", ADMIN);
            assertThat(redis.call("MSET", "a", "2", "b", "2")).asString().contains("quota");

            aitta.client()
                    .admin()
                    .setSetting(SetSettingRequest.newBuilder()
                            .setKey("quota.table.split")
                            .setValue("none")
                            .build());
            Await.until("the quota is lifted", () -> redis.call("EXISTS", "a") instanceof Long);
            assertThat(redis.call("MGET", "a", "b")).isEqualTo(List.of(large, "first"));
        }
    }

    /** A 429 would mean that nothing has changed. */
    @Test
    void aTransactionWhoseResultsExceedTheMemoryBudgetIsNotReportedAsRejected() {
        orders.put("big", LARGE, AUTH, bearer(WRITER)).assertStatus(204);
        String readAndDelete = "{'then_operations':[{'get':{'key':'Ymln'}},{'delete':{'key':'Ymln'}}]}";

        orders.transaction(readAndDelete, AUTH, bearer(WRITER)).assertError(504, "OUTCOME_UNKNOWN");

        orders.get("big", AUTH, bearer(WRITER)).assertStatus(404);
    }

    @Test
    void anUploadIsChargedBeforeItIsReadAndAStalledOneMakesWayForTheNext() throws Exception {
        try (var stalled = orders.connect("PUT " + orders.path("stalled?timeout_millis=60000") + " HTTP/1.1\r\n"
                + "Host: localhost\r\nAuthorization: " + bearer(WRITER) + "\r\n"
                + "Expect: 100-continue\r\nContent-Length: " + LARGE.length() + "\r\n\r\n")) {
            assertThat(stalled.statusLine()).contains(" 100 ");

            orders.put("large", LARGE, AUTH, bearer(WRITER)).assertStatus(204);

            assertThat(stalled.statusLine()).contains(" 429 ");
        }
    }

    /** Last, because requests that the closed connections have sent can still evict those of other tests. */
    @Test
    @Order(Integer.MAX_VALUE)
    @SuppressWarnings("try") // The connections only have to stay open.
    void downloadsThatAreNotReadAreEvictedAndOthersContinue() throws Exception {
        orders.put("download", LARGE, AUTH, bearer(WRITER)).assertStatus(204);
        assertThat(orders.get("download", AUTH, bearer(WRITER)).text()).isEqualTo(LARGE);
        double before = evictions();
        // More than the socket buffers take.
        String requests = ("GET " + orders.path("download") + " HTTP/1.1\r\nHost: localhost\r\nAuthorization: "
                        + bearer(WRITER) + "\r\n\r\n")
                .repeat(100);
        try (var first = orders.connect(requests);
                var second = orders.connect(requests)) {
            Eventually.holds(() -> assertThat(evictions()).isGreaterThan(before));
            orders.get("k", AUTH, bearer(WRITER)).assertStatus(200);
        }
    }

    private static double evictions() {
        return orders.send("GET", "/metrics", BodyPublishers.noBody())
                .text()
                .lines()
                .filter(line -> line.startsWith("aitta_client_evictions_total"))
                .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' '))))
                .sum();
    }

    @Test
    void requestsAreCountedInTheMetrics() {
        var counted = createTable("counted");
        counted.put("k", "v", AUTH, bearer(ADMIN)).assertStatus(204);
        counted.put("k?ttl=soon", "v", AUTH, bearer(ADMIN)).assertStatus(400);
        counted.get("missing", AUTH, bearer(ADMIN)).assertStatus(404);
        counted.delete("k", AUTH, bearer(READER)).assertStatus(403);
        counted.transaction(READ_K, AUTH, bearer(ADMIN)).assertStatus(200);

        String metrics =
                counted.send("GET", "/metrics", BodyPublishers.noBody()).text();

        String count = "aitta_request_duration_seconds_count";
        assertThat(metrics.lines().filter(line -> line.startsWith(count)))
                .contains(
                        count + "{operation=\"http_set\",outcome=\"ok\",table=\"counted\"} 1",
                        count + "{operation=\"http_set\",outcome=\"rejected\",table=\"counted\"} 1",
                        count + "{operation=\"http_get\",outcome=\"ok\",table=\"counted\"} 1",
                        count + "{operation=\"http_transaction\",outcome=\"ok\",table=\"counted\"} 1",
                        count + "{operation=\"http_delete\",outcome=\"denied\",table=\"counted\"} 1");
    }

    private static String bearer(String token) {
        return "Bearer " + token;
    }
}
