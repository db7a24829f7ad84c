package io.aitta.partition.replica.host;

import io.aitta.common.Pipelining;
import io.aitta.common.SizeLimits;
import io.aitta.config.ConfigSection;
import io.aitta.config.LiveSettings;
import io.aitta.partition.replica.ReplicaLimits;
import io.aitta.partition.replica.retention.RetentionSettings;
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

    /**
     * @throws io.aitta.config.ConfigException if a setting is invalid; the message names its key and the allowed
     *     values
     */
    public static ReplicaSettings read(LiveSettings live) {
        var settings = live.current();
        var replication = settings.section("aitta.replication");
        var store = settings.section("aitta.store");
        var machine = StoreSizing.ofThisMachine();
        return new ReplicaSettings(
                new RaftConfig(
                        nanos(replication, "lease"),
                        nanos(replication, "clock-drift"),
                        nanos(replication, "election-stagger"),
                        nanos(replication, "election-retry"),
                        nanos(replication, "retransmit"),
                        nanos(replication, "commit-notice"),
                        nanos(replication, "transfer-limit"),
                        SizeLimits.APPEND,
                        MAX_MESSAGES_IN_FLIGHT,
                        replication.integer("uncommitted-batches", 1, 10_000)),
                new ReplicaLimits(
                        replication.integer("queued-writes", 1, 1_000_000),
                        replication.integer("queued-reads", 1, 1_000_000),
                        replication.integer("batch-operations", 1, 100_000),
                        replication.bytes("batch-bytes", 1, SizeLimits.BATCH),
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
