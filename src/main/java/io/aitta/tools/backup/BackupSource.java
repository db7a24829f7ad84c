package io.aitta.tools.backup;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.AnnounceBackupRequest;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListScriptsRequest;
import io.aitta.proto.v1.ListScriptsResponse;
import io.aitta.proto.v1.ListSettingsRequest;
import io.aitta.proto.v1.ListUsersRequest;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.User;
import io.aitta.tools.transfer.Failures;
import io.aitta.tools.transfer.IndexDefinitions;
import io.aitta.tools.transfer.PartitionStream;
import io.aitta.tools.transfer.ToolServices;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** The cluster that is backed up. Thread-safe; throws {@link AittaException}. */
public interface BackupSource {
    /** Short, so that a backup reaches another node long before the cluster takes it for gone. */
    Duration ANNOUNCE_TIMEOUT = Duration.ofSeconds(3);

    Topology topology();

    /** The cluster time, which change timestamps are based on. The local clock may differ. */
    Instant now();

    /** The local monotonic clock, by which a jump of the cluster's clock is distinguished from the passing of time. */
    default long nanoTime() {
        return System.nanoTime();
    }

    /** Reads users, scripts and settings, which needs an administrator's token. */
    ClusterData clusterData();

    /** The users of {@link #clusterData}, which are much cheaper to read than the scripts. */
    default List<User> users() {
        return clusterData().users();
    }

    /**
     * Returns partitions with their sizes and the state of their replicas. These only serve to estimate the time that
     * is left, and to skip idle partitions, so any partition may be missing from the result.
     *
     * @param table empty for all tables
     */
    default List<Partition> partitionsWithLoad(Optional<String> table) {
        return List.of();
    }

    /** Tells the cluster that a continuous backup is running. Returns whether a drop is waiting for that backup. */
    default boolean announce(AnnounceBackupRequest backup) {
        return false;
    }

    /** Reads the search indexes of a table with one partition: see {@link IndexDefinitions}. */
    List<List<String>> indexes(Table table);

    /** Like {@link #indexes}, for any table. It asks nothing if the table cannot have an index. */
    default List<List<String>> indexesIfPossible(Table table) {
        return table.getPartitions() == 1 && !table.hasMerge() ? indexes(table) : List.of();
    }

    /** Starts to read a partition of this table. */
    PartitionRead read(Table table, ReadPartitionRequest request);

    /** Throws if the token may not read this table, so that a command can fail before it creates any file. */
    default void requirePermission(Table table) {
        var request =
                ReadPartitionRequest.newBuilder().setTable(table.getName()).setMaxBytes(1);
        try (var reading = read(table, request.build())) {
            reading.next(Duration.ofSeconds(5));
        } catch (AittaException failure) {
            // The command's own reads retry or report any other failure.
            if (Failures.isDenial(failure)) {
                throw failure;
            }
        }
    }

    /** A partition that is being read. Not thread-safe. */
    interface PartitionRead extends AutoCloseable {
        /**
         * Waits up to {@code timeout} for the next record. Must not be called after the last record, which has
         * {@code end} set.
         */
        BackupRecord next(Duration timeout);

        /** The encoding of the record that {@link #next} has just returned.  */
        default byte[] encode(BackupRecord last) {
            return last.toByteArray();
        }

        @Override
        void close();
    }

    /**
     * Returns a source backed by a client, which the caller must close.
     *
     * @param deadline the deadline of each call, except those that read partitions
     */
    static BackupSource of(AittaClient client, Duration deadline) {
        return new BackupSource() {
            @Override
            public Topology topology() {
                return client.admin()
                        .withDeadlineAfter(deadline.toNanos(), TimeUnit.NANOSECONDS)
                        .getTopology(GetTopologyRequest.getDefaultInstance());
            }

            @Override
            public boolean announce(AnnounceBackupRequest backup) {
                try {
                    return ToolServices.backup(client)
                            .withDeadlineAfter(ANNOUNCE_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS)
                            .announceBackup(backup)
                            .getAwaited();
                } catch (AittaException failure) {
                    // During a rolling upgrade, a node of release 0.7.0 may get the request. Its drops wait for no
                    // backup.
                    if (failure.reason() == ErrorReason.METHOD_UNKNOWN) {
                        return false;
                    }
                    throw failure;
                }
            }

            @Override
            public ClusterData clusterData() {
                var scripts = new ArrayList<StoredScript>();
                var page = ListScriptsResponse.getDefaultInstance();
                while (!page.getDone()) {
                    page = ToolServices.backup(client)
                            .withDeadlineAfter(deadline.toNanos(), TimeUnit.NANOSECONDS)
                            .listScripts(ListScriptsRequest.newBuilder()
                                    .setCursor(page.getCursor())
                                    .build());
                    scripts.addAll(page.getScriptsList());
                }
                return new ClusterData(users(), scripts, settings(), ClusterData.zonesIn(topology()));
            }

            private Map<String, String> settings() {
                var listed = client.admin()
                        .withDeadlineAfter(deadline.toNanos(), TimeUnit.NANOSECONDS)
                        .listSettings(ListSettingsRequest.getDefaultInstance());
                if (listed.getSettingsCount() == 0) {
                    throw new AittaException.Unavailable(
                            ErrorReason.DEADLINE_EXCEEDED, "no node has reported its settings in time");
                }
                return ClusterData.settingsIn(listed);
            }

            @Override
            public List<User> users() {
                return client.admin()
                        .withDeadlineAfter(deadline.toNanos(), TimeUnit.NANOSECONDS)
                        .listUsers(ListUsersRequest.newBuilder().setHashes(true).build())
                        .getUsersList();
            }

            @Override
            public List<List<String>> indexes(Table table) {
                return IndexDefinitions.read(client.table(table.getName()).withDeadline(deadline));
            }

            @Override
            public Instant now() {
                return client.clusterTime().await();
            }

            @Override
            public List<Partition> partitionsWithLoad(Optional<String> table) {
                var request = ListPartitionsRequest.newBuilder().setLive(true);
                table.ifPresent(request::setTable);
                return client.admin()
                        .withDeadlineAfter(deadline.toNanos(), TimeUnit.NANOSECONDS)
                        .listPartitions(request.build())
                        .getPartitionsList();
            }

            @Override
            public PartitionRead read(Table table, ReadPartitionRequest request) {
                PartitionStream stream = new PartitionStream(client, request);
                return new PartitionRead() {
                    @Override
                    public BackupRecord next(Duration timeout) {
                        return stream.next(timeout).orElseThrow();
                    }

                    @Override
                    public byte[] encode(BackupRecord last) {
                        return stream.lastEncoded();
                    }

                    @Override
                    public void close() {
                        stream.close();
                    }
                };
            }
        };
    }
}
