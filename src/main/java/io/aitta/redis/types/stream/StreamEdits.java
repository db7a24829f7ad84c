package io.aitta.redis.types.stream;

import static io.aitta.redis.types.stream.StreamValue.parse;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.types.Element;
import io.aitta.proto.record.v1.StreamDelivery;
import io.aitta.proto.record.v1.StreamGroup;
import io.aitta.proto.record.v1.StreamHeader;
import io.aitta.proto.record.v1.StreamIdempotency;
import io.aitta.proto.record.v1.StreamIdempotentId;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The part of {@code RedisEdits} for streams: translates the changed rows of a stream, which
 * {@link StreamValue} lists, into Redis commands.
 *
 * <p>The caller must expect two unusual replies. XCLAIM and XNACK cannot make an entry pending that has been deleted,
 * and then reply that they have done nothing. XGROUP CREATE is sent for every change of a group, so it fails with
 * BUSYGROUP if the group exists.
 */
public final class StreamEdits {
    /**
     * The name of a group that is created and destroyed at once, because XGROUP CREATE with MKSTREAM is the way to
     * create a stream without entries.
     */
    private static final String TEMPORARY_GROUP = "aitta:export";

    private final ByteString key;
    private final List<Element> commands;
    private final Map<Long, ByteString> groupNames = new HashMap<>();
    private final List<StreamId> removedEntries = new ArrayList<>();

    /**
     * The XNACK commands, each with the release order of its entry. They are sent sorted by that number, so that Redis
     * lets consumers claim the entries in the same order.
     */
    private final List<Map.Entry<Long, Element>> releases = new ArrayList<>();

    private StreamEdits(ByteString key, List<Element> commands) {
        this.key = key;
        this.commands = commands;
    }

    /**
     * Returns the commands that copy one part of a stream to Redis. The first part must consist of the element that
     * {@code RedisEdits.streamWithoutEntries} returns. The following parts have the entries, and the last part ends with the "state"
     * element.
     */
    public static List<Element> load(ByteString key, List<Element> elements) {
        if (elements.get(0).text(0).equals("payload")) {
            return List.of(Element.of("RESTORE", key, 0, elements.get(0).get(1)));
        }
        return elements.stream()
                .map(element -> element.text(0).equals("entry")
                        ? Element.of("XADD", key).and(element.from(1))
                        : setState(key, element))
                .toList();
    }

    private static Element setState(ByteString key, Element state) {
        return Element.of("XSETID", key, state.get(1), "ENTRIESADDED", state.get(2), "MAXDELETEDID", state.get(3));
    }

    /**
     * Adds the commands that repeat a change. Returns false if no commands can do so, and the whole key must be copied
     * again.
     *
     * @param change a change from whose row names and metadata the collection's generation has been removed
     * @param laterMetadata the stream's metadata in this change. If the change has none, the metadata in the last
     *     change that the same operation has made to the stream
     */
    public static boolean translate(Event change, ByteString laterMetadata, List<Element> commands) {
        var edits = new StreamEdits(change.getKey(), commands);
        // The rows are sorted by name, so entries come before groups, and a group comes before its pending entries.
        for (var row : change.getFieldsList()) {
            if (!edits.translate(row)) {
                return false;
            }
        }
        edits.releases.stream().sorted(Map.Entry.comparingByKey()).forEach(release -> commands.add(release.getValue()));
        if (!edits.removeEntries(change, parse(StreamHeader.parser(), laterMetadata))) {
            return false;
        }
        if (!change.getValue().isEmpty()) {
            commands.add(setState(change.getKey(), StreamElements.state(change.getValue())));
        }
        return true;
    }

    private boolean translate(HashField row) {
        var name = row.getName();
        if (name.isEmpty()) {
            add("XGROUP", "CREATE", key, TEMPORARY_GROUP, 0, "MKSTREAM");
            add("XGROUP", "DESTROY", key, TEMPORARY_GROUP);
        } else if (name.startsWith(StreamValue.ENTRIES) && row.hasValue()) {
            commands.add(Element.of("XADD", key, StreamId.decode(name)).and(StreamValue.fieldsIn(row.getValue())));
        } else if (name.startsWith(StreamValue.ENTRIES)) {
            removedEntries.add(StreamId.decode(name));
        } else if (name.startsWith(StreamValue.GROUPS)) {
            changeGroup(name.substring(1), row);
        } else if (name.byteAt(0) == 's') {
            return changeWithinGroup(row);
        } else if (row.hasValue()) {
            changeIdempotentIds(row);
        }
        return true;
    }

