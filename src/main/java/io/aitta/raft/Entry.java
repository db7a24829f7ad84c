package io.aitta.raft;

import io.aitta.common.SizeLimits;

/** An entry of the log: its position, the term of the primary that created it, and its command. */
public record Entry(LogIndex index, Term term, Command command) {
    /** An upper bound for the bytes that this entry takes in a row of the binlog or in a message. */
    public int size() {
        return SizeLimits.ENTRY_OVERHEAD + command.size();
    }
}
