package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.kv.space.RequestWatch;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Publication;
import io.aitta.raft.Entry;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Real replicas, and a request with a planted endless loop. */
@Timeout(180)
@Tag("slow")
class StuckPrimaryTest extends LiveGroup {
    private static final byte[] LOOPS = Commands.write(Commands.multi(List.of(Commands.command("publish", "c", "m"))));

    private final EndlessLoop loop = new EndlessLoop();

    @Override
    public PublicationHandler publications(PublicationHandler real) {
        return loop;
    }

    @Test
    void theNextPrimaryRejectsTheRequestAndServesAllOthers() {
        start(new NodeId("n1"), new NodeId("n2"), new NodeId("n3"));
        var old = primary().orElseThrow();
        var other = otherThan(old);
        try (loop) {
            var hostile = write(other, LOOPS);
            var bystander = write(other, Commands.write("incr", "n"));
            awaitStuck(old);
            assertQuarantined(hostile);
            assertThat(bystander.join().decode().hasRedis()).isTrue();
            nodes.forEach(node -> assertQuarantined(write(node, LOOPS)));
            assertThat(loop.runs).hasValue(1);
            assertThat(other.health.isStuck(old.id, P)).isTrue();
            assertThat(other.health.isConnected(old.id, new PartitionId("q", 4, 0)))
                    .isTrue();
        }
        nodes.forEach(node -> node.await("the fault has ended", () -> node.health.isHealthy(old.id)));
        long index = write(old, Commands.write("incr", "n")).join().index();
        old.await("it has caught up", () -> old.replicas.get(P).appliedIndex() >= index);
        assertThat(write(other, LOOPS).join().decode().hasRedis()).isTrue();
    }

    /** Adds checks to those of the node's timer, so that the test need not wait for 20 s. */
    private void awaitStuck(LiveNode node) {
        node.await("the request runs", () -> loop.runs.get() > 0);
        node.await("its replica is stuck", () -> {
            node.resources.stalls().checkReplicas(node.id, Duration.ofSeconds(1));
            return node.replicas.get(P).isStuck();
        });
    }

    private static void assertQuarantined(CompletableFuture<WriteReply.Done> response) {
        assertThat(response.join().decode().getRejected().getMessage()).isEqualTo(RequestWatch.QUARANTINED);
    }

    private static CompletableFuture<WriteReply.Done> write(LiveNode node, byte[] operation) {
        var response = new CompletableFuture<WriteReply>();
        node.router.write(
                List.of(Write.toKeys(P, -1, operation)),
                Acknowledgement.QUORUM,
                System.nanoTime() + TimeUnit.SECONDS.toNanos(90),
                WritePolicy.KEEP_TRYING,
                written -> response.complete(written.reply()));
        return response.thenApply(WriteReply.Done.class::cast);
    }

    private static final class EndlessLoop implements PublicationHandler, AutoCloseable {
        final AtomicInteger runs = new AtomicInteger();
        private volatile boolean isClosed;

        /** Polls, with enough CPU time not to be taken for a hung disk. */
        @Override
        public int subscribersOf(String table, Publication message) {
            runs.incrementAndGet();
            var threads = ManagementFactory.getThreadMXBean();
            while (!isClosed) {
                long end = threads.getCurrentThreadCpuTime() + TimeUnit.MILLISECONDS.toNanos(5);
                while (threads.getCurrentThreadCpuTime() < end) {
                    Thread.onSpinWait();
                }
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
            }
            return 0;
        }

        @Override
        public void applied(PartitionId partition, Entry entry, boolean isPrimary) {}

        @Override
        public void close() {
            isClosed = true;
        }
    }
}
