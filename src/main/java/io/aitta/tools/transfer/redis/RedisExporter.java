package io.aitta.tools.transfer.redis;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.redis.codec.RedisEdits;
import io.aitta.tools.transfer.Failures;
import io.aitta.tools.transfer.PartitionRows;
import io.aitta.tools.transfer.TableFollower;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.locks.LockSupport;

/**
 * Copies a table into a database of Redis, and keeps it up to date. Each partition is copied from one snapshot. Then, in
 * passes, the entries of its binlog after that snapshot are translated into commands ({@link RedisEdits}).
 * {@link TableFollower} keeps transactions across partitions whole.
 *
 * <p>A key becomes <em>outdated</em> if one of its changes cannot be translated into a command, or if Redis has expired
 * the key before a change that extends its time to live. Such a key is copied again, as of a later log index, and the
 * next pass leaves out its changes up to that index. Only after that pass does the key count as up to date. So all
 * state that must survive a failure is in Redis ({@link RedisDatabase}), and after any failure the exporter connects
 * again and continues from that state.
 *
 * <p>That state cannot show what else has happened to Redis, such as an eviction or a write by a client. So the export
 * ends with a {@link Comparison} of both sides.
 *
 * <p>This class retries. Each attempt is an {@link ExportSession}. A broken invariant is not retried: it ends the
 * export before the batch in question is sent, so Redis keeps a state from which the export can be resumed.
 *
 * <p>Only {@link #stop} may be called from other threads.
 */
public final class RedisExporter {
    public enum Mode {
        /** Ends when all partitions are copied. */
        COPY,
        /** Ends when it is stopped. */
        FOLLOW,
        /** Continues a {@link #FOLLOW}, and ends when the table's writers have stopped. */
        FINISH
    }

    /** What the export does to find out whether Redis equals the table. */
    public enum Check {
        /** {@link Mode#FINISH} compares all keys, and fails if any differ. */
        COMPARE,
        /** {@link Mode#FINISH} compares the keys only if Redis may have evicted some. */
        SKIP,
        /** Compares all keys, also with {@link Mode#FOLLOW}, and copies those that differ again. */
        REPAIR
    }

    /** The time and the temporary directory of the exporter, which a simulator replaces. */
    interface Host {
        default long nanos() {
            return System.nanoTime();
        }

        /** Returns at once if the time is not positive. */
        default void sleep(Duration time) {
            LockSupport.parkNanos(time.toNanos());
        }

        default FileChannel temporaryFile() throws IOException {
            return PartitionRows.temporaryFile();
        }
    }

    /** Receives reports, on the exporter's thread. */
    public interface Listener {
        /** Reports the progress of a copy. The numbers are those of {@link Result}. */
        void copied(long rows, long bytes);

        /** @param lag says how far Redis is behind the table */
        void followed(long rows, String lag);

        /** Reports a key that a comparison has found to differ. */
        void differs(ByteString key, String how);

        void warn(String sentence);
    }

    /**
     * @param rows the number of keys and changes that were written, including those before the export was resumed
     * @param bytes the approximate size of the keys and changes that were written since the export was started or last
     *     resumed
     */
    public record Result(long rows, long bytes, boolean complete) {}

    private final ExportedTable table;
    private final RedisAddress address;
    private final ExportProgress progress;

    /** @param deadline the deadline of each request for the topology */
    public RedisExporter(AittaClient client, String table, Duration deadline, RedisAddress address, Listener listener) {
        this(client, table, deadline, address, listener, new Host() {});
    }

    RedisExporter(
            AittaClient client, String table, Duration deadline, RedisAddress address, Listener listener, Host host) {
        this.table = new ExportedTable(client, table, deadline);
        this.address = address;
        this.progress = new ExportProgress(listener, host);
    }

    /** Stops after the current batch. */
    public void stop() {
        progress.stop();
    }

    /**
     * @param resume whether to continue an export that the database has; implied by {@link Mode#FINISH}
     * @throws IOException if Redis fails at the start
     * @throws AittaException if the cluster fails at the start, or rejects a request for good
     * @throws TransferFailure if the export cannot continue for any other reason
     */
    public Result run(Mode mode, boolean resume, Check check) throws IOException {
        try {
            while (true) {
                try (var redis = new RedisDatabase(address, progress.host::nanos);
                        var session = new ExportSession(
                                table, RedisCopy.open(table, address, redis, mode, resume, progress), progress)) {
                    session.run(mode, check);
                    return progress.result(true);
                } catch (IOException | AittaException e) {
                    if (!progress.hasBegun() || !Failures.isTemporary(e)) {
                        throw e;
                    }
                    progress.awaitRetry((e instanceof IOException ? address + ": " : "") + e.getMessage());
                }
            }
        } catch (PartitionRows.Failure e) {
            throw new TransferFailure(e.getMessage() + ", and continue with --resume");
        } catch (CancellationException stop) {
            return progress.result(false);
        }
    }
}
