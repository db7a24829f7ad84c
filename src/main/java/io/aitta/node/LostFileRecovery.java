package io.aitta.node;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.util.concurrent.RateLimiter;
import com.google.common.util.concurrent.Uninterruptibles;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.node.Lifecycle.End;
import io.aitta.orchestrator.ClusterFile;
import io.aitta.orchestrator.TopologyView;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.health.Fault;
import io.aitta.storage.files.LiveFiles;
import io.aitta.topology.Topology;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks twice a second whether another program has deleted, renamed or replaced files of the running node. Writes and
 * fsyncs of such files succeed, so without a check the node would acknowledge writes that its next start cannot find.
 *
 * <p>After a loss, the node's primaries reject writes. The marker {@link NodeStorage#LOST} keeps every later start
 * from using the remaining files, which may lack votes and log entries. The rest depends on the loss:
 *
 * <ul>
 *   <li>A single node keeps running, because its open files may be the only copy, which can still be backed up.
 *   <li>If only files of the store are lost, the binlogs still have all votes and entries. So the node keeps running
 *       until {@link CorruptionRecovery} rebuilds its replicas.
 *   <li>Otherwise the node stops as in a crash, and restarts with scratch storage, until its replicas are rebuilt. If it
 *       has lost its identity or its cluster too, it exits, and must rejoin with an empty data directory.
 * </ul>
 *
 * Thread-safe.
 */
