package io.aitta.node;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Iterables;
import com.google.common.util.concurrent.RateLimiter;
import com.google.common.util.concurrent.Uninterruptibles;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.config.DataDirectory;
import io.aitta.config.DurableFile;
import io.aitta.config.FileDescriptorLimit;
import io.aitta.config.MetadataFiles;
import io.aitta.health.Fault;
import io.aitta.health.HealthMonitor;
import io.aitta.storage.files.CurrentFile;
import io.aitta.storage.files.LiveFiles;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The recovery from files that another program has deleted, renamed or replaced while the node runs. Writes and fsyncs
 * of such files succeed, so without a check the node would acknowledge writes that its next start cannot find.
 *
 * <pre>
 *   check twice a second --lost--> report the fault, stop, close the storage, restore the files, start again
 * </pre>
 *
 * The files are copied from open descriptors after their last write, so the node keeps every write and every vote, and
 * needs no peer. A file that cannot be restored is corruption, which is left to {@link CorruptionRecovery}. Thread-safe.
 */
final class LostFileRecovery implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LostFileRecovery.class);
    private static final Duration INTERVAL = Duration.ofMillis(500);
    private static final Duration RETRY = Duration.ofSeconds(5);

    /**
     * The program that deletes the files counts as finished when no further file was lost for this long. The period
     * allows for a log cleanup that compresses each file before deleting it.
     */
    private static final Duration QUIET_PERIOD = Duration.ofSeconds(5);

    /** The file that describes the last loss. {@code aitta check} shows its text until an operator deletes the file. */
    private static final String NOTICE = "lost-files";

    /** The identity is restored last, because a directory with data and no identity is rejected. */
    private static final List<String> METADATA = List.of(
            Rebuild.PENDING,
            Rebuild.APPLIED,
            NodeStorage.ORPHANED,
            "cluster-version",
            "old-addresses.bin",
            "successor.bin",
            "topology.bin",
            "cluster.bin",
            "node.json");

    private final NodeBase base;
    private final Corruption corruption;
    private final Path notice;
    private final MetadataFiles metadata;
    private final CurrentFile current;
    private final LiveFiles store;
    private final LiveFiles journal;

    /** The segments' index files, which need no copy because the restart writes them again. */
    private final LiveFiles indexes;

    private volatile String noticeText = "";

    /** Describes the last loss that a check has found; empty if there was none, or if the files are restored. */
    @GuardedBy("this")
    private Optional<String> lastLoss = Optional.empty();

    private final RateLimiter onceAMinute = RateLimiter.create(1.0 / 60);
    private final CountDownLatch closing = new CountDownLatch(1);

    private LostFileRecovery(NodeBase base) throws IOException {
        this.base = base;
        this.corruption = base.resources().corruption();
        var storage = base.storage();
        Path dataDir = base.directory().path();
        Path journalDir = requireNonNull(Iterables.getLast(storage.directories()));
        int maxPinned = FileDescriptorLimit.forRestoring();
        notice = dataDir.resolve(NOTICE);
        current = new CurrentFile(storage.storeDir());
        store = new LiveFiles(
                storage.storeDir(), () -> current.noteManifest(storage.store().liveFiles()), maxPinned);
        journal = new LiveFiles(journalDir, storage.journal()::liveFiles, maxPinned);
        indexes = new LiveFiles(journalDir, storage.journal()::indexFiles, 0);
        metadata = new MetadataFiles(METADATA.stream().map(dataDir::resolve).toList());
    }

    /** Call this directly after opening the storage. Empty for a node with scratch storage, which has nothing to lose. */
    static Optional<LostFileRecovery> open(NodeBase base) {
        try {
            if (base.storage().isScratch()) {
                return Optional.empty();
            }
            var recovery = base.opened(new LostFileRecovery(base));
            // Pin the files immediately. If the node has just restored them, the program that deleted them may still
            // run.
            recovery.findLost(false);
            return Optional.of(recovery);
        } catch (IOException e) {
            throw new UncheckedIOException(
                    "cannot read the files of " + base.directory().path() + ": " + e, e);
        }
    }

    /** Checks the files now, and from then on with a dedicated thread, which may hang with the disk. */
    void start(ClusterLink link) {
        check(link.monitor());
        var thread = new Thread(
                () -> {
                    while (!Uninterruptibles.awaitUninterruptibly(closing, INTERVAL)) {
                        check(link.monitor());
                    }
                },
                "aitta-file-check");
        thread.setDaemon(true);
        thread.start();
    }

    /** A notice for operators about files that the node has lost; empty if there is none. */
    String notice() {
        return noticeText;
    }

    private synchronized void check(HealthMonitor health) {
        if (closing.getCount() == 0) {
            return;
        }
        try {
            if (findLost(false).isEmpty()) {
                noticeText = Files.exists(notice) ? Files.readString(notice).strip() : "";
            } else if (!base.lifecycle().isStopping()) {
                onLoss(health);
            }
        } catch (IOException | RuntimeException e) {
            // An I/O error is no evidence of a loss. The journal and the store report a disk that fails.
            if (onceAMinute.tryAcquire()) {
                LOG.warn("The node's files cannot be checked", e);
            }
        }
    }

    private synchronized Set<Path> findLost(boolean examinesAll) throws IOException {
        var lost = new LinkedHashSet<Path>();
        for (var files : List.of(journal, store, indexes)) {
            lost.addAll(files.findLost(examinesAll));
        }
        current.findLost().ifPresent(lost::add);
        lost.addAll(metadata.findLost());
        Optional.of(base.directory().path().resolve("lock"))
                .filter(Files::notExists)
                .ifPresent(lost::add);
        if (!lost.isEmpty()) {
            lastLoss = Optional.of(describe(lost));
        }
        return lost;
    }

    @GuardedBy("this")
    private void onLoss(HealthMonitor health) throws IOException {
        var lost = findLost(true);
        if (lost.isEmpty()) {
            return;
        }
        if (store.findLost(true).containsAll(lost) && !store.canRestore(lost)) {
            // Do not restart: some files cannot be restored, so the store would not open again. While the node runs,
            // the remaining data can still be exported.
            corruption.report("the store", describe(lost) + "; the store would not open after a restart");
            return;
        }
        String message = describe(lost) + "; node " + base.self() + " restarts to restore its files";
        LOG.error("{}. Do not kill the process, which may have the only copy", message);
        // Release 0.4.0 could not decode a new kind of fault.
        health.report(new Fault(Fault.Kind.CORRUPT, message));
        base.lifecycle().restartUnlessStopping(describe(lost));
    }

    private static String describe(Set<Path> lost) {
        return "another program has deleted or replaced " + lost.iterator().next()
                + (lost.size() > 1 ? " and " + (lost.size() - 1) + " more" : "");
    }

    /** Closes the storage, and restores the lost files. An ordinary stop does that too, in case a loss is very recent. */
    @Override
    public synchronized void close() throws IOException {
        closing.countDown();
        try (metadata;
                store;
                journal;
                indexes) {
            try {
                findLostUntilStable();
            } catch (IOException | RuntimeException e) {
                LOG.warn("The node's files cannot be checked", e);
            }
            closeStorage();
            if (lastLoss.isPresent()) {
                restoreWithRetries(lastLoss.get());
            }
        }
    }

    /** @throws IllegalStateException if a stop request has made {@link #close} abandon lost files */
    synchronized void requireRestored() {
        if (lastLoss.isPresent()) {
            throw new IllegalStateException(lastLoss.get()
                    + ", and the node has stopped without restoring its files. What is left may lack acknowledged"
                    + " writes. " + DataDirectory.RECOVERY_ADVICE);
        }
    }

    /** Waits while more and more files are lost, because the other program would delete the restored copies too. */
    @GuardedBy("this")
    private Set<Path> findLostUntilStable() throws IOException {
        var before = Set.<Path>of();
        var lost = findLost(true);
        while (!before.containsAll(lost)) {
            Uninterruptibles.sleepUninterruptibly(QUIET_PERIOD);
            before = lost;
            lost = findLost(true);
        }
        return lost;
    }

    private void closeStorage() {
        try {
            base.storage().close();
        } catch (RuntimeException e) {
            // For example, the store cannot flush into a deleted directory. The binlog has the rows.
            LOG.error("Closing {} failed", base.storage(), e);
        }
    }

    /** Retries until the node is told to stop, because closing the descriptors destroys the files for good. */
    @GuardedBy("this")
    private void restoreWithRetries(String loss) {
        do {
            try {
                restore(loss);
                lastLoss = Optional.empty();
                return;
            } catch (IOException | RuntimeException e) {
                LOG.error(
                        "The lost files cannot be restored yet: {}. Remove the cause, and the node continues. Do not stop"
                                + " the process, which may have the only copy",
                        e.toString());
                Uninterruptibles.sleepUninterruptibly(RETRY);
            }
        } while (!base.lifecycle().isStopRequested());
    }

    @GuardedBy("this")
    private void restore(String loss) throws IOException {
        store.requireSameDisk();
        journal.requireSameDisk();
        base.directory().relock();
        // From here on, a start after a crash cannot mistake the directory for a new one.
        current.restore();
        journal.restore();
        store.restore();
        metadata.restore();
        String text = "lost files at " + Instant.now().truncatedTo(ChronoUnit.SECONDS) + ": " + loss
                + ". Keep that program away from the node's files. Then delete " + notice + " to clear this notice";
        DurableFile.replace(notice, (text + "\n").getBytes(StandardCharsets.UTF_8));
        LOG.warn("This node has finished restoring its files");
    }
}
