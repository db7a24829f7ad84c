package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.contentOf;

import io.aitta.Await;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RealRedis.Current;
import java.io.IOException;
import java.net.Socket;
import java.util.List;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A real server behaves with an import attached as it does without, or the import says how it does not. */
@Tag("slow")
@Timeout(180)
class ImportGuestTest extends LiveImportFixture {
    @Test
    void waitSentinelAndFailoverOfValkeyRelyOnlyOnRealReplicas() throws IOException {
        waitSentinelAndFailoverRelyOnlyOnRealReplicas(Current.VALKEY);
    }

    @Test
    @Tag("nightly")
    void waitSentinelAndFailoverOfRedisRelyOnlyOnRealReplicas() throws IOException {
        waitSentinelAndFailoverRelyOnlyOnRealReplicas(Current.REDIS_8);
    }

    @Test
    void anImportDoesNotConnectAgainAfterRedisHasDeniedIt() throws IOException {
        var primary = start(Current.VALKEY, "");
        try (var importer = follow(primary)) {
            primary.client().call("ACL", "SETUSER", "default", "-psync");
            primary.client().call("CLIENT", "KILL", "TYPE", "replica");
            assertThat(importer.exit().err()).containsOnlyOnce("NOPERM").contains("continue with --resume");
        }
        primary.client().call("ACL", "SETUSER", "default", "+psync");
        succeed(importing(primary, "--finish"));
    }

    private void waitSentinelAndFailoverRelyOnlyOnRealReplicas(Current kind) throws IOException {
        var primary = start(kind, "");
        try (var importer = follow(primary)) {
            assertThat(primary.client().call("WAIT", "1", "300")).isEqualTo(0L);
            var replica = startReplica(kind, primary);
            assertThat(replicasThatSentinelFinds(kind, primary)).hasSize(1);

            // FAILOVER takes the first replica that has caught up, and the import has attached first.
            assertThat(primary.client().call("FAILOVER")).isEqualTo("OK");
            awaitChange(importer, replica);
            assertThat(importer.interrupt().err()).contains("has no replica, but will not reject FAILOVER");

            replica.client().call("SET", "last", "1");
            succeed(importing(primary, "--finish"));
            assertThat(ExactContent.of(table)).isEqualTo(ExactContent.of(replica.client()));
        }
    }

    /** With resolve-hostnames, Sentinel also records a replica whose name it cannot resolve. */
    private List<?> replicasThatSentinelFinds(Current kind, RealRedis primary) throws IOException {
        String monitor = "sentinel monitor main 127.0.0.1 " + primary.address().getPort() + " 1";
        try (var sentinel = kind.startSentinel(directory, monitor, "sentinel resolve-hostnames yes")) {
            Supplier<List<?>> replicas = () -> (List<?>) sentinel.client().call("SENTINEL", "REPLICAS", "main");
            Await.until("Sentinel has read INFO", LIMIT, () -> !replicas.get().isEmpty());
            return replicas.get();
        }
    }

    @Test
    void shutdownDoesNotWaitForTheImportWhichThenResumesFromAPrimaryThatLacksOnlyMessages() throws IOException {
        var primary = start(Current.VALKEY, "--shutdown-timeout 3600");
        var replica = startReplica(Current.VALKEY, primary);
        try (var importer = follow(primary)) {
            // After SENTINEL FAILOVER, the old primary replicates Sentinel's messages for some more seconds.
            Object mark = primary.client().call("GET", "mark");
            importer.await(
                    "the replica has caught up",
                    () -> mark.equals(replica.client().call("GET", "mark")));
            replica.client().call("REPLICAOF", "NO", "ONE");
            primary.client().call("PUBLISH", "hello", "x".repeat(10_000));
            importer.await(
                    "the message is in the progress file",
                    () -> Pattern.compile("idleBytes\":\\d{5}")
                            .matcher(contentOf(progressFile().toFile()))
                            .find());
            primary.client().send("SHUTDOWN", "NOSAVE");
            importer.await("the primary has exited", () -> {
                try {
                    new Socket("127.0.0.1", primary.address().getPort()).close();
                    return false;
                } catch (IOException refused) {
                    return true;
                }
            });
        }
        assertThat(errorOf(importing(primary, "--finish"))).contains("give its URL and '--progress-file ");
        replica.client().call("SET", "last", "1");
        var rebuilt = startReplica(Current.VALKEY, replica);
        assertThat(errorOf(importing(rebuilt, "--finish")))
                .contains("but its primary 127.0.0.1:" + replica.address().getPort(), "the URL of that primary");
        succeed(importing(replica, "--finish"));
        assertThat(ExactContent.of(table)).isEqualTo(ExactContent.of(replica.client()));
    }

    @Test
    void minReplicasToWriteIsNamedAndAnImportFromAReplicaDoesNotCount() throws IOException {
        var primary = start(Current.VALKEY, "--min-replicas-to-write 1 --min-replicas-max-lag 3600");
        var replica = startReplica(Current.VALKEY, primary);
        for (String options : List.of("--follow", "--follow --resume")) {
            assertThat(follow(primary, primary, options).interrupt().err())
                    .containsOnlyOnce("one of its min-replicas-to-write")
                    .contains("the URL of a replica");
        }
        // The replica must have all that the table has.
        primary.client().call("SET", "replicated", "1");
        Await.until("the replica has caught up", LIMIT, () -> replica.client().call("GET", "replicated") != null);
        try (var importer = follow(replica, primary, "--follow --resume")) {
            importer.await("only the replica counts", () -> info(primary).contains("min_slaves_good_slaves:1"));
        }

        // A replica that is behind looks idle. While it is paused, it applies nothing.
        replica.client().call("CLIENT", "PAUSE", "3000", "WRITE");
        primary.client().call("SET", "last", "1");
        succeed(importing(replica, "--finish --skip-verify"));
        assertThat(table.call("GET", "last")).isEqualTo("1");
    }
}
