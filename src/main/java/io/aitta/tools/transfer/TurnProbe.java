package io.aitta.tools.transfer;

import io.aitta.client.AittaClient;
import io.aitta.kv.space.Turns;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.TurnNumber;
import java.util.Collection;

/** Asks the primaries of a table whether it has had transactions across partitions. */
public final class TurnProbe {
    private TurnProbe() {}

    /** The newest turn that has reached any of the partitions; {@link Turns#NONE} if there is none. */
    public static TurnNumber newestTurn(AittaClient client, String table, Collection<Integer> partitions) {
        TurnNumber newest = Turns.NONE;
        for (int partition : partitions) {
            // Only the end of the stream is needed, so ask for the shortest stream: a single row.
            var request = ReadPartitionRequest.newBuilder()
                    .setTable(table)
                    .setPartition(partition)
                    .setMaxBytes(1);
            try (var stream = new PartitionStream(client, request.build())) {
                var record = BackupRecord.getDefaultInstance();
                while (!record.hasEnd()) {
                    record = stream.next(PartitionRows.SILENCE).orElseThrow();
                }
                newest = Turns.max(newest, record.getEnd().getNewestTurn());
            }
        }
        return newest;
    }
}
