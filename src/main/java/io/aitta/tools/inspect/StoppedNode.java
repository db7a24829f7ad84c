package io.aitta.tools.inspect;

import io.aitta.platform.config.FileLocks;
import io.aitta.storage.journal.OfflineBinlog;
import io.aitta.storage.rocksdb.OfflineStore;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The data of a node that is not running: a data directory, or only its {@code journal} or {@code store}. The directory
 * is locked while this object is open, so that no node can start with it. A directory that this process cannot write to
 * is not locked.
 */
public final class StoppedNode implements AutoCloseable {
    private final Path directory;
    private final List<FileChannel> locks = new ArrayList<>();

    private StoppedNode(Path directory) {
        this.directory = directory;
    }

    /** @throws InspectionException if there is no such directory, or a running node uses it */
    public static StoppedNode open(Path directory) {
        if (!Files.isDirectory(directory)) {
            throw InspectionException.nothingThere("there is no directory " + directory);
        }
        var node = new StoppedNode(directory.toAbsolutePath().normalize());
        try {
            for (Path lock : List.of(
                    directory.resolve("lock"),
                    directory.resolve("journal/lock"),
                    directory.resolve("store/LOCK"),
                    directory.resolve("LOCK"))) {
                node.lock(lock);
            }
            return node;
        } catch (RuntimeException e) {
            node.close();
            throw e;
        }
    }

    private void lock(Path path) {
        if (!Files.isWritable(path)) {
            return; // the lock file is read-only or does not exist
        }
        try {
            locks.add(FileLocks.lock(path, byThisProcess -> inUse()));
        } catch (IOException e) {
            throw InspectionException.nothingThere(directory + " cannot be locked: " + e);
        }
    }

    private InspectionException inUse() {
        return InspectionException.inUse(
                directory + " is in use by a running node; stop it first, or look at a copy of the directory");
    }

    /** The directory of the node's binlog; empty if there is none, or if it is of a kind that cannot be inspected. */
    public Optional<Path> binlog() {
        return List.of(directory, directory.resolve("journal")).stream()
                .filter(OfflineBinlog::isIn)
                .findFirst();
    }

    /** The directory of the node's store; empty if there is none. */
    public Optional<Path> store() {
        return List.of(directory, directory.resolve("store")).stream()
                .filter(OfflineStore::isIn)
                .findFirst();
    }

    @Override
    public void close() {
        for (FileChannel lock : locks) {
            try {
                lock.close();
            } catch (IOException e) {
                throw new UncheckedIOException("the lock on " + directory + " cannot be released", e);
            }
        }
        locks.clear();
    }
}
