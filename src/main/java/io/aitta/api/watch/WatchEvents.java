package io.aitta.api.watch;

import com.google.protobuf.CodedOutputStream;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.types.CollectionCodec;
import io.aitta.partition.replica.binlog.ChangeLog.Changed;
import io.aitta.proto.record.v1.AppliedWrites;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.EventTurn;
import io.aitta.proto.v1.ValueType;
import io.aitta.proto.v1.WatchResponse;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** Converts changes to API events. */
final class WatchEvents {
    /** The approximate maximum size of the events in a response. A single event may be larger and is sent alone. */
    static final int RESPONSE_BYTES = 256 << 10;

    /** Leaves space below gRPC's 4 MiB, and yet few clients will ever get an event in parts. */
    private static final int WHOLE_EVENT_BYTES = 3 << 20;

    /** The form in which an event describes a change to a collection or to a large string. */
    enum Form {
        /** As elements or patches, for a watch. */
        ELEMENTS,
        /** The same, for a client with gRPC's default limit: an event above {@link #WHOLE_EVENT_BYTES} is split. */
        ELEMENTS_IN_PARTS,
        /** As stored rows, for a backup. */
        STORED_ROWS,
        /** As the command and the stored rows that it has written, for an export. */
        WRITTEN_ROWS;

        boolean isForWatch() {
            return this == ELEMENTS || this == ELEMENTS_IN_PARTS;
        }
    }

    private WatchEvents() {}

    /** Converts the changes to one or more watch responses, which have no resume tokens yet. */
    static List<WatchResponse> responses(int partition, List<Changed> entries, Form form, CollectionCodec collections) {
        var responses = new ArrayList<WatchResponse>();
        var response = WatchResponse.newBuilder();
        long bytes = 0;
        for (var entry : entries) {
            var writes = entry.changes().getAppliedWrites();
            var changes = entry.changes().getChangesList();
            int position = 0;
            for (var change : changes) {
                int inTurn = position++ - writes.getFirstChange();
                if (change.getIsSuperseded() || form.isForWatch() && isOfLease(change)) {
                    continue;
                }
                var event = event(partition, entry.index(), entry.changes(), change, form, collections);
                if (form.isForWatch()) {
                    event.setContinues(isContinued(change, changes.subList(position, changes.size())));
                } else if (inTurn >= 0 && inTurn < writes.getChanges()) {
                    event.setTurn(turnOf(writes));
                }
                for (var part : form == Form.ELEMENTS_IN_PARTS ? partsOf(event.build()) : List.of(event.build())) {
                    long size = part.getSerializedSize();
                    if (bytes > 0 && bytes + size > RESPONSE_BYTES) {
                        responses.add(response.build());
                        response.clear();
                        bytes = 0;
                    }
                    response.addEvents(part);
                    bytes += size;
                }
            }
        }
        responses.add(response.build());
        return responses;
    }

    static boolean isOfLease(Change change) {
        return change.getKind() != Change.Kind.RANGE_DELETED && LeaseKeys.contains(change.getKey());
    }

    /** Whether the next event of the entry has the same version. */
    private static boolean isContinued(Change change, List<Change> later) {
        for (var next : later) {
            if (!next.getIsSuperseded() && !isOfLease(next)) {
                return next.getVersion() == change.getVersion();
            }
        }
        return false;
    }

    /** Spreads the fields of a large event over events that each fill a response. */
    private static List<Event> partsOf(Event event) {
        if (event.getFieldsCount() < 2 || event.getSerializedSize() <= WHOLE_EVENT_BYTES) {
            return List.of(event);
        }
        var fields = event.getFieldsList();
        var empty = event.toBuilder().clearFields().build();
        var parts = new ArrayList<Event>();
        for (int from = 0; from < fields.size(); ) {
            int to = SizeLimits.fittingEnd(
                    fields,
                    from,
                    field -> CodedOutputStream.computeMessageSize(Event.FIELDS_FIELD_NUMBER, field),
                    RESPONSE_BYTES);
            parts.add(empty.toBuilder()
                    .addAllFields(fields.subList(from, to))
                    .setHasMoreFields(to < fields.size())
                    .build());
            from = to;
        }
        return Collections.unmodifiableList(parts);
    }

    private static EventTurn turnOf(AppliedWrites writes) {
        return EventTurn.newBuilder()
                .setNumber(writes.getTurn())
                .setPartitions(writes.getPartitions())
                .setTimestampMillis(writes.getTimestampMillis())
                .build();
    }

    private static Event.Builder event(
            int partition, long index, StoredChanges entry, Change change, Form form, CollectionCodec collections) {
        var event = Event.newBuilder()
                .setKind(kind(change.getKind()))
                .setKey(change.getKey())
                .setValue(change.getValue())
                .setVersion(change.getVersion())
                .setLease(form == Form.STORED_ROWS ? change.getLease() : 0)
                .setLeaseEnded(form != Form.STORED_ROWS && change.getLeaseEnded())
                .setTo(change.getTo())
                .setFirstSlot(change.getSlots().getFirst())
                .setLastSlot(change.getSlots().getLast())
                .setTimestampMillis(entry.getTimestampMillis())
                .setPartition(partition)
                .setIndex(index);
        if (change.getExpiresAtMillis() != 0) {
            event.setExpiresAtMillis(change.getExpiresAtMillis());
        }
        if (change.hasPrevious() && form.isForWatch()) {
            event.setPrevious(change.getPrevious());
        }
        if (change.getKind() != Change.Kind.FIELDS_CHANGED) {
            return event;
        }
        event.setType(change.getType());
        if (form == Form.STORED_ROWS) {
            // Include the rows that unpacking has written. A backup in segments reads element rows and keys at
            // different times, so it would miss the rows of a collection that is unpacked in between.
            return event.addAllDeletedRanges(change.getDeletedRangesList())
                    .addAllFields(change.getUnpackedFieldsList())
                    .addAllFields(change.getFieldsList());
        }
        event.setCommand(KeyspaceEvent.of(change) == KeyspaceEvent.SILENT ? "" : change.getEvent());
        if (form == Form.WRITTEN_ROWS) {
            return event.addAllDeletedRanges(change.getDeletedRangesList()).addAllFields(change.getFieldsList());
        }
        event.clearValue();
        if (change.getType() != ValueType.VALUE_TYPE_STRING) {
            return event.addAllFields(collections.changedElements(change));
        }
        for (var chunk : change.getFieldsList()) {
            event.addPatchesBuilder()
                    .setOffset(Chunks.offsetOf(chunk.getName()))
                    .setData(chunk.getValue());
        }
        return event.setKind(Event.Kind.KIND_PATCHED)
                .setLength(Chunks.lengthIn(change.getValue()))
                .setIsLargeBitmap(Chunks.isLargeBitmap(change.getValue()));
    }

    private static Event.Kind kind(Change.Kind kind) {
        return switch (kind) {
            case SET -> Event.Kind.KIND_SET;
            case DELETE -> Event.Kind.KIND_DELETE;
            case EXPIRED -> Event.Kind.KIND_EXPIRED;
            case EXPIRY_CHANGED -> Event.Kind.KIND_EXPIRY_CHANGED;
            case RANGE_DELETED -> Event.Kind.KIND_RANGE_DELETED;
            case FIELDS_CHANGED -> Event.Kind.KIND_FIELDS_CHANGED;
            case KIND_UNSPECIFIED, UNRECOGNIZED ->
                throw new IllegalStateException("a change of a kind that this release does not know: " + kind);
        };
    }
}
