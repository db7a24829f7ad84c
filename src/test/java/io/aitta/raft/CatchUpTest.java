package io.aitta.raft;

import static io.aitta.raft.Bench.A;
import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.index;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Replica C is away while gigabytes are written, and then gets entries from the binlog, or a snapshot. */
class CatchUpTest {
    private static final byte[] BATCH = new byte[800_000];

    private final Bench primary = Bench.primary();

    /** C has the entries up to 11, and the log ends at 5,011. */
    @BeforeEach
    void writeWithoutC() {
        write(10);
        primary.acknowledge(C, 11);
        primary.tell(new Input.PeerUnreachable(C));
        write(5_000);
    }

    @Test
    void aReplicaGetsTheRetainedEntriesHoweverFarItLags() {
        checkpoint(11, 0);
        assertThat(primary.raft.neededAfter()).containsEntry(C, index(11));
        primary.tell(new Input.PeerReachable(C));
        assertThat(reads()).containsExactly(index(12));
        assertThat(isSnapshotOffered()).isFalse();
    }

    @Test
    void aReplicaGetsASnapshotIfItsNextEntryIsGone() {
        checkpoint(12, 0);
        primary.tell(new Input.PeerReachable(C));
        assertThat(reads()).isEmpty();
        assertThat(isSnapshotOffered()).isTrue();
    }

    @Test
    void aFewMessagesAreReadAheadWithoutWaitingForTheReplica() {
        primary.tell(new Input.PeerReachable(C));
        primary.acknowledge(C, 11);
        for (int i = 0; i < 10; i++) {
            var from = reads().get(reads().size() - 1);
            primary.tell(new Input.LogRead(C, List.of(new Entry(from, term(1), new Command.Data(BATCH)))));
        }
        assertThat(reads()).containsExactly(index(12), index(13), index(14), index(15));
        primary.acknowledge(C, 12);
        assertThat(reads()).endsWith(index(16));
    }

    @Test
    void aCheaperSnapshotIsOfferedUntilItIsInstalledAndOnlyOnce() {
        checkpoint(0, 4_000);
        primary.tell(new Input.PeerReachable(C));
        primary.acknowledge(C, 11);
        assertThat(isSnapshotOffered()).isTrue();
        assertThat(reads()).isEmpty();

        write(5_000);
        checkpoint(0, 9_000);
        assertThat(primary.raft.neededAfter()).as("for the snapshot").containsEntry(C, index(5_011));
        primary.acknowledge(C, 5_011);
        assertThat(reads()).containsExactly(index(5_012));
    }

    /** The transfer has waited for its turn, so its snapshot is newer than the first offer. */
    @Test
    void aRepeatedOfferDoesNotOutdateTheSnapshotThatIsBeingSent() {
        checkpoint(12, 0);
        primary.tell(new Input.PeerReachable(C));
        write(300);
        checkpoint(5_100, 5_200);
        primary.pass(10_000);
        primary.tell(new Input.WakeUp());

        primary.acknowledge(C, 5_100);
        assertThat(reads()).containsExactly(index(5_101));
    }

    /** The first message without entries names the base of the log, and the replica acknowledges just that. */
    @Test
    void aNewPrimaryDoesNotSendItsWholeLogAfterALostProbe() {
        checkpoint(5, 0);
        primary.restart(index(5_011), term(1), Bench.ABC);
        primary.pass(2_000);
        primary.tell(new Input.WakeUp());
        primary.hear(B, new PeerMessage.PreVoteReply(term(1), true, term(1), index(5_011)));
        primary.hear(C, new PeerMessage.PreVoteReply(term(1), true, term(1), index(5_011)));
        primary.hear(B, new PeerMessage.VoteReply(term(2), true));
        primary.acknowledge(C, 5);
        primary.raft.evictApplied();
        primary.sent.clear();
        primary.pass(1_000);
        primary.tell(new Input.WakeUp());

        assertThat(primary.last(PeerMessage.Append.class, C).orElseThrow().previousIndex())
                .isEqualTo(index(5_011));
    }

    @Test
    void aSecondaryEstimatesTheEntriesThatAnAbsentMemberNeeds() {
        var secondary = Bench.secondary(B);
        secondary.hear(A, Bench.append(1, 0, 0, 30));
        secondary.tell(new Input.Committed(index(30), term(1)));
        secondary.tell(new Input.StoreFlushed(index(10), term(1)));
        secondary.tell(new Input.StoreFlushed(index(20), term(1)));
        secondary.tell(new Input.PeerUnreachable(C));
        secondary.tell(new Input.StoreFlushed(index(30), term(1)));
        assertThat(secondary.raft.neededAfter()).isEqualTo(Map.of(C, index(10)));
        secondary.tell(new Input.PeerReachable(C));
        assertThat(secondary.raft.neededAfter()).isEmpty();
    }

    private List<LogIndex> reads() {
        return primary.effects.stream()
                .filter(effect ->
                        effect instanceof Effect.ReadLog read && read.peer().equals(C))
                .map(effect -> ((Effect.ReadLog) effect).from())
                .toList();
    }

    private boolean isSnapshotOffered() {
        return primary.last(PeerMessage.SnapshotOffer.class, C).isPresent();
    }

    /** Commits entries with B. */
    private void write(int entries) {
        for (int i = 0; i < entries; i++) {
            primary.tell(new Input.Propose(BATCH));
            primary.acknowledge(B, primary.status().lastIndex().value());
            primary.raft.evictApplied();
        }
        primary.effects.clear();
    }

    private void checkpoint(long trimTo, long snapshotTo) {
        primary.tell(new Input.StoreFlushed(primary.status().commitIndex(), term(1), index(trimTo), index(snapshotTo)));
    }
}
