package io.aitta.redis.types.stream;

import static com.google.common.base.Preconditions.checkArgument;
import static io.aitta.redis.types.stream.StreamValue.parse;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.types.Element;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.StreamConsumer;
import io.aitta.proto.record.v1.StreamDelivery;
import io.aitta.proto.record.v1.StreamGroup;
import io.aitta.proto.record.v1.StreamHeader;
import io.aitta.proto.record.v1.StreamIdempotency;
import io.aitta.proto.record.v1.StreamIdempotentId;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Translates between the rows of a {@link StreamValue} and {@link Element}s. An instance decodes the rows of one
 * stream, in the order of their names.
 */
public final class StreamElements {
    /**
     * The offset of the letter that gives the kind of a row within a group ('c', 'o' or 'p'). In the row's name, the
     * letter follows "s" and the group's number.
     */
    static final int KIND = 1 + Long.BYTES;

    /** The "idempotency" element of a stream that has never used idempotent ids. Such an element may be left out. */
    public static final Element NO_IDEMPOTENCY =
            Element.of("idempotency", IdempotentIds.DEFAULT_SECONDS, IdempotentIds.DEFAULT_PER_PRODUCER, 0, 0);

    private static final Set<String> KINDS_OF_REDIS_8 = Set.of("released", "idempotency", "idempotent");

    private final Map<Long, ByteString> groupNames = new HashMap<>();

    /**
     * Prepares for decoding from the row {@code name} on. If the groups' rows are skipped, reads the groups' names,
     * which the elements of consumers and pending entries need.
     */
    public void skipTo(Elements rows, ByteString name) {
        if (Elements.ORDER.compare(name, StreamValue.GROUPS) > 0) {
            new StreamValue(rows).forEachNamed(StreamValue.GROUPS, this::group);
        }
    }

    /**
     * Returns the element for a row; empty for a row that {@link #load} rebuilds from other elements, such as an index
     * row.
     */
    public Optional<Element> decode(ByteString name, ByteString row) {
        if (name.isEmpty() || name.startsWith(StreamValue.ENTRIES)) {
            return entryId(name).map(id -> Element.of("entry", id).and(StreamValue.fieldsIn(row)));
        }
        if (name.startsWith(StreamValue.GROUPS)) {
            return Optional.of(group(name.substring(1), row));
        }
        if (name.byteAt(0) != 's') {
            return idempotency(name, row);
        }
        return switch (name.byteAt(KIND)) {
            case 'c' ->
                Optional.of(parse(StreamConsumer.parser(), row))
                        .map(consumer -> Element.of(
                                "consumer",
                                groupOf(name),
                                name.substring(KIND + 1),
                                consumer.getSeenMillis(),
                                consumer.getActiveMillis()));
            case 'p' ->
                Optional.of(parse(StreamDelivery.parser(), row))
                        .map(sent -> sent.getRelease() != 0
                                ? Element.of(
                                        "released",
                                        groupOf(name),
                                        StreamId.decode(name),
                                        sent.getCount(),
                                        sent.getRelease())
                                : Element.of(
                                        "pending",
                                        groupOf(name),
                                        StreamId.decode(name),
                                        sent.getConsumer(),
                                        sent.getMillis(),
                                        sent.getCount()));
            default -> Optional.empty();
        };
    }

    /** The name of the group that a row belongs to. The group's own row sorts earlier, so it has been decoded. */
    private ByteString groupOf(ByteString rowName) {
        return requireNonNull(groupNames.get(BigEndian.decode(rowName, 1, Long.BYTES)), "the row has no group");
    }

    private static Optional<Element> idempotency(ByteString name, ByteString row) {
        if (name.equals(IdempotentIds.SETTINGS)) {
            var state = parse(StreamIdempotency.parser(), row);
            return Optional.of(Element.of(
                    "idempotency",
                    state.getDurationSeconds(),
                    state.getMaxIdsPerProducer(),
                    state.getAdded(),
                    state.getDuplicates()));
        }
        if (name.startsWith(IdempotentIds.BY_ENTRY)) {
            var named = parse(StreamIdempotentId.parser(), row);
            return Optional.of(Element.of("idempotent", StreamId.decode(name), named.getProducer(), named.getName()));
        }
        return Optional.empty();
    }

