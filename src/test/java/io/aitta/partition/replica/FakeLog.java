package io.aitta.partition.replica;

import java.util.function.Consumer;

/** A log that only shows the test its commands and batches. It keeps each batch until the test calls the batch's source. */
record FakeLog(Consumer<Object> test) implements ReplicaLog {
    @Override
    public void handle(Command command) {
        test.accept(command);
    }

    @Override
    public void propose(Batch batch) {
        test.accept(batch);
    }

    @Override
    public void proceed() {}

    @Override
    public boolean isBusy() {
        return false;
    }

    @Override
    public void close() {}
}
