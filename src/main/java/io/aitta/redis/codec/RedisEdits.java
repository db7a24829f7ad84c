package io.aitta.redis.codec;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.types.Element;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.HashValue;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.FieldRange;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.json.Pieces;
import io.aitta.redis.rdb.Rdb;
import io.aitta.redis.types.ArrayValue;
import io.aitta.redis.types.ListValue;
import io.aitta.redis.types.StringParts;
import io.aitta.redis.types.stream.StreamEdits;
import io.aitta.redis.types.stream.StreamId;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Translates the effects in the binlog into Redis commands, which repeat the effects on a Redis server that is in the
 * preceding state. The cost of the commands depends on the size of the change, not on the size of the collection. The
 * commands are not idempotent.
 *
 * <p>Redis removes expired keys and fields by its own clock, perhaps before a change that extends their time to live
 * has arrived. The commands are chosen so that their replies show this: EXISTS replies 0, or HPEXPIREAT and HPERSIST
 * -2. No other change depends on such a key, because only {@code EXPIRY_CHANGED} changes the expiry time of a
 * collection that exists.
 */
public final class RedisEdits {
    /**
     * Commands are split at this many elements, because they are run by a Lua script, and Lua passes at most 8,000
     * arguments.
     */
    private static final int ELEMENTS_PER_COMMAND = 1_000;

    /**
     * A command of the export's script, not of Redis: {@code INSERT key index item marker} inserts an item into a list,
     * before the item with that index.
     */
    private static final String INSERT = "INSERT";

    /**
     * Redis removes and inserts items of a list only by value. So the item at an index is first overwritten with this
     * value, which no list has.
     */
    private static final String MARKER = "aitta:export:marker:6f1c0b7e92d44a35b8e1";

    private final ByteString key;
    private final List<Element> commands = new ArrayList<>();

    private RedisEdits(ByteString key) {
        this.key = key;
    }

    /**
     * Returns one edit for each change.
     *
     * @param changes of whole operations, in order, as {@code ReadPartition} sends them for {@code with_commands}. None
     *     may be the deletion of a range
     * @param lists as of before the changes; they are updated
     */
    public static List<RedisEdit> of(List<Event> changes, ListIndexes lists) {
        // When an operation makes consecutive changes to one collection, only the last change has the metadata.
        var laterMetadata = new ArrayDeque<ByteString>();
        var metadata = ByteString.EMPTY;
        for (Event change : Lists.reverse(changes)) {
            metadata = change.getValue().isEmpty() ? metadata : change.getValue();
            laterMetadata.push(metadata);
        }
        var edits = new ArrayList<RedisEdit>(changes.size());
        for (Event change : changes) {
            var edit = new RedisEdits(change.getKey());
            boolean isTranslated = edit.translate(change, laterMetadata.pop(), lists);
            edits.add(new RedisEdit(
                    change.getKey(),
                    expiresAtMillis(change),
                    isTranslated ? Optional.of(edit.commands) : Optional.empty()));
        }
        return edits;
    }

    /** The expiry time of the key after an event, in Unix milliseconds; 0 for never. */
    public static long expiresAtMillis(Event event) {
        return event.getExpiresAtMillis() == Long.MAX_VALUE ? 0 : event.getExpiresAtMillis();
    }

    /**
     * The commands that copy one page of a value's elements to Redis. The key must hold the earlier pages, or be
     * missing if this is the first page.
     *
     * @param elements for a stream, see {@link StreamEdits#load}
     */
    public static List<Element> load(ByteString key, ValueType type, List<Element> elements) {
        var edit = new RedisEdits(key);
        switch (type) {
            case VALUE_TYPE_STRING -> {
                String name = StringParts.isWhole(type, elements) ? "SET" : "SETRANGE";
                elements.forEach(
                        element -> edit.commands.add(Element.of(name, key).and(element.items())));
            }
            case VALUE_TYPE_LIST -> edit.addEach("RPUSH", elements);
            case VALUE_TYPE_SET -> edit.addEach("SADD", elements);
            case VALUE_TYPE_SORTED_SET ->
                edit.addEach("ZADD", Lists.transform(elements, member -> Element.of(member.get(1), member.get(0))));
            case VALUE_TYPE_HASH -> {
                edit.addEach("HSET", Lists.transform(elements, field -> Element.of(field.get(0), field.get(1))));
                elements.stream()
                        .filter(field -> field.expiresAtMillis() != 0)
                        .forEach(field -> edit.expireField(field.get(0), field.expiresAtMillis()));
            }
            case VALUE_TYPE_ARRAY -> {
                edit.addEach(
                        "ARMSET", elements.stream().filter(ArrayValue::isValue).toList());
                elements.stream()
                        .filter(element -> !ArrayValue.isValue(element))
                        .forEach(next -> edit.commands.add(Element.of("ARSEEK", key, next.get(1))));
            }
            case VALUE_TYPE_JSON ->
                elements.forEach(text -> edit.commands.add(Element.of("JSON.SET", key, "$", text.get(0))));
            case VALUE_TYPE_STREAM -> edit.commands.addAll(StreamEdits.load(key, elements));
            case VALUE_TYPE_UNSPECIFIED, UNRECOGNIZED -> throw unknown("type");
        }
        return edit.commands;
    }

