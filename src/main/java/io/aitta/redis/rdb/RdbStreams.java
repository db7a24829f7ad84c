package io.aitta.redis.rdb;

import static com.google.common.base.Preconditions.checkArgument;
import static io.aitta.redis.types.stream.StreamElements.NO_IDEMPOTENCY;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.redis.types.stream.StreamId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.stream.Stream;

/**
 * Reads a stream in RDB format: nodes of entries, then counters, then consumer groups. A node is a listpack.
 * Its entries store their ids relative to the node's master id, and may share the field names of the node's master
 * entry.
 */
final class RdbStreams {
    // The RDB types of streams, each named after the Redis release that introduced it.
    static final int REDIS_5 = 15;
    static final int REDIS_7 = 19;
    static final int REDIS_7_2 = 21;

    /** Adds idempotent ids. */
    static final int REDIS_8_6 = 26;

    /** Adds the entries that XNACK has released. */
    static final int REDIS_8_8 = 27;

    private static final int DELETED = 1;
    static final int SAME_FIELDS = 2;

    private RdbStreams() {}

    static Stream<Element> read(RdbInput in, int encoding) {
        var rest = Stream.of(in).map(afterNodes -> readStateAndGroups(afterNodes, encoding));
        return Stream.concat(in.lazily(() -> readNode(in)), rest).flatMap(List::stream);
    }

    private static List<Element> readStateAndGroups(RdbInput in, int encoding) {
        var elements = new ArrayList<Element>();
        long added = in.length();
        String last = id(in.length(), in.length());
        String maxDeleted = id(0, 0);
        if (encoding >= REDIS_7) {
            id(in.length(), in.length()); // skips the id of the first entry
            maxDeleted = id(in.length(), in.length());
            added = in.length();
        }
        elements.add(Element.of("state", last, added, maxDeleted));
        in.repeat(() -> readGroup(in, encoding, elements));
        if (encoding >= REDIS_8_6) {
            readIdempotentIds(in, elements);
        }
        return elements;
    }

    private static void readIdempotentIds(RdbInput in, List<Element> elements) {
        long seconds = in.length();
        long perProducer = in.length();
        var ids = new ArrayList<Element>();
        in.repeat(() -> {
            var producer = in.string();
            in.repeat(() -> {
                var name = in.string();
                ids.add(Element.of("idempotent", id(in.length(), in.length()), in.charge(producer), name));
            });
        });
        var settings = Element.of("idempotency", seconds, perProducer, in.length(), in.length());
        if (!settings.equals(NO_IDEMPOTENCY) || !ids.isEmpty()) {
            elements.add(settings);
            elements.addAll(ids);
        }
    }

    private static List<Element> readNode(RdbInput in) {
        var elements = new ArrayList<Element>();
        var master = in.nested(in.string());
        long millis = master.bigEndian(Long.BYTES);
        long sequence = master.bigEndian(Long.BYTES);
        var items = in.listpack().iterator();
        long entries = number(items) + number(items);
        var names = take(items, number(items));
        next(items); // ends the master entry
        for (; entries > 0; entries--) {
            long flags = number(items);
            String id = id(millis + number(items), sequence + number(items));
            var fields = take(items, (flags & SAME_FIELDS) == 0 ? 2 * number(items) : 0);
            if ((flags & SAME_FIELDS) != 0) {
                names.forEach(name -> fields.addAll(List.of(in.charge(name), next(items))));
            }
            next(items); // skips the entry's item count, which serves backward iteration
            if ((flags & DELETED) == 0) {
                elements.add(Element.of("entry", id).and(fields));
            }
        }
        return elements;
    }

    private static void readGroup(RdbInput in, int encoding, List<Element> elements) {
        var group = in.string();
        elements.add(Element.of("group", group, id(in.length(), in.length()), encoding >= REDIS_7 ? in.length() : -1));
        var deliveries = new HashMap<String, Element>();
        in.repeat(() -> deliveries.put(rawId(in), Element.of(in.littleEndian(Long.BYTES), in.length())));
        in.repeat(() -> {
            var consumer = in.string();
            long seen = in.littleEndian(Long.BYTES);
            elements.add(Element.of(
                    "consumer", group, consumer, seen, encoding >= REDIS_7_2 ? in.littleEndian(Long.BYTES) : seen));
            in.repeat(() -> {
                String id = rawId(in);
                checkArgument(deliveries.containsKey(id), "a consumer has an entry that is not pending");
                elements.add(Element.of("pending", group, id, consumer)
                        .and(deliveries.remove(id).items()));
            });
        });
        if (encoding >= REDIS_8_8) {
            in.repeat(() -> {
                String id = rawId(in);
                checkArgument(deliveries.containsKey(id), "a released entry is not pending");
                // The entries come in release order, so any increasing number, such as the list's size, preserves it.
                elements.add(
                        Element.of("released", group, id, deliveries.remove(id).get(1), elements.size()));
            });
        }
    }

    private static ByteString next(Iterator<ByteString> items) {
        checkArgument(items.hasNext(), "a stream node is truncated");
        return items.next();
    }

    private static long number(Iterator<ByteString> items) {
        return Long.parseLong(next(items).toStringUtf8());
    }

    private static List<ByteString> take(Iterator<ByteString> items, long count) {
        var taken = new ArrayList<ByteString>();
        while (taken.size() < count) {
            taken.add(next(items));
        }
        return taken;
    }

    private static String rawId(RdbInput in) {
        return id(in.bigEndian(Long.BYTES), in.bigEndian(Long.BYTES));
    }

    private static String id(long millis, long sequence) {
        return new StreamId(millis, sequence).toString();
    }
}
