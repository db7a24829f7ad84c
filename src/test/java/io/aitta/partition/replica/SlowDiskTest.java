package io.aitta.partition.replica;

import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import io.aitta.storage.journal.StalledDisk;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Real replicas on disks that are slow or hang: writes continue or are rejected with the reason, and everything recovers.
 */
@Timeout(120)
@Tag("slow")
class SlowDiskTest extends LiveGroup {
    @Test
    @SuppressWarnings("try")
    void anotherPrimaryTakesOverFromAJournalThatHangsAndItsNodeForwardsWrites() {
        var old = primaryOfThree();
        try (var disk = stall(old)) {
            // Any other write ends as unknown if its node reports the hung disk before the election is over.
            var begun = writePatiently(old);
            awaitTakeOverFrom(old);
            assertThat(begun.join()).as("the lane has sent it again").isInstanceOf(WriteReply.Done.class);
            assertThat(write(old).join()).isInstanceOf(WriteReply.Done.class);
        }
        awaitRecoveryOf(old);
    }

    @Test
    @SuppressWarnings("try")
    void anotherPrimaryTakesOverFromAJournalThatHangsDuringACheckpoint() {
        var old = primaryOfThree();
        var applyState = old.replicas.get(P).store().applyState();
        old.store.flush();
        var untilTheEventWaits = stall(old);
        old.replicas
                .get(P)
                .decide(new Input.StoreFlushed(
                        new LogIndex(applyState.getAppliedIndex()), new Term(applyState.getAppliedTerm())));
        old.await("the checkpoint's event waits", () -> old.journal.queueDepth() > 0);
        try (var disk = stallLater(old, Duration.ofMinutes(2))) {
            untilTheEventWaits.close();
            write(old);
            awaitTakeOverFrom(old);
        }
        awaitRecoveryOf(old);
    }

    @Test
    void anotherPrimaryTakesOverFromAStoreThatHangsAndItsNodeRejectsWithTheReason() {
        var old = primaryOfThree();
        var responses = new CompletableFuture<Void>();
        old.replicas.get(P).appliedListeners().add(entry -> responses.join());
        try {
            write(old);
            awaitTakeOverFrom(old);
            assertRejected(write(old), "the store of node " + old.id + " has not responded for");
            assertThat(write(otherThan(old)).join()).isInstanceOf(WriteReply.Done.class);
        } finally {
            responses.complete(null);
        }
        awaitRecoveryOf(old);
    }

    @Test
    @SuppressWarnings("try")
    void whileAllJournalsHangWritesAreRejectedWithTheReason() {
        var primary = primaryOfThree();
        var holders = List.copyOf(nodes);
        var outsider = node("n4", dir.resolve("n4"));
        outsider.await("it knows all", () -> holders.stream().allMatch(node -> outsider.health.isReachable(node.id)));
        try (var disk1 = stall(nodes.get(0));
                var disk2 = stall(nodes.get(1));
                var disk3 = stall(nodes.get(2))) {
            assertThat(write(primary).join()).isInstanceOf(WriteReply.Unknown.class);
            for (var node : holders) {
                node.await("it knows that it hangs", node.resources.stalls()::isStalled);
                node.await(
                        "it reaches nobody",
                        () -> holders.stream().noneMatch(other -> other != node && node.health.isReachable(other.id)));
                assertRejected(write(node), "the journal of node " + node.id + " has not responded for");
                outsider.await("it knows too", () -> !outsider.health.isReachable(node.id));
            }
            assertRejected(write(outsider), "the disks of [n1, n2, n3] hang");
        }
        holders.forEach(this::awaitRecoveryOf);
    }

    /** An overloaded disk has not failed. */
    @Test
    void aWriteMayWaitLongForADiskThatMakesProgress() {
        start(N1);
        var node = nodes.get(0);
        for (int i = 0; i < 5; i++) {
            stallLater(node, Duration.ofSeconds(1));
        }
        assertThat(write(node).join()).isInstanceOf(WriteReply.Done.class);
    }

    private LiveNode primaryOfThree() {
        start(N1, N2, N3);
        var primary = primary().orElseThrow();
        primary.write(P, "k", new byte[3]);
        return primary;
    }

    private static StalledDisk stall(LiveNode node) {
        return new StalledDisk(node.journal, ReplicaLog.persistenceId(node.id, P));
    }

    private static StalledDisk stallLater(LiveNode node, Duration limit) {
        return StalledDisk.afterWaitingWrites(node.journal, ReplicaLog.persistenceId(node.id, P), limit);
    }

    private static CompletableFuture<WriteReply> write(LiveNode node) {
        var set = Operations.set(ByteString.copyFromUtf8("k"), ByteString.copyFrom(new byte[4]), null);
        return node.router
                .write(P, set, Acknowledgement.QUORUM, System.nanoTime() + TimeUnit.SECONDS.toNanos(10))
                .toCompletableFuture()
                .orTimeout(20, TimeUnit.SECONDS);
    }

    private static CompletableFuture<WriteReply> writePatiently(LiveNode node) {
        var set = Operations.set(ByteString.copyFromUtf8("k"), ByteString.copyFrom(new byte[4]), null);
        var response = new CompletableFuture<WriteReply>();
        node.router.write(
                List.of(Write.toKeys(P, -1, set)),
                Acknowledgement.QUORUM,
                System.nanoTime() + TimeUnit.SECONDS.toNanos(30),
                WritePolicy.KEEP_TRYING,
                written -> response.complete(written.reply()));
        return response.orTimeout(40, TimeUnit.SECONDS);
    }

    private static void assertRejected(CompletableFuture<WriteReply> response, String reason) {
        assertThat(response.join())
                .isInstanceOfSatisfying(
                        Rejection.class,
                        rejected -> assertThat(rejected.message()).contains(reason));
    }

    /** {@link HangingJournalTest} checks how soon. */
    private void awaitTakeOverFrom(LiveNode old) {
        otherThan(old)
                .await(
                        "another node is primary",
                        () -> nodes.stream().anyMatch(node -> node != old && node.isPrimary(P)));
    }

    private void awaitRecoveryOf(LiveNode node) {
        node.await("it takes writes", () -> write(node).join() instanceof WriteReply.Done);
        long index = nodes.stream()
                .map(one -> one.replicas.get(P))
                .filter(Objects::nonNull)
                .mapToLong(LocalReplica::appliedIndex)
                .max()
                .orElseThrow();
        node.await("it has caught up", () -> node.replicas.get(P).appliedIndex() >= index);
        assertThat(node.read(P, "k", ReadLevel.EVENTUAL)).hasSize(4);
    }
}