    /**
     * Returns a stream's first element for {@link #load}, which creates it with its groups but without its entries.
     * The element becomes a RESTORE command, because no other command can create a pending entry for a stream entry
     * that was deleted.
     *
     * @param others all elements of the stream except its entries and its "state" element
     */
    public static Element streamWithoutEntries(List<Element> others, Element state) {
        var elements = new ArrayList<>(others);
        elements.add(Element.of("state", StreamId.ZERO, state.get(2), StreamId.ZERO));
        return Element.of("payload", new Rdb(ValueType.VALUE_TYPE_STREAM, elements).encode());
    }

    /**
     * Adds the commands for one change. Returns false if no commands can repeat the change, so that the whole key must
     * be copied again.
     *
     * @param laterMetadata the metadata in this change or, if it has none, in the next change that has metadata
     */
    private boolean translate(Event change, ByteString laterMetadata, ListIndexes lists) {
        switch (change.getKind()) {
            case KIND_SET -> {
                lists.deleted(key);
                commands.add(Element.of("SET", key, change.getValue()));
            }
            case KIND_DELETE, KIND_EXPIRED -> {
                lists.deleted(key);
                commands.add(Element.of("UNLINK", key));
            }
            case KIND_EXPIRY_CHANGED -> {
                commands.add(Element.of("EXISTS", key));
                commands.add(Element.of("PERSIST", key));
            }
            case KIND_FIELDS_CHANGED -> {
                return translateRows(change, laterMetadata, lists);
            }
            case KIND_RANGE_DELETED, KIND_PATCHED, KIND_LISTED, KIND_END_OF_LISTING, KIND_UNSPECIFIED, UNRECOGNIZED ->
                throw unknown("kind of change");
        }
        return true;
    }

    private boolean translateRows(Event change, ByteString laterMetadata, ListIndexes lists) {
        var type = change.getType();
        switch (type) {
            // The chunk with the last byte of a string always exists, so SETRANGE also produces the right length.
            case VALUE_TYPE_STRING ->
                change.getFieldsList()
                        .forEach(chunk -> commands.add(
                                Element.of("SETRANGE", key, Chunks.offsetOf(chunk.getName()), chunk.getValue())));
            case VALUE_TYPE_HASH -> changeHash(change);
            case VALUE_TYPE_SET -> changeElements(change, "SREM");
            // Deleted ranges can be ignored: they cover only rows of the index by score.
            case VALUE_TYPE_SORTED_SET -> changeElements(change, "ZREM");
            case VALUE_TYPE_ARRAY -> changeArray(change);
            case VALUE_TYPE_JSON -> {
                return changeDocument(withoutGeneration(change));
            }
            case VALUE_TYPE_LIST -> {
                return changeList(onlyItems(withoutGeneration(change)), lists);
            }
            case VALUE_TYPE_STREAM -> {
                return StreamEdits.translate(
                        withoutGeneration(change), ElementCodec.withoutGeneration(type, laterMetadata), commands);
            }
            case VALUE_TYPE_UNSPECIFIED, UNRECOGNIZED -> throw unknown("type");
        }
        return true;
    }

    /**
     * Adds the commands for written elements, and then the command {@code removal} for removed elements. In the
     * opposite order the collection could be empty for a moment, and Redis would delete the key.
     */
    private void changeElements(Event change, String removal) {
        var elements = elementsOf(change);
        var written = elements.stream()
                .filter(HashField::hasValue)
                .map(element -> change.getType() == ValueType.VALUE_TYPE_SET
                        ? Element.of(element.getName())
                        : Element.of(element.getName(), element.getValue()))
                .toList();
        commands.addAll(load(key, change.getType(), written));
        addEach(
                removal,
                elements.stream()
                        .filter(element -> !element.hasValue())
                        .map(element -> Element.of(element.getName()))
                        .toList());
    }

