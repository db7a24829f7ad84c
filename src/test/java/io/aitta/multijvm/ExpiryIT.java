package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaTable;
import io.aitta.client.Change;
import io.aitta.client.KeyRange;
import io.aitta.client.WatchTarget;
import io.aitta.client.WriteOutcome;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestInstance.Lifecycle;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * No reader sees a key that has expired, and removing expired keys does not slow clients down. In full, with a million keys:
 * {@code mvn verify -Pslow -Dit.test=ExpiryIT -Daitta.expiry.keys=1000000}.
 */
@Timeout(600)
@TestInstance(Lifecycle.PER_CLASS)
@Tag("timing")
class ExpiryIT {
    private static final int KEYS = Integer.getInteger("aitta.expiry.keys", 30_000);
    /** Minimum write rate. If writing is slower, the first keys expire while the last ones are still being written. */
    private static final int WRITTEN_A_SECOND = 6_000;

    private static final int KEYS_AT_ONCE = 500;
    private static final Duration QUIET = Duration.ofSeconds(5);
    /** Limit for the slowest request. This is not a promise to users, but anything slower is more than a hiccup. */
    private static final Duration SLOWEST = Duration.ofSeconds(3);

    @RegisterExtension
    final Stage stage = new Stage();

    private Cluster cluster;
    private String table;

    @BeforeEach
    void open() {
        cluster = stage.shared(Cluster.Plan.of(3));
        table = stage.ownTable();
    }

    @Test
    void anExpiredKeyIsNeverSeenWhileItsPrimaryIsKilledAndRestarted() {
        try (var keys = ExpiringKeys.on(cluster, table, "killed-")) {
            var killed = cluster.withMostPrimaries();
            keys.awaitExpired(0.25);
            stage.say("kills %s", killed);
            cluster.kill(killed);
            keys.awaitExpired(0.75);
            cluster.restart(killed);
            stage.say("%s is back", killed);
            keys.awaitExpired(1);
            keys.awaitReadEverywhere();
            keys.verify();
            stage.say("%s", keys);
        }
    }

    @Test
    void manyExpiredKeysAreRemovedWithoutAPauseThatAClientNotices() {
        var many = cluster.client(Duration.ofSeconds(20)).table(table);
        var prefix = Load.bytes("many-");
        try (var feed = many.watch(WatchTarget.prefix(prefix));
                var client = SteadyClient.on(cluster, table, Duration.ofSeconds(20))) {
            long expiry = System.nanoTime() + TimeUnit.SECONDS.toNanos(KEYS / WRITTEN_A_SECOND) + 2 * QUIET.toNanos();
            var removed = write(many, expiry, feed::poll);
            stage.say("%d keys are written, %.1f s before they expire", KEYS, (expiry - System.nanoTime()) / 1e9);

            client.startOver();
            Await.pass(QUIET);
            stage.say("without expiry: %s", client.latencies());
            Await.until("the keys expire", Duration.ofMinutes(5), () -> System.nanoTime() - expiry >= 0);

            client.startOver();
            long begin = System.nanoTime();
            awaitRemoved(removed, feed::poll);
            double seconds = (System.nanoTime() - begin) / 1e9;
            client.awaitProgress(50);
            stage.say("beside expiry:  %s; %d keys were removed in %.1f s", client.latencies(), KEYS, seconds);
            var count = many.count(KeyRange.ofPrefix(prefix)).await();
            assertThat(count.exact()).isTrue();
            assertThat(count.keys()).isZero();
            assertThat(client.failures()).isEmpty();
            var slowest = Duration.ofMillis((long) client.latencies().millis(100));
            Timing.check(stage, "the slowest request", slowest, SLOWEST);
        }
    }

    /** A source of changes. */
    private interface Feed {
        Optional<Change> poll(Duration timeout);
    }

    /**
     * Writes keys that all expire at the same time, and reads their changes from the feed so that it stays empty.
     *
     * @return the keys that have expired already, because writing took too long
     */
    private static Set<ByteString> write(AittaTable table, long expiry, Feed feed) {
        Set<ByteString> removed = new HashSet<>();
        for (int from = 0; from < KEYS; from += KEYS_AT_ONCE) {
            List<Map.Entry<ByteString, ByteString>> some = IntStream.range(from, Math.min(KEYS, from + KEYS_AT_ONCE))
                    .mapToObj(i -> Map.entry(Load.bytes("many-" + i), ByteString.copyFrom(new byte[100])))
                    .toList();
            long left = Math.max(TimeUnit.SECONDS.toNanos(1), expiry - System.nanoTime());
            assertThat(table.multiSet(some, Duration.ofNanos(left)).await())
                    .allSatisfy(outcome -> assertThat(outcome).isInstanceOf(WriteOutcome.Written.class));
            if (from == 0) {
                var count = table.count(KeyRange.ofPrefix(Load.bytes("many-"))).await();
                assertThat(count.keys()).isPositive();
            }
            for (int seen = 0; seen < some.size(); ) {
                seen += isSet(feed.poll(Duration.ofSeconds(20)), removed) ? 1 : 0;
            }
        }
        return removed;
    }

    /** Returns when the change feed has reported the expiry of every key. The feed may repeat earlier changes. */
    private static void awaitRemoved(Set<ByteString> removed, Feed feed) {
        while (removed.size() < KEYS) {
            isSet(feed.poll(Duration.ofSeconds(30)), removed);
        }
    }

    /** Whether a change has set a key. If not, the key has expired, and is added to {@code removed}. */
    private static boolean isSet(Optional<Change> change, Set<ByteString> removed) {
        assertThat(change)
                .as("a change after %d of %d keys were removed", removed.size(), KEYS)
                .isPresent();
        if (change.get().kind() == Change.Kind.EXPIRED) {
            removed.add(change.get().key());
            return false;
        }
        assertThat(change.get().kind()).isEqualTo(Change.Kind.SET);
        return true;
    }
}
