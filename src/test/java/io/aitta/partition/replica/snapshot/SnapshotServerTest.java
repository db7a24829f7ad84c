package io.aitta.partition.replica.snapshot;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.FakeReplicas;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.NodeResources;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.snapshot.SnapshotServer.Chunk;
import io.aitta.partition.replica.snapshot.SnapshotServer.Position;
import io.aitta.partition.replica.snapshot.SnapshotServer.Position.AfterRequest;
import io.aitta.partition.replica.snapshot.SnapshotServer.Position.AfterRow;
import io.aitta.partition.replica.snapshot.SnapshotServer.Reply;
import io.aitta.partition.replica.snapshot.SnapshotServer.RetryLater;
import io.aitta.platform.time.NodeClock;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.Entries;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.ManualTime;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * The snapshots of a node that sends one at a time. Messages between nodes may be lost, so any chunk may be asked for
 * again.
 */
class SnapshotServerTest {
    private static final ActorTestKit KIT = ActorTestKit.create(ManualTime.config());

    @TempDir
    Path directory;

    private final TestProbe<Reply> receiver = KIT.createTestProbe();
    private final AtomicLong nanos = new AtomicLong();
    private final NodeResources resources = FakeReplicas.node(new NodeClock(System::currentTimeMillis, nanos::get));
    private final LocalReplicas replicas = resources.replicas();
    private long correlation;
    private RocksStore store;
    private ReplicaStore rows;
    private ActorRef<SnapshotServer.Command> server;

    @BeforeEach
    void open() {
        // With a smaller write buffer, compactions would read blocks too.
        store = RocksStore.open(directory, 8 << 20, 128 << 20);
        rows = store.replica(PARTITION);
        FakeReplicas.register(
                replicas,
                FakeReplicas.create(
                        N1, PARTITION, KIT.<Replica.Command>createTestProbe().getRef(), rows, resources));
        var random = new Random(1);
        for (int i = 1; i <= 6; i++) {
            byte[] value = new byte[100_000];
            random.nextBytes(value);
            var set = Operations.set(ByteString.copyFromUtf8("k" + i), ByteString.copyFrom(value), null);
            Entries.apply(rows, 1, List.of(set));
        }
        server = KIT.spawn(SnapshotServer.create(
                replicas::get,
                resources.clock(),
                HeapShare.SNAPSHOTS.bytes(),
                new SnapshotLimits(new SnapshotSettings(1, () -> 0), bytes -> true, null)));
    }

    @AfterEach
    void close() {
        KIT.stop(server);
        store.close();
    }

    @AfterAll
    static void end() {
        KIT.shutdownTestKit();
    }

    @Test
    void aRetryOfTheFirstChunkIsServedFromTheSameSnapshot() {
        var first = (Chunk) ask(1, null);
        Entries.apply(rows, 1, List.of(Operations.deleteRange(KeySpan.ALL, null)));
        var again = (Chunk) ask(1, null);
        assertThat(again.applyState()).isEqualTo(first.applyState());
        assertThat(again.rows().rows()).isEqualTo(first.rows().rows());
    }

    @Test
    void theSizeOfASnapshotIsKnownWithoutReadingIt() {
        for (int i = 7; i <= 200; i++) {
            Entries.apply(
                    rows,
                    1,
                    List.of(Operations.set(
                            ByteString.copyFromUtf8("k" + i), ByteString.copyFrom(new byte[100_000]), null)));
        }
        store.flush();
        long before = store.statistics().cacheMisses();
        var chunk = (Chunk) ask(1, null);
        assertThat(store.statistics().cacheMisses() - before)
                .as("blocks read for a chunk of two rows")
                .isLessThan(50);
        assertThat(chunk.totalBytes()).isBetween(15_000_000L, 25_000_000L);
    }

    @Test
    void theLastChunkIsResentUntilTheReceiverIsDone() {
        byte[] after = null;
        var chunk = ((Chunk) ask(1, null)).rows();
        while (!chunk.isLast()) {
            after = chunk.lastRow();
            chunk = ((Chunk) ask(1, after)).rows();
        }
        assertThat(after).as("the last row of the chunk before").isNotNull();
        assertThat(((Chunk) ask(1, after)).rows().rows()).isEqualTo(chunk.rows());

        assertThat(ask(N3, 2, new AfterRow(PARTITION, null))).isInstanceOf(RetryLater.class);
        server.tell(new SnapshotServer.Release(1));
        assertThat(ask(1, after)).as("a snapshot that was closed").isInstanceOf(RetryLater.class);
        assertThat(ask(2, null)).isInstanceOf(Chunk.class);
    }

