package io.aitta.partition.replica.flow;

import static io.aitta.partition.replica.Statuses.N1;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SizeLimits;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.PeerMessage.Append;
import io.aitta.raft.Term;
import java.util.List;
import org.junit.jupiter.api.Test;

class AppendCoalescerTest {
    private final AppendCoalescer coalescer = new AppendCoalescer();

    @Test
    void consecutiveMessagesAreMergedUntilTheLogTakesThem() {
        var first = append(1, 5, 10);
        var second = append(1, 6, 10);
        var group = coalescer.add(N1, first).orElseThrow();
        assertThat(coalescer.add(N1, second)).isEmpty();

        var merged = (Append) ((Input.Receive) group.take()).message();

        assertThat(merged.previousIndex()).isEqualTo(first.previousIndex());
        assertThat(merged.entries()).extracting(entry -> entry.index().value()).containsExactly(5L, 6L);
        assertThat(merged.sentNanos()).isEqualTo(second.sentNanos());
        assertThat(merged.commitIndex()).isEqualTo(second.commitIndex());
        assertThat(coalescer.add(N1, append(1, 7, 10))).isPresent();
    }

    @Test
    void aGapAnotherTermOrTooManyBytesBeginAnotherGroup() {
        coalescer.add(N1, append(1, 5, 10));
        assertThat(coalescer.add(N1, append(1, 7, 10))).isPresent();
        assertThat(coalescer.add(N1, append(2, 8, SizeLimits.APPEND / 2))).isPresent();
        assertThat(coalescer.add(N1, append(2, 9, SizeLimits.APPEND / 2))).isPresent();
    }

    /** A message with one entry, which announces that the previous entry is committed. */
    private static Append append(long term, long index, int bytes) {
        var previous = new LogIndex(index - 1);
        var entry = new Entry(previous.next(), new Term(term), new Command.Data(new byte[bytes]));
        return new Append(new Term(term), index, 0, LogIndex.ZERO, previous, new Term(term), List.of(entry), previous);
    }
}
