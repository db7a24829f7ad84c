package io.aitta.tools.transfer.redis;

import com.google.protobuf.ByteString;
import io.aitta.redis.codec.RedisEdit;
import io.aitta.tools.transfer.ClusterClock;
import io.aitta.tools.transfer.TableFollower;
import io.aitta.tools.transfer.TurnProbe;
import io.aitta.tools.transfer.redis.RedisExporter.Check;
import io.aitta.tools.transfer.redis.RedisExporter.Host;
import io.aitta.tools.transfer.redis.RedisExporter.Mode;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/** The course of an export until it ends or fails: the copy, the passes of changes, and the comparison. */
final class ExportSession implements Closeable {
    /**
     * The minimum time from the start of one pass to the next. Each pass reads every partition once, even an idle
     * partition.
     */
    private static final Duration MIN_PASS = Duration.ofMillis(100);

    private static final Duration COMPARING_BETWEEN_PASSES = Duration.ofSeconds(1);

    /** How long no client must have written to the table before {@code --finish} ends the export. */
    private static final Duration QUIET = Duration.ofSeconds(1);

    private static final String MAY_LACK_KEYS = " has restarted, failed over or evicted keys during the export";

    /** What a comparison at the end of an export has shown, unless it fails the export. */
    private enum Verdict {
        EQUAL,
        /** Keys have changed meanwhile, or are being repaired. */
        COMPARE_AGAIN
    }

    private final ExportedTable table;
    private final RedisCopy copy;
    private final RedisDatabase redis;
    private final ExportProgress progress;
    private final ChangeApplier changes;
    private final TableFollower follower;
    private final SnapshotCopier copier;

    /** The {@link Host#nanos} at which the last pass began. */
    private long passNanos;

    ExportSession(ExportedTable table, RedisCopy copy, ExportProgress progress) {
        this.table = table;
        this.copy = copy;
        this.redis = copy.redis;
        this.progress = progress;
        this.changes = new ChangeApplier(table, copy, progress);
        this.follower = new TableFollower(changes, RedisDatabase.BATCH_BYTES);
        this.copier = new SnapshotCopier(table, copy, progress);
    }

    /** Returns when the export is complete. */
    void run(Mode mode, Check check) throws IOException {
        copyAll();
        follow(mode, check);
    }

    private void copyAll() throws IOException {
        while (!copy.state().hasAllSlots()) {
            follower.see(copier.copyNextPartition());
            if (needsChanges()) {
                // Follow the partitions copied so far, so that their binlogs need not reach back to the start of the
                // copy.
                follower.catchUp();
            }
            redis.checkServer();
            progress.resetRetries();
        }
    }

    /** Whether the export reads the binlogs. A single copy needs them only to complete transactions across partitions. */
    private boolean needsChanges() {
        return copy.state().follows() || follower.hasSeenTurns();
    }

    /** Runs passes until the export is complete. A new connection may lead to another server, so it compares again. */
    private void follow(Mode mode, Check check) throws IOException {
        boolean mustCompare = check == Check.REPAIR || check == Check.COMPARE && mode == Mode.FINISH;
        String lastStamp = copy.state().intactOn();
        while (true) {
            boolean hasAll = pass(mode == Mode.FINISH ? "  waiting for the writers to stop" : "");
            String stamp = redis.checkServer();
            if (!mustCompare && mode != Mode.COPY && !stamp.equals(lastStamp)) {
                progress.listener.warn(
                        copy.address + MAY_LACK_KEYS + ", so --finish compares all keys even with --skip-verify."
                                + " '--follow --resume --repair' compares them beforehand");
            }
            lastStamp = stamp;
            if (mode == Mode.FOLLOW) {
                progress.resetRetries();
                if (mustCompare) {
                    var found = compare(check);
                    copy.commit(copy.state().withIntactOn(stamp));
                    mustCompare = false;
                    progress.listener.warn(
                            found.describe() + (found.different() == 0 ? "" : "; they are copied again"));
                }
            } else if (hasAll && (mode == Mode.COPY || passNanos - changes.writtenNanos() >= QUIET.toNanos())) {
                if (!mustCompare && stamp.equals(copy.state().intactOn())) {
                    copy.release();
                    return;
                }
                mustCompare = verify(mode, check) == Verdict.COMPARE_AGAIN;
                if (!mustCompare) {
                    copy.commit(copy.state().withIntactOn(stamp));
                }
            }
            awaitNextPass();
        }
    }