    private static List<HashField> elementsOf(Event change) {
        return ElementCodec.changedElements(Change.newBuilder()
                .setType(change.getType())
                .setEvent(change.getCommand())
                .addAllFields(change.getFieldsList())
                .build());
    }

    /**
     * In Redis, HSET and HDEL clear the expiry time of a field. A change that writes a field's value repeats the expiry
     * time that the field keeps, so the time is set again after HSET.
     */
    private void changeHash(Event change) {
        changeElements(change, "HDEL");
        var withoutTime = elementsOf(change).stream().map(HashField::getName).collect(Collectors.toSet());
        for (var row : change.getFieldsList()) {
            HashValue.fieldOfTimeRow(row.getName()).ifPresent(field -> {
                if (row.hasValue()) {
                    expireField(field, HashValue.number(row.getValue(), 0));
                } else if (!withoutTime.contains(field)) {
                    commands.add(Element.of("HPERSIST", key, "FIELDS", 1, field));
                }
            });
        }
    }

    private void expireField(ByteString field, long millis) {
        commands.add(Element.of("HPEXPIREAT", key, millis, "FIELDS", 1, field));
    }

    private void changeArray(Event change) {
        var bare = withoutGeneration(change);
        for (var range : bare.getDeletedRangesList()) {
            long last = BigEndian.decode(range.getTo(), 0, Long.BYTES) - 1;
            commands.add(
                    Element.of("ARDELRANGE", key, ArrayValue.indexText(range.getFrom()), Long.toUnsignedString(last)));
        }
        changeElements(change, "ARDEL");
        if (!change.getValue().isEmpty()) {
            var next = ArrayValue.decodeMetadata(bare.getValue()).map(element -> element.text(1));
            commands.add(Element.of("ARSEEK", key, next.orElse("0")));
        }
    }

    /** Redis cannot patch the text of a JSON document, so a change is translated only if it has all pieces. */
    private boolean changeDocument(Event change) {
        var written = change.getFieldsList().stream()
                .filter(HashField::hasValue)
                .collect(Collectors.toMap(HashField::getName, HashField::getValue));
        var text = Pieces.join(change.getValue(), written);
        text.ifPresent(whole -> commands.addAll(load(key, change.getType(), List.of(Element.of(whole)))));
        return text.isPresent();
    }

    // ---- lists: see ListValue for their rows and metadata -------------------------------------------------------

    private static Event onlyItems(Event change) {
        var items = change.getFieldsList().stream()
                .filter(row -> ListValue.isItem(row.getName()))
                .toList();
        return change.toBuilder().clearFields().addAllFields(items).build();
    }

    /** Translates a change of a list, or returns false if that needs an index which is not known. */
    private boolean changeList(Event change, ListIndexes lists) {
        boolean isTranslated = changeListWithoutIndex(change);
        var known = lists.of(key);
        if (known.isEmpty()) {
            return isTranslated;
        }
        var index = known.get();
        for (var range : change.getDeletedRangesList()) {
            if (!isTranslated) {
                trim(index.indexOf(range.getFrom()), index.indexOf(range.getTo()), index.size());
            }
            index.remove(range.getFrom(), range.getTo());
        }
        // Write before removing, so that the list is never empty, which would delete the key in Redis.
        var removed = new ArrayList<ByteString>();
        for (var row : change.getFieldsList()) {
            if (row.hasValue()) {
                if (!isTranslated) {
                    writeItem(row, index);
                }
                index.add(row.getName());
            } else if (index.contains(row.getName())) {
                removed.add(row.getName());
            }
        }
        if (!isTranslated && !removed.isEmpty()) {
            removeItems(removed.stream().map(index::indexOf).toList(), index.size());
        }
        removed.forEach(name -> index.remove(name, Elements.after(name)));
        lists.put(key, index);
        return true;
    }

    private void trim(long from, long to, long size) {
        Invariant.check(from == 0 || to == size, "items %d to %d are deleted as a range, but not at an end", from, to);
        commands.add(from == 0 ? Element.of("LTRIM", key, to, -1) : Element.of("LTRIM", key, 0, from - 1));
    }

    private void writeItem(HashField row, ListIndex index) {
        long at = index.indexOf(row.getName());
        if (index.contains(row.getName())) {
            commands.add(Element.of("LSET", key, at, row.getValue()));
        } else if (at == 0 || at == index.size()) {
            commands.add(Element.of(at == 0 ? "LPUSH" : "RPUSH", key, row.getValue()));
        } else {
            commands.add(Element.of(INSERT, key, at, row.getValue(), MARKER));
        }
    }

