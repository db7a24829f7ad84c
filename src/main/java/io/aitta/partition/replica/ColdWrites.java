package io.aitta.partition.replica;

import io.aitta.kv.Deferral;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.cold.IoThreads.Priority;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * Loads the rows of the operations that a primary has deferred, and tells their lanes when to send them again. The
 * primary keeps no state for deferred operations: they wait in their lanes. The loading overlaps with the commit of the
 * entry that deferred them.
 */
record ColdWrites(LocalReplica local) implements Deferral {
    /**
     * The time limit for loading rows. A lane waits only half this long for {@link Replica.Loaded}, and then sends the
     * operations again anyway.
     */
    private static final long LOAD_NANOS = TimeUnit.SECONDS.toNanos(2);

    @Override
    public <T> T withoutWaiting(Supplier<T> evaluation) {
        return local.resources().coldReads().withoutWaiting(evaluation);
    }

    @Override
    public BooleanSupplier loadInBackground(byte[] operation) {
        var hasEnded = new AtomicBoolean();
        load(List.of(operation), () -> hasEnded.set(true));
        return hasEnded::get;
    }

    /**
     * Loads the rows of a batch's deferred operations, and sends {@link Replica.Loaded} to the lane for each connection
     * whose rows are loaded.
     *
     * @param outcomes the outcomes of the operations that were evaluated, which are a prefix of the batch
     */
    void loadDeferred(Replica.Write write, List<byte[]> outcomes) {
        var byConnection = new LinkedHashMap<Integer, List<byte[]>>();
        for (int i = 0; i < Math.min(outcomes.size(), write.tags().size()); i++) {
            if (Deferral.isDeferred(outcomes.get(i))) {
                byConnection
                        .computeIfAbsent(Deferral.connectionOf(write.tags().get(i)), none -> new ArrayList<>())
                        .add(write.operations().get(i));
            }
        }
        var lane = write.replyTo();
        byConnection.forEach((connection, operations) ->
                load(operations, () -> lane.tell(new Replica.Loaded(local.id(), connection))));
    }

    private void load(List<byte[]> operations, Runnable then) {
        var trials = operations.stream().map(local.trials()::ofWrite).toList();
        var priority = Operations.removesExpired(operations.get(0)) ? Priority.BACKGROUND : Priority.REQUEST;
        local.loadRows(trials, priority, local.nowNanos() + LOAD_NANOS, then);
    }
}
