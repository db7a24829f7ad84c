package io.aitta.redis.types.stream;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.StreamEntry;
import io.aitta.proto.record.v1.StreamGroup;
import io.aitta.proto.record.v1.StreamHeader;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A stream with its consumer groups, for the duration of one command. The metadata is a {@link StreamHeader}, and the
 * rows are:
 *
 * <pre>
 *   (empty name)                             nothing; keeps the key of an empty stream
 *   e  id                                    StreamEntry
 *   g  name                                  StreamGroup
 *   i                                        StreamIdempotency; this row and the next four are those of {@link IdempotentIds}
 *   j  id                                    StreamIdempotentId
 *   k  producer                              StreamProducer
 *   l  producer number  id                   nothing; the entries that a producer has named
 *   m  producer number  name                 the id of the entry
 *   s  group number  c  name                 StreamConsumer
 *   s  group number  o  consumer number  id  nothing; the pending entries that a consumer owns
 *   s  group number  p  id                   StreamDelivery
 * </pre>
 */
public final class StreamValue {
    /**
     * Stands for a number of entries that cannot be computed because entries were deleted, such as a group's
     * entries-read counter.
     */
    public static final long UNKNOWN = -1;

    static final ByteString ENTRIES = ByteString.copyFromUtf8("e");
    static final ByteString GROUPS = ByteString.copyFromUtf8("g");

    /** Approximate trimming removes multiples of this many entries, as Redis does with its default node size. */
    private static final int TRIM_UNIT = 100;

    /** Approximate trimming stops when it has read this many bytes of entries. */
    private static final int TRIM_BYTES = 8 << 20;

    final Elements rows;
    private final StreamHeader.Builder header;
    private final IdIndex entries;
    private final Map<ByteString, ConsumerGroup> openGroups = new HashMap<>();

    // Both fields are loaded on first use, and null until then.
    private @Nullable List<ConsumerGroup> allGroups;
    private @Nullable IdempotentIds idempotentIds;

    public StreamValue(Elements rows) {
        this.rows = rows;
        header = parse(StreamHeader.parser(), rows.metadata()).toBuilder();
        entries = new IdIndex(rows, ENTRIES, header.getEntries());
    }

    static <T> T parse(Parser<T> parser, ByteString row) {
        try {
            return parser.parseFrom(row);
        } catch (InvalidProtocolBufferException corrupt) {
            throw new IllegalStateException("a row of a stream does not decode", corrupt);
        }
    }

    /** Decodes a row of {@link #entries} into the entry's field names, each followed by its value. */
    public static List<ByteString> fieldsIn(ByteString row) {
        return parse(StreamEntry.parser(), row).getFieldsList();
    }

    public boolean exists() {
        return rows.size() > 0;
    }

    /**
     * Logs the changes, if any, and creates the key if it is missing. This object must not be used afterwards.
     *
     * @param event the name of the Redis keyspace event, such as {@code xadd}
     */
    public void save(KeyspaceEvent event) {
        if (rows.metadata().isEmpty()) {
            rows.insert(ByteString.EMPTY, ByteString.EMPTY);
        }
        openGroups.values().forEach(ConsumerGroup::flush);
        if (idempotentIds != null) {
            idempotentIds.flush();
        }
        rows.setMetadata(header.setEntries(entries.state()).build().toByteString());
        rows.save(event);
    }

    // ---- entries ------------------------------------------------------------------------------------------------

    public IdIndex entries() {
        return entries;
    }

    public Optional<List<ByteString>> fieldsOf(StreamId id) {
        return entries.get(id).map(StreamValue::fieldsIn);
    }

    /** The highest id that was ever added. */
    public StreamId lastId() {
        return StreamId.decode(header.getLastId());
    }

    public StreamId maxDeletedId() {
        return StreamId.decode(header.getMaxDeletedId());
    }

    public long entriesAdded() {
        return header.getEntriesAdded();
    }

    public void setHistory(StreamId lastId, long entriesAdded, StreamId maxDeletedId) {
        header.setLastId(lastId.encode()).setEntriesAdded(entriesAdded).setMaxDeletedId(maxDeletedId.encode());
    }

