package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.LoopDisk;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.health.FakeHealth;
import io.aitta.kv.Operations;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.storage.rocksdb.DiskMonitor;
import io.aitta.storage.rocksdb.Entries;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class SnapshotFetcherTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final NodeId N1 = new NodeId("n1");
    private static final PartitionId P = new PartitionId("p", 3, 0);

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void aFetchThatCannotStartReleasesItsPermit() {
        var limits = new SnapshotLimits(1, 0);
        assertThat(limits.beginFetch()).isTrue();
        // This store does not support snapshots.
        var store = new FakeReplicaStore();
        var local =
                new LocalReplica(N1, P, KIT.<Replica.Command>createTestProbe().getRef(), store, new LocalReplicas());
        var log = KIT.<ReplicaLog.Command>createTestProbe();
        var snapshots = SnapshotTransport.start(new FakeTransport(N1, 1), new FakeHealth(), command -> {});
        var fetch = KIT.spawn(SnapshotFetcher.create(new NodeId("n2"), local, snapshots, limits, log.getRef()));
        log.expectTerminated(fetch);
        assertThat(limits.beginFetch()).isTrue();
    }

    @Test
    void aFetchResumesAfterItsSourceWasBrieflyUnreachable(@TempDir Path directory) {
        var requests = new AtomicInteger();
        try (var from = RocksStore.open(directory.resolve("from"), 8 << 20, 4 << 20);
                var to = RocksStore.open(directory.resolve("to"), 8 << 20, 4 << 20)) {
            // The first request is rejected, and the source returns while the fetch waits.
            var fetched = fetch(from, to, new SnapshotLimits(1, 0), () -> requests.getAndIncrement() >= 2);
            assertThat(fetched.snapshot()).isPresent();
        }
    }

    /** The snapshot has 140 MB. The disk has about 100 MiB free, of which 80 are the reserve. */
    @Test
    void aSnapshotThatDoesNotFitIsAbortedBeforeTheDiskIsFull(@TempDir Path directory) throws Exception {
        try (var from = RocksStore.open(directory.resolve("from"), 8 << 20, 4 << 20);
                var disk = LoopDisk.mount(directory.resolve("disk"), 112);
                var to = RocksStore.open(disk.path().resolve("store"), 8 << 20, 4 << 20);
                var watch = new DiskMonitor(to, List.of(disk.path()), 1 << 20, 80 << 20, capacity -> {})) {
            var random = new Random(1);
            for (int i = 1; i <= 1400; i++) {
                byte[] value = new byte[100_000];
                random.nextBytes(value);
                Entries.apply(
                        from.replica(P),
                        1,
                        List.of(Operations.set(ByteString.copyFromUtf8("k" + i), ByteString.copyFrom(value), null)));
            }
            var limits = new SnapshotLimits(1, 16 << 20);
            limits.limitBy(watch::hasSpaceForSnapshot);
            assertThat(fetch(from, to, limits, () -> true).snapshot()).isEmpty();
            to.flush();
            assertThat(watch.trouble()).isEmpty();
        }
    }

    /** Copies {@link #P} from one store to another, and returns when the fetch has stopped. */
    private static ReplicaLog.Fetched fetch(
            RocksStore from, RocksStore to, SnapshotLimits limits, BooleanSupplier isReachable) {
        var replicas = new LocalReplicas();
        replica(from, replicas);
        var server = KIT.spawn(SnapshotServer.create(replicas, new SnapshotLimits(1, 0)));
        var here = new FakeTransport(N1, 1);
        var there = new FakeTransport(new NodeId("n2"), 2);
        FakeTransport.connect(here, there);
        SnapshotTransport.start(there, new FakeHealth(), server::tell);
        var health = FakeHealth.where(node -> isReachable.getAsBoolean());
        assertThat(limits.beginFetch()).isTrue();
        var log = KIT.<ReplicaLog.Command>createTestProbe();
        var fetch = KIT.spawn(SnapshotFetcher.create(
                new NodeId("n2"),
                replica(to, new LocalReplicas()),
                SnapshotTransport.start(here, health, command -> {}),
                limits,
                log.getRef()));
        var fetched = log.expectMessageClass(ReplicaLog.Fetched.class, Duration.ofSeconds(30));
        log.expectTerminated(fetch);
        KIT.stop(server);
        return fetched;
    }

    private static LocalReplica replica(RocksStore store, LocalReplicas replicas) {
        return FakeReplicas.add(
                replicas, N1, P, KIT.<Replica.Command>createTestProbe().getRef(), store.replica(P));
    }
}
