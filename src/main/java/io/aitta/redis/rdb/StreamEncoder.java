package io.aitta.redis.rdb;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.redis.rdb.RdbEncoder.Dialect;
import io.aitta.redis.types.stream.StreamElements;
import io.aitta.redis.types.stream.StreamId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;

/**
 * Writes what {@link RdbStreams} reads. Entries, pending entries and idempotent ids are kept in sections. Groups,
 * consumers, producers and the ids of released entries are kept in memory.
 */
final class StreamEncoder extends RdbEncoder {
    // Redis's default limits for a node. Redis keeps the nodes as it loads them, so they determine its memory use.
    private static final int NODE_ENTRIES = 100;
    private static final int NODE_BYTES = 4096;

    /** The approximate size of the objects for a group, a consumer, a producer or a released entry. */
    private static final int OBJECT_BYTES = 400;

    private record Group(
            Element header, Section deliveries, Map<ByteString, Member> consumers, List<Element> released) {}

    private record Member(Element header, Section pendingIds) {}

    private final Dialect dialect;
    private final Supplier<Section> sections;

    /** For each complete node, its master id and its listpack. */
    private final Section nodes;

    private final List<Element> lastNode = new ArrayList<>();
    private final Map<ByteString, Group> groups = new LinkedHashMap<>();
    private final Map<ByteString, Section> producers = new LinkedHashMap<>();
    private long lastNodeBytes;
    private long entries;
    private long heapBytes;
    private String firstId = "0-0";
    private Element state = Element.of("state", "0-0", 0, "0-0");
    private Element idempotency = StreamElements.NO_IDEMPOTENCY;
    private RdbVersion version;

    StreamEncoder(Dialect dialect, Supplier<Section> sections) {
        this.dialect = dialect;
        this.sections = sections;
        nodes = sections.get();
        // Every Valkey reads the encoding of Redis 7.2, which adds the active times of consumers.
        version = dialect == Dialect.VALKEY ? RdbVersion.REDIS_7_2 : RdbVersion.REDIS_7;
    }

    @Override
    public void add(Element element) {
        if (StreamElements.needsRedis8(element)) {
            version = RdbVersion.REDIS_8_8;
        }
        switch (element.text(0)) {
            case "entry" -> addEntry(element);
            case "group" ->
                groups.put(
                        element.get(1),
                        new Group(held(element), sections.get(), new LinkedHashMap<>(), new ArrayList<>()));
            case "consumer" ->
                groupOf(element).consumers.put(element.get(2), new Member(held(element), sections.get()));
            case "pending" -> {
                var id = rawId(element.text(2));
                groupOf(element).deliveries.add(Element.of(id, element.get(4), element.get(5)));
                requireNonNull(groupOf(element).consumers.get(element.get(3)), "a consumer is missing")
                        .pendingIds
                        .add(Element.of(id));
            }
            case "released" -> {
                groupOf(element).deliveries.add(Element.of(rawId(element.text(2)), 0, element.get(3)));
                groupOf(element).released.add(held(element));
            }
            case "idempotent" -> {
                if (!producers.containsKey(element.get(2))) {
                    producers.put(held(element).get(2), sections.get());
                }
                requireNonNull(producers.get(element.get(2))).add(element);
            }
            case "idempotency" -> idempotency = element;
            case "state" -> state = element;
            default -> throw new IllegalArgumentException("a stream has no such kind of element");
        }
    }

    private Element held(Element element) {
        heapBytes += OBJECT_BYTES + element.bytes();
        return element;
    }

    private Group groupOf(Element element) {
        return requireNonNull(groups.get(element.get(1)), "a group is missing");
    }

    private void addEntry(Element entry) {
        if (entries++ == 0) {
            firstId = entry.text(1);
        }
        if (dialect != Dialect.REDIS_7
                && version != RdbVersion.REDIS_8_8
                && entry.items().stream().anyMatch(RdbOutput::hasTwoForms)) {
            // An older server must reject the file, because it would misread this entry.
            version = dialect == Dialect.VALKEY ? RdbVersion.VALKEY_9 : RdbVersion.REDIS_8_8;
        }
        long bytes = entry.from(2).stream().mapToLong(item -> item.size() + 2L).sum();
        if (lastNode.size() == NODE_ENTRIES || lastNodeBytes + bytes > NODE_BYTES) {
            completeNode();
        }
        lastNode.add(entry);
        lastNodeBytes += bytes;
    }

