package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.HeapBudget;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.FieldKey;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RememberedOutcome;
import io.aitta.proto.record.v1.StoredField;
import io.aitta.proto.record.v1.StoredSession;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.redis.DataCommands;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;

/** A partition in memory, with a primary's evaluator. Its rows are written only from encoded log entries. */
public final class MemoryState implements RowReader {
    public final WorkMemory workMemory = new WorkMemory(1 << 20);
    public final TreeMap<byte[], byte[]> rows = new TreeMap<>(Arrays::compareUnsigned);
    private final ArrayDeque<byte[]> uncommitted = new ArrayDeque<>();
    private final SessionTable.Limits limits;
    public final ApplyStateRecord.Builder applied = ApplyStateRecord.newBuilder();
    private Evaluator evaluator;

    /** Why the partition takes no more data; empty if it does. */
    Optional<String> diskFull = Optional.empty();

    /** What watchers see of the entries of the last {@link #apply}. */
    public List<Change> changes = List.of();

    /** The entries of the last {@link #apply}. */
    public final List<byte[]> entries = new ArrayList<>();

    long timestampMillis;
    public long revision;
    long sessionFloorMillis;

    /** The number of reads, and the size of the rows that they returned. */
    public long reads;

    public long readBytes;

    /** How far the monotonic clock advances whenever it is read. */
    long tickNanos;

    /** The time limit of writes, which scripts measure in real time. */
    long limitNanos = TimeLimit.DEFAULT_NANOS;

    /** See {@link EventOptions}. */
    boolean announcesExpired;

    boolean hasPreviousValues;
    long recoveryEpoch;
    HeapBudget heap = new HeapBudget();

    private long nanos;

    public MemoryState() {
        this(SessionTable.Limits.DEFAULT);
    }

    MemoryState(SessionTable.Limits limits) {
        this.limits = limits;
    }

    public List<Outcome> apply(long nowMillis, byte[]... operations) {
        return apply(nowMillis, List.of(operations));
    }

    /** Evaluates operations and applies their effects, in as many entries as they need. */
    public List<Outcome> apply(long nowMillis, List<byte[]> operations) {
        changes = new ArrayList<>();
        entries.clear();
        var outcomes = new ArrayList<Outcome>();
        do {
            outcomes.addAll(evaluate(nowMillis, operations.subList(outcomes.size(), operations.size())));
            commit(0);
        } while (outcomes.size() < operations.size());
        return outcomes;
    }

    /** Evaluates one entry, and leaves it uncommitted. */
    List<Outcome> evaluate(long nowMillis, List<byte[]> operations) {
        if (evaluator == null) {
            evaluator = new EvaluatorBuilder(this, applied.build())
                    .timedBy(new TimeLimit(limitNanos, this::nanos))
                    .withSessionLimits(limits)
                    .inRecoveryEpoch(recoveryEpoch)
                    .chargedTo(heap)
                    .withEvents(() -> new EventOptions(announcesExpired, hasPreviousValues))
                    .build();
        }
        evaluator.rejectGrowth(diskFull);
        var result = evaluator.evaluate(operations, nowMillis, SizeLimits.BATCH);
        assertThat(result.bugs()).isEmpty();
        assertThat(result.entry().length).isLessThanOrEqualTo(SizeLimits.ENTRY);
        uncommitted.add(result.entry());
        return result.outcomes().stream().map(MemoryState::parse).toList();
    }

    /** The changes of the newest entry, which must be uncommitted. */
    List<Change> newestChanges() {
        return EffectsCodec.forWatchers(EffectsCodec.decode(Iterables.getLast(uncommitted)));
    }

    /** Applies the oldest uncommitted entries, until at most {@code left} remain. */
    void commit(int left) {
        while (uncommitted.size() > left) {
            byte[] entry = uncommitted.remove();
            OwnEntries.checkEqualsDecoded(evaluator, entry);
            write(EffectsCodec.decode(entry));
            entries.add(entry);
            evaluator.applied();
        }
    }