    /** Whether an element is of a kind that Redis 8 introduced: a released entry, or something about idempotent ids. */
    public static boolean needsRedis8(Element element) {
        return !element.items().isEmpty() && KINDS_OF_REDIS_8.contains(element.text(0));
    }

    private Element group(ByteString name, ByteString row) {
        var group = parse(StreamGroup.parser(), row);
        groupNames.put(group.getNumber(), name);
        return Element.of("group", name, StreamId.decode(group.getLastId()), group.getEntriesRead());
    }

    /** The id of an entry as text, from the name of its row; empty if the row is not an entry. */
    public static Optional<ByteString> entryId(ByteString name) {
        return name.startsWith(StreamValue.ENTRIES)
                ? Optional.of(ByteString.copyFromUtf8(StreamId.decode(name).toString()))
                : Optional.empty();
    }

    public static Element state(ByteString metadata) {
        var header = parse(StreamHeader.parser(), metadata);
        return Element.of(
                "state",
                StreamId.decode(header.getLastId()),
                header.getEntriesAdded(),
                StreamId.decode(header.getMaxDeletedId()));
    }

    public static long length(ByteString metadata) {
        return parse(StreamHeader.parser(), metadata).getEntries().getSize();
    }

    /**
     * Adds one element to a stream.
     *
     * @throws IllegalArgumentException if the element is malformed, or is inconsistent with the elements loaded before
     */
    public static void load(StreamValue stream, Element element) {
        switch (element.text(0)) {
            case "entry" -> loadEntry(stream, id(element, 1), element);
            case "group" ->
                stream.group(element.get(1))
                        .orElseGet(() -> stream.createGroup(element.get(1)))
                        .moveTo(id(element, 2), element.number(3));
            case "consumer" -> {
                var consumer = groupOf(stream, element).consumerOrNew(element.get(2), 0);
                consumer.touch(element.number(4), true);
                consumer.touch(element.number(3), false);
            }
            case "pending" ->
                groupOf(stream, element)
                        .consumerOrNew(element.get(3), element.number(4))
                        .assign(id(element, 2), element.number(4), element.number(5));
            case "released" -> {
                checkArgument(element.number(4) > 0, "a released entry needs a positive order");
                groupOf(stream, element).release(id(element, 2), element.number(3), element.number(4));
            }
            case "idempotency" -> loadIdempotency(stream.idempotentIds(), element);
            case "idempotent" -> stream.idempotentIds().put(element.get(2), element.get(3), id(element, 1));
            case "state" -> {
                // The counter of added entries is unsigned, as in Redis.
                checkArgument(
                        !stream.lastId().isAfter(id(element, 1))
                                && Long.compareUnsigned(
                                                element.number(2),
                                                stream.entries().size())
                                        >= 0,
                        "a stream's state does not fit its entries");
                stream.setHistory(id(element, 1), element.number(2), id(element, 3));
            }
            default -> throw new IllegalArgumentException("a stream has no such kind of element");
        }
    }

    private static void loadIdempotency(IdempotentIds ids, Element element) {
        long seconds = element.number(1);
        long perProducer = element.number(2);
        checkArgument(
                seconds > 0
                        && seconds <= IdempotentIds.MAX_SECONDS
                        && perProducer > 0
                        && perProducer <= IdempotentIds.MAX_PER_PRODUCER,
                "the settings for idempotent ids are out of range");
        ids.configure((int) seconds, (int) perProducer);
        ids.setCounters(element.number(3), element.number(4));
    }

    private static void loadEntry(StreamValue stream, StreamId id, Element entry) {
        var fields = entry.from(2);
        checkArgument(!fields.isEmpty() && fields.size() % 2 == 0, "an entry needs fields with values");
        if (id.isAfter(stream.lastId())) {
            stream.add(id, fields);
        } else {
            checkArgument(stream.fieldsOf(id).equals(Optional.of(fields)), "a stream's entries are out of order");
        }
    }

    private static ConsumerGroup groupOf(StreamValue stream, Element element) {
        return stream.group(element.get(1)).orElseThrow(() -> new IllegalArgumentException("a group is missing"));
    }

    private static StreamId id(Element element, int position) {
        return StreamId.of(element.text(position));
    }
}
