package io.aitta.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.api.redis.RealRedis.Current;
import java.io.IOException;
import java.net.Socket;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A real server behaves with an import attached as it does without, or the import says how it does not. */
@Tag("slow")
@Timeout(180)
class ImportGuestTest extends LiveImportFixture {
    @ParameterizedTest
    @EnumSource
    void waitAndFailoverRelyOnlyOnRealReplicas(Current kind) throws IOException {
        var primary = start(kind, "");
        try (var importer = follow(primary)) {
            assertThat(primary.client().call("WAIT", "1", "300")).isEqualTo(0L);
            assertThat(info(primary)).as("what Sentinel reads").contains("ip=(aitta-import),");

            // FAILOVER takes the first replica that has caught up, and the import has attached first.
            var replica = startReplica(kind, primary);
            assertThat(primary.client().call("FAILOVER")).isEqualTo("OK");
            awaitChange(importer, replica);
            assertThat(importer.interrupt().err()).contains("has no replica, but will not reject FAILOVER");

            replica.client().call("SET", "last", "1");
            succeed(importing(primary, "--finish"));
            assertThat(ExactContent.of(table)).isEqualTo(ExactContent.of(replica.client()));
        }
    }

    @Test
    void shutdownDoesNotWaitForTheImportWhichThenResumesFromTheNewPrimary() throws IOException {
        var primary = start(Current.VALKEY, "--shutdown-timeout 3600");
        var replica = startReplica(Current.VALKEY, primary);
        try (var importer = follow(primary)) {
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
        replica.client().call("REPLICAOF", "NO", "ONE");
        replica.client().call("SET", "last", "1");
        succeed(importing(replica, "--finish"));
        assertThat(ExactContent.of(table)).isEqualTo(ExactContent.of(replica.client()));
    }

    @Test
    void minReplicasToWriteIsNamedAndAnImportFromAReplicaDoesNotCount() throws IOException {
        var primary = start(Current.VALKEY, "--min-replicas-to-write 1 --min-replicas-max-lag 3600");
        var replica = startReplica(Current.VALKEY, primary);
        try (var importer = follow(primary)) {
            assertThat(importer.interrupt().err()).contains("one of its min-replicas-to-write", "the URL of a replica");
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
