package io.aitta.tools.transfer;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Topology;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import java.util.function.Supplier;

/**
 * Reads single keys of a table from their primaries, each as of one log index. A collection that is read in pages may
 * be replaced or deleted between two pages, and the result is then a value that the key never had. Not thread-safe.
 */
public final class KeySnapshots {
    /** With {@link #RETRY_PAUSE}, enough for a failover or a split. */
    private static final int TRIES = 30;

    private static final Duration RETRY_PAUSE = Duration.ofSeconds(1);

    private final AittaClient client;
    private final String table;
    private final Supplier<Topology> topology;

    /** Empty before the first read, and after a failure. */
    private List<Partition> partitions = List.of();

    public KeySnapshots(AittaClient client, String table, Supplier<Topology> topology) {
        this.client = client;
        this.table = table;
        this.topology = topology;
    }

    /**
     * Passes on the rows of a key, of which a missing key has none.
     *
     * @param canStopped may throw to abort the read
     */
    void read(ByteString key, Runnable canStopped, BiConsumer<PartitionRows.Key, Row> out) throws IOException {
        try (var rows = new PartitionRows(PartitionRows::temporaryFile, PartitionRows.Use.FILE, (list, index) -> {})) {
            for (int tries = 1; ; tries++) {
                try {
                    receive(key, canStopped, rows);
                    break;
                } catch (AittaException e) {
                    if (tries == TRIES || !Failures.isTemporary(e) || e.reason() == ErrorReason.INTERRUPTED) {
                        throw e;
                    }
                    partitions = List.of();
                    LockSupport.parkNanos(RETRY_PAUSE.toNanos());
                }
            }
            rows.forEach(out);
        }
    }

    private void receive(ByteString key, Runnable canStopped, PartitionRows rows) throws IOException {
        int slot = KeyHash.slotOf(key.toByteArray());
        var request = ReadPartitionRequest.newBuilder()
                .setTable(table)
                .setPartition(partitionOf(slot))
                .setKey(key);
        try (var stream = new PartitionStream(client, request.build())) {
            Supplier<BackupRecord> records = () -> {
                canStopped.run();
                return stream.next(PartitionRows.SILENCE).orElseThrow();
            };
            var end = rows.receive(records);
            if (slot < end.getFirstSlot() || slot > end.getLastSlot()) {
                throw new Unavailable(ErrorReason.WRONG_PARTITION, "the topology does not show a split yet");
            }
        }
    }

    private int partitionOf(int slot) {
        if (partitions.isEmpty()) {
            partitions = topology.get().getPartitionsList().stream()
                    .filter(partition -> partition.getTable().equals(table))
                    .toList();
        }
        return partitions.stream()
                .filter(partition -> partition.getFirstSlot() <= slot && slot <= partition.getLastSlot())
                .findAny()
                .orElseThrow(() -> new Rejected(
                        Rejected.Kind.NOT_FOUND, ErrorReason.TABLE_NOT_FOUND, "there is no table '" + table + "'"))
                .getPartition();
    }
}
