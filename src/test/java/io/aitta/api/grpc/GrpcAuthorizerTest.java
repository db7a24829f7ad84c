package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import com.google.rpc.ErrorInfo;
import io.aitta.Await;
import io.aitta.api.Eventually;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Quotas;
import io.aitta.platform.security.TokenAuthorizer;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.BackupProto;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.LoadProto;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.aitta.redis.commands.scripts.Scripts;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.Status.Code;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.health.v1.HealthProto;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.LoggerFactory;

/**
 * Tests which token may call which method of the gRPC server. The test covers all methods in the service descriptors
 * and all requests of a streaming session. A new method is for cluster administrators only, until its rights are stated
 * here and in the options that {@link RpcPermission} reads.
 */
@Timeout(120)
@Tag("slow")
class GrpcAuthorizerTest {
    /**
     * Methods that every valid token may call, whatever its table. Clients use them to find the nodes of their table.
     */
    private static final Set<String> FOR_EVERY_TOKEN =
            Set.of("Kv/GetTime", "Admin/ListTables", "Admin/ListNodes", "Admin/GetTopology", "Admin/WatchTopology");
    /** Methods that need no token, because load balancers call them. */
    private static final Set<String> FOR_EVERYONE = Set.of("Health/Check", "Health/Watch");

    private static final Set<String> FOR_READERS_OF_THE_TABLE = Set.of(
            "Backup/ReadPartition",
            "Backup/AnnounceBackup",
            "Kv/Get",
            "Kv/Exists",
            "Kv/TimeToLive",
            "Kv/MultiGet",
            "Kv/Scan",
            "Kv/ScanPage",
            "Kv/Count",
            "Kv/Watch",
            "Kv/TakeSnapshot",
            "Kv/ListLeases",
            "Kv/DescribeLease",
            "Admin/GetInfo",
            "Admin/DescribeTable",
            "Admin/ListPartitions",
            "Admin/DescribePartition",
            "Admin/ListSnapshots",
            "Admin/ListWatches",
            "Admin/ListMigrations");

    private static final Set<String> FOR_ADMINISTRATORS_OF_THE_TABLE = Set.of(
            "Admin/CreateTable",
            "Admin/AlterTable",
            "Admin/DropTable",
            "Admin/SetTableReplicas",
            "Admin/SetTableLearners",
            "Admin/SplitTable",
            "Admin/CompareReplicas",
            "Admin/GetDiskUsage",
            "Admin/EndSnapshot",
            "Admin/ResumeLocks",
            "Kv/EndLease",
            "Loads/BeginLoad",
            "Loads/DescribeLoad",
            "Loads/AppendRun",
            "Loads/CopyRuns",
            "Loads/DigestRows",
            "Loads/FinishLoad",
            "Loads/CancelLoad");

    /** Any grant for the table suffices. The call reads nothing, and needs the snapshot's secret name. */
    private static final String CLOSE_SNAPSHOT = "Kv/CloseSnapshot";

    private static final String PIPELINE = "Kv/Pipeline";

    private static final String ADMIN = Tokens.create();
    private static final String OF_ANOTHER_TABLE = Tokens.create();
    private static final String READER = Tokens.create();
    private static final String READER_OF_ALL = Tokens.create();
    private static final String WRITER = Tokens.create();
    private static final String OWNER = Tokens.create();
    private static final String WITHOUT_SCRIPTS = Tokens.create();
    private static final String UNKNOWN = Tokens.create();
    private static final List<String> TOKENS = List.of(ADMIN, OF_ANOTHER_TABLE, READER, WRITER, OWNER, UNKNOWN);

    @TempDir
    private static Path dir;

    private static TokenAuthorizer access;
    private static OpenServer open;
    private static final ListAppender<ILoggingEvent> LOGGED = new ListAppender<>();