    private void changeGroup(ByteString name, HashField row) {
        if (!row.hasValue()) {
            add("XGROUP", "DESTROY", key, name);
            return;
        }
        var group = parse(StreamGroup.parser(), row.getValue());
        groupNames.put(group.getNumber(), name);
        var lastId = StreamId.decode(group.getLastId());
        add("XGROUP", "CREATE", key, name, lastId);
        add("XGROUP", "SETID", key, name, lastId, "ENTRIESREAD", group.getEntriesRead());
    }

    /**
     * Translates the row of a consumer or pending entry. Returns false if the key must be copied again. Range deletions
     * of such rows need no command, because they occur only when a group or consumer is deleted.
     */
    private boolean changeWithinGroup(HashField row) {
        var name = row.getName();
        var group = groupNames.get(BigEndian.decode(name, 1, Long.BYTES));
        byte kind = name.byteAt(StreamElements.KIND);
        if (group == null) {
            // The change does not write the group's row. Either the group was destroyed, or only the times of a
            // consumer have changed, which no command can set. Any other row cannot be translated.
            return !row.hasValue() || kind == 'c';
        }
        if (kind == 'c') {
            var consumer = name.substring(StreamElements.KIND + 1);
            add("XGROUP", row.hasValue() ? "CREATECONSUMER" : "DELCONSUMER", key, group, consumer);
        } else if (kind == 'p' && row.hasValue()) {
            deliver(group, StreamId.decode(name), parse(StreamDelivery.parser(), row.getValue()));
        } else if (kind == 'p') {
            add("XACK", key, group, StreamId.decode(name));
        }
        return true;
    }

    private void deliver(ByteString group, StreamId id, StreamDelivery delivery) {
        var options = Element.of("RETRYCOUNT", delivery.getCount(), "FORCE").items();
        if (delivery.getRelease() != 0) {
            releases.add(Map.entry(
                    delivery.getRelease(),
                    Element.of("XNACK", key, group, "FAIL", "IDS", 1, id).and(options)));
        } else {
            commands.add(Element.of("XCLAIM", key, group, delivery.getConsumer(), 0, id, "JUSTID")
                    .and(Element.of("TIME", delivery.getMillis()).items())
                    .and(options));
        }
    }

    /**
     * Translates new settings and new idempotent ids. Removed ids need no command, because Redis removes them itself by
     * the same settings.
     */
    private void changeIdempotentIds(HashField row) {
        if (row.getName().equals(IdempotentIds.SETTINGS)) {
            var settings = parse(StreamIdempotency.parser(), row.getValue());
            int seconds = settings.getDurationSeconds();
            add("XCFGSET", key, "IDMP-DURATION", seconds, "IDMP-MAXSIZE", settings.getMaxIdsPerProducer());
        } else if (row.getName().startsWith(IdempotentIds.BY_ENTRY)) {
            var named = parse(StreamIdempotentId.parser(), row.getValue());
            add("XIDMPRECORD", key, named.getProducer(), named.getName(), StreamId.decode(row.getName()));
        }
    }

    /**
     * Adds the commands that remove entries. Returns false if the key must be copied again. The oldest entries are
     * removed with XTRIM and not with XDEL, because XDEL raises the stream's max-deleted-entry-id, and XSETID cannot
     * lower that back to 0-0.
     *
     * @param later the stream's header after the operation
     */
    private boolean removeEntries(Event change, StreamHeader later) {
        var first = StreamId.decode(later.getEntries().getFirstId());
        var trimmedThrough = StreamId.ZERO;
        for (var range : change.getDeletedRangesList()) {
            if (range.getFrom().startsWith(StreamValue.ENTRIES)) {
                // The exclusive end of the range is the name of the last removed entry with a suffix, which is cut off
                // here.
                trimmedThrough = StreamId.decode(range.getTo().substring(0, 1 + StreamId.BYTES));
            }
        }
        for (var id : removedEntries) {
            if (later.getEntries().getSize() == 0 || first.isAfter(id)) {
                trimmedThrough = id.isAfter(trimmedThrough) ? id : trimmedThrough;
            } else if (StreamId.decode(later.getMaxDeletedId()).equals(StreamId.ZERO)) {
                return false;
            } else {
                add("XDEL", key, id);
            }
        }
        if (trimmedThrough.equals(StreamId.MAX)) {
            add("XTRIM", key, "MAXLEN", 0);
        } else if (!trimmedThrough.equals(StreamId.ZERO)) {
            add("XTRIM", key, "MINID", trimmedThrough.next());
        }
        return true;
    }

    private void add(Object... command) {
        commands.add(Element.of(command));
    }
}
