package io.aitta.kv.stream;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.StreamConsumer;
import io.aitta.proto.record.v1.StreamDelivery;
import io.aitta.proto.record.v1.StreamGroup;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** A consumer group: its position in the stream, its consumers, and the entries that they have not acknowledged. */
public final class ConsumerGroup {
    private final StreamValue stream;
    private final Elements rows;
    private final ByteString name;
    private final ByteString storedRow;
    private final StreamGroup.Builder state;
    private final IdIndex pending;
    private final Map<ByteString, Member> openMembers = new HashMap<>();

    /**
     * Whether a pending entry was written. The change then has the group's row even if that stays the same, because
     * only that row tells {@link StreamEdits} the name that belongs to the group's number.
     */
    private boolean hasDelivered;

    ConsumerGroup(StreamValue stream, ByteString name, ByteString row) {
        this.stream = stream;
        this.name = name;
        rows = stream.rows;
        storedRow = row;
        state = StreamValue.parse(StreamGroup.parser(), row).toBuilder();
        pending = new IdIndex(rows, prefix("p"), state.getPending());
    }

    /** See {@link StreamValue} for the kinds of rows. */
    private ByteString prefix(String kind) {
        return ByteString.copyFromUtf8("s")
                .concat(Elements.bigEndian(state.getNumber(), Long.BYTES))
                .concat(ByteString.copyFromUtf8(kind));
    }

    void flush() {
        openMembers.values().forEach(Member::flush);
        update(
                StreamValue.GROUPS.concat(name),
                hasDelivered ? null : storedRow,
                state.setPending(pending.state()).build().toByteString());
    }

    /** @param before null to write the row in any case */
    private void update(ByteString rowName, ByteString before, ByteString after) {
        if (!after.equals(before)) {
            rows.update(rowName, after);
        }
    }

    void deleteRows() {
        rows.remove(StreamValue.GROUPS.concat(name));
        rows.deleteRange(prefix("a"), prefix("z"), consumerCount() + 2 * pending.size());
    }

    public ByteString name() {
        return name;
    }

    // ---- position -----------------------------------------------------------------------------------------------

    /** The last id that was delivered. */
    public StreamId lastId() {
        return StreamId.decode(state.getLastId());
    }

    /** May be {@link StreamValue#UNKNOWN}. */
    public long entriesRead() {
        return state.getEntriesRead();
    }

    public void moveTo(StreamId lastId, long entriesRead) {
        state.setLastId(lastId.encode()).setEntriesRead(entriesRead);
    }

    /** Moves past the next entry. */
    public void advance(StreamId id) {
        moveTo(id, isCounterValid(id) ? entriesRead() + 1 : stream.addedThrough(id));
    }

    /**
     * The number of entries that are not delivered yet; empty if deletions make it unknown. As in Redis, an excessive
     * ENTRIESREAD can make it negative.
     */
    public OptionalLong lag() {
        var entries = stream.entries();
        if (entries.size() == 0
                || entries.first().isAfter(lastId()) && entries.first().isAfter(stream.maxDeletedId())) {
            // The counter would include the entries that were trimmed before the group read them.
            return OptionalLong.of(entries.size());
        }
        long read = isCounterValid(lastId()) ? entriesRead() : stream.addedThrough(lastId());
        return read == StreamValue.UNKNOWN ? OptionalLong.empty() : OptionalLong.of(stream.entriesAdded() - read);
    }

    private boolean isCounterValid(StreamId from) {
        return entriesRead() != StreamValue.UNKNOWN && !stream.hasGapFrom(from);
    }

    // ---- pending entries ----------------------------------------------------------------------------------------

    public IdIndex pending() {
        return pending;
    }

    public Optional<StreamDelivery> delivery(StreamId id) {
        return pending.get(id).map(row -> StreamValue.parse(StreamDelivery.parser(), row));
    }

    /** Returns whether the entry was pending. */
    public boolean acknowledge(StreamId id) {
        var delivery = delivery(id);
        delivery.ifPresent(known -> {
            pending.remove(id);
            if (known.getRelease() == 0) {
                consumer(known.getConsumer()).orElseThrow().owned.remove(id);
            }
        });
        return delivery.isPresent();
    }

    /** Makes an entry pending without a consumer, so that any consumer can claim it at once. */
    public void release(StreamId id, long deliveries) {
        release(id, deliveries, state.getLastRelease() + 1);
    }

