package io.aitta.tools.cli.command;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.api.Eventually;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.ChangeFeed;
import io.aitta.client.WatchTarget;
import io.aitta.node.AittaNode;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.TestCa;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests that the client of a long-running command follows its token file and its CA file, with a real node. */
@Tag("slow")
@Timeout(180)
class RotationTest {
    private static final Duration LIMIT = Duration.ofSeconds(60);

    @TempDir
    private Path dir;

    @Test
    void callsAndWatchesSurviveARotationOfTheToken() throws Exception {
        try (var node = start();
                var client = clientOf(node.endpoint());
                var feed = client.table("default").watch(WatchTarget.prefix("k"))) {
            var table = client.table("default");
            assertThat(feed.standing()).succeedsWithin(LIMIT);
            table.set("k1", "v").await();
            awaitChange(feed, "k1");

            // The node drops the old token before the client's file has the new one.
            String next = acceptOnlyNewToken();
            Eventually.holds(() -> assertThat(tableList(node).err()).contains("UNKNOWN_TOKEN"));
            var write = table.set("k2", "v");
            write("token", next);
            write.await();
            client.admin().listTables(ListTablesRequest.getDefaultInstance());
            awaitChange(feed, "k2");

            // A node checks the token of an open stream only periodically.
            feed.poll(Principal.RECHECK_INTERVAL.multipliedBy(2));
            table.set("k3", "v").await();
            awaitChange(feed, "k3");
        }
    }

    @Test
    void newConnectionsTrustARotatedAuthorityAndStillCheckTheHostName() throws Exception {
        try (var node = start();
                var client = clientOf(node.endpoint());
                var misnamed = clientOf(node.endpoint().replace("127.0.0.1", "localhost"))) {
            client.table("default").set("k", "1").await();
            installAuthority("next");
            Eventually.holds(() -> assertThat(tableList(node).status()).isZero());
            // The first stream opens a connection of its own.
            var topology = new CompletableFuture<Topology>();
            client.watchTopology(topology::complete);
            assertThat(topology).succeedsWithin(Duration.ofSeconds(20));

            assertThatThrownBy(() -> misnamed.table("default")
                            .withDeadline(Duration.ofSeconds(1))
                            .get("k")
                            .await())
                    .isInstanceOf(AittaException.Unavailable.class);
        }
    }

    /** Skips the changes that a resumed feed delivers again. */
    private static void awaitChange(ChangeFeed feed, String key) {
        Eventually.holds(() ->
                assertThat(feed.poll(LIMIT).orElseThrow().key().toStringUtf8()).isEqualTo(key));
    }

    private Shell.Result tableList(AittaNode node) {
        return new Shell(node.endpoint()).run("--ca", file("ca.crt"), "--token-file", file("token"), "table", "list");
    }

    private AittaNode start() throws IOException {
        installAuthority("first");
        write("token", acceptOnlyNewToken());
        return AittaNode.builder()
                .set("aitta.security.token-file", file("tokens"))
                .set("aitta.security.tls.certificate", file("n.crt"))
                .set("aitta.security.tls.key", file("n.key"))
                .set("aitta.security.reload-interval", "100ms")
                .start()
                .awaitReady(LIMIT);
    }

    private AittaClient clientOf(String endpoint) {
        var builder = AittaClient.builder().endpoints(endpoint).deadline(LIMIT);
        new ConnectionSecurity(true, file("ca.crt"), file("token"), "", "", false).applyTo(builder);
        return builder.build();
    }

    private String acceptOnlyNewToken() throws IOException {
        String token = Tokens.create();
        write("tokens", TokenFile.line("app", token, Grant.parse("admin")));
        return token;
    }

    private void installAuthority(String name) throws IOException {
        var ca = new TestCa(dir.resolve(name), "n=127.0.0.1");
        write("ca.crt", Files.readString(ca.authority()));
        write("n.crt", Files.readString(ca.certificate("n")));
        write("n.key", Files.readString(ca.key("n")));
    }

    private void write(String name, String text) throws IOException {
        Files.move(Files.writeString(dir.resolve("new"), text), dir.resolve(name), StandardCopyOption.ATOMIC_MOVE);
    }

    private String file(String name) {
        return dir.resolve(name).toString();
    }
}
