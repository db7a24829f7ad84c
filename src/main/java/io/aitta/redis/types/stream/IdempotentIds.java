package io.aitta.redis.types.stream;

import static io.aitta.redis.types.stream.StreamValue.parse;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.StreamIdempotency;
import io.aitta.proto.record.v1.StreamIdempotentId;
import io.aitta.proto.record.v1.StreamProducer;
import java.util.Optional;

/**
 * The idempotent ids of a stream (XADD IDMP), by which XADD recognizes a retry. A producer chooses an idempotent id for
 * each entry that it adds. This class calls it the entry's <em>name</em>, to distinguish it from the entry's stream id.
 * A name expires once the time in the entry's stream id is older than the stream's IDMP-DURATION. Later additions
 * remove expired names, so no background work is needed. {@link StreamValue} lists the rows.
 */
public final class IdempotentIds {
    public static final int DEFAULT_SECONDS = 100;
    public static final int MAX_SECONDS = 86_400;
    public static final int DEFAULT_PER_PRODUCER = 100;
    public static final int MAX_PER_PRODUCER = 10_000;

    static final ByteString SETTINGS = ByteString.copyFromUtf8("i");
    static final ByteString BY_ENTRY = ByteString.copyFromUtf8("j");
    private static final ByteString PRODUCERS = ByteString.copyFromUtf8("k");
    private static final ByteString BY_PRODUCER = ByteString.copyFromUtf8("l");
    private static final ByteString BY_NAME = ByteString.copyFromUtf8("m");
    private static final ByteString END = ByteString.copyFromUtf8("n");

    private static final int ROWS_PER_ID = 3;

    /**
     * The maximum number of expired names that one {@link #add} removes. It is above 1, so that the names that expired
     * during a pause of the producers are eventually all removed.
     */
    private static final int REMOVALS_PER_ADDITION = 4;

    private static final StreamIdempotency DEFAULTS = StreamIdempotency.newBuilder()
            .setDurationSeconds(DEFAULT_SECONDS)
            .setMaxIdsPerProducer(DEFAULT_PER_PRODUCER)
            .build();

    private final StreamValue stream;
    private final Elements rows;
    private final StreamIdempotency stored;
    private final StreamIdempotency.Builder state;
    private IdIndex ids;

    IdempotentIds(StreamValue stream) {
        this.stream = stream;
        rows = stream.rows;
        stored = rows.get(SETTINGS)
                .map(row -> parse(StreamIdempotency.parser(), row))
                .orElse(DEFAULTS);
        state = stored.toBuilder();
        ids = new IdIndex(rows, BY_ENTRY, state.getIds());
    }

    void flush() {
        if (ids.size() > 0) {
            state.setIds(ids.state());
        } else {
            state.clearIds();
        }
        if (!state.build().equals(stored)) {
            rows.put(SETTINGS, state.build().toByteString());
        }
    }

    /**
     * The settings and counters as they were before this command. The counters include expired names that are not
     * removed yet.
     */
    public StreamIdempotency stored() {
        return stored;
    }

    public boolean wasEverUsed() {
        return !stored.equals(DEFAULTS);
    }

    /**
     * Sets for how long names are remembered, and how many for each producer. As in Redis, changing either setting
     * forgets all names.
     */
    public void configure(int seconds, int perProducer) {
        if (seconds != state.getDurationSeconds() || perProducer != state.getMaxIdsPerProducer()) {
            rows.deleteRange(BY_ENTRY, END, ROWS_PER_ID * ids.size() + state.getProducers());
            state.clearIds().clearProducers().setDurationSeconds(seconds).setMaxIdsPerProducer(perProducer);
            ids = new IdIndex(rows, BY_ENTRY, state.getIds());
        }
    }

    void setCounters(long added, long duplicates) {
        state.setAdded(added).setDuplicates(duplicates);
    }

    public void countDuplicate() {
        state.setDuplicates(state.getDuplicates() + 1);
    }

    /** The id of the entry that a producer has added under a name; empty if the name is unknown or has expired. */
    public Optional<StreamId> find(ByteString producer, ByteString name, long nowMillis) {
        return producer(producer).flatMap(known -> known.find(name)).filter(id -> !isExpired(id, nowMillis));
    }

    public boolean hasName(StreamId entry) {
        return ids.get(entry).isPresent();
    }

    /** Records the name of a newly added entry, and removes some expired names. */
    public void add(ByteString producer, ByteString name, StreamId entry, long nowMillis) {
        for (int i = 0; i < REMOVALS_PER_ADDITION && ids.size() > 0 && isExpired(ids.first(), nowMillis); i++) {
            remove(ids.first());
        }
        put(producer, name, entry);
        state.setAdded(state.getAdded() + 1);
    }

    /**
     * Records an entry's name, and replaces any earlier record with the same entry, or with the same producer and name.
     * If the producer then has too many names, its oldest name is removed.
     */
    void put(ByteString producerName, ByteString name, StreamId entry) {
        if (hasName(entry)) {
            remove(entry);
        }
        producer(producerName).flatMap(known -> known.find(name)).ifPresent(this::remove);
        var producer = producer(producerName).orElseGet(() -> newProducer(producerName));
        ids.insert(
                entry,
                StreamIdempotentId.newBuilder()
                        .setProducer(producerName)
                        .setName(name)
                        .build()
                        .toByteString());
        producer.entries.insert(entry, ByteString.EMPTY);
        rows.insert(producer.nameRow(name), entry.encode());
        producer.save();
        if (producer.entries.size() > state.getMaxIdsPerProducer()) {
            remove(producer.entries.first());
        }
    }

    private void remove(StreamId entry) {
        var named = parse(StreamIdempotentId.parser(), ids.get(entry).orElseThrow());
        var producer = producer(named.getProducer()).orElseThrow();
        ids.remove(entry);
        producer.entries.remove(entry);
        rows.remove(producer.nameRow(named.getName()));
        producer.save();
    }

    private boolean isExpired(StreamId entry, long nowMillis) {
        return entry.millis() >= 0 && entry.millis() <= nowMillis - 1000L * state.getDurationSeconds();
    }

    private Optional<Producer> producer(ByteString name) {
        return rows.get(PRODUCERS.concat(name)).map(row -> new Producer(name, parse(StreamProducer.parser(), row)));
    }

    private Producer newProducer(ByteString name) {
        var created = StreamProducer.newBuilder().setNumber(stream.nextNumber()).build();
        rows.insert(PRODUCERS.concat(name), created.toByteString());
        state.setProducers(state.getProducers() + 1);
        return new Producer(name, created);
    }

    private final class Producer {
        private final ByteString row;
        private final long number;
        private final IdIndex entries;

        Producer(ByteString name, StreamProducer record) {
            row = PRODUCERS.concat(name);
            number = record.getNumber();
            entries = new IdIndex(rows, BY_PRODUCER.concat(BigEndian.encode(number, Long.BYTES)), record.getIds());
        }

        ByteString nameRow(ByteString name) {
            return BY_NAME.concat(BigEndian.encode(number, Long.BYTES)).concat(name);
        }

        Optional<StreamId> find(ByteString name) {
            return rows.get(nameRow(name)).map(StreamId::decode);
        }

        /** Writes the producer's row, or deletes the row if the producer has no names left. */
        void save() {
            if (entries.size() == 0) {
                rows.remove(row);
                state.setProducers(state.getProducers() - 1);
            } else {
                rows.update(
                        row,
                        StreamProducer.newBuilder()
                                .setNumber(number)
                                .setIds(entries.state())
                                .build()
                                .toByteString());
            }
        }
    }
}
