package io.aitta.topology;

import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import io.aitta.common.NodeId;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Gives a record of {@code topology.proto} typed ids and behavior. The record is the whole state, so storing or sending
 * it needs no conversion. Immutable.
 */
public abstract class RecordView<R extends Message> {
    final R record;

    RecordView(R record) {
        this.record = record;
    }

    public final R record() {
        return record;
    }

    static Optional<NodeId> nodeOrNone(String id) {
        return id.isEmpty() ? Optional.empty() : Optional.of(new NodeId(id));
    }

    @Override
    public final boolean equals(@Nullable Object other) {
        return other instanceof RecordView<?> that && record.equals(that.record);
    }

    @Override
    public final int hashCode() {
        return record.hashCode();
    }

    @Override
    public final String toString() {
        return TextFormat.shortDebugString(record);
    }
}
