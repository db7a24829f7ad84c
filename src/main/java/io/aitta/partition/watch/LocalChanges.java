package io.aitta.partition.watch;

import io.aitta.common.NodeId;
import io.aitta.kv.KeySpan;
import io.aitta.partition.replica.ChangeLog;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.storage.journal.JournalException;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads the changes of a replica of this node from its binlog. While nobody waits for changes, they cost the replica only one
 * check of a flag for each entry.
 */
final class LocalChanges implements ChangeSource {
    private static final Logger LOG = LoggerFactory.getLogger(LocalChanges.class);

    private final LocalReplica replica;
    private final Runnable listener;
    private final AtomicBoolean wanted = new AtomicBoolean();

    LocalChanges(LocalReplica replica, ActorRef<ChangeTail.Command> tail) {
        this.replica = replica;
        this.listener = () -> {
            if (wanted.get() && wanted.compareAndSet(true, false)) {
                tail.tell(ChangeTail.Signal.MOVED);
            }
        };
        replica.progressListeners().add(listener);
    }

    LocalReplica replica() {
        return replica;
    }

    long applied() {
        return replica.appliedIndex();
    }

    @Override
    public NodeId node() {
        return replica.node();
    }

    @Override
    public boolean isLive() {
        return replica.getsNewEntries();
    }

    @Override
    public void look(long after, KeySpan span, int maxBytes, Consumer<ChangeAccess.Response> then) {
        then.accept(read(replica, after, span, maxBytes));
    }

    /** Responds like {@link #look}. If the binlog cannot be read, the response is a rejection. */
    static ChangeAccess.Response read(LocalReplica replica, long after, KeySpan span, int maxBytes) {
        try {
            var found = after == ChangeRequest.INDEX_ONLY
                    ? Optional.<ChangeLog.Changes>empty()
                    : replica.changes().changes(after, replica.store().applyState(), span, maxBytes);
            return found.<ChangeAccess.Response>map(ChangeAccess.Response.Changed::new)
                    .orElseGet(() -> {
                        long applied = replica.appliedIndex();
                        return new ChangeAccess.Response.Kept(
                                Math.min(replica.changes().keptAfter(), applied), applied);
                    });
        } catch (JournalException failure) {
            LOG.warn("Reading the changes of {} failed", replica.id(), failure);
            return new ChangeAccess.Response.Rejected(replica.unreadable(failure));
        }
    }

    @Override
    public void follow(long after) {
        wanted.set(true);
        if (applied() > after) {
            // Entries may have been applied before the listener was registered.
            listener.run();
        }
    }

    @Override
    public void close() {
        wanted.set(false);
        replica.progressListeners().remove(listener);
    }
}
