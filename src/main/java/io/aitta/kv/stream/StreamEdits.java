package io.aitta.kv.stream;

import static io.aitta.kv.stream.StreamValue.parse;

import com.google.protobuf.ByteString;
import io.aitta.kv.rdb.Rdb;
import io.aitta.kv.types.Element;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.StreamDelivery;
import io.aitta.proto.record.v1.StreamGroup;
import io.aitta.proto.record.v1.StreamHeader;
import io.aitta.proto.record.v1.StreamIdempotency;
import io.aitta.proto.record.v1.StreamIdempotentId;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The part of {@link io.aitta.kv.types.RedisEdits} for streams, whose rows {@link StreamValue} lists. XCLAIM and XNACK cannot
 * make a deleted entry pending, and then reply that they have done nothing. XGROUP CREATE may fail with BUSYGROUP.
 */
public final class StreamEdits {
    /** A group that exists for a moment, because only XGROUP creates a stream without entries. */
    private static final String TEMPORARY_GROUP = "aitta:export";

    private final ByteString key;
    private final List<Element> commands;
    private final Map<Long, ByteString> groupNames = new HashMap<>();
    private final List<StreamId> removedEntries = new ArrayList<>();

    /** The XNACK commands, in the order in which their entries will be claimed. */
    private final List<Map.Entry<Long, Element>> releases = new ArrayList<>();

    private StreamEdits(ByteString key, List<Element> commands) {
        this.key = key;
        this.commands = commands;
    }

    /**
     * The commands that add a part of a stream. The first part is the one element of {@link #withoutEntries}. The others
     * have the entries, and the last one ends with the state.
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

    /**
     * The first element for {@link #load}, which creates the stream without its entries. It becomes a RESTORE, because no
     * other command can create a pending entry whose entry was deleted.
     *
     * @param others all elements but the entries and the state
     */
    public static Element withoutEntries(List<Element> others, Element state) {
        var elements = new ArrayList<>(others);
        elements.add(Element.of("state", StreamId.ZERO, state.get(2), StreamId.ZERO));
        return Element.of("payload", new Rdb(ValueType.VALUE_TYPE_STREAM, elements).encode());
    }

    private static Element setState(ByteString key, Element state) {
        return Element.of("XSETID", key, state.get(1), "ENTRIESADDED", state.get(2), "MAXDELETEDID", state.get(3));
    }

    /**
     * Adds the commands that repeat a change. Returns false if the key must be copied again instead.
     *
     * @param change without the generation in its names and metadata
     * @param laterMetadata that of the change, or else of the last change that its operation has made to the stream
     */
    public static boolean translate(Event change, ByteString laterMetadata, List<Element> commands) {
        var edits = new StreamEdits(change.getKey(), commands);
        // In the order of their names: entries come before groups, and groups before their pending entries.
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

    /** Deleted ranges of these rows need no command: they belong to a group or a consumer that is deleted. */
    private boolean changeWithinGroup(HashField row) {
        var name = row.getName();
        var group = groupNames.get(Elements.numberAt(name, 1, Long.BYTES));
        byte kind = name.byteAt(StreamElements.KIND);
        if (group == null) {
            // The group was destroyed, or only the times of a consumer have changed, which no command can set.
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

    /** Redis removes old idempotent ids by itself, by the same settings. */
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

    /** XDEL raises the stream's highest deleted id, and XSETID cannot lower that to 0-0. So the oldest are trimmed. */
    private boolean removeEntries(Event change, StreamHeader later) {
        var first = StreamId.decode(later.getEntries().getFirstId());
        var trimmedThrough = StreamId.ZERO;
        for (var range : change.getDeletedRangesList()) {
            if (range.getFrom().startsWith(StreamValue.ENTRIES)) {
                // The range ends just after an id.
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
