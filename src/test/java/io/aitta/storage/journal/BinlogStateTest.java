package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SizeLimits;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class BinlogStateTest {
    private static final Term TERM = new Term(1);
    private static final LogIndex FIRST = new LogIndex(1);

    private final List<EventRow> journal = new ArrayList<>();
    private BinlogState state = new BinlogState();

    /** One write in each checkpoint interval, for 12 hours. A few are large, and the node restarts once. */
    @Test
    void aPartitionWithFewWritesKeepsASmallIndexThatFindsEveryEntryInOneRead() {
        int entries = 3_000;
        for (int i = 1; i <= entries; i++) {
            var index = new LogIndex(i);
            var command = new Command.Data(new byte[i % 700 == 0 ? 1 << 20 : 200]);
            persist(new BinlogEvent.Appended(List.of(new Entry(index, TERM, command))));
            persist(new BinlogEvent.CheckpointTaken(index, TERM, FIRST));
            if (i == 1_000) {
                state = BinlogCodec.decodeState(BinlogCodec.encode(state));
            }
        }

        assertThat(state.rows().runs()).hasSizeLessThan(40);
        assertThat(state.rowOf(new LogIndex(entries))).isEqualTo(journal.size() - 1);
        for (var index = FIRST; index.value() <= entries; index = index.next()) {
            long row = 2 * index.value() - 1;
            long from = state.rowOf(index);
            assertThat(from).isBetween(1L, row);
            assertThat(journal.subList((int) from - 1, (int) row - 1).stream()
                            .mapToInt(skipped -> skipped.payload().length)
                            .sum())
                    .isLessThan(SizeLimits.APPEND / 2);
        }
        var wanted = new LogIndex(1_234);
        assertThat(state.entriesOf(journal.subList((int) state.rowOf(wanted) - 1, journal.size()), wanted, wanted))
                .extracting(Entry::index)
                .containsExactly(wanted);
    }

    private void persist(BinlogEvent event) {
        state.evolve(event);
        journal.add(new EventRow(state.sequenceNumber(), "", 0, "", 4, "", BinlogCodec.encode(event)));
    }
}
