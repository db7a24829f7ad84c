package io.aitta.partition.replica;

import io.aitta.common.Invariant;
import java.util.function.Consumer;

/**
 * Reports the invariant that has made a log fail. A replica recovers from a broken invariant as it does from a failed disk, so
 * a simulation would not notice the bug otherwise.
 *
 * @param report gets the message of the {@link Invariant.Broken}
 */
record InvariantWatch(ReplicaLog log, LocalReplica local, Consumer<String> report) implements ReplicaLog {
    @Override
    public void handle(Command command) {
        log.handle(command);
    }

    @Override
    public void proceed() {
        log.proceed();
    }

    @Override
    public boolean isBusy() {
        return log.isBusy();
    }

    @Override
    public void propose(Batch batch) {
        log.propose(batch);
    }

    @Override
    public void close() {
        log.close();
        local.progress().brokenInvariant().ifPresent(report);
    }
}
