package io.aitta.cli.tools.backup;

import io.aitta.cli.tools.backup.BackupChain.Link;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.Rejected;
import io.aitta.common.Backoff;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupPosition;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Table;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** Copies partitions into files. After a retryable failure, it rereads the partition from the start. Thread-safe. */
final class PartitionBackup {
    /**
     * @param silence the time after which a read from a silent node is aborted
     * @param retry how long to retry without receiving a single record
     * @param firstPause the pause before the second attempt; it doubles with each attempt, up to 2 s
     */
    record Timeout(Duration silence, Duration retry, Duration firstPause) {
        static final Timeout NORMAL =
                new Timeout(Duration.ofSeconds(10), Duration.ofMinutes(2), Duration.ofMillis(100));
    }

    private static final long LONGEST_PAUSE_MILLIS = 2_000;
    /** The retryable rejection reasons. BAD_PARTITIONS comes from a node that has not learned of a split yet. */
    private static final Set<ErrorReason> AGAIN =
            Set.of(ErrorReason.SCAN_EXPIRED, ErrorReason.TOKEN_EXPIRED, ErrorReason.BAD_PARTITIONS);
    /** The maximum number of attempts to read a partition. */
    private static final int MAX_TRIES = 100;

    private final BackupSource source;
    private final BackupStorage storage;
    private final Timeout timeout;
    private final BackupProgress progress;
    private final CountDownLatch stopped = new CountDownLatch(1);

    PartitionBackup(BackupSource source, BackupStorage storage, Timeout timeout, BackupProgress progress) {
        this.source = source;
        this.storage = storage;
        this.timeout = timeout;
        this.progress = progress;
    }

    void stop() {
        stopped.countDown();
    }

    /** @throws BackupException after {@link #stop} */
    void checkStopped() {
        if (stopped.getCount() == 0) {
            throw stopped();
        }
    }

    /** @param base only the changes since this file are copied, if the cluster still has them; empty for all data */
    void copy(Table table, int partition, Optional<Link> base, String file) throws IOException {
        var after = base.map(link -> link.file().position(table.getCreatedEpoch(), partition));
        var attempts = new Attempts();
        var backoff = new Backoff(timeout.firstPause().toMillis(), LONGEST_PAUSE_MILLIS);
        for (int tries = 1; ; tries++) {
            try {
                attempts.run(table, partition, after, file);
                return;
            } catch (AittaException failure) {
                checkStopped();
                boolean late = System.nanoTime() - attempts.lastRecordNanos
                        >= timeout.retry().toNanos();
                if (!mayHelp(failure) || late || tries >= MAX_TRIES) {
                    throw failure;
                }
                progress.warn("partition " + partition + " of table '" + table.getName() + "' is read again: "
                        + failure.messageWithReason());
            }
            pause(backoff.delay(attempts.retries++));
        }
    }

    /** Pauses before the topology is fetched again, unless that has been in vain for too long. */
    void awaitTopology(long sinceNanos) {
        if (System.nanoTime() - sinceNanos > timeout.retry().toNanos()) {
            throw new BackupException("a partition was split, but the topology does not show it; --resume tries again");
        }
        pause(timeout.firstPause().toMillis());
    }

    private static boolean mayHelp(AittaException failure) {
        return !(failure instanceof Rejected rejected)
                || rejected.kind() == Rejected.Kind.EXHAUSTED
                || AGAIN.contains(rejected.reason());
    }

    private void pause(long millis) {
        try {
            if (stopped.await(millis, TimeUnit.MILLISECONDS)) {
                throw stopped();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw stopped();
        }
    }

    private static BackupException stopped() {
        return new BackupException("the backup was stopped; --resume continues it");
    }

    /** The retry state for one partition. Each received record resets the timeout and the backoff. */
    private final class Attempts {
        private long lastRecordNanos = System.nanoTime();
        private int retries;

        void run(Table table, int partition, Optional<BackupPosition> after, String file) throws IOException {
            try (var reading = source.read(table, partition, after);
                    var writer = new ChunkWriter(storage, file)) {
                BackupBegin begin = null;
                while (true) {
                    BackupRecord record = reading.next(timeout.silence());
                    lastRecordNanos = System.nanoTime();
                    retries = 0;
                    checkStopped();
                    begin = checked(begin, record, table, partition, after);
                    progress.read(ChunkReader.keysOrChanges(begin, record), writer.write(record));
                    if (record.hasEnd()) {
                        writer.finish();
                        return;
                    }
                }
            }
        }

        /** Checks that a record follows the protocol, so that a wrong response is never written to a file. */
        private BackupBegin checked(
                BackupBegin begin, BackupRecord record, Table table, int partition, Optional<BackupPosition> after) {
            boolean expected = begin == null
                    ? record.hasBegin()
                            && record.getBegin().getPartition() == partition
                            && (record.getBegin().getWhole()
                                    || after.filter(position -> position.getIndex()
                                                    == record.getBegin().getAfterIndex())
                                            .isPresent())
                    : record.hasEvents()
                            || record.hasEnd()
                                    && record.getEnd().getPosition().getTableEpoch() == begin.getTableEpoch();
            if (!expected) {
                throw new BackupException("the node's response to reading partition " + partition + " of table '"
                        + table.getName() + "' violates the protocol");
            }
            if (begin == null && record.getBegin().getTableEpoch() != table.getCreatedEpoch()) {
                throw new BackupException("the table '" + table.getName()
                        + "' was dropped and created again during the backup; start the backup again");
            }
            return begin == null ? record.getBegin() : begin;
        }
    }
}
