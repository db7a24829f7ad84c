package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.raft.Input;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Two nodes with real binlogs and stores. Both get requests all the time while the role of primary moves between them. */
class UnseenMovesTest {
    private static final NodeId N1 = Statuses.N1;
    private static final NodeId N2 = Statuses.N2;
    private static final PartitionId P = new PartitionId("t", 3, 0);
    private static final int TRANSFERS = 30;

    @TempDir
    private static Path dir;

    private static final Assignments ASSIGNMENTS = new Assignments();
    private static LiveNode n1;
    private static LiveNode n2;

    @BeforeAll
    static void start() {
        ASSIGNMENTS.found(P, N1, N2);
        n1 = new LiveNode("n1", dir.resolve("n1"), ASSIGNMENTS, null);
        n2 = new LiveNode("n2", dir.resolve("n2"), ASSIGNMENTS, n1);
        n1.await("a primary", () -> n1.isPrimary(P) || n2.isPrimary(P));
    }

    @AfterAll
    static void stop() {
        n2.close();
        n1.close();
    }

    @Test
    void noRequestFailsDuringAPrimaryTransferOrWhenAReplicaIsStopped() {
        var asking = List.of(new Asking(n1, "a"), new Asking(n1, "b"), new Asking(n2, "c"), new Asking(n2, "d"));
        asking.forEach(Asking::next);
        for (int i = 0; primaryTransfers().size() < TRANSFERS; i++) {
            assertThat(i).as("primary transfers tried").isLessThan(2 * TRANSFERS);
            transfer(n1.isPrimary(P) ? n1 : n2);
        }
        var times = primaryTransfers();

        removeOther(n1.isPrimary(P) ? n1 : n2, n1.isPrimary(P) ? n2 : n1);
        asking.forEach(Asking::awaitSome);
        asking.forEach(Asking::stop);

        assertThat(asking).allSatisfy(one -> assertThat(one.failures).isEmpty());
        times.sort(null);
        System.out.printf(
                "%d primary transfers under load: median %.1f ms, longest %.1f ms; %s requests%n",
                times.size(),
                times.get(times.size() / 2) / 1e6,
                times.get(times.size() - 1) / 1e6,
                asking.stream().mapToInt(one -> one.count.get()).sum());
    }

    private static List<Long> primaryTransfers() {
        var times = new ArrayList<>(n1.resources.counters().primaryTransfers());
        times.addAll(n2.resources.counters().primaryTransfers());
        return times;
    }

    /**
     * Moves the role of primary to the other node. Also waits for the front of the old primary, which records how long requests
     * waited.
     */
    private static void transfer(LiveNode from) {
        var to = from == n1 ? n2 : n1;
        int before = primaryTransfers().size();
        from.await("transferred", () -> {
            if (from.isPrimary(P)) {
                from.replicas.get(P).actor().tell(new ReplicaLog.Decide(new Input.TransferPrimary(Optional.of(to.id))));
            }
            return to.isPrimary(P);
        });
        // Nothing is recorded if an election has moved the role instead.
        long until = System.nanoTime() + Duration.ofSeconds(2).toNanos();
        from.await("noted", () -> primaryTransfers().size() > before || System.nanoTime() > until);
    }

    /** Removes the replica from its group and then from its node, while callers still consider the node a holder. */
    private static void removeOther(LiveNode primary, LiveNode other) {
        primary.await("removed", () -> {
            primary.replicas
                    .get(P)
                    .actor()
                    .tell(new ReplicaLog.Decide(new Input.ChangeMembership(new Input.Change.Remove(other.id))));
            return !primary.status(P).orElseThrow().membership().contains(other.id);
        });
        var replica = other.replicas.get(P);
        ASSIGNMENTS.give(P, primary.id);
        replica.actor().tell(Replica.Signal.RETIRE);
        other.await("stopped", () -> other.replicas.get(P) == null);
        // A node that does not know about the removal yet still sends its requests there.
        var probe = primary.kit.<Replica.Response>createTestProbe();
        other.replicaOn(P, other.id)
                .tell(Requests.read(ReadLevel.STRONG, 20_000, probe.getRef(), Long.MAX_VALUE, 0, FakeStore.gets("k")));
        assertThat(probe.expectMessageClass(Replica.ReadValues.class, Duration.ofSeconds(20))
                        .strong())
                .isTrue();
    }

    /** Writes a value and reads it back, again and again without a pause. */
    private static final class Asking {
        private final LiveNode node;
        private final String key;
        private final Queue<Object> failures = new ConcurrentLinkedQueue<>();
        private final AtomicInteger count = new AtomicInteger();
        private volatile boolean stopped;
        private volatile boolean ended;

        Asking(LiveNode node, String key) {
            this.node = node;
            this.key = key;
        }

        void next() {
            if (stopped) {
                ended = true;
                return;
            }
            var value = Integer.toString(count.incrementAndGet());
            var operation = Operations.set(ByteString.copyFromUtf8(key), ByteString.copyFromUtf8(value), null);
            node.router
                    .write(P, operation, Acknowledgement.QUORUM, deadline())
                    .thenCompose(response -> {
                        if (!(response instanceof WriteReply.Done)) {
                            failures.add(response);
                        }
                        return node.router.read(
                                P, List.of(key.getBytes(StandardCharsets.UTF_8)), ReadLevel.STRONG, deadline());
                    })
                    .whenComplete((response, failure) -> {
                        boolean same = response instanceof GetReply.Found values
                                && values.value(0).isPresent()
                                && new String(values.value(0).get().bytes(), StandardCharsets.UTF_8).equals(value);
                        if (!same) {
                            failures.add(failure != null ? failure : response);
                        }
                        node.kit.system().executionContext().execute(this::next);
                    });
        }

        void awaitSome() {
            int before = count.get();
            node.await("more responses", () -> count.get() > before + 5);
        }

        void stop() {
            stopped = true;
            node.await("the last response", () -> ended);
        }

        private static long deadline() {
            return System.nanoTime() + TimeUnit.SECONDS.toNanos(10);
        }
    }
}
