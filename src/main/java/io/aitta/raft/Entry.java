package io.aitta.raft;

import io.aitta.common.SizeLimits;
import java.util.List;

/** An entry of the log: its position, the term of the primary that created it, and its command. */
public record Entry(LogIndex index, Term term, Command command) {
    /** An upper bound for the bytes that this entry takes in a row of the binlog or in a message. */
    public int size() {
        return SizeLimits.ENTRY_OVERHEAD + command.size();
    }

    /** The sum of the entries' {@linkplain #size sizes}. */
    public static long sizeOf(List<Entry> entries) {
        long bytes = 0;
        for (int i = 0; i < entries.size(); i++) {
            bytes += entries.get(i).size();
        }
        return bytes;
    }
}
