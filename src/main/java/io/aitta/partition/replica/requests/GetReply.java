package io.aitta.partition.replica.requests;

import io.aitta.kv.types.Value;
import io.aitta.proto.record.v1.GetOutcome;
import java.util.List;
import java.util.Optional;

/** The response to {@link PartitionAccess#get}. */
public sealed interface GetReply permits GetReply.Found, Rejection {
    /**
     * The outcomes of the gets, in the order of the gets. After {@link PartitionAccess#getFirst}, only the first
     * gets may have one.
     *
     * @param index no value that was read is newer than the log entry at this index
     */
    record Found(List<GetOutcome> outcomes, long index) implements GetReply {
        /** The value of the get at this position, from 0; empty if its key is missing. */
        public Optional<Value> value(int position) {
            var outcome = outcomes.get(position);
            return outcome.hasValue() ? Optional.of(Value.of(outcome.getValue())) : Optional.empty();
        }
    }
}
