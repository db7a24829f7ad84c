package io.aitta.partition;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.core.NodeId;
import io.aitta.core.PartitionId;
import io.aitta.partition.peer.NodeCalls;
import io.aitta.partition.peer.NodeDirectory;
import io.aitta.store.RocksStore;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SnapshotFetchTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final NodeId N1 = new NodeId("n1");
    private static final PartitionId P = new PartitionId("p", 3, 0);

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void aFetchThatCannotBeBegunCountsNoMore() {
        var limits = new CopyLimits(1, 0);
        assertThat(limits.beginFetch()).isTrue();
        // This store does not support copies.
        var store = new FakeReplicaStore();
        var local =
                new LocalReplica(N1, P, KIT.<Replica.Command>createTestProbe().getRef(), store, new LocalReplicas());
        var log = KIT.<ReplicaLog.Command>createTestProbe();
        var calls = new NodeCalls(N1, new NodeDirectory(), KIT.system());
        var fetch = KIT.spawn(SnapshotFetch.create(new NodeId("n2"), local, calls, limits, log.getRef()));
        log.expectTerminated(fetch);
        assertThat(limits.beginFetch()).isTrue();
    }

    @Test
    void aCopyGoesOnAfterItsSourceCouldNotBeReachedForAMoment(@TempDir Path directory) {
        var questions = new AtomicInteger();
        try (var from = RocksStore.open(directory.resolve("from"), 8 << 20, 4 << 20);
                var to = RocksStore.open(directory.resolve("to"), 8 << 20, 4 << 20)) {
            var replicas = new LocalReplicas();
            replicas.add(replica(from, replicas));
            var server = KIT.spawn(SnapshotServer.create(replicas, new CopyLimits(1, 0)));
            var calls = new NodeCalls(
                    N1,
                    new NodeDirectory() {
                        @Override
                        public boolean isReachable(NodeId node) {
                            // The first request is refused, and the source returns while the copy waits.
                            return questions.getAndIncrement() >= 2;
                        }

                        @Override
                        public <T> Optional<ActorRef<T>> residentOn(NodeId node, String name, ActorSystem<?> system) {
                            return Optional.of(server.unsafeUpcast());
                        }
                    },
                    KIT.system());
            var limits = new CopyLimits(1, 0);
            assertThat(limits.beginFetch()).isTrue();
            var log = KIT.<ReplicaLog.Command>createTestProbe();
            KIT.spawn(SnapshotFetch.create(
                    new NodeId("n2"), replica(to, new LocalReplicas()), calls, limits, log.getRef()));
            var fetched = log.expectMessageClass(ReplicaLog.Fetched.class, Duration.ofSeconds(30));
            assertThat(fetched.copy()).isPresent();
        }
    }

    private static LocalReplica replica(RocksStore store, LocalReplicas replicas) {
        return new LocalReplica(N1, P, KIT.<Replica.Command>createTestProbe().getRef(), store.replica(P), replicas);
    }
}
