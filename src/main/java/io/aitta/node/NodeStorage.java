package io.aitta.node;

import static java.util.Objects.requireNonNull;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigValueFactory;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.ClusterFile;
import io.aitta.partition.replica.StoppedReplicas;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.partition.replica.host.ReplicaSettings;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.Directories;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.config.LocalPaths;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.platform.config.Settings;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.redis.lua.LuaLibrary;
import io.aitta.storage.journal.Journal;
import io.aitta.storage.journal.JournalException;
import io.aitta.storage.journal.OfflineBinlog;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.RocksStore;
import io.aitta.storage.rocksdb.StoreException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Opens a node's journal and store. If a {@link Rebuild} is pending, it sets the old ones aside first. Both are always
 * replaced together, because each is useless without the other.
 *
 * <p>If they are too corrupt to be opened, they stay untouched. The node then gets empty scratch ones, and its replicas
 * are suspended: it can join the cluster, report the fault and ask its peers whether it may rebuild.
 */
final class NodeStorage implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(NodeStorage.class);

    /** The marker file that records that the journal has binlogs of a former data directory. */
    static final String ORPHANED = "orphaned-binlogs";

    /**
     * The marker file that records that the running node has lost files, and describes them. The store and the journal
     * then count as corrupt, even if they could be opened: an older copy of a file has valid checksums, but lacks votes.
     */
    static final String LOST = "lost-files.pending";

    /**
     * Files are set aside in a subdirectory with this prefix. Their own directory may be a mount point, which cannot be
     * renamed.
     */
    private static final String SET_ASIDE_PREFIX = "discarded-";

    private final LiveSettings live;
    private final Settings settings;
    private final NodeId self;
    private final JournalMetrics metrics;
    private final Corruption corruption;
    private final Path dataDir;
    private final Path journalDir;
    private final Path storeDir;
    private final Path scratchDir;

    private Journal journal;
    private RocksStore store;

    @SuppressWarnings("NullAway.Init") // open sets the journal and the store. If it fails, only close is called.
    private NodeStorage(LiveSettings live, DataDirectory directory, JournalMetrics metrics, Corruption corruption) {
        this.live = live;
        this.settings = live.current();
        this.self = directory.identity().nodeId();
        this.metrics = metrics;
        this.corruption = corruption;
        String ownJournalDir = settings.section("aitta.journal").string("dir");
        dataDir = directory.path();
        // A journal in PostgreSQL has only its commit counter here, which must share the fate of the store.
        journalDir =
                ownJournalDir.isEmpty() || isInPostgres() ? dataDir.resolve("journal") : LocalPaths.of(ownJournalDir);
        storeDir = dataDir.resolve("store");
        scratchDir = dataDir.resolve("scratch");
    }

    /**
     * @param corruption receives reports of corruption, from now on
     * @throws JournalException if the journal cannot be opened; if it is corrupt, only on a node without peers
     * @throws StoreException likewise for the store
     * @throws ResourceUnavailableException if the binlogs are missing, or a node without peers has lost files
     */
    static NodeStorage open(
            LiveSettings settings, DataDirectory directory, JournalMetrics metrics, Corruption corruption) {
        var storage = new NodeStorage(settings, directory, metrics, corruption);
        try {
            Directories.delete(storage.scratchDir);
            Rebuild.pendingIn(directory.path()).ifPresent(storage::setAside);
            storage.openOwnOrScratch();
            return storage;
        } catch (RuntimeException failure) {
            storage.closeAfter(failure);
            throw failure;
        }
    }

    Journal journal() {
        return journal;
    }

    RocksStore store() {
        return store;
    }

    Path storeDir() {
        return storeDir;
    }

    StoppedReplicas stoppedReplicas() {
        return new StoppedReplicas(self, store, journal.binlogs());
    }

    /** Whether the node's own store and journal are too corrupt to be opened. */
    boolean isScratch() {
        return Files.exists(scratchDir);
    }

    /** Whether this data directory has any replica. */
    boolean hasData() {
        return isScratch()
                || !store.partitions().isEmpty()
                || !stoppedReplicas().withBinlogs().isEmpty() && !hasOrphanedBinlogs();
    }

    /**
     * Whether the journal has binlogs of a former data directory of this node. That happens if the directory is lost,
     * and the journal is in PostgreSQL or on a disk of its own. A directory starts no replica before it has stored its
     * cluster, so any binlogs that a directory without a cluster finds are not its own.
     */
    private boolean hasOrphanedBinlogs() {
        boolean isNew = new ClusterFile(dataDir).knownCluster().isEmpty()
                && store.partitions().isEmpty();
        return (isNew || Files.exists(dataDir.resolve(ORPHANED)))
                && !stoppedReplicas().withBinlogs().isEmpty();
    }

    /**
     * Returns {@link #hasOrphanedBinlogs}, and records the result in a marker file. The marker is needed because the
     * node stores its cluster before it may drop the binlogs, and then no longer looks new. Call this at each start,
     * before any replica runs.
     */
    boolean markOrphanedBinlogs() {
        boolean areOrphaned = hasOrphanedBinlogs();
        try {
            if (areOrphaned) {
                DurableFile.replace(dataDir.resolve(ORPHANED), new byte[0]);
            } else if (Files.deleteIfExists(dataDir.resolve(ORPHANED))) {
                DurableFile.syncDirectory(dataDir);
            }
        } catch (IOException e) {
            throw new UncheckedIOException("cannot write to " + dataDir + ": " + e.getMessage(), e);
        }
        return areOrphaned;
    }

    /** The directories that the node writes to. */
    List<Path> directories() {
        // A node with scratch storage may have lost the journal's directory.
        return Files.isDirectory(journalDir) ? List.of(dataDir, journalDir) : List.of(dataDir);
    }

    /** A directory on the disk that the journal fsyncs. */
    Path journalDisk() {
        return journalDir.startsWith(dataDir) ? dataDir : journalDir;
    }

    private void openOwnOrScratch() {
        if (Files.exists(dataDir.resolve(LOST))) {
            reportLostFiles();
            openScratch();
            return;
        }
        requireJournal();
        try {
            open(journalConfig(journalDir), storeDir);
        } catch (JournalException | StoreException failure) {
            if (Corruption.evidenceIn(failure).isEmpty() || !hasPeers()) {
                throw failure;
            }
            corruption.check(failure instanceof StoreException ? "the store" : "the journal", failure);
            closeAfter(failure);
            openScratch();
        }
        // Reject an empty database or another node's journal, because no replica with data could start from it.
        if (ReplicaHost.lacksAllBinlogs(self, store, journal.binlogs())) {
            throw binlogsMissing("the journal has none, but the store has data");
        }
    }

    private void reportLostFiles() {
        Path marker = dataDir.resolve(LOST);
        String loss;
        try {
            loss = Files.readString(marker);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read " + marker + ": " + e, e);
        }
        if (!hasPeers() || new ClusterFile(dataDir).knownCluster().isEmpty()) {
            throw new ResourceUnavailableException("while this node ran, " + loss + ". If the files were only renamed,"
                    + " rename them back and delete " + marker + ". " + DataDirectory.RECOVERY_ADVICE);
        }
        corruption.report("the data directory", loss);
    }

    private void openScratch() {
        open(
                journalConfig(scratchDir.resolve("journal"))
                        .withValue("aitta.journal.backend", ConfigValueFactory.fromAnyRef("segments")),
                scratchDir.resolve("store"));
    }

    /** See {@link ClusterFile#forgetCluster}. */
    void forgetCluster() {
        new ClusterFile(dataDir).forgetCluster();
    }

    private void open(Config journalConfig, Path storeDirectory) {
        var sizes = ReplicaSettings.read(live);
        journal = Journal.open(journalConfig, metrics, corruption);
        LuaLibrary.setFallbackDirectory(storeDirectory);
        store = RocksStore.open(
                storeDirectory,
                sizes.blockCacheBytes(),
                sizes.writeBufferBytes(),
                sizes.rowCacheBytes(),
                live.executionNanos(),
                corruption);
    }

    private Config journalConfig(Path directory) {
        return settings.config().withValue("aitta.journal.dir", ConfigValueFactory.fromAnyRef(directory.toString()));
    }

    /** Whether the cached topology has other nodes. */
    boolean hasPeers() {
        return new ClusterFile(dataDir)
                .cachedTopology()
                .filter(topology -> topology.nodes().size() > 1)
                .isPresent();
    }

    /** Avoids creating an empty journal for an existing store, for example when the journal disk is not mounted. */
    private void requireJournal() {
        if (!isInPostgres() && Files.exists(storeDir.resolve("CURRENT")) && !OfflineBinlog.isIn(journalDir)) {
            throw binlogsMissing("there are none in " + journalDir + ", but there is data in " + storeDir);
        }
    }

    private ResourceUnavailableException binlogsMissing(String evidence) {
        return new ResourceUnavailableException("the binlogs of this node are missing: " + evidence
                + (isInPostgres()
                        ? ". Correct aitta.journal.backend or aitta.journal.postgres.url"
                        : ". Mount the disk if it has one of its own, or correct aitta.journal.dir")
                + " if that is the cause. " + DataDirectory.RECOVERY_ADVICE);
    }

    private boolean isInPostgres() {
        return settings.section("aitta.journal").string("backend").equals("postgres");
    }

    // ---- setting aside ------------------------------------------------------------------------------------------

    /**
     * Resets the data directory of a removed node, so that it joins as a new node with the same id. The next
     * {@link #open} sets the old data aside. The directory's incarnation changes last, so after a crash the cluster
     * rejects the node again, and the reset is repeated.
     */
    static void reset(DataDirectory directory) {
        try {
            new Rebuild(Instant.now(), Map.of()).savePending(directory.path());
            new ClusterFile(directory.path()).forgetCluster();
            directory.renewIncarnation();
        } catch (IOException e) {
            throw new UncheckedIOException("data directory " + directory.path() + " cannot be reset: " + e, e);
        }
    }

    /** Each step is safe to repeat after a crash, and no replica writes anything until the last step is done. */
    private void setAside(Rebuild rebuild) {
        String name = SET_ASIDE_PREFIX + rebuild.decidedAt().getEpochSecond();
        deleteSetAside(other -> !other.equals(name));
        try {
            moveInto(storeDir.resolve(name), Files::isRegularFile);
            moveInto(journalDir.resolve(name), Journal::isOwnFile);
            if (isInPostgres()) {
                // Without its commit counter, the journal opens even if the database has lost commits.
                try (var old = Journal.open(journalConfig(journalDir), metrics, new Corruption())) {
                    ReplicaHost.dropAllBinlogs(self, old.binlogs());
                }
            }
            Files.deleteIfExists(dataDir.resolve(LOST));
            Rebuild.markApplied(dataDir);
        } catch (IOException e) {
            throw new UncheckedIOException("the old files in " + dataDir + " cannot be set aside: " + e, e);
        }
        LOG.warn(
                "The old data was set aside in {} and next to the journal. {} replicas are rebuilt from their peers",
                storeDir.resolve(name),
                rebuild.terms().size());
    }

    private static void moveInto(Path target, Predicate<Path> isToMove) throws IOException {
        OwnerOnly.createDirectories(target);
        Path parent = requireNonNull(target.getParent());
        for (Path file : list(parent, isToMove)) {
            Files.move(file, target.resolve(file.getFileName()), StandardCopyOption.ATOMIC_MOVE);
        }
        DurableFile.syncDirectory(target);
        DurableFile.syncDirectory(parent);
    }

    /** Deletes the files that were set aside, to free their space. Blocks. */
    void deleteSetAside() {
        deleteSetAside(name -> true);
    }

    private void deleteSetAside(Predicate<String> isToDelete) {
        for (Path parent : List.of(storeDir, journalDir)) {
            for (Path directory : list(parent, Files::isDirectory)) {
                String name = directory.getFileName().toString();
                if (name.matches(SET_ASIDE_PREFIX + "\\d+") && isToDelete.test(name)) {
                    LOG.warn("Deleting the discarded data in {} to free its space", directory);
                    Directories.delete(directory);
                }
            }
        }
    }

    private static List<Path> list(Path directory, Predicate<Path> isWanted) {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        try (var files = Files.list(directory)) {
            return files.filter(isWanted).toList();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot list " + directory + ": " + e, e);
        }
    }

    // ---- closing ------------------------------------------------------------------------------------------------

    private void closeAfter(RuntimeException failure) {
        try {
            close();
        } catch (RuntimeException also) {
            failure.addSuppressed(also);
        }
    }

    /** Call this after the actor system has terminated. Idempotent. */
    @Override
    public void close() {
        try {
            if (store != null) {
                store.close();
            }
        } finally {
            if (journal != null) {
                journal.close();
            }
        }
        Directories.delete(scratchDir);
    }

    @Override
    public String toString() {
        return "the store and the journal of " + dataDir;
    }
}
