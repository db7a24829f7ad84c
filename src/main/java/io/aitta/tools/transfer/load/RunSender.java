package io.aitta.tools.transfer.load;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Throwables;
import io.aitta.kv.rows.RowCounter;
import io.aitta.kv.rows.RowRun;
import io.aitta.kv.rows.RowSink;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.LoadProgress;
import io.aitta.proto.v1.RowTotals;
import java.util.ArrayDeque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.function.Function;

/**
 * Sends one partition's rows in runs. Two runs are in flight while the source produces the next, so that the node
 * checks one while it applies the other. The rows that the partition has
 * already are not sent again, but their digest must match. For one thread.
 */
final class RunSender implements RowSink, AutoCloseable {
    private static final int MAX_IN_FLIGHT = 2;

    /** @param totals of all rows up to the end of the run */
    private record Sent(AppendRunRequest request, RowTotals totals, CompletableFuture<LoadProgress> response) {}

    private final AppendRunRequest address;
    private final RowTotals resumedAfter;
    private final Function<AppendRunRequest, LoadProgress> append;
    private final Workers workers;
    private final ExecutorService threads = Workers.newPool(MAX_IN_FLIGHT);
    private final RowCounter counter = new RowCounter();
    private final RowRun.Builder run = new RowRun.Builder();

    /** The rows before the current run. */
    private RowTotals sent;

    private final ArrayDeque<Sent> inFlight = new ArrayDeque<>();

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
        while (!inFlight.isEmpty()) {
            awaitOldest();
        }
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
        sent = counter.totals();
        if (inFlight.size() == MAX_IN_FLIGHT) {
            awaitOldest();
        }
        workers.check();
        inFlight.add(new Sent(request, sent, CompletableFuture.supplyAsync(() -> append.apply(request), threads)));
    }

    /** A run that has overtaken the run before it has had no effect, and is sent again. */
    private void awaitOldest() {
        Sent oldest = inFlight.element();
        LoadProgress progress;
        try {
            progress = oldest.response().join();
        } catch (CompletionException failure) {
            Throwables.throwIfUnchecked(requireNonNull(failure.getCause()));
            throw failure;
        }
        if (!endsWithRunInFlight(progress) && !endsWithRunInFlight(append.apply(oldest.request()))) {
            throw new LoadException("another command is loading table '" + address.getTable()
                    + "' too, and is further ahead; let it finish");
        }
        inFlight.remove();
    }

    private boolean endsWithRunInFlight(LoadProgress progress) {
        return inFlight.stream()
                .anyMatch(one -> one.totals().equals(progress.getTotals())
                        && one.request().getIsLast() == progress.getIsComplete());
    }

    @Override
    public void close() {
        threads.shutdown();
    }
}