    /**
     * Appends an entry.
     *
     * @param id must be greater than {@link #lastId}
     */
    public void add(StreamId id, List<ByteString> fields) {
        entries.insert(id, StreamEntry.newBuilder().addAllFields(fields).build().toByteString());
        header.setLastId(id.encode()).setEntriesAdded(entriesAdded() + 1);
    }

    /** Deletes an entry as XDEL does, and returns whether the entry existed. */
    public boolean delete(StreamId id) {
        if (entries.get(id).isEmpty()) {
            return false;
        }
        entries.remove(id);
        if (id.isAfter(maxDeletedId())) {
            header.setMaxDeletedId(id.encode());
        }
        return true;
    }

    /**
     * Removes the oldest entries: at most {@code count}, and none with an id above {@code max}. Returns the number of
     * removed entries.
     */
    public long trim(long count, StreamId max, boolean isApproximate) {
        long size = entries.size();
        long wanted = mostToTrim(count, size, isApproximate);
        if (wanted <= 0 || entries.first().isAfter(max)) {
            return 0;
        }
        if (!lastId().isAfter(max) && (wanted == size || !isApproximate && wanted > size / 2)) {
            keepNewest(size - wanted);
        } else {
            removeOldest(wanted, max, isApproximate);
        }
        return size - entries.size();
    }

    /** How many entries {@link #trim(long, StreamId, boolean)} removes at most from a stream of this size. */
    public static long mostToTrim(long count, long size, boolean isApproximate) {
        return count >= size ? size : isApproximate ? count - count % TRIM_UNIT : count;
    }

    /**
     * Trims exactly, like {@link #trim(long, StreamId, boolean)}, but takes the consumer groups into account. With
     * {@code ACKED}, an entry that a group has not read or acknowledged is skipped. Each entry costs a lookup in each
     * group.
     */
    public long trim(long count, StreamId max, References references) {
        var last = references != References.ACKED
                ? max
                : groups().stream()
                        .map(ConsumerGroup::lastId)
                        .filter(max::isAfter)
                        .min(Comparator.naturalOrder())
                        .orElse(max);
        var removable = new ArrayList<StreamId>();
        // Collecting more ids would be useless: removing this many rows already exceeds the operation's size limit.
        long most = Math.min(count, rows.maxWrittenRows() + 1L);
        if (most > 0) {
            entries.visit(
                    StreamId.ZERO,
                    last,
                    false,
                    (id, row) -> references == References.ACKED && isReferenced(id)
                            || removable.add(id) && removable.size() < most);
        }
        for (var id : removable) {
            entries.remove(id);
            if (references == References.DELREF) {
                dropReferences(id);
            }
        }
        return removable.size();
    }

    /** Whether any group has not read the entry with this id yet, or has not acknowledged it. */
    public boolean isReferenced(StreamId id) {
        return groups().stream()
                .anyMatch(group ->
                        id.isAfter(group.lastId()) || group.delivery(id).isPresent());
    }

    /** Removes an id from the pending entries of all groups. */
    public void dropReferences(StreamId id) {
        groups().forEach(group -> group.acknowledge(id));
    }

    /** The stream's idempotent ids. {@link #save} also saves the changes that are made to them. */
    public IdempotentIds idempotentIds() {
        if (idempotentIds == null) {
            idempotentIds = new IdempotentIds(this);
        }
        return idempotentIds;
    }

    /**
     * Removes all entries but the newest {@code count}. Reads the entries that stay, and not the ones that are removed.
     */
    private void keepNewest(long count) {
        var cut = new Cut();
        entries.visit(StreamId.ZERO, StreamId.MAX, true, (id, row) -> cut.pass(id, true) <= count);
        entries.removeThrough(cut.id, entries.size() - count);
    }

