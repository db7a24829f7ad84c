package io.aitta.partition.replica.cold;

import io.aitta.storage.rocksdb.Planted;
import io.aitta.storage.rocksdb.RocksStore;
import io.aitta.storage.rocksdb.Store;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/** Sets no request aside until {@link #slowDown} is called. From then on, the test plays the I/O threads. */
final class ManualColdReads extends ColdReads {
    private final Store store;
    private final Executor ioThreads;
    private volatile boolean isSlow;

    ManualColdReads(Store store, Executor ioThreads) {
        super(((RocksStore) store).diskLatency(), 128);
        this.store = store;
        this.ioThreads = ioThreads;
    }

    void slowDown() {
        Planted.slowDisk(store);
        isSlow = true;
    }

    @Override
    public <T> T withoutWaiting(Supplier<T> work) {
        return isSlow ? super.withoutWaiting(work) : work.get();
    }

    @Override
    public Executor executor(IoThreads.Priority priority) {
        return isSlow ? ioThreads : super.executor(priority);
    }
}
