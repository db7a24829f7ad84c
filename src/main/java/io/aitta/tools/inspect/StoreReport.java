package io.aitta.tools.inspect;

import java.util.List;

/**
 * The content of a store.
 *
 * @param problemsLeftOut the number of further problems, which are not listed
 */
public record StoreReport(List<Replica> replicas, List<Defect> problems, long problemsLeftOut) {
    /**
     * One replica, with its number of rows of each kind.
     *
     * @param applied the last log index that the replica has applied; -1 if it cannot be read
     */
    public record Replica(
            String partition,
            long applied,
            long term,
            long revision,
            long values,
            long fields,
            long sessions,
            long expiry,
            long bytes) {}
}