    @BeforeAll
    static void open() throws Exception {
        var root = (Logger) LoggerFactory.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
        LOGGED.start();
        root.addAppender(LOGGED);
        ((Logger) LoggerFactory.getLogger(AuditLog.LOGGER)).setLevel(Level.INFO);
        access = new TokenAuthorizer(tokens(
                line("ops", ADMIN, "admin"),
                line("other-admin", OF_ANOTHER_TABLE, "admin:another"),
                line("reader", READER, "read-only:default"),
                line("reader-of-all", READER_OF_ALL, "read-only"),
                line("writer", WRITER, "read-write:def*"),
                line("plain", WITHOUT_SCRIPTS, "admin") + " no-scripts",
                line("owner", OWNER, "admin:default")));
        open = new OpenServer(
                OpenServer.GRPC,
                OpenServer.LIMITS,
                new PortSecurity(access, new AuditLog(), Optional.empty(), Quotas.none()));
    }

    @AfterAll
    static void close() throws Exception {
        open.close();
        ((Logger) LoggerFactory.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME)).detachAppender(LOGGED);
    }

    @Test
    void withoutATokenOnlyHealthChecksAreServed() {
        for (var method : methods().toList()) {
            if (!FOR_EVERYONE.contains(name(method))) {
                assertThat(respond(method, null)).as(name(method)).isEqualTo("UNAUTHENTICATED NO_TOKEN");
            }
        }
        assertThat(respond(method("Health/Check"), null)).isEqualTo("served");
    }

    @Test
    void withAnUnknownTokenOnlyHealthChecksAreServed() {
        for (var method : methods().toList()) {
            if (!FOR_EVERYONE.contains(name(method))) {
                assertThat(respond(method, UNKNOWN)).as(name(method)).isEqualTo("UNAUTHENTICATED UNKNOWN_TOKEN");
            }
        }
    }

    @Test
    void aTokenOfAnotherTableIsRejectedByEveryRestrictedMethod() {
        var before = open.partitions.contents();
        for (var method : methods().toList()) {
            String name = name(method);
            if (FOR_EVERYONE.contains(name) || name.equals(PIPELINE)) {
                continue;
            }
            if (FOR_EVERY_TOKEN.contains(name)) {
                assertThat(respond(method, OF_ANOTHER_TABLE)).as(name).doesNotContain("PERMISSION_DENIED");
            } else {
                assertThat(respond(method, OF_ANOTHER_TABLE)).as(name).isEqualTo("PERMISSION_DENIED PERMISSION_DENIED");
            }
        }
        assertThat(open.partitions.contents()).isEqualTo(before);
    }

    @Test
    void eachCallOfASessionIsAuthorizedForItsOwnTable() throws Exception {
        for (var request : callRequests()) {
            assertThat(inSession(call(request), OF_ANOTHER_TABLE))
                    .as(request.getName())
                    .isEqualTo("PERMISSION_DENIED");
            boolean reads = Set.of("get", "exists", "time_to_live", "multi_get", "scan_page", "count")
                    .contains(request.getName());
            assertThat(inSession(call(request), READER))
                    .as(request.getName())
                    .matches(outcome -> outcome.equals("PERMISSION_DENIED") != reads);
            assertThat(inSession(call(request), WRITER)).as(request.getName()).isNotEqualTo("PERMISSION_DENIED");
        }
    }

    @Test
    void aRedisCommandNeedsTheRoleThatMatchesItsEffect() throws Exception {
        assertThat(inSession(redis("LLEN"), READER)).isNotEqualTo("PERMISSION_DENIED");
        assertThat(inSession(redis("LLEN"), OF_ANOTHER_TABLE)).isEqualTo("PERMISSION_DENIED");
        assertThat(inSession(redis("EVAL_RO"), READER)).isNotEqualTo("PERMISSION_DENIED");
        assertThat(inSession(redis("EVAL"), READER)).isEqualTo("PERMISSION_DENIED");
        assertThat(inSession(redis("LPOP"), READER)).isEqualTo("PERMISSION_DENIED");
    }

    @Test
    void onlyAnAdministratorMakesATableFollowRedis() throws Exception {
        assertThat(inSession(redis("FOLLOW", "STOP"), WRITER)).isEqualTo("PERMISSION_DENIED");
        byte[] request =
                redis("FOLLOW", "START", "run", "0").getCalls(0).getExecute().toByteArray();
        assertThat(respond("aitta.v1.Kv/Execute", request, WRITER)).contains("PERMISSION_DENIED");
        assertThat(respond("aitta.v1.Kv/Execute", request, OWNER)).doesNotContain("PERMISSION_DENIED");
    }

    @Test
    void scriptsCanBeWithheldFromAToken() throws Exception {
        for (String command : List.of("EVAL", "EVAL_RO", "EVALSHA", "evalsha_ro")) {
            assertThat(inSession(redis(command), WITHOUT_SCRIPTS)).as(command).isEqualTo("PERMISSION_DENIED");
            byte[] request = redis(command).getCalls(0).getExecute().toByteArray();
            assertThat(respond("aitta.v1.Kv/Execute", request, WITHOUT_SCRIPTS))
                    .as(command)
                    .startsWith("PERMISSION_DENIED");
        }
        assertThat(inSession(redis("LPOP"), WITHOUT_SCRIPTS)).isNotEqualTo("PERMISSION_DENIED");
    }

    @Test
    void aScriptIsStoredForTheTokenThatSentIt() throws Exception {
        String sha = Scripts.sha(ByteString.copyFromUtf8("return 1"));
        byte[] bySha = redis("EVALSHA", sha, "0").getCalls(0).getExecute().toByteArray();
        inSession(redis("EVAL", "return 1", "0"), WRITER);
        assertThat(respond("aitta.v1.Kv/Execute", bySha, WRITER)).isEqualTo("served");
        assertThat(respond("aitta.v1.Kv/Execute", bySha, OWNER)).contains("MALFORMED_REQUEST");
    }

    private static PipelineRequest redis(String... command) {
        var request = PipelineRequest.newBuilder();
        request.addCallsBuilder()
                .setId(1)
                .getExecuteBuilder()
                .setTable("default")
                .addAllArguments(
                        Stream.of(command).map(ByteString::copyFromUtf8).toList());
        return request.build();
    }

    @Test
    void aReaderOfTheTableReadsAndDoesNothingElse() {
        for (var method : methods().toList()) {
            String name = name(method);
            boolean allowed = FOR_READERS_OF_THE_TABLE.contains(name)
                    || FOR_EVERY_TOKEN.contains(name)
                    || FOR_EVERYONE.contains(name)
                    || name.equals(CLOSE_SNAPSHOT)
                    || name.equals(PIPELINE);
            assertThat(respond(method, READER))
                    .as(name)
                    .matches(response -> response.contains("PERMISSION_DENIED") != allowed);
        }
    }

    @Test
    void aWriterOfTheTableReadsAndWritesAndAdministersNothing() {
        for (var method : methods().toList()) {
            String name = name(method);
            boolean allowed = name.startsWith("Kv/") && !FOR_ADMINISTRATORS_OF_THE_TABLE.contains(name)
                    || FOR_READERS_OF_THE_TABLE.contains(name)
                    || FOR_EVERY_TOKEN.contains(name)
                    || FOR_EVERYONE.contains(name);
            assertThat(respond(method, WRITER))
                    .as(name)
                    .matches(response -> response.contains("PERMISSION_DENIED") != allowed);
        }
    }

    @Test
    void anAdministratorOfATableAdministersThatTableAndNotTheCluster() {
        for (var method :
                methods().filter(one -> name(one).startsWith("Admin/")).toList()) {
            String name = name(method);
            boolean allowed = FOR_ADMINISTRATORS_OF_THE_TABLE.contains(name)
                    || FOR_READERS_OF_THE_TABLE.contains(name)
                    || FOR_EVERY_TOKEN.contains(name);
            assertThat(respond(method, OWNER))
                    .as(name)
                    .matches(response -> response.contains("PERMISSION_DENIED") != allowed);
        }
    }

    @Test
    void anAdministratorOfTheClusterIsNeverDenied() {
        for (var method : methods().toList()) {
            assertThat(respond(method, ADMIN)).as(name(method)).doesNotContain("DENIED", "UNAUTHENTICATED");
        }
    }

    @Test
    void aReaderOfAllTablesMayDescribeTheTableWithTheHashesButNotReadIt() {
        for (var method : methods()
                .filter(one -> FOR_READERS_OF_THE_TABLE.contains(name(one)))
                .toList()) {
            var type = method.getInputType();
            var table = type.findFieldByName(type.findFieldByName("table") == null ? "name" : "table");
            byte[] request =
                    about(type).toBuilder().setField(table, "_meta").build().toByteArray();
            String response =
                    respond(method.getService().getFullName() + "/" + method.getName(), request, READER_OF_ALL);

            assertThat(response.contains("PERMISSION_DENIED"))
                    .as(name(method))
                    .isEqualTo(
                            !name(method).startsWith("Admin/") || name(method).matches(".*/List(Snapshots|Watches)"));
        }
    }

    @Test
    void reflectionNeedsAToken() {
        assertThat(respond("grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", new byte[0], null))
                .isEqualTo("UNAUTHENTICATED NO_TOKEN");
        assertThat(respond("grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", new byte[0], READER))
                .doesNotContain("UNAUTHENTICATED");
    }

    @Test
    void idleSessionsAndStreamsEndWhenTheirTokenIsRevoked() throws Exception {
        String passing = Tokens.create();
        var mine = new TokenAuthorizer(tokens(line("passing", passing, "admin")));
        try (var server = new OpenServer(
                OpenServer.GRPC,
                OpenServer.LIMITS,
                new PortSecurity(mine, new AuditLog(), Optional.empty(), Quotas.none()))) {
            var session = new Client(server, "aitta.v1.Kv/Pipeline", passing);
            var get = call(callRequests().get(0));
            session.call.sendMessage(get.toByteArray());
            assertThat(session.nextOutcome()).isNotEqualTo("UNKNOWN_TOKEN");
            var watch = new Client(server, "aitta.v1.Admin/WatchTopology", passing);
            watch.call.sendMessage(new byte[0]);
            watch.call.halfClose();
            assertThat(watch.messages.poll(20, TimeUnit.SECONDS)).isNotNull();
            var reflection =
                    new Client(server, "grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", passing);
            // A request for the list of services.
            reflection.call.sendMessage(new byte[] {0x3a, 0});
            assertThat(reflection.messages.poll(20, TimeUnit.SECONDS)).isNotNull();

            mine.replace(tokens(line("other", Tokens.create(), "admin")));
            assertThat(reflection.status().isOk()).isFalse();
            assertThat(watch.status().getCode()).isEqualTo(Code.UNAUTHENTICATED);
            assertThat(session.status().getCode()).isEqualTo(Code.UNAUTHENTICATED);
        }
    }

    @Test
    @SuppressWarnings("try")
    void aRevokedUserKeepsNeitherAnUnreadSessionNorItsConnection() throws Exception {
        String passing = Tokens.create();
        var mine = new TokenAuthorizer(tokens(line("passing", passing, "admin")));
        var two = new GrpcSettings(0, 2, Duration.ofSeconds(5), Duration.ofSeconds(30), Duration.ofMinutes(2), 2 << 20);
        try (var server = new OpenServer(
                        two,
                        OpenServer.LIMITS,
                        new PortSecurity(mine, new AuditLog(), Optional.empty(), Quotas.none()));
                var first = unreadSession(server, passing);
                var second = unreadSession(server, passing)) {
            Await.until("both sessions are open", () -> server.admission.pipelines() == 2);

            mine.replace(tokens(line("ops", ADMIN, "admin")));

            // After 30 s, the server would close the connections anyway, because the clients ignore its pings.
            Await.until("both sessions have ended", Duration.ofSeconds(20), () -> server.admission.pipelines() == 0);
            Eventually.holds(() -> {
                server.channel.resetConnectBackoff();
                assertThatCode(() -> HealthGrpc.newBlockingStub(server.channel)
                                .check(HealthCheckRequest.getDefaultInstance()))
                        .doesNotThrowAnyException();
            });
        }
    }

    /** Opens a session whose flow-control window is 0, and whose calls cause more errors than the engine buffers. */
    private static RawHttp2 unreadSession(OpenServer server, String token) throws Exception {
        var calls = PipelineRequest.newBuilder();
        for (int i = 0; i < 4_000; i++) {
            calls.addCalls(PipelineCall.getDefaultInstance());
        }
        byte[] message = calls.build().toByteArray();
        byte[] prefix =
                ByteBuffer.allocate(5).put((byte) 0).putInt(message.length).array();
        var client =
                new RawHttp2(new Socket("127.0.0.1", server.server.address().getPort()));
        client.start(
                RawHttp2.frame(RawHttp2.SETTINGS, 0, 0, RawHttp2.setting(4, 0)),
                RawHttp2.frame(
                        RawHttp2.HEADERS,
                        RawHttp2.END_HEADERS,
                        1,
                        RawHttp2.field(":method", "POST"),
                        RawHttp2.field(":scheme", "http"),
                        RawHttp2.field(":path", "/aitta.v1.Kv/Pipeline"),
                        RawHttp2.field("content-type", "application/grpc"),
                        RawHttp2.field("authorization", "Bearer " + token)),
                RawHttp2.frame(RawHttp2.DATA, 0, 1, prefix, message));
        return client;
    }

    @Test
    void aTokenChangeAppliesToOpenSessionsAndStreams() throws Exception {
        String passing = Tokens.create();
        var mine = new TokenAuthorizer(tokens(line("passing", passing, "admin")));
        try (var server = new OpenServer(
                OpenServer.GRPC,
                OpenServer.LIMITS,
                new PortSecurity(mine, new AuditLog(), Optional.empty(), Quotas.none()))) {
            var session = new Client(server, "aitta.v1.Kv/Pipeline", passing);
            var get = call(callRequests().get(0));
            session.call.sendMessage(get.toByteArray());
            assertThat(session.nextOutcome()).isEmpty();
            var watch = new Client(server, "aitta.v1.Admin/WatchTopology", passing);
            watch.call.sendMessage(new byte[0]);
            watch.call.halfClose();
            assertThat(watch.messages.poll(20, TimeUnit.SECONDS)).isNotNull();

            mine.replace(tokens(line("passing", passing, "admin:another")));
            session.call.sendMessage(get.toByteArray());
            assertThat(session.nextOutcome()).isEqualTo("PERMISSION_DENIED");

            mine.replace(tokens(line("other", Tokens.create(), "admin")));
            server.topology.publish(FakeTopology.of(4, "default", 16));
            assertThat(watch.status().getCode()).isEqualTo(Code.UNAUTHENTICATED);
            assertThat(watch.messages).isEmpty();
        }
    }

    @Test
    void adminCommandsAndRejectionsAreAuditedWithoutTokensKeysOrValues() {
        respond(method("Admin/DropTable"), OWNER);
        respond(method("Kv/Set"), READER);
        respond(method("Kv/Set"), WRITER);
        respond(method("Kv/Set"), UNKNOWN);
        var audited = LOGGED.list.stream()
                .filter(event -> event.getLoggerName().equals(AuditLog.LOGGER))
                .map(ILoggingEvent::getFormattedMessage)
                .toList();
        assertThat(audited)
                .anySatisfy(line -> assertThat(line)
                        .startsWith("requested: who=owner from=127.0.0.1:")
                        .contains("action=\"grpc Admin/DropTable\"", "outcome=", "name: 'default'"));
        assertThat(List.copyOf(LOGGED.list)).allSatisfy(event -> {
            assertThat(event.getFormattedMessage()).doesNotContain(TOKENS);
            assertThat(event.getFormattedMessage()).doesNotContain("secret-key", "secret-value");
        });
    }

    // ---- every method

    private static Stream<MethodDescriptor> methods() {
        return Stream.of(
                        KvProto.getDescriptor(),
                        AdminProto.getDescriptor(),
                        BackupProto.getDescriptor(),
                        LoadProto.getDescriptor(),
                        HealthProto.getDescriptor())
                .flatMap(file -> file.getServices().stream())
                .flatMap(service -> service.getMethods().stream());
    }

    private static MethodDescriptor method(String name) {
        return methods().filter(one -> name(one).equals(name)).findFirst().orElseThrow();
    }

    private static String name(MethodDescriptor method) {
        return method.getService().getName() + "/" + method.getName();
    }

    private static List<FieldDescriptor> callRequests() {
        return PipelineCall.getDescriptor().getRealOneofs().get(0).getFields();
    }

    private static PipelineRequest call(FieldDescriptor request) throws Exception {
        return PipelineRequest.newBuilder()
                .addCalls(PipelineCall.newBuilder()
                        .setId(1)
                        .setField(
                                request,
                                PipelineCall.newBuilder()
                                        .newBuilderForField(request)
                                        .mergeFrom(
                                                about(request.getMessageType()).toByteString())
                                        .build()))
                .build();
    }

    /** Creates a request for the table {@code default}, if requests of this type name a table. */
    private static Message about(Descriptor type) {
        var request = DynamicMessage.newBuilder(type);
        for (String field : List.of("table", "name")) {
            var found = type.findFieldByName(field);
            if (found != null) {
                request.setField(found, "default");
            }
        }
        var key = type.findFieldByName("key");
        if (key != null && key.getJavaType() == FieldDescriptor.JavaType.BYTE_STRING) {
            request.setField(key, ByteString.copyFromUtf8("secret-key"));
        }
        var value = type.findFieldByName("value");
        if (value != null && value.getJavaType() == FieldDescriptor.JavaType.BYTE_STRING) {
            request.setField(value, ByteString.copyFromUtf8("secret-value"));
        }
        return request.build();
    }

    /** Returns {@code served} if a response comes, otherwise the status code and the reason of the error. */
    private static String respond(MethodDescriptor method, String token) {
        return respond(
                method.getService().getFullName() + "/" + method.getName(),
                about(method.getInputType()).toByteArray(),
                token);
    }

    private static String respond(String path, byte[] request, String token) {
        var client = new Client(open, path, token);
        client.call.sendMessage(request);
        client.call.halfClose();
        try {
            return client.begun.get(20, TimeUnit.SECONDS);
        } catch (Exception failure) {
            throw new AssertionError(path, failure);
        } finally {
            client.call.cancel("seen enough", null);
        }
    }

    private static String inSession(PipelineRequest request, String token) throws Exception {
        var client = new Client(open, "aitta.v1.Kv/Pipeline", token);
        client.call.sendMessage(request.toByteArray());
        try {
            return client.nextOutcome();
        } finally {
            client.call.cancel("seen enough", null);
        }
    }

    private static String line(String name, String token, String roles) {
        return TokenFile.line(name, token, Grant.parse(roles));
    }

    private static TokenFile tokens(String... lines) throws Exception {
        return TokenFile.read(Files.write(dir.resolve("tokens"), List.of(lines)));
    }

    /** One call or stream of a client with a token. */
    private static final class Client extends ClientCall.Listener<byte[]> {
        final ClientCall<byte[], byte[]> call;
        final LinkedBlockingQueue<byte[]> messages = new LinkedBlockingQueue<>();
        final CompletableFuture<String> begun = new CompletableFuture<>();
        private final CompletableFuture<Status> ended = new CompletableFuture<>();

        Client(OpenServer server, String method, String token) {
            var headers = new Metadata();
            if (token != null) {
                headers.put(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), "Bearer " + token);
            }
            call = server.channel.newCall(
                    WireTest.bytes(method).toBuilder()
                            .setType(io.grpc.MethodDescriptor.MethodType.BIDI_STREAMING)
                            .build(),
                    CallOptions.DEFAULT);
            call.start(this, headers);
            call.request(1_000);
        }

        /** Waits for the next response and returns the reason of its error; empty if it is no error. */
        String nextOutcome() throws Exception {
            byte[] message = messages.poll(20, TimeUnit.SECONDS);
            assertThat(message).as("a response; the session: %s", ended).isNotNull();
            return PipelineResponse.parseFrom(message).getResults(0).getError().getReason();
        }

        Status status() {
            return ended.orTimeout(20, TimeUnit.SECONDS).join();
        }

        @Override
        public void onMessage(byte[] message) {
            messages.add(message);
            begun.complete("served");
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            begun.complete(status.getCode() + " " + reason(status, trailers));
            ended.complete(status);
        }

        private static String reason(Status status, Metadata trailers) {
            try {
                return OpenServer.detail(status.asRuntimeException(trailers), ErrorInfo.class)
                        .getReason();
            } catch (AssertionError | NullPointerException none) {
                return "";
            }
        }
    }
}
