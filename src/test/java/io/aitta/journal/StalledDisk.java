package io.aitta.journal;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** Blocks all writes to the disk of a journal until this object is closed. For tests of other packages. */
public final class StalledDisk implements AutoCloseable {
    private final CountDownLatch answers = new CountDownLatch(1);

    /**
     * Writes that already wait for the disk are finished first.
     *
     * @param persistenceId any persistence id whose binlog is on that disk
     */
    public StalledDisk(Journal journal, String persistenceId) {
        this(journal, persistenceId, Duration.ofHours(1));
    }

    /** @param limit the disk goes on by itself when it has stalled for this time */
    public StalledDisk(Journal journal, String persistenceId, Duration limit) {
        var writer = journal.of(persistenceId).writer();
        // Work of this size ends its group of writes.
        writer.submit(persistenceId, false, Integer.MAX_VALUE, (rows, replica) -> null);
        writer.submit(persistenceId, false, 0, (rows, replica) -> {
            try {
                return answers.await(limit.toMillis(), TimeUnit.MILLISECONDS);
            } catch (InterruptedException e) {
                throw new IllegalStateException("nobody interrupts the journal's writer", e);
            }
        });
    }

    @Override
    public void close() {
        answers.countDown();
    }
}