    /**
     * Brings Redis up to date with the writes before this call, except for outdated keys.
     *
     * @param note is added to the progress line
     * @return whether no key is outdated
     */
    private boolean pass(String note) throws IOException {
        passNanos = progress.host.nanos();
        long rowsBefore = copy.state().rows();
        copier.copyOutdatedKeys();
        if (!needsChanges() && copy.state().positions().size() > 1) {
            // The first transaction across partitions may have come after a partition was copied.
            follower.see(TurnProbe.newestTurn(
                    table.client(), table.name(), copy.state().positions().keySet()));
        }
        if (needsChanges()) {
            follower.catchUp();
        }
        copy.endPass();
        long outdated = redis.outdatedCount();
        redis.checkState();
        progress.reached(passNanos);
        boolean hasWritten = copy.state().rows() != rowsBefore;
        if (hasWritten) {
            progress.resetRetries();
        }
        if (copy.state().follows() || outdated > 0) {
            progress.listener.followed(
                    copy.state().rows(),
                    (hasWritten || outdated > 0 ? progress.lag() : "lag 0")
                            + (outdated == 0 ? "" : ", " + outdated + " keys to copy again")
                            + note);
        }
        return outdated == 0;
    }

    private void awaitNextPass() {
        progress.pause(MIN_PASS.minusNanos(progress.host.nanos() - passNanos));
    }

    private Verdict verify(Mode mode, Check check) throws IOException {
        long writtenBefore = changes.writtenNanos();
        var found = compare(check);
        if (found.isEqual()) {
            return Verdict.EQUAL;
        } else if (mode == Mode.COPY) {
            throw new TransferFailure(
                    copy.address + MAY_LACK_KEYS + ", and no longer equals the table" + RedisDatabase.START_AGAIN);
        } else if (found.different() == 0 && changes.writtenNanos() != writtenBefore) {
            // The table's writers have started again, so the export waits for them.
            return Verdict.COMPARE_AGAIN;
        } else if (found.different() > 0 && check != Check.REPAIR) {
            throw new TransferFailure(found.describe() + ", because Redis has evicted or lost keys, or a client has"
                    + " written to it. The export is not finished. '--finish --repair' makes these keys in Redis equal"
                    + " to the table");
        } else if (check != Check.REPAIR || !progress.tryRepair()) {
            throw new TransferFailure(found.different() + found.changing() + " keys keep changing in Redis, or differ"
                    + " although they were copied again. Stop the clients that write to Redis, and run"
                    + " '--finish --repair' again. " + RedisDatabase.ACCEPT);
        }
        return Verdict.COMPARE_AGAIN;
    }

    private Comparison.Result compare(Check check) throws IOException {
        int database = copy.address.database().orElse(0);
        return Comparison.run(
                table.client().table(table.name()).withDeadline(table.deadline()),
                new ClusterClock(table.client()),
                copy.address,
                database,
                new Comparing(check));
    }

    /** Keeps following the table during a comparison, which may take longer than the binlog reaches back. */
    private final class Comparing implements Comparison.Listener {
        private final Check check;
        private long keys;
        private long followedNanos = progress.host.nanos();

        Comparing(Check check) {
            this.check = check;
        }

        @Override
        public void compared(long count) throws IOException {
            progress.canStopped();
            keys = count;
            if (progress.host.nanos() - followedNanos >= COMPARING_BETWEEN_PASSES.toNanos()) {
                awaitFollower();
            }
        }

        @Override
        public void awaitFollower() throws IOException {
            awaitNextPass();
            pass(String.format(Locale.ROOT, "  %,d keys compared", keys));
            followedNanos = progress.host.nanos();
        }

        @Override
        public void differ(Map<ByteString, String> differences) throws IOException {
            differences.forEach(progress.listener::differs);
            repair(differences.keySet());
        }

        /** A key that is written all the time may differ too, and no comparison would ever show it. */
        @Override
        public void changing(Set<ByteString> unknown) throws IOException {
            repair(unknown);
        }

        private void repair(Set<ByteString> doubtful) throws IOException {
            if (check == Check.REPAIR) {
                // No table has the empty key, and a read of it would be a read of the whole partition.
                doubtful.forEach(key -> redis.add(key.isEmpty() ? RedisEdit.delete(key) : RedisEdit.copyAgain(key)));
                redis.flush();
            }
        }
    }

    @Override
    public void close() throws IOException {
        copier.close();
    }
}
