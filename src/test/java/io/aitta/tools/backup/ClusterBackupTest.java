package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.api.Eventually;
import io.aitta.client.AittaClient;
import io.aitta.node.AittaNode;
import io.aitta.orchestrator.ClusterFile;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.StoreScriptRequest;
import io.aitta.proto.v1.StoredScript;
import io.aitta.redis.commands.scripts.Scripts;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import redis.clients.jedis.Jedis;

/** One command backs up everything that a cluster has, and one brings it into a new cluster. */
@Tag("slow")
@Timeout(300)
class ClusterBackupTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final Pattern METRIC =
            Pattern.compile("(?m)^aitta_backup_last_success_timestamp_seconds\\S* (\\S+)$");
    private static final String EVALUATED = "return 'evaluated'";

    @TempDir
    private Path dir;

    @TempDir
    private Path backups;

    /** The token of the first administrator of the cluster that is running. */
    private String admin;

    private String app;
    private List<String> shas;

    @Test
    void aNewClusterGetsTablesDatabasesScriptsAndUsers() throws IOException {
        String encrypted = dir.resolve("encrypted") + " --backup-key-file " + dir.resolve("backup.key");
        try (var node = start()) {
            fill(node);
            backUp(node);
            run(node, "backup key create " + dir.resolve("backup.key"));
            run(node, "backup create " + encrypted);
            run(node, "user revoke app");
            run(node, "config reset quota.user.batch");
            var again = as(admin, node, "restore " + backups + " --overwrite");
            assertThat(again.err()).contains("users are not restored into their own cluster");
            assertThat(again.status()).isZero();
            assertThat(again.err()).contains("aitta.quota.user.batch = keys=1000,bytes=10MiB is not restored");
            assertThat(run(node, "config show")).doesNotContain("quota.user.batch");
            assertThat(run(node, "user list")).doesNotContain("app");
        }
        try (var node = start()) {
            as(admin, node, "backup create " + backups + " --keep 1")
                    .fails(3, "each cluster needs a directory or prefix of its own\n");
            createUser(node, "reader", "admin");
            run(node, "config set slow-log.entries 55");

            var untrusted = as(admin, node, "restore " + backups);
            assertThat(untrusted.out()).contains("2 keys", "left out 4 users");
            assertThat(untrusted.err())
                    .contains("not encrypted", "--resume --with-users. It has: app, guest, reader, web");
            assertThat(untrusted.status()).isEqualTo(1);
            assertThat(run(node, "user list")).doesNotContain("app");
            assertThat(as(admin, node, "restore " + backups + " --resume --with-users")
                            .err())
                    .doesNotContain("no keys were loaded");
            assertThat(run(node, "user list")).contains("app");

            run(node, "user revoke app");
            var restored = as(admin, node, "restore " + backups + " --overwrite --with-users");

            assertThat(restored.out())
                    .as(restored.err())
                    .contains("2 keys", "3 tables, 5 scripts, 3 users from backup 2");
            assertThat(restored.err()).contains("user 'reader' is not restored").doesNotContain("'app'");
            assertThat(restored.status()).isEqualTo(1);
            hasEverything(node);

            run(node, "user revoke app");
            run(node, "user revoke reader");
            assertThat(run(node, "restore " + encrypted + " --overwrite")).contains("5 scripts, 4 users from backup 1");
            hasEverything(node);
        }
    }

    @Test
    void aForcedClusterRestoresItsTablesButNoRevokedUsers() throws IOException {
        var builder = builder().dataDir(dir.resolve("data"));
        try (var node = builder.start().awaitReady(TIMEOUT)) {
            run(node, "set greeting hello");
            createUser(node, "app", "read-write");
            run(node, "backup create " + backups);
            run(node, "backup create " + backups + " --table default");
            run(node, "user revoke app");
            run(node, "set greeting changed");
            var stored = new ClusterFile(dir.resolve("data"));
            Await.until(
                    "the revocation is on disk",
                    TIMEOUT,
                    () -> stored.cachedTopology()
                            .filter(topology -> topology.lastBackup().isPresent()
                                    && topology.users().isEmpty())
                            .isPresent());
        }
        try (var node =
                builder.set("aitta.node.force-new-cluster", "on").start().awaitReady(TIMEOUT)) {
            assertThat(dir.resolve("data/force-new-cluster.txt")).exists();
            run(node, "table create later");

            var restored = as(admin, node, "restore " + backups + " --overwrite");

            assertThat(restored.out())
                    .as("the newest backup has only one table")
                    .contains("from backup 1");
            assertThat(restored.err()).contains("users are not restored into their own cluster");
            assertThat(run(node, "get greeting")).isEqualTo("hello\n");
            assertThat(run(node, "user list")).doesNotContain("app");
        }
    }

    private void fill(AittaNode node) throws IOException {
        run(node, "table create shop --partitions 3 --default-ttl 7d");
        run(node, "-t shop set order paid");
        run(node, "config set quota.user.batch keys=1000,bytes=10MiB");
        run(node, "config set quota.table.logs.* keys=5");
        run(node, "config set limits.execution-time 1500ms");
        run(node, "config set slow-log.entries 77");
        run(node, "region place -t shop --voters east");
        app = createUser(node, "app", "read-write");
        run(node, "user create web monitor --certificate CN=web");
        run(node, "user create guest read-only --expires 2999-01-01T00:00:00Z");
        try (var redis = redis(node, app)) {
            redis.select(3);
            redis.set("in", "three");
            redis.eval(EVALUATED);
            Eventually.holds(
                    () -> assertThat(redis.scriptExists(sha(EVALUATED))).isTrue());
            // Together they need several pages.
            shas = IntStream.range(0, 4)
                    .mapToObj(i -> redis.scriptLoad("return " + i + " --" + "x".repeat(400_000)))
                    .toList();
        }
    }

    private void backUp(AittaNode node) throws IOException {
        String reader = createUser(node, "reader", "read-only");
        as(reader, node, "backup create " + backups).fails(3, "--tables-only makes a backup without them\n");
        assertThat(backups).isEmptyDirectory();
        assertThat(as(reader, node, "backup create " + backups + " --tables-only")
                        .status())
                .isZero();
        assertThat(lastSuccessMillis(node))
                .as("a part of the cluster does not count")
                .isZero();

        var made = new ObjectMapper().readTree(run(node, "-o json backup create " + backups));

        Eventually.holds(() -> assertThat(lastSuccessMillis(node))
                .isEqualTo(made.get("started_millis").asLong()));
        assertThat(run(node, "backup describe " + backups)).contains("4 users, 5 scripts, 4 settings");
    }

    private void hasEverything(AittaNode node) throws IOException {
        assertThat(run(node, "-t shop get order")).isEqualTo("paid\n");
        assertThat(run(node, "table list")).containsPattern("shop .* 3 .* 7d ");
        assertThat(run(node, "config show"))
                .containsPattern("quota.user.batch +keys=1000,bytes=10MiB ")
                .containsPattern("quota.table.logs.\\* +keys=5 ")
                .containsPattern("limits.execution-time +1500ms ")
                .containsPattern("slow-log.entries +55 ");
        assertThat(run(node, "-o json query")).containsPattern("\"voter_zones\":\\[\"east\"]");
        assertThat(run(node, "user list")).contains("CN=web", "token until 2999-01-01T00:00:00Z");
        try (var redis = redis(node, app);
                var other = redis(node, admin)) {
            assertThat(shas).map(redis::evalsha).containsExactly(0L, 1L, 2L, 3L);
            assertThat(redis.evalsha(sha(EVALUATED))).isEqualTo("evaluated");
            assertThatThrownBy(() -> other.evalsha(shas.get(0))).hasMessageContaining("NOSCRIPT");
            redis.select(3);
            assertThat(redis.get("in")).isEqualTo("three");
        }
        assertThat(as(app, node, "user list").err()).contains("PERMISSION_DENIED");
    }

    @Test
    void theAuditLogDoesNotShowRestoredScripts() {
        var script = StoredScript.newBuilder().setOwner("app").setSource(ByteString.copyFromUtf8("secret"));
        assertThat(AuditLog.text(
                        StoreScriptRequest.newBuilder().setScript(script).build()))
                .contains("app")
                .doesNotContain("secret");
    }

    private AittaNode start() throws IOException {
        return builder().start().awaitReady(TIMEOUT);
    }

    private AittaNode.Builder builder() throws IOException {
        admin = Tokens.create();
        Path tokens = Files.writeString(dir.resolve("tokens"), "ops " + Tokens.hashed(admin) + " admin\n");
        return AittaNode.builder()
                .set("aitta.security.token-file", tokens.toString())
                .set("aitta.node.zone", "east");
    }

    /** Returns the user's token, once the node accepts it. */
    private String createUser(AittaNode node, String name, String role) throws IOException {
        var token = Tokens.create();
        try (var client = AittaClient.builder()
                .endpoints(node.endpoint())
                .token(admin)
                .deadline(TIMEOUT)
                .build()) {
            client.admin()
                    .createUser(CreateUserRequest.newBuilder()
                            .setName(name)
                            .addGrants(role)
                            .setTokenHash(Tokens.hashed(token))
                            .build());
        }
        redis(node, token).close();
        return token;
    }

    private static String sha(String source) {
        return Scripts.sha(ByteString.copyFromUtf8(source));
    }

    /** Waits until the node accepts the token. */
    private static Jedis redis(AittaNode node, String token) {
        var redis = new Jedis("127.0.0.1", node.redisAddress().getPort(), (int) TIMEOUT.toMillis());
        Eventually.holds(() -> assertThatCode(() -> redis.auth(token)).doesNotThrowAnyException());
        return redis;
    }

    private Shell.Result as(String token, AittaNode node, String line) throws IOException {
        Path file = Files.writeString(dir.resolve("token"), token);
        return new Shell(node.endpoint()).runLine("--timeout 60s --token-file " + file + " " + line);
    }

    private String run(AittaNode node, String line) throws IOException {
        var result = as(admin, node, line);
        assertThat(result.status()).as(result.err()).isZero();
        return result.out();
    }

    private long lastSuccessMillis(AittaNode node) {
        try {
            var request = URI.create("http://127.0.0.1:" + node.httpAddress().getPort() + "/metrics")
                    .toURL()
                    .openConnection();
            request.setRequestProperty("Authorization", "Bearer " + admin);
            try (var in = request.getInputStream()) {
                var line = METRIC.matcher(new String(in.readAllBytes()))
                        .results()
                        .findAny()
                        .orElseThrow();
                return Math.round(Double.parseDouble(line.group(1)) * 1_000);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
