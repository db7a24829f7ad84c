package io.aitta.partition.watch;

import io.aitta.core.NodeId;
import io.aitta.core.kv.KeySpan;
import io.aitta.partition.LocalReplica;
import io.aitta.store.ReplicaStore;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Reads the changes of a replica of this node from the store. While nobody waits for changes, they cost the replica only one
 * check of a flag for each entry.
 */
final class LocalChanges implements ChangeSource {
    private final NodeId self;
    private final LocalReplica replica;
    private final Runnable listener;
    private final AtomicBoolean wanted = new AtomicBoolean();

    LocalChanges(NodeId self, LocalReplica replica, ActorRef<ChangeTail.Command> tail) {
        this.self = self;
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
        return self;
    }

    @Override
    public void look(long after, KeySpan span, int maxBytes, Consumer<ChangeAccess.Answer> then) {
        var found = after == ChangeQuestion.INDEX_ONLY
                ? Optional.<ReplicaStore.Changes>empty()
                : replica.store().changes(after, span, maxBytes);
        then.accept(
                found.<ChangeAccess.Answer>map(ChangeAccess.Answer.Changed::new).orElseGet(this::kept));
    }

    private ChangeAccess.Answer kept() {
        // This order ensures that the oldest index is never above the applied one.
        long oldestAfter = replica.store().changesAfter();
        return new ChangeAccess.Answer.Kept(oldestAfter, applied());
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
