package io.aitta.api.watch;

import com.google.protobuf.UnsafeByteOperations;
import io.aitta.proto.v1.Event;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.List;

/** Converts the rows of a store to the events of a full backup. */
public final class RowEvents {
    /**
     * The maximum size of a collection's rows in one event. A larger row gets its own event.
     */
    private static final int FIELDS_BYTES = 64 << 10;

    private RowEvents() {}

    /** Makes one event for each key. Consecutive rows of a collection share events of limited size. */
    public static List<Event> of(List<Row> rows) {
        var events = new ArrayList<Event>(rows.size());
        Event.Builder fields = null;
        long bytes = 0;
        for (Row row : rows) {
            long size =
                    row.field() == null ? 0 : row.field().size() + row.value().bytes().length;
            if (fields != null
                    && (!row.key().equals(fields.getKey()) || row.field() == null || bytes + size > FIELDS_BYTES)) {
                events.add(fields.build());
                fields = null;
            }
            if (row.field() == null) {
                events.add(event(row));
                continue;
            }
            if (fields == null) {
                fields = Event.newBuilder()
                        .setKind(Event.Kind.KIND_FIELDS_CHANGED)
                        .setKey(row.key());
                // Setting the type tells a restore that this event has all rows of a packed collection, and that the
                // event for the collection's key follows.
                if (row.value().isCollection()) {
                    fields.setType(row.value().type());
                }
                bytes = 0;
            }
            fields.addFieldsBuilder()
                    .setName(row.field())
                    .setValue(UnsafeByteOperations.unsafeWrap(row.value().bytes()));
            bytes += size;
        }
        if (fields != null) {
            events.add(fields.build());
        }
        return events;
    }

    private static Event event(Row row) {
        boolean isHeader = row.value().fields() > 0;
        var event = Event.newBuilder()
                .setKind(isHeader ? Event.Kind.KIND_EXPIRY_CHANGED : Event.Kind.KIND_SET)
                .setKey(row.key())
                .setValue(UnsafeByteOperations.unsafeWrap(row.value().bytes()))
                .setVersion(row.value().version());
        if (isHeader) {
            event.setType(row.value().type());
        }
        if (row.value().expiresAtMillis() != 0) {
            event.setExpiresAtMillis(row.value().expiresAtMillis());
        }
        return event.build();
    }
}
