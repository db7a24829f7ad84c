package io.aitta.partition.replica.host;

import io.aitta.common.HeapShare;
import io.aitta.common.Pipelining;
import io.aitta.common.SizeLimits;
import io.aitta.partition.replica.ReplicaLimits;
import io.aitta.partition.replica.retention.RetentionSettings;
import io.aitta.platform.config.ConfigSection;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.metrics.ProcessResources;
import io.aitta.raft.RaftConfig;
import io.aitta.storage.rocksdb.StoreSizing;
import java.time.Duration;
import java.util.function.Supplier;

/** The settings in {@code aitta.replication} and {@code aitta.store}. */
public record ReplicaSettings(
        RaftConfig replication,
        ReplicaLimits limits,
        Supplier<RetentionSettings> retention,
        long blockCacheBytes,
        long writeBufferBytes,
        long rowCacheBytes,
        int ioThreads,
        Duration checkpointInterval) {
    private static final Duration MILLISECOND = Duration.ofMillis(1);
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final int MIB = 1 << 20;

    /**
     * As many messages as the primary may have pipelined batches. Each uncommitted entry can then be sent at once; an
     * entry that had to wait for an acknowledgement would take a second round trip to commit.
     */
    private static final int MAX_MESSAGES_IN_FLIGHT = Pipelining.MAX_IN_FLIGHT;

    // RaftConfig explains these values. The timeouts adapt to the latency between nodes, so distant nodes need no
    // others.
    private static final Duration ELECTION_STAGGER = Duration.ofMillis(100);
    private static final Duration ELECTION_RETRY = Duration.ofMillis(300);
    private static final Duration RETRANSMIT = Duration.ofMillis(200);
    private static final Duration COMMIT_NOTICE = Duration.ofMillis(20);
    private static final Duration TRANSFER_TIMEOUT = Duration.ofSeconds(1);
    private static final int MAX_UNCOMMITTED_ENTRIES = 64;

    /** More than the 10,000 keys that one request can write in one partition. */
    private static final int MAX_QUEUED_WRITES = 16_384;

    private static final int MAX_QUEUED_READS = 8_192;
    private static final int MAX_BATCH_OPERATIONS = 4_096;
    private static final int MAX_BATCH_BYTES = 512 << 10;

    /**
     * @throws io.aitta.platform.config.ConfigException if a setting is invalid; the message names its key and the allowed
     *     values
     */
    public static ReplicaSettings read(LiveSettings live) {
        var settings = live.current();
        var replication = settings.section("aitta.replication");
        var store = settings.section("aitta.store");
        var machine = new StoreSizing(ProcessResources.memoryLimitBytes(), HeapShare.heapBytes());
        return new ReplicaSettings(
                new RaftConfig(
                        nanos(replication, "lease"),
                        nanos(replication, "clock-drift"),
                        ELECTION_STAGGER.toNanos(),
                        ELECTION_RETRY.toNanos(),
                        RETRANSMIT.toNanos(),
                        COMMIT_NOTICE.toNanos(),
                        TRANSFER_TIMEOUT.toNanos(),
                        SizeLimits.APPEND,
                        MAX_MESSAGES_IN_FLIGHT,
                        MAX_UNCOMMITTED_ENTRIES),
                new ReplicaLimits(
                        MAX_QUEUED_WRITES,
                        MAX_QUEUED_READS,
                        MAX_BATCH_OPERATIONS,
                        MAX_BATCH_BYTES,
                        live.executionNanos()),
                live.follow(now -> RetentionSettings.read(now.section("aitta.replication"))),
                memory(store, "block-cache", machine.blockCacheBytes()),
                memory(store, "write-buffer", machine.writeBufferBytes()),
                store.string("row-cache").equals("auto")
                        ? machine.rowCacheBytes()
                        : store.longBytes("row-cache", 0, machine.heapBytes() / 2),
                store.string("io-threads").equals("auto") ? machine.ioThreads() : store.integer("io-threads", 1, 4_096),
                store.duration("checkpoint-interval", Duration.ofMillis(100), Duration.ofHours(1)));
    }

    private static long memory(ConfigSection section, String key, long auto) {
        return section.string(key).equals("auto") ? auto : section.longBytes(key, MIB, 1L << 40);
    }

    private static long nanos(ConfigSection section, String key) {
        return section.duration(key, MILLISECOND, MINUTE).toNanos();
    }
}
