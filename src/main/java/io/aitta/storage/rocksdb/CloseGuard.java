package io.aitta.storage.rocksdb;

import java.nio.file.Path;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.rocksdb.RocksDBException;

/**
 * Allows calls into RocksDB only while the store is open, because using its native memory after closing would crash the
 * process. Code is <em>inside the guard</em> while it runs as the action of {@link #call}, {@link #run} or
 * {@link #runIfOpen}. Closing waits for calls in progress, and later calls are rejected. Also converts RocksDB's errors
 * to {@link StoreException}, and reports those that mean corrupt data. That includes the errors of background
 * compactions, which fail the next write.
 */
final class CloseGuard {
    @FunctionalInterface
    interface Action<T> {
        T run() throws RocksDBException;
    }

    @FunctionalInterface
    interface Task {
        void run() throws RocksDBException;
    }

    private final ReentrantReadWriteLock lock = new ReentrantReadWriteLock();
    private final Path directory;
    private final Corruption corruption;
    private boolean closed;

    CloseGuard(Path directory, Corruption corruption) {
        this.corruption = corruption;
        this.directory = directory;
    }

    /**
     * @param doing the purpose of the call, such as "read a row", which completes the sentence "the store in DIRECTORY
     *     could not ..."
     * @throws StoreException if the store is closed, or the disk fails
     */
    <T> T call(String doing, Action<T> action) {
        return enter(doing, action, () -> {
            throw new StoreException("the store in " + directory + " is closed");
        });
    }

    private <T> T enter(String doing, Action<T> ifOpen, Action<T> ifClosed) {
        StoreException failure;
        lock.readLock().lock();
        try {
            return (closed ? ifClosed : ifOpen).run();
        } catch (RocksDBException e) {
            failure = failure(directory, doing, e);
        } catch (StoreException e) {
            failure = e;
        } finally {
            lock.readLock().unlock();
        }
        throw reported(failure);
    }

    /** Like {@link #call}, for a task without a result. */
    void run(String doing, Task task) {
        call(doing, withoutResult(task));
    }

    @SuppressWarnings("NullAway") // Null is the only value of Void.
    static Action<Void> withoutResult(Task task) {
        return () -> {
            task.run();
            return null;
        };
    }

    /**
     * Reports the failure if it indicates corruption, and returns it. A nested call leaves the report to the outermost
     * call, because the outer action may still repeat the read successfully.
     */
    StoreException reported(StoreException failure) {
        if (lock.getReadHoldCount() == 0) {
            corruption.check("the store", failure);
        }
        return failure;
    }

    /**
     * Runs a cleanup task inside the guard. Does nothing if the store is closed, because closing the store has already
     * done the cleanup.
     */
    void runIfOpen(String doing, Task task) {
        enter(doing, withoutResult(task), withoutResult(() -> {}));
    }

    /** Waits for calls in progress, rejects new ones, and runs {@code last} if the store was not closed before. */
    void close(Task last) {
        lock.writeLock().lock();
        try {
            if (!closed) {
                closed = true;
                last.run();
            }
        } catch (RocksDBException e) {
            throw failure(directory, "write what it held to disk when it was closed", e);
        } finally {
            lock.writeLock().unlock();
        }
    }

    static StoreException failure(Path directory, String doing, RocksDBException e) {
        return new StoreException("the store in " + directory + " could not " + doing + ": " + e.getMessage(), e);
    }
}