    void write(Effects effects) {
        var batch = RowLayout.rowsOf(effects, applied);
        ApplyStates.advance(applied, effects);
        batch.deletedRanges().forEach((from, to) -> rows.subMap(from, to).clear());
        batch.rows().forEach((key, row) -> store(rows, key, Optional.of(row).filter(it -> it != RowBatch.TOMBSTONE)));
        timestampMillis = effects.getTimestampMillis();
        revision = effects.getRevision();
        sessionFloorMillis = effects.getSessionFloorMillis();
        changes = new ArrayList<>(changes);
        changes.addAll(EffectsCodec.forWatchers(effects));
    }

    /**
     * Stores every packed collection as separate rows, as in a partition that was written before cluster version 2. No
     * entry may be pending.
     */
    public void unpackAll() {
        assertThat(uncommitted).isEmpty();
        storedValues().forEach((key, header) -> {
            if (PackedRows.isPacked(header)) {
                PackedRows.of(header)
                        .forEach((name, value) -> rows.put(
                                RowLayout.field(key, name),
                                StoredField.newBuilder().setValue(value).build().toByteArray()));
                rows.put(
                        RowLayout.value(key),
                        header.toBuilder().clearPackedRows().build().toByteArray());
            }
        });
    }

    /** Advances the monotonic clock. */
    void pass(long millis) {
        nanos += millis * 1_000_000;
    }

    private long nanos() {
        return nanos += tickNanos;
    }

    /** The timers of the current evaluator, which this creates if there is none. */
    LeaseTimers leases() {
        if (evaluator == null) {
            apply(timestampMillis, Operations.removeExpired(1));
        }
        return evaluator.leases();
    }

    /** Continues with a new evaluator, as after a failover. Uncommitted entries are lost. */
    public void reload() {
        evaluator = null;
        uncommitted.clear();
    }

    @Override
    public byte[] get(byte[] key) {
        byte[] row = rows.get(key);
        reads++;
        readBytes += row == null ? 0 : row.length;
        return row;
    }

