package io.aitta.storage.journal;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Blocks all writes to the segment files of a journal until this object is closed. For tests of other packages. */
public final class StalledDisk implements AutoCloseable {
    private final CompletableFuture<Void> begun = new CompletableFuture<>();
    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    /**
     * Returns when the disk hangs.
     *
     * @param persistenceId any persistence id whose binlog is on that disk
     */
    public StalledDisk(Journal journal, String persistenceId) {
        this(journal, persistenceId, Duration.ofHours(1));
        begun.orTimeout(30, TimeUnit.SECONDS).join();
    }

    /** Returns at once. The disk finishes the writes that wait for it now, and then hangs for at most {@code limit}. */
    public static StalledDisk afterWaitingWrites(Journal journal, String persistenceId, Duration limit) {
        return new StalledDisk(journal, persistenceId, limit);
    }

    private StalledDisk(Journal journal, String persistenceId, Duration limit) {
        var writer = ((SegmentJournal) journal.of(persistenceId)).writer();
        // The second write of a binlog begins a new group.
        writer.submit(persistenceId, 0, frame -> null);
        writer.submit(persistenceId, 0, frame -> {
            begun.complete(null);
            return ended.completeOnTimeout(null, limit.toMillis(), TimeUnit.MILLISECONDS)
                    .join();
        });
    }

    @Override
    public void close() {
        ended.complete(null);
    }
}
