package io.aitta.redis.types.stream;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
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
import org.jspecify.annotations.Nullable;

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
     * Whether this command has written a pending entry. If so, {@link #flush} writes the group's row even if it is
     * unchanged: the rows of pending entries have only the group's number, and {@link StreamEdits} needs the group's
     * row in the same change to find the group's name.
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

    /**
     * The start of the names of this group's rows of one kind: "c" for consumers, "p" for pending entries, and "o" for
     * the entries that each consumer owns. {@link StreamValue} has the layout.
     */
    private ByteString prefix(String kind) {
        return ByteString.copyFromUtf8("s")
                .concat(BigEndian.encode(state.getNumber(), Long.BYTES))
                .concat(ByteString.copyFromUtf8(kind));
    }

    void flush() {
        openMembers.values().forEach(Member::flush);
        update(
                StreamValue.GROUPS.concat(name),
                hasDelivered ? null : storedRow,
                state.setPending(pending.state()).build().toByteString());
    }

    /**
     * Writes a row if its content has changed.
     *
     * @param before the stored content of the row; null to write the row in any case
     */
    private void update(ByteString rowName, @Nullable ByteString before, ByteString after) {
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

    /** The id of the last entry that was delivered to the group. */
    public StreamId lastId() {
        return StreamId.decode(state.getLastId());
    }

    /**
     * The group's entries-read counter: the number of entries ever added to the stream, up to and including
     * {@link #lastId}. May be {@link StreamValue#UNKNOWN}.
     */
    public long entriesRead() {
        return state.getEntriesRead();
    }

    public void moveTo(StreamId lastId, long entriesRead) {
        state.setLastId(lastId.encode()).setEntriesRead(entriesRead);
    }

    /** Moves the group's position to the entry that is being delivered, and updates {@link #entriesRead}. */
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
            // The whole stream is unread. The entries-read counter is not used here, because the lag would then include
            // the entries that were trimmed before the group read them.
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

    /** Removes an entry from the pending entries of the group and of its consumer. Returns whether it was pending. */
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

    /**
     * Makes an entry pending without a consumer, so that any consumer can claim it at once (XNACK).
     *
     * @param deliveries the entry's new delivery count
     */
    public void release(StreamId id, long deliveries) {
        release(id, deliveries, state.getLastRelease() + 1);
    }

    /** @param order a number above 0; released entries are claimed in ascending order of this number */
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

    /**
     * Returns an entry's delivery count after one more delivery. The count stays at {@link Long#MAX_VALUE}, which XNACK
     * FATAL sets.
     */
    public static long deliveredAgain(long deliveries) {
        return deliveries == Long.MAX_VALUE ? deliveries : deliveries + 1;
    }

    // ---- consumers ----------------------------------------------------------------------------------------------

    public long consumerCount() {
        return state.getConsumers();
    }

    public Optional<Member> consumer(ByteString consumer) {
        return Optional.ofNullable(openMembers.computeIfAbsent(
                consumer,
                absent -> rows.get(prefix("c").concat(consumer))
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

    /**
     * Visits the consumers in the order of their names. The action must not change them, because {@link #flush} does
     * not save these instances.
     */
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
                    rows, prefix("o").concat(BigEndian.encode(record.getNumber(), Long.BYTES)), record.getPending());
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

        /** When the consumer last tried to read or claim entries. */
        public long seenMillis() {
            return record.getSeenMillis();
        }

        /** When the consumer last received entries; -1 if it never has. */
        public long activeMillis() {
            return record.getActiveMillis();
        }

        public void touch(long millis, boolean isActive) {
            record.setSeenMillis(millis).setActiveMillis(isActive ? millis : activeMillis());
        }

        /**
         * Makes an entry pending for this consumer, and takes it away from its previous owner.
         *
         * @param deliveries the entry's new delivery count
         */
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

        /** Deletes the consumer and its pending entries, and returns the number of those entries. */
        public long delete() {
            long count = owned.size();
            if (count == pending.size()) {
                pending.removeThrough(StreamId.MAX, count);
            } else {
                // Reading more ids would be useless: removing this many rows already exceeds the operation's size
                // limit.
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
