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

    /** The cluster's time, to which the times of changes refer. This machine's clock may differ from it. */
    Instant now();

    /**
     * Starts to read a partition.
     *
     * @param after only changes after this position are sent, if the node still has them; empty: all data
     */
    Reading read(Table table, int partition, Optional<BackupPosition> after);

    /** A partition that is being read. Used by one thread. */
    interface Reading extends AutoCloseable {
        /**
         * Waits for the next record, at most for {@code timeout}. The last record has the field {@code end}. Do not call
         * this after it.
         */
        BackupRecord next(Duration timeout);

        @Override
        void close();
    }

    /**
     * Reads with a client, which the caller closes.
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
