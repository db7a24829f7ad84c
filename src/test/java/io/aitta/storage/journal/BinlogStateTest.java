package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import java.util.List;
import org.junit.jupiter.api.Test;

class BinlogStateTest {
    private static final Term TERM = new Term(1);
    private static final Command BATCH = new Command.Data(new byte[100_000]);

    private final BinlogState state = new BinlogState();

    @Test
    void theCheckpointOfAHundredGigabytesTakesAFewKilobytes() {
        for (int i = 0; i < 1_000; i++) {
            append(1_000);
            checkpoint(0);
        }
        assertThat(BinlogCodec.encode(state)).hasSizeLessThan(10_000);
        assertThat(state.history().keptAfter()).isZero();
        assertThat(state.history().indexBefore(1_000_000, 10_000_000_000L)).isBetween(899_000L, 901_000L);
    }

    /** The replica takes a checkpoint every few megabytes meanwhile, and retains at most {@link History#MAX_CHUNKS}. */
    @Test
    void theHistoryThatComesWithASnapshotHasLargeChunksToo() {
        int entries = 50_000;
        for (int i = 1; i <= entries; i++) {
            state.evolve(new BinlogEvent.HistoryFetched(List.of(new Entry(new LogIndex(i), TERM, BATCH))));
        }
        assertThat(BinlogCodec.encode(state).length).isLessThan(10_000);
        state.evolve(
                new BinlogEvent.SnapshotInstalled(new LogIndex(entries), TERM, Membership.ofVoters(new NodeId("n1"))));
        assertThat(state.history().keptAfter()).isZero();
    }

    /** A replay may divide the entries into other chunks than those for which the event was made. */
    @Test
    void aTrimNeverRemovesEntriesAfterItsIndex() {
        append(6);
        state.evolve(new BinlogEvent.HistoryTrimmed(new LogIndex(3), 0));
        assertThat(state.history().keptAfter()).isEqualTo(2);
    }

    @Test
    void anEventThatLetsGoOfNeededEntriesBreaksAnInvariant() {
        append(6);
        checkpoint(2);
        var wrong = List.of(
                new BinlogEvent.CheckpointTaken(new LogIndex(5), TERM, new LogIndex(3)),
                new BinlogEvent.CheckpointTaken(new LogIndex(4), TERM, new LogIndex(6)),
                new BinlogEvent.SnapshotInstalled(new LogIndex(9), TERM, Membership.NONE),
                new BinlogEvent.HistoryTrimmed(new LogIndex(3), 0));

        for (BinlogEvent event : wrong) {
            assertThatThrownBy(() -> state.checkNext(event, 4)).isInstanceOf(Invariant.Broken.class);
        }
    }

    private void append(int entries) {
        for (int i = 0; i < entries; i++) {
            var index = state.durable().log().lastIndex().next();
            state.evolve(new BinlogEvent.Appended(List.of(new Entry(index, TERM, BATCH))));
        }
    }

    private void checkpoint(long base) {
        state.evolve(new BinlogEvent.CheckpointTaken(state.durable().log().lastIndex(), TERM, new LogIndex(base + 1)));
    }
}
