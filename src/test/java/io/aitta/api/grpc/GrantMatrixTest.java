package io.aitta.api.grpc;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.google.api.AnnotationsProto;
import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor.JavaType;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import io.aitta.Await;
import io.aitta.api.ProtoOptions;
import io.aitta.api.grpc.AnyPort.Reply;
import io.aitta.client.AittaClient;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.client.SetOptions;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AlterUserRequest;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.OptionsProto;
import io.aitta.proto.v1.ScanResponse;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import io.aitta.testkit.AittaExtension;
import io.aitta.tools.cli.Shell;
import io.grpc.Metadata;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.slf4j.LoggerFactory;

/**
 * Tries every method of the .proto files on a real node, by gRPC, in a session and by HTTP. The keys of other users are
 * planted around the prefix {@code cart:}, with {@code SECRET} in their names or values. After each test they are unchanged.
 */
@Tag("slow")
@Timeout(120)
class GrantMatrixTest {
    private static final List<String> TABLES = List.of("one", "split");
    private static final String FOREIGN = "other:{t}named";
    private static final List<String> PLANTED = List.of(FOREIGN, "cart", "cart9SECRET", "cart;SECRET", "{t}SECRET");
    private static final Set<String> KEY_FIELDS = Set.of("key", "keys", "prefix");
    private static final String ADMIN = Tokens.create();
    private static final Path TOKENS = tokenFile();

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess()
            .set("aitta.security.token-file", TOKENS)
            .clientSettings(client -> client.token(ADMIN));

    private static AnyPort port;
    private static String cart;
    private static AittaClient cartClient;
    private static String twoPrefixes;
    private static String writer;
    private static Set<String> planted;