    @Test
    void aSnapshotIsClosedHalfAMinuteAfterTheLastRequest() {
        var time = ManualTime.get(KIT.system());
        byte[] after = ((Chunk) ask(1, null)).rows().lastRow();
        for (int i = 0; i < 2; i++) {
            time.timePasses(Duration.ofSeconds(29));
            assertThat(ask(1, after)).isInstanceOf(Chunk.class);
        }
        time.timePasses(Duration.ofSeconds(31));
        assertThat(ask(1, after)).isInstanceOf(RetryLater.class);
        assertThat(ask(2, null)).isInstanceOf(Chunk.class);
    }

    /** Otherwise a receiver that has restarted would wait for its own abandoned transfer. */
    @Test
    void aNewTransferReplacesTheEarlierOneOfTheSameReplica() {
        byte[] after = ((Chunk) ask(1, null)).rows().lastRow();
        assertThat(ask(2, null)).isInstanceOf(Chunk.class);
        assertThat(ask(1, after)).isInstanceOf(RetryLater.class);
    }

    /** The receiver has turned to the new primary, and its release was lost while this node was cut off. */
    @Test
    void aSilentTransferOfAFormerPrimaryYieldsToAnotherTransfer() {
        var start = new AfterRow(PARTITION, null);
        become(Status.Role.PRIMARY);
        byte[] after = ((Chunk) ask(1, null)).rows().lastRow();
        nanos.addAndGet(Duration.ofSeconds(6).toNanos());
        assertThat(ask(N3, 2, start)).as("while the first may resume").isInstanceOf(RetryLater.class);

        become(Status.Role.SECONDARY);
        assertThat(ask(1, after)).isInstanceOf(Chunk.class);
        assertThat(ask(N3, 3, start)).as("while the first continues").isInstanceOf(RetryLater.class);

        nanos.addAndGet(Duration.ofSeconds(6).toNanos());
        assertThat(ask(N3, 4, start)).isInstanceOf(Chunk.class);
        assertThat(ask(1, after)).isInstanceOf(RetryLater.class);
    }

    @Test
    void aRequestThatFollowsALostOneGetsNoResponse() {
        var first = (Chunk) ask(1, null);
        var second = (Chunk) askForNext();
        correlation++;
        send(N2, 1, new AfterRequest(correlation));
        var resumed = (Chunk) ask(1, first.rows().lastRow());
        assertThat(resumed.rows().rows()).isEqualTo(second.rows().rows());
    }

    @Test
    void aRowThatIsLargerThanAChunkUsesUpTheFollowingRequests() {
        KIT.stop(server);
        server = KIT.spawn(SnapshotServer.create(
                replicas::get,
                resources.clock(),
                HeapShare.SNAPSHOTS.bytes(),
                new SnapshotLimits(
                        new SnapshotSettings(1, () -> 0, 1_000, Duration.ofSeconds(5)), bytes -> true, null)));
        int bytes = ((Chunk) ask(1, null)).rows().rows().length;
        assertThat(bytes).isGreaterThan(3_000);
        for (int i = 1; i < bytes / 1_000; i++) {
            assertThat(askForNext()).isSameAs(SnapshotServer.Skipped.INSTANCE);
        }
        assertThat(askForNext()).isInstanceOf(Chunk.class);
    }

    private void become(Status.Role role) {
        FakeReplicas.publish(
                replicas.get(PARTITION),
                new Status(
                        role,
                        new Term(1),
                        Optional.empty(),
                        role == Status.Role.PRIMARY,
                        0,
                        true,
                        false,
                        LogIndex.ZERO,
                        LogIndex.ZERO,
                        Term.ZERO,
                        Membership.NONE));
    }

    private Reply ask(long transfer, byte[] after) {
        return ask(N2, transfer, new AfterRow(PARTITION, after));
    }

    private Reply askForNext() {
        return ask(N2, 1, new AfterRequest(correlation));
    }

    private Reply ask(NodeId from, long transfer, Position position) {
        send(from, transfer, position);
        return receiver.receiveMessage(Duration.ofSeconds(20));
    }

    private void send(NodeId from, long transfer, Position position) {
        server.tell(new SnapshotServer.Pull(from, transfer, ++correlation, position, receiver.getRef()::tell));
    }
}
