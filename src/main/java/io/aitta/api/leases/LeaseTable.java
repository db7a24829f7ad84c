package io.aitta.api.leases;

import com.google.protobuf.ByteString;
import io.aitta.kv.leases.LeaseWrites;
import io.aitta.kv.leases.MutexWrites;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LeaseQuery;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.OperationOrBuilder;
import io.aitta.proto.record.v1.Outcome;
import java.util.List;
import java.util.concurrent.CompletionStage;

/** The partitions of one table, for the steps of leases and locks. Stages fail with {@link ApiException}, also for a rejected outcome. */
public interface LeaseTable {
    /** Sends an operation on a lease or a mutex to the partition that has its keys, or else to the coordinator. */
    CompletionStage<Outcome> write(Operation.Builder operation);

    /** A strong read of the partition that has the query's slot. */
    CompletionStage<LeaseAnswer> read(LeaseQuery query);

    static List<ByteString> keysOf(OperationOrBuilder operation) {
        return operation.hasMutex()
                ? MutexWrites.keysOf(operation.getMutex())
                : LeaseWrites.keysOf(operation.getLease());
    }
}
