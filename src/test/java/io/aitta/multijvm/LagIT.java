package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.Tier;
import io.aitta.client.WriteOutcome;
import io.aitta.tools.cli.Shell;
import java.time.Duration;
import java.util.AbstractMap.SimpleImmutableEntry;
import java.util.ArrayList;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A node is down while more and more data is written, with values of all sizes, and catches up while clients continue. */
@Timeout(600)
class LagIT {
    private static final int RETAINED_MIB = Tier.amount(32, 64);

    /** More than a node retains, in MB. For a longer test: {@code -Daitta.lag.megabytes=500}. */
    private static final long TOO_MUCH = Long.getLong("aitta.lag.megabytes", Tier.amount(60, 100));

    private static final String ALL_EQUAL = " equal, 0 different, 0 not compared";
    private static final int LARGEST_VALUE = 512 << 10;
    private static final int LARGEST_REQUEST = 4 << 20;

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aNodeCatchesUpHoweverMuchItHasMissed() {
        var cluster = stage.cluster(Cluster.Plan.of(3)
                        .with(
                                "aitta.table.default-partitions=4",
                                "aitta.store.checkpoint-interval=2 s",
                                "aitta.replication.retention-size=" + RETAINED_MIB + " MiB"))
                .start();
        try (var load = Load.on(cluster, "default", stage.random())) {
            assertThat(snapshotsAfterMissing(Tier.amount(20, 40), "all partitions", cluster, load))
                    .isZero();
            assertThat(snapshotsAfterMissing(TOO_MUCH, "{one partition}", cluster, load))
                    .isPositive();
            load.verify();
            stage.say(load.summary());
        }
        assertThat(compareReplicas(cluster)).contains(ALL_EQUAL);
    }

    /** Returns how many snapshots a node has needed to catch up. */
    private long snapshotsAfterMissing(long megabytes, String keyPrefix, Cluster cluster, Load load) {
        var away = cluster.withMostPrimaries();
        cluster.kill(away);
        load.awaitProgress();
        write(cluster, keyPrefix, megabytes * 1_000_000);
        // A key that a request sets twice is in the binlog only once.
        long leastRetained = megabytes * 750_000;
        Await.until(
                "a checkpoint has retained the entries, or has removed those that were too many",
                Duration.ofSeconds(60),
                () -> cluster.allBut(away).stream()
                        .anyMatch(node -> megabytes < TOO_MUCH
                                ? node.metric("aitta_binlog_retained_bytes") > leastRetained
                                : node.metric("aitta_binlog_readers_lost_total") > 0));
        long begin = System.nanoTime();
        cluster.restart(away);
        var healthy = shell(cluster).run("wait-healthy", "--timeout", "120s");
        assertThat(healthy.status()).as(healthy.err()).isZero();
        // A few large entries do not count as lag.
        Await.until(
                () -> "all replicas are equal: " + compareReplicas(cluster),
                Duration.ofSeconds(60),
                () -> compareReplicas(cluster).contains(ALL_EQUAL));
        stage.say("%s has caught up on %d MB after %.1f s", away, megabytes, (System.nanoTime() - begin) / 1e9);
        load.awaitProgress();
        return away.metric("aitta_snapshots_installed_total");
    }

    private static String compareReplicas(Cluster cluster) {
        var compared = shell(cluster).run("--timeout", "30s", "check", "--deep");
        return compared.out() + compared.err();
    }

    private static Shell shell(Cluster cluster) {
        return new Shell(cluster.node(1).endpoint().toString());
    }

    /** Writes values of all sizes up to {@link #LARGEST_VALUE}, and overwrites the same keys again and again. */
    private void write(Cluster cluster, String keyPrefix, long bytes) {
        var table = cluster.client(Duration.ofSeconds(60)).table("default");
        var random = stage.random();
        while (bytes > 0) {
            var entries = new ArrayList<Map.Entry<ByteString, ByteString>>();
            int request = 0;
            while (request < LARGEST_REQUEST && request < bytes) {
                var value = new byte[random.nextInt(4) == 0 ? LARGEST_VALUE : random.nextInt(LARGEST_VALUE)];
                random.nextBytes(value);
                entries.add(new SimpleImmutableEntry<>(
                        Load.bytes(keyPrefix + random.nextInt(100)), ByteString.copyFrom(value)));
                request += value.length;
            }
            assertThat(table.multiSet(entries).await()).allMatch(WriteOutcome.Written.class::isInstance);
            bytes -= request;
        }
    }
}
