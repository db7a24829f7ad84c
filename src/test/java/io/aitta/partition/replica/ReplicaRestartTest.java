package io.aitta.partition.replica;

import static io.aitta.partition.replica.Statuses.N1;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.ReadLevel;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A broken invariant on a replica's thread restarts that replica from its disk, and disturbs nothing else. */
@Tag("slow")
class ReplicaRestartTest extends LiveGroup {
    private static final PartitionId OTHER = new PartitionId("other", 4, 0);
    private static final byte[] VALUE = {1};

    private LiveNode n1;
    private LocalReplica replica;

    @BeforeEach
    void startTwoReplicas() {
        assignments.found(OTHER, N1);
        start(N1);
        n1 = nodes.get(0);
        n1.await("both are primary", () -> n1.isPrimary(OTHER));
        n1.write(P, "before", VALUE);
        replica = n1.replicas.get(P);
    }

    @Test
    void whileAnEntryIsApplied() {
        afterNextEntry(() -> Invariant.check(false, "as the test wants it"));
        expectRestartAfter(() -> n1.write(P, "during", VALUE));
        assertThat(n1.read(P, "before", ReadLevel.STRONG)).isEqualTo(VALUE);
    }

    @Test
    void whileARequestIsQueued() {
        Requester broken = response -> Invariant.check(false, "as the test wants it");
        long past = System.nanoTime() - 1;
        var late = new Replica.Write(1, null, false, past, past, broken, 0, List.of(VALUE));
        expectRestartAfter(() -> replica.actor().tell(late));
        assertThat(n1.read(P, "before", ReadLevel.STRONG)).isEqualTo(VALUE);
    }

    @Test
    void aPrimaryWhoseStoreLacksACommittedEntryPublishesNoLease() {
        var staging = replica.store().stage();
        try (var earlier = replica.store().view()) {
            staging.write(earlier.next(null, 1 << 20));
            var applyState = earlier.applyState();
            afterNextEntry(() -> staging.install(applyState));
        }
        expectRestartAfter(() -> n1.write(P, "lost", VALUE));
        assertThat(n1.read(P, "lost", ReadLevel.STRONG)).isEqualTo(VALUE);
    }

    private void afterNextEntry(Runnable action) {
        var isDone = new AtomicBoolean();
        replica.appliedListeners().add(entry -> {
            if (!isDone.getAndSet(true)) {
                action.run();
            }
        });
    }

    private void expectRestartAfter(Runnable trigger) {
        var term = n1.status(P).orElseThrow().term();
        var otherTerm = n1.status(OTHER).orElseThrow().term();
        trigger.run();
        n1.await(
                "it is primary again",
                () -> n1.status(P)
                        .filter(status -> status.serving() && status.term().isNewerThan(term))
                        .isPresent());
        assertThat(n1.replicas.get(P)).isSameAs(replica);
        assertThat(replica.progress().brokenInvariant()).isPresent();
        n1.write(P, "after", VALUE);
        n1.write(OTHER, "after", VALUE);
        assertThat(n1.status(OTHER).orElseThrow().term()).isEqualTo(otherTerm);
        assertThat(n1.resources.corruption().isFound()).isFalse();
    }
}
