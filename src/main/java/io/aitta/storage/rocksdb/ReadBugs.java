package io.aitta.storage.rocksdb;

import com.google.common.util.concurrent.RateLimiter;
import io.aitta.common.PartitionId;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs the unexpected exceptions of reads, with their stack traces. Thread-safe. */
public final class ReadBugs {
    private static final Logger LOG = LoggerFactory.getLogger(ReadBugs.class);

    /** A client can repeat a failing read thousands of times a second. The request log counts all of these failures. */
    private static final RateLimiter ONCE_IN_TEN_SECONDS = RateLimiter.create(0.1);

    private ReadBugs() {}

    public static void log(PartitionId partition, RuntimeException bug) {
        if (ONCE_IN_TEN_SECONDS.tryAcquire()) {
            LOG.error("A read of {} failed because of a bug, and was rejected", partition, bug);
        }
    }
}
