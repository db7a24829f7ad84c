package io.aitta.tools.transfer.redis;

import io.aitta.proto.v1.BackupRecord;
import io.aitta.tools.transfer.PartitionRows;
import io.aitta.tools.transfer.PartitionStream;
import io.aitta.tools.transfer.redis.RedisExporter.Host;
import io.aitta.tools.transfer.redis.RedisExporter.Listener;
import io.aitta.tools.transfer.redis.RedisExporter.Result;
import java.time.Duration;
import java.util.Locale;
import java.util.OptionalLong;
import java.util.concurrent.CancellationException;

/** What a {@link RedisExporter} keeps across its connections to Redis. Only {@link #stop} may be called from other threads. */
final class ExportProgress {
    private static final Duration RETRY_PAUSE = Duration.ofSeconds(1);

    private static final int RETRIES = 60;

    /** How many comparisons may find differences that are then repaired, before the export fails. */
    private static final int REPAIRS = 2;

    final Listener listener;
    final Host host;

    /** The rows of the state that Redis has last confirmed; empty until the first connection has stored a state. */
    private OptionalLong rows = OptionalLong.empty();

    private long bytes;
    private int retries;
    private int repairs;

    /** The {@link Host#nanos} up to which Redis has all changes. */
    private long reachedNanos;

    private volatile boolean stopped;

    ExportProgress(Listener listener, Host host) {
        this.listener = listener;
        this.host = host;
        this.reachedNanos = host.nanos();
    }

    boolean hasBegun() {
        return rows.isPresent();
    }

    void committed(ExportState state) {
        rows = OptionalLong.of(state.rows());
    }

    void addBytes(long more) {
        bytes += more;
    }

    long bytes() {
        return bytes;
    }

    Result result(boolean complete) {
        return new Result(rows.orElse(0), bytes, complete);
    }

    void reached(long nanos) {
        reachedNanos = nanos;
    }

    String lag() {
        return String.format(Locale.ROOT, "lag %.1f s", (host.nanos() - reachedNanos) / 1e9);
    }

    /** @throws TransferFailure after too many failures in a row */
    void awaitRetry(String problem) {
        if (++retries > RETRIES) {
            throw new TransferFailure(problem + "; remove the cause, and continue with --resume");
        }
        listener.warn(problem + "; trying again");
        pause(RETRY_PAUSE);
    }

    void resetRetries() {
        retries = 0;
    }

    /** Counts a repair, and returns whether it is within the limit. */
    boolean tryRepair() {
        return ++repairs <= REPAIRS;
    }

    void stop() {
        stopped = true;
    }

    void pause(Duration time) {
        host.sleep(time);
        canStopped();
    }

    void canStopped() {
        if (stopped || Thread.currentThread().isInterrupted()) {
            throw new CancellationException();
        }
    }

    /** The next record of a stream, unless the export was stopped. */
    BackupRecord next(PartitionStream stream) {
        canStopped();
        return stream.next(PartitionRows.SILENCE).orElseThrow();
    }
}