    /**
     * A node begins with its numbers of entries and of deleted entries, and the field names of its first entry. Each
     * entry has flags, the offsets of its id from the first id, its fields or only their values, and its item count.
     */
    private void completeNode() {
        if (lastNode.isEmpty()) {
            return;
        }
        var master = StreamId.of(lastNode.get(0).text(1));
        var names = everyOther(lastNode.get(0).from(2));
        var items = new ArrayList<Object>(List.of(lastNode.size(), 0, names.size()));
        items.addAll(names);
        items.add(0);
        for (Element entry : lastNode) {
            int start = items.size();
            var id = StreamId.of(entry.text(1));
            boolean hasSameNames = everyOther(entry.from(2)).equals(names);
            items.add(hasSameNames ? RdbStreams.SAME_FIELDS : 0);
            items.add(id.millis() - master.millis());
            items.add(id.sequence() - master.sequence());
            if (hasSameNames) {
                items.addAll(everyOther(entry.from(3)));
            } else {
                items.add(entry.from(2).size() / 2);
                items.addAll(entry.from(2));
            }
            items.add(items.size() - start);
        }
        nodes.add(Element.of(master.encode(), RdbOutput.listpack(items, dialect == Dialect.REDIS_7)));
        lastNode.clear();
        lastNodeBytes = 0;
    }

    private static List<ByteString> everyOther(List<ByteString> items) {
        return Lists.transform(Lists.partition(items, 2), pair -> pair.get(0));
    }

    @Override
    public RdbVersion version() {
        return version;
    }

    @Override
    public int encoding() {
        return switch (version) {
            case REDIS_7 -> RdbStreams.REDIS_7;
            case REDIS_7_2, VALKEY_9 -> RdbStreams.REDIS_7_2;
            default -> RdbStreams.REDIS_8_8;
        };
    }

    @Override
    public long heapBytes() {
        return heapBytes;
    }

    @Override
    public void writeTo(RdbOutput out) {
        completeNode();
        out.each(nodes, node -> out.string(node.get(0)).string(node.get(1)));
        out.length(entries);
        writeId(out, state.text(1));
        writeId(out, firstId);
        writeId(out, state.text(3)).length(state.number(2));
        out.each(groups.values(), group -> writeGroup(out, group));
        if (version == RdbVersion.REDIS_8_8) {
            out.length(idempotency.number(1)).length(idempotency.number(2));
            out.each(
                    producers.entrySet(),
                    producer -> out.string(producer.getKey())
                            .each(producer.getValue(), id -> writeId(out.string(id.get(3)), id.text(1))));
            out.length(idempotency.number(3)).length(idempotency.number(4));
        }
    }

    private void writeGroup(RdbOutput out, Group group) {
        writeId(out.string(group.header.get(1)), group.header.text(2)).length(group.header.number(3));
        out.each(
                group.deliveries,
                sent -> out.raw(sent.get(0))
                        .littleEndian(sent.number(1), Long.BYTES)
                        .length(sent.number(2)));
        out.each(group.consumers.values(), consumer -> {
            out.string(consumer.header.get(2)).littleEndian(consumer.header.number(3), Long.BYTES);
            if (version != RdbVersion.REDIS_7) {
                out.littleEndian(consumer.header.number(4), Long.BYTES);
            }
            out.each(consumer.pendingIds, id -> out.raw(id.get(0)));
        });
        if (version == RdbVersion.REDIS_8_8) {
            group.released.sort(Comparator.comparingLong(entry -> entry.number(4)));
            out.each(group.released, entry -> out.raw(rawId(entry.text(2))));
        }
    }

    private static RdbOutput writeId(RdbOutput out, String id) {
        return out.length(StreamId.of(id).millis()).length(StreamId.of(id).sequence());
    }

    private static ByteString rawId(String id) {
        return StreamId.of(id).encode();
    }
}
