package io.aitta.raft;

import static io.aitta.raft.Bench.A;
import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.append;
import static io.aitta.raft.Bench.index;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** A replica whose disk is slower than its peers. */
class PendingStepsTest {
    private static final Input DURABLE = new Input.Durable();

    @Test
    void aPrimaryHandlesAcknowledgementsWhileItWritesButCommitsOnlyAfterwards() {
        var primary = Bench.primary();
        primary.isDiskHeld = true;
        primary.pass(500);
        primary.tell(new Input.Propose(new byte[1]));

        primary.acknowledge(B, 2);
        primary.acknowledge(C, 2);
        assertThat(primary.status().leaseUntilNanos()).isEqualTo(primary.now() + Bench.LEASE_NANOS);
        assertThat(primary.status().commitIndex()).isEqualTo(index(1));

        primary.tell(DURABLE);
        assertThat(primary.status().commitIndex()).isEqualTo(index(2));
    }

    @Test
    void aSecondaryAcknowledgesEachAppendWhenItIsDurable() {
        var secondary = writing(append(1, 0, 0, 1), append(1, 1, 1, 2));
        assertThat(acknowledged(secondary)).isEmpty();

        secondary.tell(DURABLE);
        assertThat(acknowledged(secondary)).containsExactly(1L);
        secondary.tell(DURABLE);
        assertThat(acknowledged(secondary)).containsExactly(1L, 3L);
    }

    @Test
    void aRepeatedAppendIsNotAcknowledgedBeforeTheFirstIsDurable() {
        var secondary = writing(append(1, 0, 0, 1), append(1, 0, 0, 1));
        assertThat(acknowledged(secondary)).isEmpty();

        secondary.tell(DURABLE);
        assertThat(acknowledged(secondary)).containsExactly(1L, 1L);
    }

    @Test
    void aSecondaryAppliesNoCommittedEntryThatItIsStillWriting() {
        var secondary = writing(append(1, 0, 0, 1), append(term(1), 0, index(1), term(1), List.of(), index(1)));
        assertThat(secondary.applied).isEmpty();

        secondary.tell(DURABLE);
        assertThat(secondary.applied).hasSize(1);
    }

    @Test
    void theDurableEntryIsNotMistakenForTheOneThatReplacesIt() {
        var secondary = writing(append(1, 0, 0, 1));
        var replacement = new Entry(index(1), term(2), new Command.Data(new byte[1]));
        secondary.hear(C, append(term(2), 0, index(0), term(0), List.of(replacement), index(1)));
        assertThat(secondary.raft.mayDecide(new Input.WakeUp())).isFalse();

        secondary.tell(DURABLE);
        assertThat(secondary.applied).isEmpty();
        secondary.tell(DURABLE);
        assertThat(secondary.applied).containsExactly(replacement.command());
        assertThat(secondary.raft.mayDecide(new Input.WakeUp())).isTrue();
    }

    @Test
    void aPrimaryTransferWaitsForThePrimarysOwnWrite() {
        var primary = Bench.primary();
        primary.isDiskHeld = true;
        primary.tell(new Input.Propose(new byte[1]));
        primary.tell(new Input.TransferPrimary(Optional.of(B)));
        primary.acknowledge(B, 2);
        assertThat(primary.status().serving()).isTrue();

        primary.tell(DURABLE);
        assertThat(primary.last(PeerMessage.TransferNow.class, B)).isPresent();
    }

    @Test
    void aDeposedPrimaryReadsNoEntriesThatItsSuccessorHasTruncated() {
        var primary = Bench.primary();
        primary.tell(new Input.Propose(new byte[1]));
        primary.acknowledge(B, 2);
        primary.raft.evictApplied();
        primary.tell(new Input.Propose(new byte[1]));
        primary.tell(new Input.Propose(new byte[1]));
        primary.tell(new Input.PeerReachable(C));
        // These entries do not fit, so the next proposal reads the log again.
        primary.tell(new Input.LogRead(C, List.of(new Entry(index(2), term(1), Command.NOOP))));
        primary.isDiskHeld = true;
        primary.effects.clear();
        primary.tell(new Input.Propose(new byte[1]));

        primary.hear(
                B,
                append(term(2), 0, index(2), term(1), List.of(new Entry(index(3), term(2), Command.NOOP)), index(2)));
        primary.tell(DURABLE);

        assertThat(primary.effects).isNotEmpty().noneMatch(Effect.ReadLog.class::isInstance);
    }

    @Test
    void aHungDiskHoldsBackOnlySoManyResponses() {
        var secondary = writing(append(1, 0, 0, 1));
        int heard = 0;
        while (heard < 10_000 && !secondary.raft.isBlocked()) {
            secondary.hear(A, append(1, 0, 0, 0));
            heard++;
        }
        assertThat(heard).isEqualTo(1023);

        secondary.tell(DURABLE);
        assertThat(secondary.raft.isBlocked()).isFalse();
    }

    private static Bench writing(PeerMessage.Append... appends) {
        var secondary = Bench.secondary(B);
        secondary.isDiskHeld = true;
        for (var append : appends) {
            secondary.hear(A, append);
        }
        return secondary;
    }

    private static List<Long> acknowledged(Bench secondary) {
        return secondary.sent.stream()
                .map(out -> ((PeerMessage.AppendReply) out.message()).index().value())
                .toList();
    }
}
