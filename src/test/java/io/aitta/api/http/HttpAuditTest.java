package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.common.UserSyntax;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenAuthorizer;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.ErrorReason;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.Socket;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests what the audit log contains about requests to the HTTP port, with different guards. */
@Timeout(60)
class HttpAuditTest {
    private static final String MIGRATE = "/aitta/v1/partitions/orders/3/migrate";
    private static final String MIGRATION = "{\"from\":\"n1\",\"to\":\"n2\"}";
    private static final String FROM_HERE = " from=127\\.0\\.0\\.1:[0-9]+ ";

    private final String admin = Tokens.create();
    private final String reader = Tokens.create();
    private final Logger log = (Logger) org.slf4j.LoggerFactory.getLogger(AuditLog.LOGGER);
    private final ListAppender<ILoggingEvent> logged = new ListAppender<>();
    private final Level before = log.getLevel();

    @BeforeEach
    void listen() {
        log.setLevel(Level.INFO);
        logged.start();
        log.addAppender(logged);
    }

    @AfterEach
    void listenNoMore() {
        log.detachAppender(logged);
        log.setLevel(before);
    }

    @Test
    void withoutTokensAnAdminCommandIsLoggedAsAnonymousWithItsBody() throws Exception {
        try (var server = new OpenHttpServer(routes())) {
            assertThat(server.post(MIGRATE, MIGRATION).statusCode()).isEqualTo(200);
            assertThat(onlyLine())
                    .matches("requested: who=anyone" + FROM_HERE + "action=\"http Migrate\" outcome=done"
                            + " detail=\"table: 'orders' partition: 3 from: 'n1' to: 'n2'\"");
        }
    }

    @Test
    void everyAdminCommandLogsOneLineAndQueriesLogNone() throws Exception {
        try (var server = new OpenHttpServer(routes())) {
            for (ApiRoute route : routes()) {
                logged.list.clear();
                String path = ApiServer.PREFIX + route.path().replaceAll("\\{[a-z_]+}", "7");
                if (route.method() == ApiRoute.Method.GET) {
                    server.get(path);
                    assertThat(lines()).as(route.name()).isEmpty();
                } else {
                    server.post(path, "{}");
                    assertThat(onlyLine()).contains("action=\"http " + route.name() + "\" outcome=done");
                }
            }
        }
    }

    @Test
    void aFailedAdminCommandLogsItsReasonAndAnUnreadableOneItsPath() throws Exception {
        try (var server = new OpenHttpServer(routes())) {
            server.post("/aitta/v1/nodes/n9/drain", "{\"replacement\":\"missing\"}");
            assertThat(onlyLine()).contains("outcome=NODE_NOT_FOUND detail=\"node: 'n9' replacement: 'missing'\"");
            logged.list.clear();
            server.post("/aitta/v1/nodes/n9/drain?force=hidden", "{\"secret-");
            assertThat(onlyLine())
                    .contains("outcome=BAD_FIELD detail=\"POST /aitta/v1/nodes/n9/drain\"")
                    .doesNotContain("hidden", "secret");
            logged.list.clear();
            server.send(server.request("/nowhere/x%0Aordered:%22").DELETE());
            assertThat(onlyLine()).contains("action=\"http /nowhere/x%0Aordered:%22\" outcome=404");
        }
    }

    @Test
    void withTokensTheLineHasTheHoldersNameAndNeverAToken(@TempDir Path dir) throws Exception {
        var file = Files.write(
                dir.resolve("tokens"),
                List.of(
                        TokenFile.line("ops", admin, Grant.parse("admin")),
                        TokenFile.line("reader", reader, Grant.parse("read-only:orders"))));
        try (var server =
                new OpenHttpServer(new TokenGuard(new TokenAuthorizer(TokenFile.read(file)), "127.0.0.1"), routes())) {
            assertThat(migrate(server, admin).statusCode()).isEqualTo(200);
            assertThat(migrate(server, reader).statusCode()).isEqualTo(403);
            assertThat(migrate(server, Tokens.create()).statusCode()).isEqualTo(401);
            assertThat(server.get("/aitta/v1/slow-log").statusCode()).isEqualTo(401);
            assertThat(lines()).hasSize(4);
            assertThat(lines().get(0)).matches("requested: who=ops" + FROM_HERE + ".*from: 'n1' to: 'n2'.*");
            assertThat(lines().get(1))
                    .matches(
                            "rejected: who=reader" + FROM_HERE + "action=\"http Migrate\" reason=PERMISSION_DENIED .*");
            assertThat(lines().get(2)).matches("rejected: who=-" + FROM_HERE + ".*reason=UNKNOWN_TOKEN .*");
            assertThat(lines().get(3)).matches("rejected: who=-.*action=\"http GetSlowLog\" reason=NO_TOKEN .*");
            assertThat(lines()).allSatisfy(line -> assertThat(line).doesNotContain(UserSyntax.TOKEN_PREFIX));
        }
    }