final class LostFileRecovery implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LostFileRecovery.class);
    private static final Duration INTERVAL = Duration.ofMillis(500);

    /** The file that describes the last loss. {@code aitta check} shows its text until an operator deletes the file. */
    private static final String NOTICE = "lost-files";

    /**
     * Files of the data directory that the running node may create or replace, but never deletes. So only their
     * existence is checked.
     */
    private static final List<String> METADATA = List.of(
            "cluster.bin",
            "successor.bin",
            "old-addresses.bin",
            Rebuild.PENDING,
            Rebuild.APPLIED,
            NodeStorage.ORPHANED,
            "store/CURRENT");

    private final NodeBase base;
    private final Path dataDir;
    private final LiveFiles files;

    /** The segments' index files, whose loss only needs a restart, because a start writes them again. */
    private final LiveFiles indexes;

    /** The files of {@link #METADATA} that have existed. */
    @GuardedBy("this")
    private final Set<Path> metadata = new HashSet<>();

    /** All files that were found lost. The checks continue after a loss, because the other program may still run. */
    @GuardedBy("this")
    private final Set<Path> lost = new LinkedHashSet<>();

    /** Whether the marker of the loss is durable. */
    @GuardedBy("this")
    private boolean isMarked;

    private volatile String noticeText = "";

    /** Empty until {@link #start}. */
    private volatile Optional<TopologyView> view = Optional.empty();

    private final RateLimiter onceAMinute = RateLimiter.create(1.0 / 60);
    private final CountDownLatch closing = new CountDownLatch(1);

    private LostFileRecovery(NodeBase base) {
        this.base = base;
        dataDir = base.directory().path();
        var storage = base.storage();
        files = new LiveFiles(() -> Stream.of(
                        storage.journal().liveFiles(),
                        storage.store().liveFiles(),
                        List.of(dataDir.resolve("node.json")))
                .flatMap(List::stream)
                .toList());
        indexes = new LiveFiles(storage.journal()::indexFiles);
    }

    /** Call this directly after opening the storage. Empty for a node with scratch storage, which has nothing to lose. */
    static Optional<LostFileRecovery> open(NodeBase base) {
        if (base.storage().isScratch()) {
            return Optional.empty();
        }
        var recovery = base.opened(new LostFileRecovery(base));
        try {
            // A replacement is noticed only if a check has seen the original file.
            recovery.findLost(true);
        } catch (IOException e) {
            throw new UncheckedIOException(
                    "cannot read the files of " + base.directory().path() + ": " + e, e);
        }
        return Optional.of(recovery);
    }

    /** Checks the files now, and from then on with a dedicated thread, which may hang with the disk. */
    void start(ClusterLink link) {
        view = Optional.of(link.view());
        check(link);
        var thread = new Thread(
                () -> {
                    while (!Uninterruptibles.awaitUninterruptibly(closing, INTERVAL)) {
                        check(link);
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

    private synchronized void check(ClusterLink link) {
        if (closing.getCount() == 0) {
            return;
        }
        try {
            if (lost.addAll(findLost(false))) {
                onLoss(link);
            } else if (lost.isEmpty() && !base.lifecycle().isStopping()) {
                indexes.findLost(false).stream()
                        .findFirst()
                        .ifPresent(index -> base.lifecycle()
                                .restartUnlessStopping("another program has deleted or replaced " + index));
            }
            Path notice = dataDir.resolve(NOTICE);
            noticeText = Files.exists(notice) ? Files.readString(notice).strip() : "";
        } catch (IOException | RuntimeException e) {
            // An I/O error is no evidence of a loss. The journal and the store report a disk that fails.
            if (onceAMinute.tryAcquire()) {
                LOG.warn("The node's files cannot be checked", e);
            }
        }
    }

    private synchronized Set<Path> findLost(boolean examinesAll) throws IOException {
        var found = new LinkedHashSet<>(files.findLost(examinesAll));
        for (String name : METADATA) {
            Path file = dataDir.resolve(name);
            if (Files.exists(file)) {
                metadata.add(file);
            } else if (metadata.contains(file) && Files.notExists(file)) {
                found.add(file);
            }
        }
        return found;
    }

    @GuardedBy("this")
    private void onLoss(ClusterLink link) {
        String message = "node " + base.self() + " takes no writes, because " + describe();
        var participation = base.resources().participation();
        participation.rejectWrites(message);
        boolean isSingle = link.view().current().nodes().size() == 1;
        boolean keepsVoting = !isSingle
                && lost.stream().allMatch(file -> file.startsWith(base.storage().storeDir()));
        if (!keepsVoting) {
            participation.suspend();
        }
        LOG.error("On this node, {}", describe());
        mark();
        if (keepsVoting) {
            base.resources().corruption().report("the store", describe());
        } else if (isSingle) {
            String fault = message + ". It has the only copy of its data, which a stop may destroy. Run 'aitta backup"
                    + " create NEW_DIR' now. Then start the node with an empty data directory, and run 'aitta restore NEW_DIR --with-users'";
            LOG.error("{}", fault);
            link.monitor().report(new Fault(Fault.Kind.CORRUPT, fault));
        } else if (!base.lifecycle().isStopping()) {
            // A graceful stop would wait in vain for primary transfers, because suspended replicas send no messages.
            base.lifecycle().abort(new End.Restart(describe()));
        }
    }

    @GuardedBy("this")
    private String describe() {
        return "another program has deleted or replaced " + lost.iterator().next()
                + (lost.size() > 1 ? " and " + (lost.size() - 1) + " more" : "");
    }

    @GuardedBy("this")
    private void mark() {
        Path notice = dataDir.resolve(NOTICE);
        String text = "lost files at " + Instant.now().truncatedTo(ChronoUnit.SECONDS) + ": " + describe()
                + ". Keep that program away from the node's files. Then delete " + notice + " to clear this notice\n";
        try {
            isMarked = false;
            DurableFile.replace(dataDir.resolve(NodeStorage.LOST), describe().getBytes(UTF_8));
            isMarked = true;
            DurableFile.replace(notice, text.getBytes(UTF_8));
        } catch (IOException e) {
            LOG.error("The loss cannot be recorded in {}: {}", dataDir, e.toString());
        }
    }

    /** Checks all files a last time, in case a loss is very recent. Call this before the storage is closed. */
    @Override
    public synchronized void close() throws IOException {
        closing.countDown();
        try {
            lost.addAll(findLost(true));
        } finally {
            if (!lost.isEmpty()) {
                mark();
            }
            view.map(TopologyView::onDisk).ifPresent(this::cacheIfLost);
        }
    }

    /** The loss of the cached topology harms no running node, but a rebuild and {@code aitta backup salvage} need it. */
    private void cacheIfLost(Topology topology) {
        var file = new ClusterFile(dataDir);
        try {
            if (!topology.nodes().isEmpty() && file.cachedTopology().isEmpty()) {
                file.cacheTopology(topology);
            }
        } catch (UncheckedIOException e) {
            LOG.error("The lost topology cannot be stored again: {}", e.getMessage());
        }
    }

    /**
     * Call this after {@link #close}.
     *
     * @throws IllegalStateException if files are lost, and a restart would not lead to a rebuild
     */
    synchronized void requireRebuildable() {
        boolean hasMetadata = lost.stream().noneMatch(file -> dataDir.equals(file.getParent()));
        if (!lost.isEmpty() && !(isMarked && hasMetadata && base.storage().hasPeers())) {
            throw new IllegalStateException(describe() + ". The remaining files may lack votes and acknowledged writes,"
                    + " so do not start the node with them. " + DataDirectory.RECOVERY_ADVICE);
        }
    }
}