    @Override
    public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        reads++;
        var range = rows.subMap(from, true, to, false);
        for (var row : (reverse ? range.descendingMap() : range).entrySet()) {
            readBytes += row.getValue().length;
            if (!visitor.test(row.getKey(), row.getValue())) {
                return true;
            }
        }
        return false;
    }

    @Override
    public Failure corrupt(String evidence) {
        return new Failure(evidence, null);
    }

    /** The outcome of a get at {@code nowMillis}. */
    public GetOutcome get(GetOperation get, long nowMillis) {
        if (Queries.needsOnlyValue(get)) {
            var row = Optional.ofNullable(get(RowLayout.value(get.getKey())))
                    .map(bytes -> parse(StoredValue.parser(), bytes));
            if (!Queries.needsChunks(get, row)) {
                return Queries.serve(get, DataCommands.TABLE, row, ReadTime.at(nowMillis), Throwable::printStackTrace);
            }
        }
        return Queries.serve(
                get,
                DataCommands.TABLE,
                this,
                SlotRange.ALL,
                applied.getRevision(),
                ReadTime.at(nowMillis),
                new TimeLimit(TimeLimit.DEFAULT_NANOS, this::nanos),
                workMemory,
                Throwable::printStackTrace);
    }

    public Optional<String> read(String key) {
        return stored(ByteString.copyFromUtf8(key), timestampMillis)
                .map(value -> value.getValue().toStringUtf8());
    }

    private Optional<StoredValue> stored(ByteString key, long nowMillis) {
        return Optional.ofNullable(rows.get(RowLayout.value(key)))
                .map(row -> parse(StoredValue.parser(), row))
                .map(row -> Chunks.whole(this, key, row))
                .filter(value -> !Expiry.isExpired(value, nowMillis));
    }

    /** All stored values, expired ones too. Headers lack their packed rows, so that they are the same in both encodings. */
    public Map<ByteString, StoredValue> values() {
        var values = storedValues();
        values.replaceAll((key, value) -> value.toBuilder().clearPackedRows().build());
        return values;
    }

    private Map<ByteString, StoredValue> storedValues() {
        var values = new HashMap<ByteString, StoredValue>();
        forEach(RowLayout.VALUE, (key, row) -> values.put(RowLayout.keyIn(key), parse(StoredValue.parser(), row)));
        return values;
    }

    boolean isPacked(String key) {
        byte[] row = rows.get(RowLayout.value(ByteString.copyFromUtf8(key)));
        return row != null && PackedRows.isPacked(parse(StoredValue.parser(), row));
    }

    /** The rows of each collection, packed or not. Checks that its header knows their number, and that it has one encoding. */
    public Map<ByteString, TreeMap<ByteString, ByteString>> fields() {
        var fields = new HashMap<ByteString, TreeMap<ByteString, ByteString>>();
        forEach(RowLayout.FIELD, (key, row) -> {
            var field = FieldKey.of(RowLayout.keyIn(key));
            fields.computeIfAbsent(field.key(), hash -> new TreeMap<>(ByteString.unsignedLexicographicalComparator()))
                    .put(field.name(), parse(StoredField.parser(), row).getValue());
        });
        var values = storedValues();
        assertThat(values.keySet()).containsAll(fields.keySet());
        values.forEach((key, value) -> {
            if (PackedRows.isPacked(value)) {
                var packed = PackedRows.of(value);
                assertThat(packed.isSorted()).isTrue();
                assertThat(fields.put(key, new TreeMap<>(ByteString.unsignedLexicographicalComparator())))
                        .as("separate rows of a packed collection")
                        .isNull();
                packed.forEach(fields.get(key)::put);
            }
        });
        values.forEach((key, value) ->
                assertThat(fields.getOrDefault(key, new TreeMap<>())).hasSize((int) value.getFields()));
        return fields;
    }

    public List<ExpiryEntry> expiryIndex() {
        var entries = new ArrayList<ExpiryEntry>();
        forEach(RowLayout.EXPIRY, (key, row) -> entries.add(ExpiryEntry.of(key)));
        entries.sort(Comparator.comparingLong(ExpiryEntry::expiresAtMillis)
                .thenComparing(ExpiryEntry::key, ByteString.unsignedLexicographicalComparator()));
        return entries;
    }

    /** The rows of each session, by client id and slot. */
    Map<ByteString, Map<Integer, ByteString>> sessionRows() {
        var sessions = new HashMap<ByteString, Map<Integer, ByteString>>();
        forEach(
                RowLayout.SESSION,
                (key, row) -> sessions.computeIfAbsent(RowLayout.clientIdOf(key), client -> new TreeMap<>())
                        .put(RowLayout.slotOf(key), ByteString.copyFrom(row)));
        return sessions;
    }

    /** The outcomes in the rows of all sessions that a retry could still get. */
    List<RememberedOutcome> unacknowledged() {
        var outcomes = new ArrayList<RememberedOutcome>();
        for (var slots : sessionRows().values()) {
            var stored = slots.values().stream()
                    .map(row -> parse(StoredSession.parser(), row.toByteArray()))
                    .toList();
            long below = stored.stream()
                    .mapToLong(StoredSession::getAcknowledgedBelow)
                    .max()
                    .orElseThrow();
            stored.stream()
                    .flatMap(row -> row.getOutcomesList().stream())
                    .filter(outcome -> outcome.getSequence() >= below)
                    .forEach(outcomes::add);
        }
        return outcomes;
    }

    private void forEach(byte type, BiConsumer<byte[], byte[]> action) {
        rows.forEach((key, row) -> {
            if (RowLayout.typeOf(key) == type) {
                action.accept(key, row);
            }
        });
    }

    static <K, T> void store(Map<K, T> rows, K key, Optional<T> row) {
        row.ifPresentOrElse(it -> rows.put(key, it), () -> rows.remove(key));
    }

    private static Outcome parse(byte[] bytes) {
        try {
            return Outcome.parseFrom(bytes);
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError("an outcome does not decode", e);
        }
    }
}
