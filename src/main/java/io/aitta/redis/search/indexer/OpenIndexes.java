package io.aitta.redis.search.indexer;

import io.aitta.common.HeapPool;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Closes the indexes of a replica that are idle, or that were used least recently when the node's memory is full. */
final class OpenIndexes<D extends Documents> {

    static final long IDLE_NANOS = 60_000_000_000L;

    private record Use(long nanos, long bytes) {}

    /** The least recently used index first. */
    private final Map<Index<D>, Use> uses = new LinkedHashMap<>();

    private final HeapPool.Charge charge;

    OpenIndexes(HeapPool memory) {
        charge = memory.newCharge();
    }

    /** Must be called after anything that may have opened an index, or made it grow. */
    void used(Index<D> index, long nowNanos) {
        measure(index, nowNanos);
        // The index in use stays open even if other replicas have filled the pool: they give way in their next step.
        while (charge.pool().isFull() && uses.size() > 1) {
            // Closing aborts a merge, and waits for its thread.
            var others = uses.keySet().stream().filter(other -> other != index);
            close(others.filter(other -> !other.documents().isMerging())
                    .findFirst()
                    .orElse(uses.keySet().iterator().next()));
        }
        // But many busy replicas would each keep a full write buffer. A commit frees the buffer, and may start a merge.
        if (charge.pool().isOverdrawn() && uses.containsKey(index)) {
            index.commit();
            measure(index, nowNanos);
            if (charge.pool().isOverdrawn() && !index.documents().isMerging()) {
                close(index);
            }
        }
    }

    private void measure(Index<D> index, long nowNanos) {
        forget(index);
        long bytes = index.documents().heapBytes();
        if (bytes > 0) {
            uses.put(index, new Use(nowNanos, bytes));
            charge.set(charge.bytes() + bytes);
        }
    }

    /** Closes at most one index, because that takes an fsync, and returns whether it did. */
    boolean closeIdle(long nowNanos) {
        long idleNanos = charge.pool().isFull() ? IDLE_NANOS / 60 : IDLE_NANOS;
        for (var use : uses.entrySet()) {
            if (nowNanos - use.getValue().nanos() < idleNanos) {
                break;
            } else if (!use.getKey().documents().isMerging()) {
                close(use.getKey());
                return true;
            }
        }
        return false;
    }

    private void close(Index<D> index) {
        index.close();
        forget(index);
    }

    void forget(Index<D> index) {
        var use = uses.remove(index);
        if (use != null) {
            charge.set(charge.bytes() - use.bytes());
        }
    }

    List<Index<D>> all() {
        return new ArrayList<>(uses.keySet());
    }

    boolean isMerging() {
        return uses.keySet().stream().anyMatch(index -> index.documents().isMerging());
    }

    int size() {
        return uses.size();
    }
}
