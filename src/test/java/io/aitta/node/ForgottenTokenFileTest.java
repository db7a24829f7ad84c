package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.Eventually;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
@Timeout(240)
class ForgottenTokenFileTest {
    private static final Duration LIMIT = Duration.ofSeconds(90);

    @Test
    void aNodeWithoutATokenFileRequiresTokensOnceTheClusterHasAUser(@TempDir Path dir) throws Exception {
        String root = Tokens.create();
        Path tokens = Files.write(dir.resolve("tokens"), List.of(TokenFile.line("root", root, Grant.parse("admin"))));
        try (var first = AittaNode.builder()
                        .set("aitta.security.token-file", tokens.toString())
                        .start();
                var forgotten = AittaNode.builder()
                        .seeds(first.clusterAddress())
                        .start()
                        .awaitReady(LIMIT);
                var early = new RespClient(forgotten.redisAddress())) {
            assertThat(early.call("SET", "k", "secret")).isEqualTo("OK");
            assertThat(httpStatus(forgotten)).isEqualTo(200);

            var created = shell(first, root, dir).run("user", "create", "app", "read-only");
            assertThat(created.status()).as(created.err()).isZero();

            Eventually.holds(() -> assertThat(
                            new Shell(forgotten.endpoint()).run("get", "k").err())
                    .contains("NO_TOKEN"));
            assertThat(httpStatus(forgotten)).isEqualTo(401);
            assertThat(early.isClosed()).isTrue();
            try (var late = new RespClient(forgotten.redisAddress())) {
                assertThat(late.call("GET", "k")).asString().contains("NOAUTH");
            }
            var app = shell(forgotten, created.out().strip(), dir);
            assertThat(app.run("get", "k").out()).contains("secret");
            assertThat(app.run("set", "k", "other").err()).contains("lacks the grant");
        }
    }

    private static Shell shell(AittaNode node, String token, Path dir) throws Exception {
        Path file = Files.writeString(Files.createTempFile(dir, "token", ""), token);
        return new Shell(node.endpoint()).withEnvironment(Map.of("AITTA_TOKEN_FILE", file.toString()));
    }

    private static int httpStatus(AittaNode node) throws Exception {
        var key = URI.create("http://127.0.0.1:" + node.httpAddress().getPort() + "/aitta/v1/tables/default/keys/k");
        return HttpClient.newHttpClient()
                .send(HttpRequest.newBuilder(key).build(), HttpResponse.BodyHandlers.discarding())
                .statusCode();
    }
}
