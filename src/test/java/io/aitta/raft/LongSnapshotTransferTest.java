package io.aitta.raft;

import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Clients write gigabytes to a partition while replica C fetches a snapshot of it. */
class LongSnapshotTransferTest {
    private static final long GIB = 1L << 30;
    private static final byte[] BATCH = new byte[800_000];

    private final Bench primary = Bench.primary();

    @BeforeEach
    void requestSnapshot() {
        primary.hear(C, new PeerMessage.AppendReply(term(1), primary.now(), false, LogIndex.ZERO));
    }

    @Test
    void theFirstSnapshotIsEnoughIfLittleIsWrittenMeanwhile() {
        assertThat(catchesUpAfterASnapshotDuring(GIB / 2)).isTrue();
    }

    @Test
    void aSnapshotThatWasOutdatedIsFollowedByOneForWhichMoreIsKept() {
        assertThat(catchesUpAfterASnapshotDuring(3 * GIB)).isFalse();
        assertThat(catchesUpAfterASnapshotDuring(3 * GIB)).isFalse();
        assertThat(catchesUpAfterASnapshotDuring(3 * GIB)).isTrue();
    }

    /**
     * An offer was on its way when the first snapshot was installed, so the second begins before the primary's next
     * offer.
     */
    @Test
    void entriesAreKeptForASnapshotThatBeginsRightAfterAnOutdatedOne() {
        assertThat(catchesUpAfterASnapshotDuring(3 * GIB / 2)).isFalse();
        var snapshotIndex = primary.status().commitIndex();
        write(GIB / 2);
        offerAgain();
        write(GIB);
        assertThat(catchesUpFrom(snapshotIndex)).isTrue();
    }

    @Test
    void aReplicaThatNeverCompletesItsTransferDoesNotFillTheDisk() {
        for (int i = 0; i < 8; i++) {
            write(GIB / 2);
            offerAgain();
            primary.acknowledge(C, 0);
            assertThat(keptBytes()).isLessThanOrEqualTo(GIB);
        }
    }

    @Test
    void entriesAreKeptWhileTheReplicaIsBrieflyUnreachable() {
        var snapshotIndex = primary.status().commitIndex();
        primary.tell(new Input.PeerUnreachable(C));
        write(GIB / 2);
        primary.tell(new Input.PeerReachable(C));
        assertThat(catchesUpFrom(snapshotIndex)).isTrue();
    }

    /** The node of such a replica can be reached, but its binlog has failed. */
    @Test
    void nothingIsKeptForAReplicaThatDoesNotRespond() {
        for (int i = 0; i < 60; i++) {
            offerAgain();
        }
        write(GIB / 2);
        assertThat(keptBytes()).isLessThanOrEqualTo(primary.raft.config.keepBytes());
    }

    /** Writes may be rejected because these entries have filled the disk. */
    @Test
    void whatWasKeptIsRemovedWithoutFurtherWrites() {
        assertThat(catchesUpAfterASnapshotDuring(GIB / 2)).isTrue();
        primary.acknowledge(C, primary.status().lastIndex().value());
        write(0);
        assertThat(keptBytes()).isLessThanOrEqualTo(primary.raft.config.keepBytes());
    }

    private long keptBytes() {
        var log = primary.state.log();
        return log.bytesAfter(log.base());
    }

    /** Whether the primary reads from its binlog for C, after C has installed a snapshot from before the writes. */
    private boolean catchesUpAfterASnapshotDuring(long writtenBytes) {
        offerAgain();
        var snapshotIndex = primary.status().commitIndex();
        write(writtenBytes);
        return catchesUpFrom(snapshotIndex);
    }

    private boolean catchesUpFrom(LogIndex snapshotIndex) {
        primary.effects.clear();
        primary.acknowledge(C, snapshotIndex.value());
        return primary.effects.stream()
                .anyMatch(effect ->
                        effect instanceof Effect.ReadLog read && read.from().equals(snapshotIndex.next()));
    }

    private void offerAgain() {
        primary.sent.clear();
        primary.pass(1_000);
        primary.tell(new Input.WakeUp());
        assertThat(primary.last(PeerMessage.SnapshotOffer.class, C)).isPresent();
    }

    /** Commits entries with B, and takes a checkpoint. */
    private void write(long bytes) {
        for (long written = 0; written < bytes; written += BATCH.length) {
            primary.tell(new Input.Propose(BATCH));
            primary.acknowledge(B, primary.status().lastIndex().value());
            primary.raft.evictApplied();
        }
        primary.tell(new Input.StoreFlushed(primary.status().commitIndex(), term(1)));
    }
}
