package io.aitta.partition.replica.flow;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import io.aitta.common.SizeLimits;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import io.aitta.raft.PeerMessage.Append;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Merges the consecutive {@link Append} messages that arrive while one replica's log is busy, so that they share an fsync. The
 * log persists each message before it takes the next one. Without merging, a secondary whose disk is slower than the primary's
 * would build up a queue of all entries in flight, and each write would wait for an fsync of each of them.
 *
 * <p>The result is a message that the primary could have sent itself instead of the last one. Thread-safe.
 */
public final class AppendCoalescer {
    /** The group that the log has not taken yet, and that later messages may join; null if there is none. */
    @GuardedBy("this")
    private @Nullable Group open;

    /** Messages of one primary with consecutive entries. They have at most {@link SizeLimits#APPEND} bytes, unless there is only one. */
    public final class Group {
        private final NodeId from;
        private final Append first;
        private final List<Entry> entries = new ArrayList<>();
        private Append last;
        private long bytes;

        private Group(NodeId from, Append first) {
            this.from = from;
            this.first = first;
            this.last = first;
        }

        private boolean isContinuedBy(NodeId sender, Append next) {
            return sender.equals(from)
                    && next.term().equals(first.term())
                    && next.previousIndex()
                            .equals(entries.get(entries.size() - 1).index());
        }

        /** Returns the merged message. Messages that arrive later begin another group. */
        public Input take() {
            synchronized (AppendCoalescer.this) {
                if (open == this) {
                    open = null;
                }
                return new Input.Receive(
                        from,
                        new Append(
                                last.term(),
                                last.sentNanos(),
                                last.leaseNanos(),
                                last.acknowledged(),
                                first.previousIndex(),
                                first.previousTerm(),
                                entries,
                                last.commitIndex()));
            }
        }
    }

    /**
     * @param append has at least one entry
     * @return a new group, which the caller must send to the log; empty if the message has joined an earlier group
     */
    public synchronized Optional<Group> add(NodeId from, Append append) {
        long bytes = Entry.sizeOf(append.entries());
        var group = open != null && open.isContinuedBy(from, append) && open.bytes + bytes <= SizeLimits.APPEND
                ? open
                : new Group(from, append);
        boolean joins = group == open;
        group.entries.addAll(append.entries());
        group.last = append;
        group.bytes += bytes;
        // A log that has stopped takes no group, and a large entry must not stay in the heap because of that.
        open = group.bytes < SizeLimits.APPEND ? group : null;
        return joins ? Optional.empty() : Optional.of(group);
    }
}