    @Test
    void requestsRejectedForTheirOriginAreLoggedToo() throws Exception {
        try (var server = new OpenHttpServer(routes())) {
            server.send(server.request(MIGRATE)
                    .header("Origin", "http://evil.example")
                    .POST(HttpRequest.BodyPublishers.noBody()));
            assertThat(onlyLine())
                    .matches("rejected: who=anyone" + FROM_HERE
                            + "action=\"http Migrate\" reason=CROSS_SITE_REQUEST .*");
            logged.list.clear();
            assertThat(firstLine(server, "GET /metrics HTTP/1.1\r\nHost: evil.example\r\n\r\n"))
                    .contains(" 403 ");
            assertThat(onlyLine())
                    .matches(
                            "rejected: who=anyone" + FROM_HERE + "action=\"http /metrics\" reason=HOST_NOT_ALLOWED .*");
        }
        logged.list.clear();
        HttpGuard rejectsAll = (request, wanted) -> HttpGuard.Verdict.rejected(
                "anyone", ApiException.of(ErrorReason.NOT_ON_LOOPBACK, "from this machine only"));
        try (var server = new OpenHttpServer(rejectsAll, routes())) {
            server.get("/aitta/v1/topology");
            assertThat(onlyLine()).contains("action=\"http GetTopology\" reason=NOT_ON_LOOPBACK");
        }
    }

    /** Rejected clients must not be able to fill the disk with log lines. */
    @Test
    void rejectionsAreBounded() throws Exception {
        try (var server = new OpenHttpServer(
                (request, wanted) -> HttpGuard.Verdict.rejected(
                        HttpGuard.UNKNOWN_CALLER, ApiException.of(ErrorReason.NO_TOKEN, "a token is wanted")),
                routes())) {
            long begun = System.nanoTime();
            for (int i = 0; i < 300; i++) {
                server.get("/aitta/v1/topology");
            }
            long seconds = 2 + (System.nanoTime() - begun) / 1_000_000_000;
            assertThat(lines()).hasSizeLessThanOrEqualTo((int) Math.min(300, seconds * 51));
        }
    }

    private HttpResponse<String> migrate(OpenHttpServer server, String token) {
        return server.send(server.request(MIGRATE)
                .header("Content-Type", "application/json")
                .header("Authorization", "Bearer " + token)
                .POST(HttpRequest.BodyPublishers.ofString(MIGRATION)));
    }

    private static List<ApiRoute> routes() {
        return ApiRoute.of(AdminProto.getDescriptor().findServiceByName("Admin"), HttpAuditTest::respond);
    }

    private static CompletionStage<Message> respond(MethodDescriptor method, Message request, Call call) {
        if (request.toString().contains("missing")) {
            return CompletableFuture.failedFuture(ApiException.of(ErrorReason.NODE_NOT_FOUND, "there is none"));
        }
        return CompletableFuture.completedFuture(DynamicMessage.getDefaultInstance(method.getOutputType()));
    }

    private String onlyLine() {
        assertThat(lines()).hasSize(1);
        return lines().get(0);
    }

    private List<String> lines() {
        return new ArrayList<>(logged.list)
                .stream().map(ILoggingEvent::getFormattedMessage).toList();
    }

    private static String firstLine(OpenHttpServer server, String request) throws Exception {
        try (var socket = new Socket("127.0.0.1", server.port())) {
            socket.setSoTimeout(20_000);
            socket.getOutputStream().write(request.getBytes());
            return new BufferedReader(new InputStreamReader(socket.getInputStream())).readLine();
        }
    }
}