    private void removeOldest(long count, StreamId max, boolean isApproximate) {
        var cut = new Cut();
        entries.visit(StreamId.ZERO, max, false, (id, row) -> {
            cut.bytes += rows.prefixBytes() + row.size();
            boolean isEnough = isApproximate && cut.bytes > TRIM_BYTES;
            return cut.pass(id, !isApproximate || isEnough || (cut.passed + 1) % TRIM_UNIT == 0) < count && !isEnough;
        });
        entries.removeThrough(cut.id, cut.count);
    }

    /**
     * Tracks the search for the point at which to trim. {@code id} is the newest entry to remove so far, and
     * {@code count} the number of entries that were visited up to it. {@code passed} and {@code bytes} cover all
     * visited entries.
     */
    private static final class Cut {
        StreamId id = StreamId.ZERO;
        long count;
        long passed;
        long bytes;

        long pass(StreamId next, boolean mayCutHere) {
            passed++;
            if (mayCutHere) {
                id = next;
                count = passed;
            }
            return passed;
        }
    }

    /** Whether XDEL may have left a gap at or after an id. */
    boolean hasGapFrom(StreamId id) {
        return entries.size() > 0 && !entries.first().isAfter(maxDeletedId()) && !id.isAfter(maxDeletedId());
    }

    /**
     * How many entries were ever added up to and including an id; {@link #UNKNOWN} if the stream's counters do not show
     * it.
     */
    long addedThrough(StreamId id) {
        if (entriesAdded() == 0 || id.equals(lastId()) || entries.size() == 0 && !id.isAfter(lastId())) {
            return entriesAdded();
        } else if (id.isAfter(entries.first()) || hasGapFrom(StreamId.ZERO)) {
            return UNKNOWN;
        }
        return entriesAdded() - entries.size() + (id.equals(entries.first()) ? 1 : 0);
    }

    // ---- groups -------------------------------------------------------------------------------------------------

    public long groupCount() {
        return header.getGroups();
    }

    /** Opens a group; empty if it does not exist. {@link #save} also saves the changes that are made to the group. */
    public Optional<ConsumerGroup> group(ByteString name) {
        return Optional.ofNullable(openGroups.computeIfAbsent(
                name,
                absent -> rows.get(GROUPS.concat(name))
                        .map(row -> new ConsumerGroup(this, name, row))
                        .orElse(null)));
    }

    /** Opens all groups. The list is cached, so it must not be used by commands that create or destroy groups. */
    private List<ConsumerGroup> groups() {
        if (allGroups == null) {
            var names = new ArrayList<ByteString>();
            forEachNamed(GROUPS, (name, row) -> names.add(name));
            allGroups = names.stream().map(name -> group(name).orElseThrow()).toList();
        }
        return allGroups;
    }

    /**
     * Visits the groups in the order of their names. The action must not change them, because {@link #save} does not
     * save these instances.
     */
    public void forEachGroup(Consumer<ConsumerGroup> action) {
        forEachNamed(GROUPS, (name, row) -> action.accept(new ConsumerGroup(this, name, row)));
    }

    /**
     * Visits the rows whose names begin with a prefix. The action gets each name without the prefix, and the row's
     * content.
     *
     * @param prefix must end with a letter, because the end of the range is found by incrementing the last byte
     */
    void forEachNamed(ByteString prefix, BiConsumer<ByteString, ByteString> action) {
        byte[] end = prefix.toByteArray();
        end[end.length - 1]++;
        rows.visit(prefix, ByteString.copyFrom(end), false, (name, row) -> {
            action.accept(name.substring(prefix.size()), row);
            return true;
        });
    }

    /** Creates a group. The stream must not have a group with this name yet. */
    public ConsumerGroup createGroup(ByteString name) {
        rows.insert(
                GROUPS.concat(name),
                StreamGroup.newBuilder().setNumber(nextNumber()).build().toByteString());
        header.setGroups(groupCount() + 1);
        return group(name).orElseThrow();
    }

    public void destroy(ConsumerGroup group) {
        requireNonNull(openGroups.remove(group.name())).deleteRows();
        header.setGroups(groupCount() - 1);
    }

    long nextNumber() {
        return header.setLastNumber(header.getLastNumber() + 1).getLastNumber();
    }
}
