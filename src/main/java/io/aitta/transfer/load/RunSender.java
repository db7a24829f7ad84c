package io.aitta.transfer.load;

import io.aitta.kv.rows.RowCounter;
import io.aitta.kv.rows.RowRun;
import io.aitta.kv.rows.RowSink;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.LoadProgress;
import io.aitta.proto.v1.RowTotals;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.function.Function;

/**
 * Sends one partition's rows in runs. One run is in flight while the source produces the next. The rows that the partition has
 * already are not sent again, but their digest must match. For one thread.
 */
final class RunSender implements RowSink, AutoCloseable {
    private final AppendRunRequest address;
    private final RowTotals resumedAfter;
    private final Function<AppendRunRequest, LoadProgress> append;
    private final Workers workers;
    private final ExecutorService thread = Workers.newPool(1);
    private final RowCounter counter = new RowCounter();
    private final RowRun.Builder run = new RowRun.Builder();

    /** The rows before the current run. */
    private RowTotals sent;

    private CompletableFuture<?> inFlight = CompletableFuture.completedFuture(null);

    /** @param address names the partition */
    RunSender(
            AppendRunRequest address,
            RowTotals resumedAfter,
            Function<AppendRunRequest, LoadProgress> append,
            Workers workers) {
        this.address = address;
        this.resumedAfter = resumedAfter;
        this.sent = resumedAfter;
        this.append = append;
        this.workers = workers;
    }

    @Override
    public void put(byte[] key, byte[] row) {
        if (counter.rows() < resumedAfter.getRows()) {
            workers.check();
            counter.put(key, row);
            requireSameSource(
                    counter.rows() < resumedAfter.getRows() || counter.totals().equals(resumedAfter));
            return;
        }
        // A large row is sent alone, because it may only just fit into a request.
        if (run.bytes() > 0 && run.bytes() + key.length + row.length > RowRun.TARGET_BYTES) {
            send(false);
        }
        counter.put(key, row);
        run.put(key, row);
    }

    /** Sends the last run, and returns the totals of all rows when the partition has them. */
    RowTotals finish() {
        requireSameSource(counter.rows() >= resumedAfter.getRows());
        send(true);
        awaitRun();
        return sent;
    }

    private void requireSameSource(boolean isSame) {
        if (!isSame) {
            throw new LoadException.Permanent(
                    "the data differs from what the interrupted command has loaded; run 'aitta table cancel-load "
                            + address.getTable() + "', and start again");
        }
    }

    private void send(boolean isLast) {
        var request = address.toBuilder()
                .setAfter(sent)
                .setRun(run.build())
                .setIsLast(isLast)
                .build();
        var expected = counter.totals();
        sent = expected;
        awaitRun();
        inFlight = CompletableFuture.runAsync(
                () -> workers.run(() -> {
                    var progress = append.apply(request);
                    if (!progress.getTotals().equals(expected) || progress.getIsComplete() != isLast) {
                        throw new LoadException("another command is loading table '" + address.getTable()
                                + "' too, and is further ahead; let it finish");
                    }
                }),
                thread);
    }

    private void awaitRun() {
        inFlight.join();
        workers.check();
    }

    @Override
    public void close() {
        thread.shutdown();
    }
}
