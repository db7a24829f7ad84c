package io.aitta.kv.stream;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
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
    /** In place of the number of entries that a group has read, or of its lag, if deletions obscure it. */
    public static final long UNKNOWN = -1;

    static final ByteString ENTRIES = ByteString.copyFromUtf8("e");
    static final ByteString GROUPS = ByteString.copyFromUtf8("g");

    /** Approximate trimming removes multiples of this many entries, as Redis does with its default node size. */
    private static final int TRIM_UNIT = 100;

    /** Approximate trimming stops when it has read this much. */
    private static final int TRIM_BYTES = 8 << 20;

    final Elements rows;
    private final StreamHeader.Builder header;
    private final IdIndex entries;
    private final Map<ByteString, ConsumerGroup> openGroups = new HashMap<>();

    // Null until they are needed.
    private List<ConsumerGroup> allGroups;
    private IdempotentIds idempotentIds;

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

    /** The names and values in a row of {@link #entries}. */
    public static List<ByteString> fieldsIn(ByteString row) {
        return parse(StreamEntry.parser(), row).getFieldsList();
    }

    public boolean exists() {
        return rows.size() > 0;
    }

    /** Logs the changes, if any, and creates the key if it is missing. This object must not be used afterwards. */
    public void save(String event) {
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

    /** @param id after {@link #lastId} */
    public void add(StreamId id, List<ByteString> fields) {
        entries.insert(id, StreamEntry.newBuilder().addAllFields(fields).build().toByteString());
        header.setLastId(id.encode()).setEntriesAdded(entriesAdded() + 1);
    }

    /** Returns whether the entry existed. */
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

    /** Removes the oldest entries: at most {@code count}, and none after {@code max}. Returns how many. */
    public long trim(long count, StreamId max, boolean isApproximate) {
        long size = entries.size();
        long wanted = count >= size ? size : isApproximate ? count - count % TRIM_UNIT : count;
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

    /**
     * As {@link #trim}, exactly, and with regard to the groups. ACKED skips the entries that it must keep. This costs a lookup
     * in each group for each entry.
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
        // An operation exceeds its limits before it has removed more rows than this.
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

    /** Whether a group has yet to read or to acknowledge an id. */
    public boolean isReferenced(StreamId id) {
        return groups().stream()
                .anyMatch(group ->
                        id.isAfter(group.lastId()) || group.delivery(id).isPresent());
    }

    /** Acknowledges an id in all groups. */
    public void dropReferences(StreamId id) {
        groups().forEach(group -> group.acknowledge(id));
    }

    /** {@link #save} includes their changes. */
    public IdempotentIds idempotentIds() {
        if (idempotentIds == null) {
            idempotentIds = new IdempotentIds(this);
        }
        return idempotentIds;
    }

    /** Reads only the entries that stay. */
    private void keepNewest(long count) {
        var cut = new Cut();
        entries.visit(StreamId.ZERO, StreamId.MAX, true, (id, row) -> cut.pass(id, true) <= count);
        entries.removeThrough(cut.id, entries.size() - count);
    }

    private void removeOldest(long count, StreamId max, boolean isApproximate) {
        var cut = new Cut();
        entries.visit(StreamId.ZERO, max, false, (id, row) -> {
            cut.bytes += row.size();
            boolean isEnough = isApproximate && cut.bytes > TRIM_BYTES;
            return cut.pass(id, !isApproximate || isEnough || (cut.passed + 1) % TRIM_UNIT == 0) < count && !isEnough;
        });
        entries.removeThrough(cut.id, cut.count);
    }

    /** The last entry to remove, while it is searched. */
    private static final class Cut {
        StreamId id;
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

    /** How many entries were ever added up to an id, or {@link #UNKNOWN}. */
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

    /** {@link #save} includes the changes of the group. */
    public Optional<ConsumerGroup> group(ByteString name) {
        return Optional.ofNullable(openGroups.computeIfAbsent(name, absent -> rows.get(GROUPS.concat(name))
                .map(row -> new ConsumerGroup(this, name, row))
                .orElse(null)));
    }

    /** For commands that neither create nor destroy groups. */
    private List<ConsumerGroup> groups() {
        if (allGroups == null) {
            var names = new ArrayList<ByteString>();
            forEachNamed(GROUPS, (name, row) -> names.add(name));
            allGroups = names.stream().map(name -> group(name).orElseThrow()).toList();
        }
        return allGroups;
    }

    /** For reading only, in the order of their names. */
    public void forEachGroup(Consumer<ConsumerGroup> action) {
        forEachNamed(GROUPS, (name, row) -> action.accept(new ConsumerGroup(this, name, row)));
    }

    /** @param prefix ends with a letter */
    void forEachNamed(ByteString prefix, BiConsumer<ByteString, ByteString> action) {
        byte[] end = prefix.toByteArray();
        end[end.length - 1]++;
        rows.visit(prefix, ByteString.copyFrom(end), false, (name, row) -> {
            action.accept(name.substring(prefix.size()), row);
            return true;
        });
    }

    /** The name must be new. */
    public ConsumerGroup createGroup(ByteString name) {
        rows.insert(
                GROUPS.concat(name),
                StreamGroup.newBuilder().setNumber(nextNumber()).build().toByteString());
        header.setGroups(groupCount() + 1);
        return group(name).orElseThrow();
    }

    public void destroy(ConsumerGroup group) {
        openGroups.remove(group.name()).deleteRows();
        header.setGroups(groupCount() - 1);
    }

    long nextNumber() {
        return header.setLastNumber(header.getLastNumber() + 1).getLastNumber();
    }
}
