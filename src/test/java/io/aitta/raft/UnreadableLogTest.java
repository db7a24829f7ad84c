package io.aitta.raft;

import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** B is lost, so nothing is committed until C has caught up. The primary cannot read the entries that C lacks. */
class UnreadableLogTest {
    private final Bench primary = Bench.primary();

    @BeforeEach
    void letCLagAndLoseB() {
        primary.tell(new Input.PeerUnreachable(C));
        for (long written = 0; written < 8 << 20; written += 800_000) {
            primary.tell(new Input.Propose(new byte[800_000]));
            primary.acknowledge(B, primary.status().lastIndex().value());
        }
        primary.tell(new Input.StoreFlushed(primary.status().commitIndex(), term(1)));
        primary.raft.evictApplied();
        primary.tell(new Input.PeerReachable(C));
        primary.tell(new Input.PeerUnreachable(B));
    }

    @Test
    void aReplicaGetsASnapshotIfItsEntriesCanNeverBeRead() {
        for (int i = 0; i < 100; i++) {
            failReads();
        }
        assertThat(primary.last(PeerMessage.SnapshotOffer.class, C)).isPresent();

        primary.acknowledge(C, primary.status().commitIndex().value());
        primary.tell(new Input.Propose(new byte[1]));
        primary.acknowledge(C, primary.status().lastIndex().value());
        assertThat(primary.status().commitIndex()).isEqualTo(primary.status().lastIndex());
    }

    @Test
    void aReadThatFailsOnceIsRepeated() {
        failReads();
        assertThat(primary.effects).anyMatch(Effect.ReadLog.class::isInstance);
        assertThat(primary.last(PeerMessage.SnapshotOffer.class, C)).isEmpty();
    }

    /** Completes the requested reads without entries, and waits until the primary tries again. */
    private void failReads() {
        var effects = List.copyOf(primary.effects);
        primary.effects.clear();
        for (var effect : effects) {
            if (effect instanceof Effect.ReadLog read) {
                primary.tell(new Input.LogRead(read.peer(), List.of()));
            }
        }
        primary.pass(10_000);
        primary.tell(new Input.StoreFlushed(primary.status().commitIndex(), term(1)));
        primary.tell(new Input.WakeUp());
    }
}
