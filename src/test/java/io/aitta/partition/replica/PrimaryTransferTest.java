package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.host.PrimaryTransfer;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.raft.Input;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The primary's role goes from one live replica to another. */
class PrimaryTransferTest {
    private static final PartitionId PARTITION = new PartitionId("p", 3, 0);

    @TempDir
    private Path dir;

    private LiveNode n1;
    private LiveNode n2;

    @BeforeEach
    void start() {
        var assignments = new Assignments();
        assignments.found(PARTITION, Statuses.N1, Statuses.N2);
        n1 = new LiveNode("n1", dir.resolve("n1"), assignments, null);
        n2 = new LiveNode("n2", dir.resolve("n2"), assignments, n1);
        n1.await("n2", () -> n1.health.isReachable(Statuses.N2));
        n2.await("n1", () -> n2.health.isReachable(Statuses.N1));
        n1.review();
        n2.review();
        n1.await("a primary", () -> n1.isPrimary(PARTITION) || n2.isPrimary(PARTITION));
    }

    @AfterEach
    void stop() {
        n2.close();
        n1.close();
    }

    /**
     * The old primary is slow to apply its last entry. In the same step, it has told the other replica to take over. So the new
     * primary may write something newer before that step ends.
     */
    @Test
    void aBusyFormerPrimaryServesNoStrongReadAfterATransfer() throws InterruptedException {
        var old = n1.isPrimary(PARTITION) ? n1 : n2;
        var next = old == n1 ? n2 : n1;
        old.write(PARTITION, "k", text("old"));
        var replica = old.replicas.get(PARTITION);
        // A pause of the machine ends the lease. The read through the node renews it.
        old.await("a strong read here", () -> {
            old.read(PARTITION, "k", ReadLevel.STRONG);
            return replica.reads().read(FakeStore.gets("k"), ReadLevel.STRONG).isPresent();
        });

        var applying = new Semaphore(0);
        var proceed = new Semaphore(0);
        replica.appliedListeners().add(entry -> {
            applying.release();
            proceed.acquireUninterruptibly();
        });
        writeAtOnce(old, "first");
        assertThat(applying.tryAcquire(10, TimeUnit.SECONDS)).isTrue();
        // The actor is busy, so both messages wait in this order. The role moves when the second write is acknowledged.
        var second = Requests.write(1, false, 20_000, replica.actor().unsafeUpcast(), 0, List.of(set("second")));
        replica.actor().tell(second);
        replica.decide(new Input.TransferPrimary(Optional.empty()));
        proceed.release();
        assertThat(applying.tryAcquire(10, TimeUnit.SECONDS)).isTrue();
        var readMeanwhile = replica.reads().read(FakeStore.gets("k"), ReadLevel.STRONG);
        proceed.release(1_000);
        assertThat(readMeanwhile).isEmpty();

        old.await("the role is the other's", () -> next.isPrimary(PARTITION));
        next.write(PARTITION, "k", text("new"));
        assertThat(old.read(PARTITION, "k", ReadLevel.STRONG)).isEqualTo(text("new"));
    }

    @Test
    @Tag("slow")
    void aStoppingNodeGivesItsPrimaryAwayAndDoesNotGetItBack() {
        var old = n1.isPrimary(PARTITION) ? n1 : n2;
        var next = old == n1 ? n2 : n1;
        assertThat(stopGracefully(old)).isEqualTo(PrimaryTransfer.Result.TRANSFERRED);
        next.await("it knows of the stop", () -> next.isPrimary(PARTITION) && next.health.isStopping(old.id));

        var term = next.status(PARTITION).orElseThrow().term();
        var back = new ReplicaCommand.Transfer(PARTITION, next.id, term, old.id);
        assertThat(next.replicas.get(PARTITION).perform(back).join())
                .contains(new Declined(back, old.id + " is stopping"));
        assertThat(stopGracefully(next)).as("the last node to stop").isEqualTo(PrimaryTransfer.Result.NOTHING_TO_DO);

        old.health.announceLeave();
        next.await("it sends no more requests there", () -> !next.health.isReachable(old.id));
    }

    private static PrimaryTransfer.Result stopGracefully(LiveNode node) {
        node.health.announceStop();
        return new PrimaryTransfer(node.id, node.replicas, node.health, () -> Topology.EMPTY)
                .all(node.kit.system(), Duration.ofMinutes(1))
                .toCompletableFuture()
                .join();
    }

    private static void writeAtOnce(LiveNode node, String key) {
        node.router.write(
                PARTITION, set(key), Acknowledgement.QUORUM, System.nanoTime() + TimeUnit.SECONDS.toNanos(20));
    }

    private static byte[] set(String key) {
        return Operations.set(ByteString.copyFromUtf8(key), ByteString.EMPTY, null);
    }

    private static byte[] text(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
