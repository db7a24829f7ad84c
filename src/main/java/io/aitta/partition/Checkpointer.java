package io.aitta.partition;

import io.aitta.core.replication.Input;
import io.aitta.core.replication.LogIndex;
import io.aitta.core.replication.Term;
import io.aitta.store.Store;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Periodically forces the store to disk, so that the replicas can shorten their binlogs. One flush serves all replicas of the
 * node. Replicas that have applied nothing since the last flush are skipped.
 */
public final class Checkpointer {
    private static final Logger LOG = LoggerFactory.getLogger(Checkpointer.class);
    private static final Input.StoreFlushed NOTHING = new Input.StoreFlushed(LogIndex.ZERO, Term.ZERO);

    private final Store store;
    private final LocalReplicas replicas;
    private final Map<LocalReplica, Input.StoreFlushed> flushed = new HashMap<>();

    private Checkpointer(Store store, LocalReplicas replicas) {
        this.store = store;
        this.replicas = replicas;
    }

    /**
     * Begins to force the store to disk, until the actor system ends.
     *
     * @param interval from the end of one flush to the beginning of the next
     */
    public static void start(ActorSystem<?> system, Store store, LocalReplicas replicas, Duration interval) {
        system.scheduler()
                .scheduleWithFixedDelay(
                        interval,
                        interval,
                        new Checkpointer(store, replicas)::flush,
                        system.dispatchers().lookup(DispatcherSelector.blocking()));
    }

    private void flush() {
        try {
            flushed.keySet().removeIf(replica -> replicas.get(replica.id()) != replica);
            var applied = new HashMap<LocalReplica, Input.StoreFlushed>();
            for (var replica : replicas.all()) {
                // This was applied before the flush begins, so it is on disk when the flush ends.
                var mark = replica.store().mark();
                var reached =
                        new Input.StoreFlushed(new LogIndex(mark.getAppliedIndex()), new Term(mark.getAppliedTerm()));
                if (replica.status().isPresent() && !reached.equals(flushed.getOrDefault(replica, NOTHING))) {
                    applied.put(replica, reached);
                }
            }
            if (!applied.isEmpty()) {
                store.flush();
                flushed.putAll(applied);
                applied.forEach(LocalReplica::decide);
            }
        } catch (RuntimeException | Error failure) {
            // The scheduler does not repeat a task that has thrown something.
            LOG.error("Forcing the store to disk failed; binlogs are kept until it succeeds", failure);
        }
    }
}
