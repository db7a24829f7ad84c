package io.aitta.api.watch;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.redis.codec.ElementCodec;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Lets the simulators of other packages serve a backup with the node's real reader. */
public final class PartitionReads {
    private PartitionReads() {}

    /** @param partitions must respond at once */
    public static List<BackupRecord> all(PartitionAccess partitions, PartitionId id, ReadPartitionRequest request) {
        var reader = new PartitionReader(partitions, ElementCodec.ALL_TYPES, id, request, TimeUnit.HOURS.toNanos(1));
        var records = new ArrayList<BackupRecord>();
        do {
            records.add(asReceived(reader.next().toCompletableFuture().join().orElseThrow()));
        } while (!records.get(records.size() - 1).hasEnd());
        reader.close();
        return records;
    }

    private static BackupRecord asReceived(BackupRecord sent) {
        try {
            return BackupRecord.parseFrom(sent.toByteArray());
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }
}