    /** @param order above 0; released entries are claimed in this order */
    void release(StreamId id, long deliveries, long order) {
        acknowledge(id);
        hasDelivered = true;
        state.setLastRelease(Math.max(order, state.getLastRelease()));
        pending.insert(
                id,
                StreamDelivery.newBuilder()
                        .setCount(deliveries)
                        .setRelease(order)
                        .build()
                        .toByteString());
    }

    /** Visits all pending entries, in the order of their ids. The action must not write. */
    public void forEachDelivery(BiConsumer<StreamId, StreamDelivery> action) {
        pending.visit(StreamId.ZERO, StreamId.MAX, false, (id, row) -> {
            action.accept(id, StreamValue.parse(StreamDelivery.parser(), row));
            return true;
        });
    }

    /** The number of deliveries after another one. XNACK FATAL sets the highest number, which stays. */
    public static long deliveredAgain(long deliveries) {
        return deliveries == Long.MAX_VALUE ? deliveries : deliveries + 1;
    }

    // ---- consumers ----------------------------------------------------------------------------------------------

    public long consumerCount() {
        return state.getConsumers();
    }

    public Optional<Member> consumer(ByteString consumer) {
        return Optional.ofNullable(openMembers.computeIfAbsent(
                consumer, absent -> rows.get(prefix("c").concat(consumer))
                        .map(row -> new Member(consumer, row))
                        .orElse(null)));
    }

    public Member consumerOrNew(ByteString consumer, long nowMillis) {
        if (consumer(consumer).isEmpty()) {
            var created = StreamConsumer.newBuilder()
                    .setNumber(stream.nextNumber())
                    .setSeenMillis(nowMillis)
                    .setActiveMillis(-1);
            rows.insert(prefix("c").concat(consumer), created.build().toByteString());
            state.setConsumers(consumerCount() + 1);
        }
        return consumer(consumer).orElseThrow();
    }

    /** For reading only, in the order of their names. */
    public void forEachConsumer(Consumer<Member> action) {
        stream.forEachNamed(prefix("c"), (consumer, row) -> action.accept(new Member(consumer, row)));
    }

    /** A consumer. Times are in Unix milliseconds. */
    public final class Member {
        private final ByteString name;
        private final ByteString storedRow;
        private final StreamConsumer.Builder record;
        private final IdIndex owned;

        private Member(ByteString name, ByteString row) {
            this.name = name;
            storedRow = row;
            record = StreamValue.parse(StreamConsumer.parser(), row).toBuilder();
            owned = new IdIndex(
                    rows, prefix("o").concat(Elements.bigEndian(record.getNumber(), Long.BYTES)), record.getPending());
        }

        private void flush() {
            update(
                    prefix("c").concat(name),
                    storedRow,
                    record.setPending(owned.state()).build().toByteString());
        }

        public ByteString name() {
            return name;
        }

        public IdIndex pending() {
            return owned;
        }

        /** When it last tried to read or claim entries. */
        public long seenMillis() {
            return record.getSeenMillis();
        }

        /** When it last got entries; -1 for never. */
        public long activeMillis() {
            return record.getActiveMillis();
        }

        public void touch(long millis, boolean isActive) {
            record.setSeenMillis(millis).setActiveMillis(isActive ? millis : activeMillis());
        }

        /** Makes an entry pending for this consumer, whoever had it before. */
        public void assign(StreamId id, long deliveredMillis, long deliveries) {
            acknowledge(id);
            var delivery = StreamDelivery.newBuilder()
                    .setConsumer(name)
                    .setMillis(deliveredMillis)
                    .setCount(deliveries);
            hasDelivered = true;
            pending.insert(id, delivery.build().toByteString());
            owned.insert(id, ByteString.EMPTY);
        }

        /** Deletes the consumer with its pending entries, and returns their number. */
        public long delete() {
            long count = owned.size();
            if (count == pending.size()) {
                pending.removeThrough(StreamId.MAX, count);
            } else {
                // An operation exceeds its limits before it has removed this many rows.
                owned.ids(StreamId.ZERO, rows.maxWrittenRows() + 1).forEach(pending::remove);
            }
            owned.removeThrough(StreamId.MAX, count);
            rows.remove(prefix("c").concat(name));
            openMembers.remove(name);
            state.setConsumers(consumerCount() - 1);
            return count;
        }
    }
}
