package io.aitta.partition.replica.snapshot;

import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.LoopDisk;
import io.aitta.common.HeapPool;
import io.aitta.common.HeapShare;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.FakeReplicaStore;
import io.aitta.partition.replica.FakeReplicas;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.NodeResources;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ShellSnapshots;
import io.aitta.partition.replica.flow.WritePacer;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.platform.health.FakeHealth;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.SnapshotRequest;
import io.aitta.proto.record.v1.SnapshotResponse;
import io.aitta.raft.BinlogEvent;
import io.aitta.storage.rocksdb.DiskMonitor;
import io.aitta.storage.rocksdb.Entries;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.ActorRef;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Node n1 fetches a snapshot from n2, over a network that the tests disturb. */
@Tag("slow")
class SnapshotFetcherTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final PartitionId P = new PartitionId("p", 3, 0);

    @TempDir
    Path directory;

    private final FakeTransport receiver = new FakeTransport(N1, 1);
    private final FakeTransport sender = new FakeTransport(N2, 2);
    private final NodeResources sendingNode = FakeReplicas.node();
    private final List<SnapshotRequest> requests = new CopyOnWriteArrayList<>();
    private RocksStore from;
    private RocksStore to;
    private SnapshotLimits limits = new SnapshotLimits(new SnapshotSettings(1, () -> 0), bytes -> true, null);
    private BooleanSupplier isReachable = () -> true;

    /** Gets each response with its number, from 1 on. It may change the response, and returns whether to deliver it. */
    private BiPredicate<Integer, SnapshotResponse.Builder> network = (number, response) -> true;

    @BeforeEach
    void open() {
        from = RocksStore.open(directory.resolve("from"), 8 << 20, 4 << 20);
        to = RocksStore.open(directory.resolve("to"), 8 << 20, 4 << 20);
        write(60, 1);
    }

    @AfterEach
    void close() {
        from.close();
        to.close();
    }

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void aFetchThatCannotStartReleasesItsPermit() {
        assertThat(limits.beginFetch()).isTrue();
        // This store does not support snapshots.
        var store = new FakeReplicaStore();
        var local = FakeReplicas.create(
                N1, P, KIT.<Replica.Command>createTestProbe().getRef(), store, FakeReplicas.node());
        var log = KIT.<Fetched>createTestProbe();
        var snapshots = SnapshotTransport.start(receiver, new FakeHealth(), command -> {});
        var target = new Target(local, log.getRef());
        var fetch = KIT.spawn(SnapshotFetcher.create(
                N2,
                target,
                new NodeClock(),
                new WritePacer(),
                new HeapPool(HeapShare.SNAPSHOTS.bytes()),
                snapshots,
                limits,
                ReplicaMetrics.none()));
        log.expectTerminated(fetch);
        assertThat(limits.beginFetch()).isTrue();
    }

    @Test
    void aFetchResumesWithTheSameSnapshotWhenItsSourceIsReachableAgain() {
        String before = ShellSnapshots.digestOf(from.replica(P));
        var failingChecks = new AtomicInteger();
        isReachable = () -> failingChecks.getAndDecrement() <= 0;
        network = (number, response) -> {
            if (number == 20) {
                write(60, 2);
                failingChecks.set(2);
                receiver.loseConnectionTo(N2);
            }
            return number != 20;
        };
        assertThat(digestOfInstalled(fetch(to))).isEqualTo(before);
        assertThatItHasResumed();
        assertThat(requests).anyMatch(SnapshotRequest::hasAfterRequest);
    }

    @Test
    void aFetchResumesAfterAResponseWasLostSilently() {
        limits = new SnapshotLimits(
                new SnapshotSettings(1, () -> 0, 256 << 10, Duration.ofSeconds(2)), bytes -> true, null);
        network = (number, response) -> number != 20;
        assertThat(digestOfInstalled(fetch(to))).isEqualTo(ShellSnapshots.digestOf(from.replica(P)));
        assertThatItHasResumed();
    }

    @Test
    void aCorruptChunkIsRequestedAgain() {
        network = (number, response) -> {
            if (number == 20) {
                byte[] rows = response.getChunk().getRows().toByteArray();
                rows[rows.length / 2] ^= 1;
                response.getChunkBuilder().setRows(ByteString.copyFrom(rows));
            }
            return true;
        };
        assertThat(digestOfInstalled(fetch(to))).isEqualTo(ShellSnapshots.digestOf(from.replica(P)));
        assertThatItHasResumed();
    }

    @Test
    void aChunkOfAnotherSnapshotAbortsTheFetch() {
        network = (number, response) -> {
            if (number == 20) {
                response.getChunkBuilder().getApplyStateBuilder().setAppliedIndex(1_000);
            }
            return true;
        };
        assertThat(fetch(to).snapshot()).isEmpty();
    }

    @Test
    void theRowsAreKeptIfTheSourceIsLostDuringTheHistory() {
        network = (number, response) -> {
            if (response.hasHistory()) {
                response.setRetryLater("the snapshot was closed");
            }
            return true;
        };
        assertThat(digestOfInstalled(fetch(to))).isEqualTo(ShellSnapshots.digestOf(from.replica(P)));
    }

    @Test
    void aSenderThatOffersAWindowOfOneGetsOneRequestAtATime() {
        network = (number, response) -> {
            if (response.hasChunk()) {
                response.getChunkBuilder().setMaxWindow(1);
            }
            return true;
        };
        assertThat(digestOfInstalled(fetch(to))).isEqualTo(ShellSnapshots.digestOf(from.replica(P)));
        assertThat(requests).noneMatch(SnapshotRequest::hasAfterRequest);
    }

    /** The snapshot has 140 MB. The disk has about 100 MiB free, of which 80 are the reserve. */
    @Test
    void aSnapshotThatDoesNotFitIsAbortedBeforeTheDiskIsFull() throws Exception {
        try (var disk = LoopDisk.mount(directory.resolve("disk"), 112);
                var small = RocksStore.open(disk.path().resolve("store"), 8 << 20, 4 << 20);
                var watch = new DiskMonitor(small, List.of(disk.path()), 1 << 20, 80 << 20, capacity -> {})) {
            write(1400, 1);
            limits = new SnapshotLimits(new SnapshotSettings(1, () -> 0), watch::hasSpaceForSnapshot, null);
            assertThat(fetch(small).snapshot()).isEmpty();
            small.flush();
            assertThat(watch.trouble()).isEmpty();
            assertThat(disk.path().resolve("store")).isDirectoryNotContaining("glob:**.tmp");
        }
    }

    /** Writes values of 100 KB that do not compress. */
    private void write(int keys, int seed) {
        var random = new Random(seed);
        for (int i = 1; i <= keys; i++) {
            byte[] value = new byte[100_000];
            random.nextBytes(value);
            var set = Operations.set(ByteString.copyFromUtf8("k" + i), ByteString.copyFrom(value), null);
            Entries.apply(from.replica(P), 1, List.of(set));
        }
    }

    private void assertThatItHasResumed() {
        var pulls = requests.stream().filter(SnapshotRequest::hasPull).toList();
        assertThat(pulls.get(pulls.size() - 1).getPull().hasAfterRow()).isTrue();
    }

    private String digestOfInstalled(Fetched fetched) {
        var snapshot = fetched.snapshot().orElseThrow();
        snapshot.staging().install(snapshot.applyState());
        return ShellSnapshots.digestOf(to.replica(P));
    }

    /** Copies {@link #P} to a store, and returns when the fetch has stopped. */
    private Fetched fetch(RocksStore target) {
        replica(from, sendingNode);
        var server = KIT.spawn(SnapshotServer.create(
                sendingNode.replicas()::get,
                sendingNode.clock(),
                HeapShare.SNAPSHOTS.bytes(),
                new SnapshotLimits(new SnapshotSettings(1, () -> 0), bytes -> true, null)));
        connect();
        SnapshotTransport.start(sender, new FakeHealth(), server::tell);
        var health = FakeHealth.where(node -> isReachable.getAsBoolean());
        assertThat(limits.beginFetch()).isTrue();
        var log = KIT.<Fetched>createTestProbe();
        var local = replica(target, FakeReplicas.node());
        var fetch = KIT.spawn(SnapshotFetcher.create(
                N2,
                new Target(local, log.getRef()),
                new NodeClock(),
                new WritePacer(),
                new HeapPool(HeapShare.SNAPSHOTS.bytes()),
                SnapshotTransport.start(receiver, health, command -> {}),
                limits,
                ReplicaMetrics.none()));
        var fetched = log.expectMessageClass(Fetched.class, Duration.ofSeconds(60));
        log.expectTerminated(fetch, Duration.ofSeconds(60));
        KIT.stop(server);
        return fetched;
    }

    private record Fetched(Optional<SnapshotFetcher.Snapshot> snapshot) {}

    private record Target(LocalReplica local, ActorRef<Fetched> log) implements SnapshotTarget {
        @Override
        public PartitionId id() {
            return local.id();
        }

        @Override
        public ReplicaStore store() {
            return local.store();
        }

        @Override
        public void report(SnapshotProgress progress) {}

        @Override
        public void keepHistory(ActorRef<SnapshotFetcher.Command> fetcher, BinlogEvent.HistoryFetched part) {
            throw new AssertionError("the source has no history");
        }

        @Override
        public void fetched(ActorRef<SnapshotFetcher.Command> fetcher, Optional<SnapshotFetcher.Snapshot> snapshot) {
            log.tell(new Fetched(snapshot));
        }
    }

    private void connect() {
        receiver.network = (node, message) -> {
            requests.add(message.getSnapshotRequest());
            sender.receive(N1, message);
        };
        var responses = new AtomicInteger();
        sender.network = (node, message) -> {
            var changed = message.toBuilder();
            if (network.test(responses.incrementAndGet(), changed.getSnapshotResponseBuilder())) {
                receiver.receive(N2, changed.build());
            }
        };
    }

    private static LocalReplica replica(RocksStore store, NodeResources resources) {
        return FakeReplicas.add(
                resources, N1, P, KIT.<Replica.Command>createTestProbe().getRef(), store.replica(P));
    }
}
