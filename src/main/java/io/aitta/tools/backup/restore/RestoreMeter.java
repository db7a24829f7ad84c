package io.aitta.tools.backup.restore;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.RowTotals;
import io.aitta.tools.transfer.load.TableLoader;
import java.util.function.Consumer;

/** Adds up the progress of a restore's tables. Thread-safe; the listener is called by one thread at a time. */
final class RestoreMeter {
    private final Consumer<Restore.State> listener;
    private final Consumer<String> warnings;

    @GuardedBy("this")
    private long keys;

    @GuardedBy("this")
    private long bytes;

    @GuardedBy("this")
    private long done;

    @GuardedBy("this")
    private long total;

    RestoreMeter(Consumer<Restore.State> listener, Consumer<String> warnings) {
        this.listener = listener;
        this.warnings = warnings;
    }

    synchronized void show(Restore.Phase phase, long doneOfPhase, long totalOfPhase) {
        listener.accept(new Restore.State(phase, keys, bytes, doneOfPhase, totalOfPhase));
    }

    synchronized long keys() {
        return keys;
    }

    synchronized long bytes() {
        return bytes;
    }

    synchronized OfTable add(long bytesToRead) {
        total += bytesToRead;
        return new OfTable(bytesToRead);
    }

    private synchronized void advance(long moreKeys, long moreBytes, long moreDone) {
        keys += moreKeys;
        bytes += moreBytes;
        done += moreDone;
        show(Restore.Phase.LOAD, done, total);
    }

    /**
     * The progress of one table: the fraction of its bytes that were read, or of its buckets that are loaded, whichever
     * is higher. Bytes alone would not do, because a resumed load reads only some of them.
     */
    final class OfTable implements TableLoader.Listener {
        private final long bytesToRead;

        @GuardedBy("this")
        private RowTotals loaded = RowTotals.getDefaultInstance();

        @GuardedBy("this")
        private long bytesRead;

        @GuardedBy("this")
        private long reached;

        private OfTable(long bytesToRead) {
            this.bytesToRead = bytesToRead;
        }

        synchronized void read(long count) {
            bytesRead += count;
            update(loaded, Math.min(bytesRead, bytesToRead));
        }

        @Override
        public void loading(RowTotals now, int buckets) {
            update(now, bytesToRead * buckets / KeyHash.BUCKETS);
        }

        private synchronized void update(RowTotals now, long position) {
            advance(
                    now.getKeys() - loaded.getKeys(),
                    now.getBytes() - loaded.getBytes(),
                    Math.max(0, position - reached));
            loaded = now;
            reached = Math.max(reached, position);
        }

        @Override
        public void verifying(long doneBytes, long totalBytes) {
            // Small tables are verified while others load.
            if (bytesToRead > RestoreLoads.SMALL_TABLE_BYTES) {
                show(Restore.Phase.VERIFY, doneBytes, totalBytes);
            }
        }

        @Override
        public void warn(String warning) {
            warnings.accept(warning);
        }
    }
}