    /** @param indexes in ascending order */
    private void removeItems(List<Long> indexes, long size) {
        indexes.forEach(at -> commands.add(Element.of("LSET", key, at, MARKER)));
        boolean isNearRightEnd = size - indexes.get(0) < indexes.get(indexes.size() - 1);
        commands.add(Element.of("LREM", key, isNearRightEnd ? -indexes.size() : indexes.size(), MARKER));
    }

    /**
     * Translates a change whose rows show which items it affects, such as a push or a pop. Returns false, without adding
     * a command, for other changes, such as LINSERT and LREM.
     */
    private boolean changeListWithoutIndex(Event change) {
        var rows = change.getFieldsList();
        var items = Lists.transform(rows, row -> Element.of(row.getValue()));
        switch (KeyspaceEvent.of(change.getCommand())) {
            case LPUSH -> addEach("LPUSH", Lists.reverse(items));
            case RPUSH, SORTSTORE, RESTORE, RENAME_TO, COPY_TO -> addEach("RPUSH", items);
            case LPOP, RPOP, LTRIM -> {
                return trimList(change);
            }
            case LSET -> {
                if (!isDense(change)) {
                    return false;
                }
                long index = ListValue.position(rows.get(0).getName()) - ListValue.position(change.getValue());
                commands.add(Element.of("LSET", key, index, rows.get(0).getValue()));
            }
            default -> {
                return false;
            }
        }
        return true;
    }

    /** Whether the positions of the items are known to be consecutive. */
    private static boolean isDense(Event change) {
        return change.getValue().size() == Long.BYTES;
    }

    private boolean trimList(Event change) {
        long[] removed = new long[ListValue.End.values().length];
        for (var range : change.getDeletedRangesList()) {
            if (!isDense(change)) {
                return false;
            }
            // A range at the right end begins just after the last item that stays.
            long first = ListValue.position(range.getFrom()) + (range.getFrom().size() > Long.BYTES ? 1 : 0);
            removed[endOf(change, first).orElseThrow().ordinal()] += ListValue.position(range.getTo()) - first;
        }
        for (var row : change.getFieldsList()) {
            var end = endOf(change, ListValue.position(row.getName()));
            if (end.isEmpty()) {
                return false;
            }
            removed[end.get().ordinal()]++;
        }
        commands.add(Element.of(
                "LTRIM", key, removed[ListValue.End.LEFT.ordinal()], -1 - removed[ListValue.End.RIGHT.ordinal()]));
        return true;
    }

    /** The end at which the item with this position was removed; empty if the change does not show it. */
    private static Optional<ListValue.End> endOf(Event change, long position) {
        var metadata = change.getValue();
        var event = KeyspaceEvent.of(change.getCommand());
        if (event != KeyspaceEvent.LTRIM) {
            return Optional.of(event == KeyspaceEvent.LPOP ? ListValue.End.LEFT : ListValue.End.RIGHT);
        } else if (metadata.isEmpty()) {
            return Optional.empty();
        } else if (position < ListValue.position(metadata)) {
            return Optional.of(ListValue.End.LEFT);
        }
        boolean isAfterAll = isDense(change) || position >= ListValue.position(metadata.substring(Long.BYTES));
        return isAfterAll ? Optional.of(ListValue.End.RIGHT) : Optional.empty();
    }

    // ---- all types ----------------------------------------------------------------------------------------------

    private static Event withoutGeneration(Event change) {
        int bytes = Elements.generationBytes(change.getType());
        var bare = change.toBuilder().clearFields().clearDeletedRanges();
        if (!change.getValue().isEmpty()) {
            bare.setValue(change.getValue().substring(bytes));
        }
        change.getFieldsList()
                .forEach(row ->
                        bare.addFields(row.toBuilder().setName(row.getName().substring(bytes))));
        change.getDeletedRangesList()
                .forEach(range -> bare.addDeletedRanges(FieldRange.newBuilder()
                        .setFrom(range.getFrom().substring(bytes))
                        .setTo(range.getTo().substring(bytes))));
        return bare.build();
    }

    /** Adds commands that have the key and the items of all elements as arguments; none if there are no elements. */
    private void addEach(String name, List<Element> elements) {
        for (var part : Lists.partition(elements, ELEMENTS_PER_COMMAND)) {
            commands.add(Element.of(name, key)
                    .and(part.stream()
                            .flatMap(element -> element.items().stream())
                            .toList()));
        }
    }

    private static IllegalArgumentException unknown(String what) {
        return new IllegalArgumentException("the table has a " + what + " that this release cannot export");
    }
}
