package io.aitta.cli.tools.backup;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.PartitionStream;
import io.aitta.proto.v1.BackupPosition;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** The cluster that is backed up. Thread-safe; throws {@link AittaException}. */
public interface BackupSource {
    Topology topology();

    /** The cluster time, which change timestamps are based on. The local clock may differ. */
    Instant now();

    /**
     * Starts to read a partition.
     *
     * @param after only changes after this position are sent, if the node still has them; empty for all data
     */
    Reading read(Table table, int partition, Optional<BackupPosition> after);

    /** A partition that is being read. Not thread-safe. */
    interface Reading extends AutoCloseable {
        /**
         * Waits up to {@code timeout} for the next record. Must not be called after the last record, which has
         * {@code end} set.
         */
        BackupRecord next(Duration timeout);

        @Override
        void close();
    }

    /**
     * Returns a source backed by a client, which the caller must close.
     *
     * @param deadline the deadline of each call for the topology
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
            public Instant now() {
                return client.clusterTime().await();
            }

            @Override
            public Reading read(Table table, int partition, Optional<BackupPosition> after) {
                PartitionStream stream = client.readPartition(table.getName(), partition, after);
                return new Reading() {
                    @Override
                    public BackupRecord next(Duration timeout) {
                        return stream.next(timeout).orElseThrow();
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
