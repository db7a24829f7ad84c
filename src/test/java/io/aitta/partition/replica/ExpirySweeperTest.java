package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.host.ExpirySweeper;
import io.aitta.partition.replica.host.SweeperSettings;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.DiskLatency;
import io.aitta.storage.rocksdb.Entries;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Expired keys and old changes are removed automatically, a few at a time. */
class ExpirySweeperTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final SweeperSettings SETTINGS = new SweeperSettings(Duration.ofMillis(20), 10);

    @TempDir
    Path directory;

    private final LocalReplicas replicas = new LocalReplicas();
    private ColdReads coldReads = FakeReplicas.fastDisk();
    private final TestProbe<Replica.Command> front = KIT.createTestProbe();
    private final AtomicLong clock = new AtomicLong(1000);
    private final Partitions partitions = new Partitions();
    private RocksStore store;
    private ActorRef<ExpirySweeper.Command> sweeper;

    @BeforeEach
    void begin() {
        store = RocksStore.open(directory, 8 << 20, 4 << 20);
    }

    @AfterEach
    void end() {
        KIT.stop(sweeper);
        store.close();
    }

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void expiredKeysAreRemovedFewAtATimeAndNoOthers() {
        var replica = replica(0, Status.Role.PRIMARY);
        write(replica, 35, 500);
        write(replica, "stays", 0);
        write(replica, "later", 5000);
        sweep();
        clock.set(1500);
        front.awaitAssert(() -> {
            assertThat(keys(replica)).containsExactly("later", "stays");
            return null;
        });
        // Three writes remove 10 keys each. The fourth removes the last 5, which shows that no more have expired.
        assertThat(partitions.asked).hasSize(4);
        assertThat(partitions.mostAtOnce).hasValue(1);
        clock.set(6000);
        front.awaitAssert(() -> {
            assertThat(keys(replica)).containsExactly("stays");
            return null;
        });
        assertThat(replica.store().nextExpiryMillis()).isEmpty();
    }

    /** No replica reports a change here, so only the results of the searches tell the sweeper when to check again. */
    @Test
    void anIdleNodeRemovesKeysAlthoughEverySearchMissesTheCaches() {
        coldReads = new ColdReads(new DiskLatency(), 1) {
            @Override
            public <T> T withoutWaiting(Supplier<T> work) {
                throw new RowReader.NotCached();
            }
        };
        var replica = replica(0, Status.Role.PRIMARY);
        write(replica, 35, 500);
        write(replica, "later", 5000);
        clock.set(1500);
        sweep();
        Await.until("the expired keys are removed", () -> keys(replica).equals(List.of("later")));
        clock.set(6000);
        Await.until("the last key is removed", () -> keys(replica).isEmpty());
    }

    @Test
    void onlyAPrimaryRemovesExpiredKeys() {
        var secondary = replica(0, Status.Role.SECONDARY);
        var primary = replica(1, Status.Role.PRIMARY);
        write(secondary, "a", 10);
        write(primary, "a", 10);
        clock.set(2000);
        sweep();
        front.awaitAssert(() -> {
            assertThat(keys(primary)).isEmpty();
            return null;
        });
        assertThat(keys(secondary)).containsExactly("a");
        assertThat(partitions.asked).containsOnly(primary.id());
    }

    @Test
    void aRemovalThatWasRejectedIsTriedAgain() {
        var replica = replica(0, Status.Role.PRIMARY);
        write(replica, "a", 10);
        clock.set(2000);
        partitions.rejections.set(2);
        sweep();
        front.awaitAssert(() -> {
            assertThat(keys(replica)).isEmpty();
            return null;
        });
        assertThat(partitions.asked).hasSize(3);
    }

    @Test
    void theLagShowsHowLongTheOldestExpiredKeyHasWaited() {
        var replica = replica(0, Status.Role.PRIMARY);
        write(replica, "a", 10);
        clock.set(61_010);
        partitions.rejections.set(Integer.MAX_VALUE);
        sweep();
        Await.until("the lag is a minute", () -> replica.gauges().expiryLagMillis() == 60_000);
        partitions.rejections.set(0);
        Await.until("the lag is gone", () -> replica.gauges().expiryLagMillis() == 0);
    }

    @Test
    void fewPartitionsAreSweptAtOnce() {
        var all = new ArrayList<LocalReplica>();
        for (int i = 0; i < 12; i++) {
            all.add(replica(i, Status.Role.PRIMARY));
            write(all.get(i), 25, 10);
        }
        clock.set(2000);
        sweep();
        front.awaitAssert(() -> {
            assertThat(all).allSatisfy(replica -> assertThat(keys(replica)).isEmpty());
            return null;
        });
        assertThat(partitions.mostAtOnce.get()).isLessThanOrEqualTo(4);
    }

    @Test
    void aReplicaDroppedDuringACheckDoesNotAffectOthers() {
        replica(0, Status.Role.PRIMARY);
        var stays = replica(1, Status.Role.PRIMARY);
        write(stays, "a", 10);
        clock.set(2000);
        store.drop(new PartitionId("t", 1, 0));
        sweep();
        front.awaitAssert(() -> {
            assertThat(keys(stays)).isEmpty();
            return null;
        });
    }

    private void sweep() {
        sweeper = KIT.spawn(ExpirySweeper.create(replicas, new NodeClock(), coldReads, partitions, SETTINGS));
    }

    private LocalReplica replica(int partition, Status.Role role) {
        var id = new PartitionId("t", 1, partition);
        var replica = FakeReplicas.create(new NodeId("n1"), id, front.getRef(), store.replica(id), FakeReplicas.node());
        boolean isPrimary = role == Status.Role.PRIMARY;
        FakeReplicas.publish(
                replica,
                new Status(
                        role,
                        new Term(1),
                        Optional.empty(),
                        isPrimary,
                        0,
                        true,
                        false,
                        LogIndex.ZERO,
                        LogIndex.ZERO,
                        Term.ZERO,
                        Membership.NONE));
        replicas.add(replica);
        return replica;
    }

    private void write(LocalReplica replica, int keys, long timeToLiveMillis) {
        for (int i = 0; i < keys; i++) {
            write(replica, "key-" + i, timeToLiveMillis);
        }
    }

    private void write(LocalReplica replica, String key, long timeToLiveMillis) {
        apply(replica, Operations.set(key(key), key("value"), timeToLiveMillis, null));
    }

    private byte[] apply(LocalReplica replica, byte[] operation) {
        var store = replica.store();
        return Entries.apply(store, clock.get(), List.of(operation)).get(0);
    }

    /** All stored keys, expired or not. */
    private static List<String> keys(LocalReplica replica) {
        try (var view = replica.store().view()) {
            return view
                    .scan(Selection.of(KeySpan.ALL).inKeyOrder(), null, key -> true, 1000, 1 << 20, true, 0)
                    .rows()
                    .stream()
                    .map(row -> row.key().toStringUtf8())
                    .toList();
        }
    }

    private static ByteString key(String text) {
        return ByteString.copyFromUtf8(text);
    }

    /** Applies each write at once, on its own thread. */
    private final class Partitions extends UnaskedPartitions {
        final List<PartitionId> asked = Collections.synchronizedList(new ArrayList<>());
        final AtomicInteger mostAtOnce = new AtomicInteger();
        final AtomicInteger rejections = new AtomicInteger();
        private final ConcurrentLinkedQueue<PartitionId> inProgress = new ConcurrentLinkedQueue<>();

        @Override
        public long nowMillis() {
            return clock.get();
        }

        @Override
        public void write(
                List<Write> all,
                Acknowledgement acknowledgement,
                long deadlineNanos,
                WritePolicy policy,
                Consumer<Response> observer) {
            var partition = all.get(0).partition();
            asked.add(partition);
            inProgress.add(partition);
            mostAtOnce.accumulateAndGet(inProgress.size(), Math::max);
            new Thread(() -> {
                        WriteReply response = rejections.getAndDecrement() > 0
                                ? new Rejection(ErrorReason.NO_QUORUM, "not now")
                                : new WriteReply.Done(
                                        apply(
                                                replicas.get(partition),
                                                all.get(0).operation()),
                                        1);
                        inProgress.remove(partition);
                        observer.accept(new Response(0, 1, partition, response));
                    })
                    .start();
        }
    }
}