    private static Path tokenFile() {
        try {
            return Files.writeString(
                    Files.createTempFile("aitta-grants", null), TokenFile.line("ops", ADMIN, Grant.parse("admin")));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @BeforeAll
    static void plant() throws Exception {
        var channel = NettyChannelBuilder.forAddress(
                        aitta.endpoint().host(), aitta.endpoint().port())
                .usePlaintext()
                .build();
        port = new AnyPort(channel, aitta.httpAddress());
        for (String name : List.of("one", "split", "hiddentable")) {
            var create = CreateTableRequest.newBuilder().setName(name).setPartitions(name.equals("split") ? 4 : 1);
            aitta.client().admin().createTable(create.build());
            var table = aitta.client().table(name);
            PLANTED.forEach(key -> table.set(key, "SECRET").await());
            table.set("view:a", "visible").await();
            table.execute("HSET", "cart:BrowseElements", "field", "1").await();
        }
        cart = user("cart", false, "read-write:one/cart:,split/cart:,gone/cart:");
        cartClient = aitta.newClient(client -> client.token(cart));
        twoPrefixes = user("two", false, "read-write:one/cart:,split/cart:", "read-only:one/view:,split/view:");
        writer = user("writer", false, "read-write:one,split,gone");
        planted = foreignEntries();
        assertThat(planted).hasSize(TABLES.size() * (PLANTED.size() + 1));
    }

    @AfterEach
    void thePlantedKeysAreUnchanged() {
        assertThat(foreignEntries()).isEqualTo(planted);
    }

    @AfterAll
    static void close() throws IOException {
        port.channel().shutdownNow();
        Files.delete(TOKENS);
    }

    @ParameterizedTest
    @ValueSource(strings = {"one", "split"})
    void everyMethodForKeysWorksWithinThePrefix(String table) throws Exception {
        for (var method : byKey()) {
            port.send(cart, method, valid(method, table)).forEach((way, reply) -> {
                assertThat(reply.reason() + reply.text())
                        .as("%s by %s", method.getName(), way)
                        .matches(way.equals("HTTP") ? "(?s)(OK|KEY_NOT_FOUND).*" : "(?s)OK.*")
                        .doesNotContain("SECRET");
            });
        }
    }

    /** Every bytes or string field is tried, not only those that the server takes for keys. */
    @ParameterizedTest
    @ValueSource(strings = {"one", "split"})
    void anotherUsersKeyInAnyFieldShowsAndChangesNothing(String table) throws Exception {
        for (var method : byKey()) {
            for (var path : textFields(method.getInputType())) {
                String field = path.get(path.size() - 1).getName();
                var request = with(valid(method, table), path, FOREIGN);
                port.send(cart, method, request).forEach((way, reply) -> {
                    String what = method.getName() + " by " + way + " with " + path + ": " + reply.reason();
                    assertThat(reply.text()).as(what).doesNotContain("SECRET");
                    // A start behind the prefix leaves no key in the range, so either error is right.
                    if (!field.equals("start")) {
                        assertThat(reply.isDenied())
                                .as(what)
                                .isEqualTo(KEY_FIELDS.contains(field) || field.equals("table"));
                    }
                });
            }
        }
    }

    @Test
    void everyOtherMethodForKeysDeniesAUserWithAPrefix() throws Exception {
        for (var method : AnyPort.METHODS) {
            var access = ProtoOptions.get(method, OptionsProto.access);
            // The table of Redis commands decides on Execute.
            if (!access.getByKey()
                    && !method.getName().equals("Execute")
                    && !access.getRole().name().equals("ROLE_ANY_TOKEN")) {
                assertThat(port.send(cart, method, about(method, "one")).values())
                        .as(method.getName())
                        .allMatch(Reply::isDenied);
            }
        }
        for (String command : List.of("'GET', '" + FOREIGN + "'", "'SET', '" + FOREIGN + "', 'x'")) {
            assertThat(send(cart, "Execute", "table: 'one' arguments: [" + command + "]"))
                    .allMatch(Reply::isDenied);
        }
        assertThat(send(cart, "Execute", "table: 'one' arguments: ['SET', 'cart:redis', 'x']"))
                .allMatch(reply -> reply.reason().equals("OK"));
        assertThat(send(cart, "ReadPartition", "table: 'one'")).allMatch(Reply::isDenied);
    }

    @Test
    void aDenialIsTheSameForAMissingKeyAndNoLogQuotesTheKey() throws Exception {
        var root = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);
        var loggers = List.of((Logger) LoggerFactory.getLogger(AuditLog.LOGGER), (Logger)
                LoggerFactory.getLogger("io.aitta.requests"));
        var levels = loggers.stream().map(Logger::getLevel).toList();
        var logged = new ListAppender<ILoggingEvent>();
        // Both logs have a limit of lines per second, which other tests have used up.
        Await.until("the denial is in the audit log", () -> {
            loggers.forEach(logger -> logger.setLevel(Level.INFO));
            logged.start();
            root.addAppender(logged);
            try {
                for (String key : List.of(FOREIGN, "other:missing")) {
                    assertThat(send(cart, "Get", "table: 'one' key: '" + key + "'"))
                            .allSatisfy(reply -> assertThat(reply.text())
                                    .contains("the user 'cart' lacks the grant 'read-only:one/other:'"));
                }
            } catch (Exception e) {
                throw new AssertionError(e);
            } finally {
                root.detachAppender(logged);
                for (int i = 0; i < loggers.size(); i++) {
                    loggers.get(i).setLevel(levels.get(i));
                }
            }
            String lines = logged.list.toString();
            assertThat(lines).doesNotContain("other:");
            return lines.contains("\"http Get\" reason=PERMISSION_DENIED") && lines.contains("failed with");
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"one", "split"})
    void aWiderListingIsLimitedToOnePrefixOrDeniedWithAdvice(String table) throws Exception {
        aitta.client().table(table).set("cart:{t}mine", "1").await();
        String of = "table: '" + table + "' ";
        for (String range : List.of("", "prefix: 'car'", "tag: 't'", "start: 'cart' end: 'cart<'", "start: 'b'")) {
            for (String method : List.of("Scan", "ScanPage")) {
                assertThat(send(cart, method, of + "range {" + range + "}"))
                        .allSatisfy(reply ->
                                assertThat(reply.text()).contains("cart:").doesNotContain("SECRET", "view:", "lacks"));
            }
        }
        assertThat(send(cart, "BrowseKeys", of))
                .allSatisfy(reply -> assertThat(reply.text()).contains("cart:").doesNotContain("SECRET"));
        assertThat(aitta.newClient(client -> client.token(cart))
                        .table(table)
                        .count(KeyRange.all().withTag(copyFromUtf8("t")))
                        .await()
                        .keys())
                .isEqualTo(1);
        for (String method : List.of("Scan", "ScanPage", "Count", "Watch", "BrowseKeys", "TakeSnapshot")) {
            assertThat(send(twoPrefixes, method, of))
                    .allSatisfy(reply -> assertThat(reply.text())
                            .contains("lacks the grant 'read-only:" + table + "'", "one of [cart:, view:]"));
        }
        for (String range : List.of("prefix: 'cart'", "tag: 't'", "start: 'cart:' end: 'cart<'", "start: 'cart:'")) {
            assertThat(send(cart, "DeleteRange", of + "range {" + range + "}")).allMatch(Reply::isDenied);
        }
        assertThat(send(cart, "DeleteRange", of + "range {start: 'cart:z' end: 'cart;'}"))
                .allMatch(reply -> reply.reason().equals("OK"));
    }

    @Test
    void aTransactionNeedsOnlyToReadTheKeysOfComparesAndGets() throws Exception {
        String reads = "table: 'split' compares {key: 'view:a' condition {exists: true}}"
                + " then_operations {get {key: 'view:a'}} then_operations {set {key: 'cart:copy'}}";

        assertThat(send(twoPrefixes, "Transaction", reads))
                .allMatch(reply -> reply.reason().equals("OK"));
        assertThat(send(twoPrefixes, "Transaction", reads + " else_operations {delete {key: 'view:a'}}"))
                .allMatch(Reply::isDenied);
    }

    @Test
    void aTransactionNeedsOnlyToReadTheRangesThatItDoesNotDelete() throws Exception {
        var reads = List.of(
                "compares {range_condition {%s empty: true}}",
                "then_operations {scan {%s}}", "else_operations {count {%s}}");
        String deletion = "then_operations {delete_range {%s}}";
        String view = "range {prefix: 'view:'}";
        for (String part : reads) {
            assertThat(send(twoPrefixes, "Transaction", "table: 'split' " + part.formatted(view)))
                    .allMatch(reply -> reply.reason().equals("OK"));
        }
        assertThat(send(twoPrefixes, "Transaction", "table: 'split' " + deletion.formatted(view)))
                .allMatch(Reply::isDenied);
        // Unlike a scan, a range in a transaction is not narrowed: "empty" would be true of a part only.
        for (String part : Iterables.concat(reads, List.of(deletion))) {
            for (String range :
                    List.of("", "range {}", "range {prefix: 'cart'}", "range {tag: 't'}", "range {start: 'cart:'}")) {
                assertThat(send(cart, "Transaction", "table: 'split' " + part.formatted(range)))
                        .allMatch(Reply::isDenied);
            }
        }
    }

    @Test
    void aForgedCursorWithAnotherUsersSnapshotShowsNoOtherKeys() throws Exception {
        List.of("cart:1", "cart:2")
                .forEach(key -> aitta.client().table("one").set(key, "1").await());
        var own = ByteBuffer.wrap(firstCursor(cart));
        byte[] forged = firstCursor(ADMIN);
        // Keep the administrator's snapshot and last key, and make the checksums of the range and the cursor fit.
        var crc = new CRC32C();
        crc.update(ByteBuffer.wrap(forged).putInt(17, own.getInt(17)).array(), 0, 1);
        crc.update(forged, 5, forged.length - 5);
        ByteBuffer.wrap(forged).putInt(1, (int) crc.getValue());

        assertThat(send(
                        cart,
                        "ScanPage",
                        "table: 'one' ordered: true cursor: '" + TextFormat.escapeBytes(forged) + "'"))
                .allSatisfy(reply -> assertThat(reply.text()).contains("points outside of the range"));
    }

    @Test
    void theCursorOfABackupCannotLeadFromAnOwnKeyToOthers() throws Exception {
        var records = send(ADMIN, "ReadPartition", "table: 'one' max_bytes: 1").get(0);
        String cursor = TextFormat.escapeBytes(
                BackupRecord.parseFrom(records.bytes()).getEnd().getCursor());

        assertThat(send(cart, "ReadPartition", "table: 'one' key: 'cart:a' cursor: '" + cursor + "'"))
                .allMatch(reply -> reply.reason().equals("MALFORMED_REQUEST"));
    }

    private static byte[] firstCursor(String token) throws Exception {
        var page =
                send(token, "ScanPage", "table: 'one' ordered: true limit: 1").get(0);
        return ScanResponse.parseFrom(page.bytes()).getCursor().toByteArray();
    }

    @ParameterizedTest
    @ValueSource(strings = {"one", "split"})
    void aWatchShowsOnlyOwnKeysAndEndsWhenItsGrantShrinks(String table) throws Exception {
        String name = "watcher-" + table;
        String watcher = user(name, false, "read-only:" + table + "/cart:");
        var ofAll = WatchResponse.parseFrom(
                send(ADMIN, "Watch", "table: '" + table + "'").get(0).bytes());
        var keys = aitta.client().table(table);
        keys.set("other:{w}SECRET", "SECRET").await();
        keys.delete("other:{w}SECRET").await();
        keys.set("cart:{w}watched", "1").await();

        var events = watch(watcher, WatchRequest.newBuilder().setTable(table).setToken(ofAll.getToken()));
        var seen = new StringBuilder();
        while (!seen.toString().contains("watched")) {
            seen.append(events.next());
        }
        assertThat(seen).doesNotContain("SECRET");

        aitta.client()
                .admin()
                .alterUser(AlterUserRequest.newBuilder()
                        .setName(name)
                        .addGrants("read-only:" + table + "/cart:a")
                        .build());
        assertThatThrownBy(() -> events.forEachRemaining(response -> {})).hasMessageContaining("PERMISSION_DENIED");
    }

    private static Iterator<WatchResponse> watch(String token, WatchRequest.Builder request) {
        var headers = new Metadata();
        headers.put(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), "Bearer " + token);
        return KvGrpc.newBlockingStub(port.channel())
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers))
                .withDeadlineAfter(60, TimeUnit.SECONDS)
                .watch(request.build());
    }

    @ParameterizedTest
    @ValueSource(strings = {"one", "split"})
    void aUserWithAPrefixSeesOnlyItsOwnLocks(String table) throws Exception {
        String of = "table: '" + table + "' ";
        String foreign = of + "key: 'other:SECRET' claim {id: 'a' lease_millis: 3600000}";
        send(writer, "Acquire", foreign);
        send(cart, "Acquire", of + "key: 'cart:lock' claim {id: 'b' lease_millis: 3600000}");

        assertThat(send(writer, "ListLocks", of)).allMatch(reply -> reply.text().contains("SECRET"));
        assertThat(send(cart, "ListLocks", of))
                .hasSize(2)
                .allSatisfy(
                        reply -> assertThat(reply.text()).contains("cart:lock").doesNotContain("SECRET"));
        assertThat(send(twoPrefixes, "ListLocks", of))
                .allSatisfy(reply -> assertThat(reply.text()).contains("one of [cart:, view:]"));
        send(writer, "Release", foreign);
    }

    @Test
    void aLeaseServesOnlyTheUserWhoHasTakenIt() throws Exception {
        String id = grantWithKeys("SECRET-leased", "cart:leased");
        String lease = "table: 'split' lease: '" + id + "'";

        assertThat(send(
                        cart,
                        "Transaction",
                        "table: 'split' then_operations {set {key: 'cart:x' lease: '" + id + "'}}"))
                .allMatch(reply -> reply.reason().equals("LEASE_NOT_FOUND"));
        for (String method : List.of("KeepAlive", "RevokeLease", "EndLease")) {
            assertThat(send(cart, method, lease)).allMatch(Reply::isDenied);
        }
        assertThat(send(cart, "DescribeLease", lease))
                .hasSize(2)
                .allSatisfy(reply ->
                        assertThat(reply.text()).contains("cart:leased").doesNotContain("SECRET"));
        assertThat(send(writer, "DescribeLease", lease))
                .allMatch(reply -> reply.text().contains("SECRET"));
        assertThat(send(writer, "KeepAlive", lease))
                .allMatch(reply -> reply.reason().equals("OK"));
        send(writer, "RevokeLease", lease);
    }

    @Test
    void onlyAnAdministratorEndsALeaseOrALockAndIsAudited() throws Exception {
        String id = grantWithKeys("leased");
        String lock = "table: 'split' key: 'cart:ended' ";
        send(writer, "Acquire", lock + "claim {id: 'a' lease_millis: 3600000}");
        var requests = Map.of(
                "EndLease", "table: 'split' lease: '" + id + "'", "EndLock", lock, "ResumeLocks", "table: 'split'");
        String owner = user("split-admin", false, "admin:split");
        var log = (Logger) LoggerFactory.getLogger(AuditLog.LOGGER);
        Level before = log.getLevel();
        var logged = new ListAppender<ILoggingEvent>();
        logged.start();
        log.setLevel(Level.INFO);
        log.addAppender(logged);
        try {
            for (var request : requests.entrySet()) {
                assertThat(send(writer, request.getKey(), request.getValue())).allMatch(Reply::isDenied);
                assertThat(send(owner, request.getKey(), request.getValue()))
                        .allMatch(reply -> reply.reason().equals("OK"));
                assertThat(logged.list)
                        .map(ILoggingEvent::getFormattedMessage)
                        .filteredOn(line -> line.contains("who=split-admin") && line.contains(request.getKey()))
                        .satisfiesExactly(
                                line -> assertThat(line).contains("\"grpc ", "split", "done"),
                                line -> assertThat(line).contains("\"http ", "table: ", "done"));
            }
        } finally {
            log.detachAppender(logged);
            log.setLevel(before);
        }
        assertThat(aitta.client().table("split").exists("cart:ended").await()).isFalse();
    }

    @Test
    void theCommandLineRevokesAnotherUsersLeaseOnlyForAnAdministrator(@TempDir Path dir) throws Exception {
        var shell = new Shell(aitta.endpoint().toString());
        String id = grantWithKeys("leased");
        Path token = dir.resolve("token");

        shell.run(
                        "-t",
                        "split",
                        "lease",
                        "revoke",
                        id,
                        "--token-file",
                        Files.writeString(token, cart).toString())
                .fails(3, "(PERMISSION_DENIED)\n");
        assertThat(aitta.client().table("split").exists("leased").await()).isTrue();
        shell.run(
                        "-t",
                        "split",
                        "lease",
                        "revoke",
                        id,
                        "--token-file",
                        Files.writeString(token, ADMIN).toString())
                .prints("OK\n");
    }

    /** Returns a lease of the user "writer" in the table "split". A test that leaves its keys there fails. */
    private static String grantWithKeys(String... keys) {
        var table = aitta.newClient(client -> client.token(writer)).table("split");
        String id = table.grantLease(Duration.ofHours(1)).await();
        for (String key : keys) {
            table.set(copyFromUtf8(key), copyFromUtf8("1"), SetOptions.DEFAULT.attachedTo(id))
                    .await();
        }
        return id;
    }

    @Test
    void usersWithTheSameRequestIdDoNotShareItsOutcome() throws Exception {
        String increment = "table: 'one' key: 'cart:counter' amount: 1 header {request_id: 'same'}";
        for (String token : List.of(cart, twoPrefixes, cart)) {
            send(token, "Increment", increment);
        }
        assertThat(send(cart, "Get", "table: 'one' key: 'cart:counter'").get(2).text())
                .isEqualTo("2");
    }

    @Test
    void emptyingATableIsARightOfItsOwn() throws Exception {
        String flusher = user("flusher", true, "read-write:gone");
        String owner = user("gone-admin", false, "admin:gone");
        var requests = List.of(
                Map.entry("Flush", ""),
                Map.entry("DeleteRange", "range {start: '\\0'}"),
                Map.entry("DeleteRange", "range {start: 'a' end: 'z'}"),
                Map.entry("Transaction", "else_operations {delete_range {range {start: 'a' end: 'z'}}}"),
                Map.entry("DeleteRange", "range {end: '\\377'}"));
        for (var request : requests) {
            assertThat(send(writer, request.getKey(), "table: 'one' " + request.getValue()))
                    .allSatisfy(reply -> assertThat(reply.text()).contains("may not empty", "--flush"));
            for (String token : List.of(flusher, owner)) {
                assertThat(send(token, request.getKey(), "table: 'gone' " + request.getValue()))
                        .allMatch(reply -> reply.reason().equals("TABLE_NOT_FOUND"));
            }
        }
        for (String range : List.of("prefix: 'x'", "tag: 'x'", "start: '2025' end: '2026'")) {
            assertThat(send(writer, "DeleteRange", "table: 'one' range {" + range + "}"))
                    .allMatch(reply -> reply.reason().equals("OK"));
            assertThat(send(
                            writer,
                            "Transaction",
                            "table: 'one' then_operations {delete_range {range {" + range + "}}}"))
                    .allMatch(reply -> reply.reason().equals("OK"));
        }
    }

    @Test
    void aTokenSeesOnlyTheNamesOfItsOwnTables() throws Exception {
        String owner = user("one-admin", false, "admin:one,gone");
        for (var method : AnyPort.METHODS) {
            if (!ProtoOptions.get(method, AnnotationsProto.http).hasGet()
                    && !method.getName().equals("WatchTopology")) {
                continue;
            }
            for (String token : List.of(cart, writer, owner)) {
                for (String table : List.of("", "one", "gone")) {
                    assertThat(port.send(token, method, withAllFlags(about(method, table)))
                                    .values())
                            .allSatisfy(reply -> assertThat(reply.text())
                                    .as("%s of '%s'", method.getName(), table)
                                    .doesNotContain("hiddentable", "_meta"));
                }
            }
        }
        for (String method : List.of("ListTables", "GetTopology", "WatchTopology")) {
            assertThat(send(cart, method, "")).allMatch(reply -> reply.text().contains("split"));
            assertThat(send(ADMIN, method, "")).allMatch(reply -> reply.text().contains("hiddentable"));
        }
        for (String page : List.of("/metrics", "/cluster/members")) {
            assertThat(port.http(writer, "GET", page, "").isDenied()).isTrue();
            assertThat(port.http(ADMIN, "GET", page, "").reason()).isEqualTo("OK");
        }
    }

    @Test
    void aMonitorSeesTheClusterButNoKeyAndChangesNothing(@TempDir Path dir) throws Exception {
        String monitor = user("prometheus", true, "monitor");
        // This traffic would make the keys hot, and suggest their prefix as a hash tag.
        for (int i = 0; i < 100; i++) {
            aitta.client()
                    .table("split")
                    .execute("DEL", "SECRET:a", "SECRET:b", "SECRET:c")
                    .await();
        }
        for (var method : AnyPort.METHODS) {
            var role = ProtoOptions.get(method, OptionsProto.access).getRole().name();
            boolean isAllowed = role.equals("ROLE_MONITOR") || role.equals("ROLE_ANY_TOKEN");
            // Only the reader who has taken a snapshot knows its id.
            boolean changesNothing =
                    ProtoOptions.get(method, AnnotationsProto.http).hasGet()
                            || List.of("WatchTopology", "GetTime", "Pipeline", "CloseSnapshot")
                                    .contains(method.getName());
            assertThat(!isAllowed || changesNothing).as(method.getName()).isTrue();
            for (String table : List.of("", "split")) {
                if (method.getName().equals("Execute") || !isAllowed && table.isEmpty()) {
                    continue;
                }
                var request = isAllowed ? withAllFlags(about(method, table)) : about(method, table);
                port.send(monitor, method, request).forEach((way, reply) -> {
                    String what = method.getName() + " by " + way + ": " + reply.reason();
                    assertThat(reply.isDenied()).as(what).isEqualTo(!isAllowed);
                    assertThat(reply.text()).as(what).doesNotContain("SECRET", FOREIGN);
                });
            }
        }
        assertThat(send(monitor, "Execute", "table: 'one' arguments: ['GET', 'cart']"))
                .allMatch(Reply::isDenied);
        assertThat(send(monitor, "ListTables", ""))
                .allMatch(reply -> reply.text().contains("hiddentable"));
        for (String page : List.of("/metrics", "/cluster/members")) {
            var reply = port.http(monitor, "GET", page, "");
            assertThat(reply.reason()).isEqualTo("OK");
            assertThat(reply.text()).doesNotContain("SECRET");
        }
        assertThat(port.http(monitor, "GET", "/route-of-an-application", "").isDenied())
                .isTrue();

        var shell = new Shell(aitta.endpoint().toString());
        Path token = Files.writeString(dir.resolve("token"), monitor);
        for (String command : List.of("check", "wait-healthy", "info", "topology", "upgrade status")) {
            var result = shell.run((command + " --token-file " + token).split(" "));
            assertThat(result.err()).as(command).doesNotContain("lacks the grant");
            assertThat(result.out()).as(command).isNotEmpty().doesNotContain("SECRET");
        }
    }

    @Test
    void aMonitorOfOneTableSeesNoOther() throws Exception {
        String monitor = user("one-monitor", false, "monitor:one");
        assertThat(send(monitor, "GetInfo", "table: 'one'")).noneMatch(Reply::isDenied);
        assertThat(send(monitor, "GetInfo", "table: 'split'")).allMatch(Reply::isDenied);
        assertThat(send(monitor, "CheckCluster", ""))
                .allMatch(reply -> reply.text().contains("'monitor' for all tables"));
        assertThat(send(monitor, "ListTables", ""))
                .noneMatch(reply -> reply.text().contains("hiddentable"));
    }

    /** The requests are about a table that does not exist, so that those which are allowed change nothing. */
    @Test
    void httpAndGrpcAllowTheSame() throws Exception {
        var tokens = new ArrayList<>(List.of(cart, writer));
        for (String grant :
                List.of("read-only:gone", "admin:gone", "admin:one", "monitor", "read-only", "read-write")) {
            tokens.add(user("user" + tokens.size(), false, grant));
        }
        for (var method : AnyPort.METHODS) {
            for (String token : ProtoOptions.has(method, AnnotationsProto.http) ? tokens : List.<String>of()) {
                var request = about(method, "gone").toBuilder();
                if (method.getName().equals("CreateTable")) {
                    TextFormat.merge("partitions: 1000000", request);
                }
                var replies = port.send(token, method, request.build());
                assertThat(replies.values().stream().map(Reply::isDenied).distinct())
                        .as("%s for user %d: %s", method.getName(), tokens.indexOf(token), replies)
                        .hasSize(1);
            }
        }
        assertThat(send(tokens.get(3), "DropTable", "name: 'gone'"))
                .allMatch(reply -> reply.reason().equals("TABLE_NOT_FOUND"));
    }

    @Test
    void theCommandLineWorksWithinThePrefix(@TempDir Path dir) throws Exception {
        var shell = new Shell(aitta.endpoint().toString());
        String user = user("cli", false, "read-write:one/cart:cli:,split/cart:cli:");
        String token = Files.writeString(dir.resolve("token"), user).toString();
        Function<String, Shell.Result> run = line -> shell.run((line + " --token-file " + token).split(" "));
        for (String table : TABLES) {
            var keys = aitta.client().table(table);
            // Too large for one reply, so that the export reads it from a snapshot.
            keys.execute("SETBIT", "cart:cli:bitmap", "20000000", "1").await();
            keys.execute("HSET", "cart:cli:hash", "field", "1").await();
            assertThat(run.apply("-t " + table + " set cart:cli:key 1").out()).isEqualTo("OK\n");
            assertThat(run.apply("-t " + table + " scan").out())
                    .contains("cart:cli:key")
                    .doesNotContain("SECRET");
        }
        assertThat(run.apply("table list").out()).contains("split").doesNotContain("hiddentable");
        assertThat(run.apply("backup create --tables-only " + dir.resolve("backup"))
                        .err())
                .contains("needs the grant 'read-only' for all tables");

        Path file = dir.resolve("keys.jsonl");
        String advice = "--consistency eventual";
        assertThat(run.apply("-t split export " + file).err()).contains(advice);
        for (String export : List.of("-t split export " + file + " " + advice, "-t one export --overwrite " + file)) {
            var exported = run.apply(export);
            assertThat(exported.out()).as(exported.err()).startsWith("exported");
            assertThat(Files.readString(file))
                    .contains("cart:cli:key", "cart:cli:hash", "cart:cli:bitmap")
                    .doesNotContain("SECRET");
        }
        TABLES.forEach(
                table -> aitta.client().table(table).delete("cart:cli:bitmap").await());
    }

    // ---- users and data

    private static String user(String name, boolean mayFlush, String... grants) {
        String token = Tokens.create();
        aitta.client()
                .admin()
                .createUser(CreateUserRequest.newBuilder()
                        .setName(name)
                        .addAllGrants(List.of(grants))
                        .setFlush(mayFlush)
                        .setTokenHash(Tokens.hashed(token))
                        .build());
        Await.until("the node knows the user", () -> {
            try {
                return send(token, "GetTime", "").get(0).reason().equals("OK");
            } catch (Exception e) {
                throw new AssertionError(e);
            }
        });
        return token;
    }

    private static Set<String> foreignEntries() {
        var found = new TreeSet<String>();
        for (String table : TABLES) {
            try (var entries = aitta.client().table(table).scan(KeyRange.all(), ScanOptions.DEFAULT)) {
                entries.forEachRemaining(entry -> {
                    if (!entry.key().toStringUtf8().startsWith("cart:")) {
                        found.add(table + " " + entry.key().toStringUtf8() + " "
                                + entry.value().version());
                    }
                });
            }
        }
        return found;
    }

    // ---- requests

    private static List<Reply> send(String token, String name, String text) throws Exception {
        var method = AnyPort.METHODS.stream()
                .filter(candidate -> candidate.getName().equals(name))
                .findFirst()
                .orElseThrow();
        var request = DynamicMessage.newBuilder(method.getInputType());
        TextFormat.merge(text, request);
        return List.copyOf(port.send(token, method, request.build()).values());
    }

    private static List<MethodDescriptor> byKey() {
        return AnyPort.METHODS.stream()
                .filter(method -> ProtoOptions.get(method, OptionsProto.access).getByKey())
                .toList();
    }

    /** A request that names a table if its method has one, and is otherwise empty or within the prefix. */
    private static Message about(MethodDescriptor method, String table) {
        var access = ProtoOptions.get(method, OptionsProto.access);
        var field = method.getInputType().findFieldByName(access.getTable());
        var request = DynamicMessage.newBuilder(method.getInputType());
        return access.getByKey()
                ? valid(method, table)
                : (field == null ? request : request.setField(field, table)).build();
    }

    private static Message withAllFlags(Message request) {
        var flagged = request.toBuilder();
        request.getDescriptorForType().getFields().stream()
                .filter(field -> field.getJavaType() == JavaType.BOOLEAN
                        && !field.getName().equals("history"))
                .forEach(field -> flagged.setField(field, true));
        return flagged.build();
    }

    private static Message valid(MethodDescriptor method, String table) {
        String key = "cart:" + method.getName();
        return valid(method.getInputType(), Map.of("table", table, "key", key, "keys", key, "prefix", key));
    }

    /** Sets the given fields and those that a request needs, with one element in each list. */
    private static Message valid(Descriptor type, Map<String, String> given) {
        var message = DynamicMessage.newBuilder(type);
        for (FieldDescriptor field : type.getFields()) {
            var oneof = field.getContainingOneof();
            String name = field.getName();
            if (oneof != null && message.hasOneof(oneof) || field.hasOptionalKeyword() && !name.equals("value")) {
                continue;
            }
            if (given.containsKey(name) || List.of("value", "name").contains(name)) {
                put(message, field, text(field, given.getOrDefault(name, "1")));
            } else if (name.equals("id")) {
                put(message, field, UUID.randomUUID().toString());
            } else if (name.equals("lease_millis") || name.equals("time_to_live_millis")) {
                put(message, field, 3_600_000L);
            } else if (name.equals("lease") && type.getName().matches("(KeepAlive|RevokeLease|DescribeLease)Request")) {
                put(message, field, leaseOfCart(given.get("table")));
            } else if (name.equals("exists")) {
                put(message, field, true);
            } else if (field.getJavaType() == JavaType.MESSAGE
                    && (field.isRepeated()
                            || oneof != null
                            || List.of("range", "claim").contains(name)
                            || type.getName().equals("Compare") && name.equals("condition"))) {
                put(message, field, valid(field.getMessageType(), given));
            }
        }
        if (type.getName().equals("AcquireRequest")) {
            put(message, type.findFieldByName("wait_millis"), 0L);
        }
        return message.build();
    }

    /** Each request gets a new lease, because some end it. */
    private static String leaseOfCart(String table) {
        return TABLES.contains(table)
                ? cartClient.table(table).grantLease(Duration.ofHours(1)).await()
                : "0".repeat(32);
    }

    /** The paths to all bytes and string fields, at any depth. */
    private static List<List<FieldDescriptor>> textFields(Descriptor type) {
        var paths = new ArrayList<List<FieldDescriptor>>();
        for (FieldDescriptor field : type.getFields()) {
            if (field.getJavaType() == JavaType.MESSAGE) {
                for (var nested : textFields(field.getMessageType())) {
                    var path = new ArrayList<>(List.of(field));
                    path.addAll(nested);
                    paths.add(path);
                }
            } else if (field.getJavaType() == JavaType.STRING || field.getJavaType() == JavaType.BYTE_STRING) {
                paths.add(List.of(field));
            }
        }
        return paths;
    }

    /** Sets a field at a path. A list gets a second element, behind the one that is allowed. */
    private static Message with(Message message, List<FieldDescriptor> path, String value) {
        var field = path.get(0);
        var changed = message.toBuilder();
        if (path.size() == 1) {
            put(changed, field, text(field, value));
        } else {
            var nested = !field.isRepeated() && message.hasField(field)
                    ? (Message) message.getField(field)
                    : valid(field.getMessageType(), Map.of("key", "cart:nested", "prefix", "cart:nested"));
            put(changed, field, with(nested, path.subList(1, path.size()), value));
        }
        return changed.build();
    }

    private static Object text(FieldDescriptor field, String text) {
        return field.getJavaType() == JavaType.STRING ? text : ByteString.copyFromUtf8(text);
    }

    private static void put(Message.Builder message, FieldDescriptor field, Object value) {
        if (field.isRepeated()) {
            message.addRepeatedField(field, value);
        } else {
            message.setField(field, value);
        }
    }
}
