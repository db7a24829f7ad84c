package io.aitta.api.http;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenAuthorizer;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.User;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Socket;
import java.net.SocketException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.http.javadsl.model.ContentTypes;
import org.apache.pekko.http.javadsl.model.HttpEntities;
import org.apache.pekko.http.javadsl.server.Directives;
import org.apache.pekko.stream.javadsl.Source;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What a user can hold on the HTTP port, before and after a change of its token. */
@Timeout(60)
class RevokedHttpClientsTest {
    private final String ann = Tokens.create();
    private final String bob = Tokens.create();
    private final List<Socket> sockets = new ArrayList<>();
    private TokenAuthorizer access;
    private OpenHttpServer open;

    @BeforeEach
    void openPort(@TempDir Path dir) throws IOException {
        var tokens = List.of(TokenFile.line("bob", bob, Grant.parse("read-only")));
        access = new TokenAuthorizer(TokenFile.read(Files.write(dir.resolve("tokens"), tokens)));
        grantToAnn("admin");
        var routes = ApiRoute.of(
                AdminProto.getDescriptor().findServiceByName("Admin"),
                (method, request, call) -> CompletableFuture.completedFuture(ChangeResponse.getDefaultInstance()));
        var events = HttpEntities.createChunked(ContentTypes.TEXT_PLAIN_UTF8, Source.never());
        open = new OpenHttpServer(
                new TokenGuard(access),
                routes,
                Directives.path("events", () -> Directives.complete(events)),
                Directives.path("page", () -> Directives.complete("")));
    }

    @AfterEach
    void closePort() throws Exception {
        for (var socket : sockets) {
            socket.close();
        }
        open.close();
    }

    @Test
    void anIdleEventStreamEndsWhenItsUserIsRevoked() throws IOException {
        // The pipelined request with another token must not keep the stream alive.
        var stream = send(head("GET /events", ann) + "\r\n" + head("GET /page", bob) + "\r\n");
        assertThat(firstLine(stream)).contains(" 200 ");

        access.replaceUsers(List.of());

        assertThatThrownBy(() -> stream.getInputStream().readAllBytes()).isInstanceOf(SocketException.class);
    }

    @Test
    void aRequestWhoseBodyArrivesAfterItsUserHasLostTheRoleIsRejected() throws IOException {
        var upload = send(head("POST /aitta/v1/nodes/n1/drain?timeout_millis=30000", ann)
                + "Content-Type: application/json\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n");
        assertThat(firstLine(upload)).contains(" 100 ");

        grantToAnn("read-only");
        upload.getOutputStream().write("{}".getBytes(ISO_8859_1));

        assertThat(firstLine(upload)).contains(" 403 ");
    }

    @Test
    void aUserCanLockOutNeitherHealthChecksNorOtherUsers() throws IOException {
        var statuses = new ArrayList<String>();
        for (int i = 0; i < 260; i++) {
            statuses.add(firstLine(send(head("GET /page", ann) + "\r\n")));
        }

        assertThat(statuses).last().asString().contains(" 429 ");
        assertThat(open.get("/alive").statusCode()).isEqualTo(200);
        assertThat(firstLine(send(head("GET /page", bob) + "\r\n"))).contains(" 200 ");
    }

    private void grantToAnn(String role) {
        access.replaceUsers(List.of(User.newBuilder()
                .setName("ann")
                .setTokenHash(Tokens.hashed(ann))
                .addGrants(role)
                .build()));
    }

    private static String head(String request, String token) {
        return request + " HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + token + "\r\n";
    }

    private Socket send(String text) throws IOException {
        var socket = new Socket("127.0.0.1", open.port());
        sockets.add(socket);
        socket.setSoTimeout(20_000);
        socket.getOutputStream().write(text.getBytes(ISO_8859_1));
        return socket;
    }

    private static String firstLine(Socket socket) throws IOException {
        return new BufferedReader(new InputStreamReader(socket.getInputStream(), ISO_8859_1)).readLine();
    }
}
