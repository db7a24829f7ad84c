package io.aitta.redis.codec;

import static com.google.common.base.Preconditions.checkArgument;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_HASH;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_LIST;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_SET;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_SORTED_SET;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_STREAM;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.HashSummary;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.CollectionCodec;
import io.aitta.kv.types.Element;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.HashValue;
import io.aitta.kv.types.Value;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.json.JsonBudget;
import io.aitta.redis.json.JsonDocument;
import io.aitta.redis.json.JsonInput;
import io.aitta.redis.json.Pieces;
import io.aitta.redis.types.ArrayValue;
import io.aitta.redis.types.ListValue;
import io.aitta.redis.types.Scores;
import io.aitta.redis.types.SetValue;
import io.aitta.redis.types.SortedSetValue;
import io.aitta.redis.types.stream.StreamElements;
import io.aitta.redis.types.stream.StreamValue;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiPredicate;

/**
 * Translates between the stored rows of a collection of any type and its {@link Element}s. An instance decodes the rows
 * of one collection, in order.
 */
public final class ElementCodec {
    /** The data types as the store sees them. */
    public static final CollectionCodec ALL_TYPES = new CollectionCodec() {
        @Override
        public long length(Value header) {
            return ElementCodec.length(header);
        }

        @Override
        public List<HashField> changedElements(Change change) {
            return ElementCodec.changedElements(change);
        }

        @Override
        public void load(Elements rows, ValueType type, List<Element> elements, KeyspaceEvent event) {
            ElementCodec.load(rows, type, elements, event);
        }
    };

    /**
     * The list events whose written rows are all new items. Other events, such as {@code linsert}, also write existing
     * items to new rows, which watchers must not see as additions.
     */
    private static final Set<KeyspaceEvent> LIST_WRITES =
            EnumSet.of(KeyspaceEvent.LPUSH, KeyspaceEvent.RPUSH, KeyspaceEvent.LSET);

    private static final Set<KeyspaceEvent> SET_REMOVALS = EnumSet.of(KeyspaceEvent.SREM, KeyspaceEvent.SPOP);

    private static final int SHORT_CURSOR_BYTES = 64;

    /** @param next the cursor of the next page; empty after the last */
    public record Page(List<Element> elements, ByteString next) {}

    private final ValueType type;
    private final StreamElements stream = new StreamElements();

    /** The rows of a JSON document so far. */
    private final Map<ByteString, ByteString> pieces = new HashMap<>();

    /**
     * The most recently decoded row of a hash that was not a field's value. If the next field has an expiry time, this
     * is the row that holds the time.
     */
    private HashField timeRow = HashField.getDefaultInstance();

    public ElementCodec(ValueType type) {
        this.type = type;
    }

    /**
     * Decodes the element in a stored row; empty for an auxiliary row, such as an index entry. For a hash field with an
     * expiry time, the caller must pass the field's {@link HashValue#timeRowOf time row} directly before its value row.
     */
    public Optional<Element> decode(ByteString storedName, ByteString value) {
        return elementOf(withoutGeneration(type, storedName), value);
    }

    /**
     * Decodes the element that a stream or an array keeps in its metadata, or the text of a JSON document, whose
     * pieces the metadata lists. Empty if there is no such element. The element belongs after all elements that are decoded from rows.
     */
    public Optional<Element> decodeMetadata(ByteString stored) {
        return switch (type) {
            case VALUE_TYPE_STREAM -> Optional.of(StreamElements.state(withoutGeneration(type, stored)));
            case VALUE_TYPE_JSON ->
                Optional.of(Element.of(Pieces.join(withoutGeneration(type, stored), pieces)
                        .orElseThrow(() -> new IllegalArgumentException(
                                "the pieces of a JSON document do not match its header"))));
            case VALUE_TYPE_ARRAY -> ArrayValue.decodeMetadata(withoutGeneration(type, stored));
            default -> Optional.empty();
        };
    }

    private Optional<Element> elementOf(ByteString name, ByteString value) {
        return switch (type) {
            case VALUE_TYPE_STRING -> Optional.of(Element.of(Chunks.offsetOf(name), value));
            case VALUE_TYPE_LIST -> ListValue.isItem(name) ? Optional.of(Element.of(value)) : Optional.empty();
            case VALUE_TYPE_SET -> SetValue.memberOf(name).map(member -> Element.of(member));
            case VALUE_TYPE_SORTED_SET -> SortedSetValue.memberOf(name).map(member -> Element.of(member, score(value)));
            case VALUE_TYPE_STREAM -> stream.decode(name, value);
            case VALUE_TYPE_ARRAY -> Optional.of(Element.of(ArrayValue.indexText(name), value));
            case VALUE_TYPE_JSON -> {
                pieces.put(name, value);
                yield Optional.empty();
            }
            default -> field(name, value);
        };
    }

    private Optional<Element> field(ByteString row, ByteString value) {
        var name = HashValue.fieldOf(row);
        if (name.isEmpty()) {
            timeRow = HashField.newBuilder().setName(row).setValue(value).build();
            return Optional.empty();
        }
        boolean expires = HashValue.timeRowOf(row).orElseThrow().equals(timeRow.getName());
        return Optional.of(Element.field(name.get(), value, expires ? HashValue.number(timeRow.getValue(), 0) : 0));
    }

    /**
     * The elements that a change has written or removed, as watchers see them: see {@code Event.fields} in kv.proto.
     */
    public static List<HashField> changedElements(Change change) {
        var type = change.getType();
        var event = KeyspaceEvent.of(change);
        var fields = new ArrayList<HashField>();
        for (var row : change.getFieldsList()) {
            var name = withoutGeneration(type, row.getName());
            Optional<ByteString> visible = switch (type) {
                case VALUE_TYPE_LIST ->
                    Optional.of(ByteString.EMPTY)
                            .filter(none -> row.hasValue() && LIST_WRITES.contains(event) && ListValue.isItem(name));
                // A removal also rewrites the row of a remaining member, to give it the freed number. Watchers
                // must not see that write.
                case VALUE_TYPE_SET ->
                    SetValue.memberOf(name).filter(member -> !row.hasValue() || !SET_REMOVALS.contains(event));
                case VALUE_TYPE_SORTED_SET -> SortedSetValue.memberOf(name);
                case VALUE_TYPE_STREAM -> StreamElements.entryId(name);
                case VALUE_TYPE_ARRAY -> Optional.of(ArrayValue.indexText(name));
                case VALUE_TYPE_JSON -> Optional.empty();
                default -> HashValue.fieldOf(name);
            };
            visible.map(HashField.newBuilder()::setName)
                    .map(field -> row.hasValue() ? field.setValue(visibleValue(type, row.getValue())) : field)
                    .ifPresent(field -> fields.add(field.build()));
        }
        return fields;
    }

    private static ByteString visibleValue(ValueType type, ByteString stored) {
        return switch (type) {
            case VALUE_TYPE_SET, VALUE_TYPE_STREAM -> ByteString.EMPTY;
            case VALUE_TYPE_SORTED_SET -> score(stored);
            default -> stored;
        };
    }

    /**
     * Reads one page of a collection. A page advances by at least one row, but has no elements if all its rows are
     * auxiliary, such as index entries.
     *
     * @param cursor empty for the first page
     * @param byScore whether a sorted set is read in the order of its scores; ignored for other types
     */
    public static Page read(
            KeySpace keys,
            ByteString key,
            ValueType type,
            ByteString cursor,
            long maxCount,
            long maxBytes,
            boolean byScore)
            throws Rejected {
        var rows = Elements.open(keys, key, type, 0);
        if (type == ValueType.VALUE_TYPE_JSON) {
            var document = new JsonDocument(rows, new JsonBudget(keys::checkTime, keys::hold));
            return new Page(document.exists() ? List.of(Element.of(document.text())) : List.of(), ByteString.EMPTY);
        }
        var codec = new ElementCodec(type);
        if (type == VALUE_TYPE_STREAM) {
            codec.stream.skipTo(rows, cursor);
        }
        var elements = new ArrayList<Element>();
        boolean isPage = maxBytes <= SizeLimits.FIELDS_READ;
        long[] bytes = {0};
        ByteString[] next = {ByteString.EMPTY};
        var hash = type == VALUE_TYPE_HASH ? new HashValue(rows) : null;
        ByteString[] last = {ByteString.EMPTY};
        boolean isIndex = byScore && type == VALUE_TYPE_SORTED_SET;
        BiPredicate<ByteString, ByteString> visitor = (name, value) -> {
            var element = hash != null
                    ? Optional.of(Element.field(name, value, hash.expiresAt(name)))
                    : isIndex ? Optional.of(ofIndex(name)) : codec.elementOf(name, value);
            boolean isFirst = bytes[0] == 0;
            bytes[0] += element.map(Element::bytes).orElse((long) name.size());
            if (!isFirst && (elements.size() >= maxCount || bytes[0] > maxBytes || isPage && keys.shouldYield())) {
                next[0] = between(last[0], name);
                return false;
            }
            last[0] = name;
            element.ifPresent(elements::add);
            keys.hold(MeteredRows.ROW_OVERHEAD + name.size() + value.size());
            return true;
        };
        if (isIndex) {
            new SortedSetValue(rows).visitIndex(cursor, visitor);
        } else if (hash == null) {
            var end = type == VALUE_TYPE_LIST
                    ? new ListValue(rows).from(ListValue.End.LEFT).to()
                    : null;
            rows.visit(cursor.isEmpty() ? firstName(rows, type) : cursor, end, false, visitor);
        } else {
            hash.visit(cursor, visitor);
        }
        if (next[0].isEmpty()) {
            keys.get(key)
                    .flatMap(header -> codec.decodeMetadata(header.getValue()))
                    .ifPresent(elements::add);
        }
        return new Page(elements, next[0]);
    }

    private static Element ofIndex(ByteString name) {
        var entry = SortedSetValue.Entry.ofIndex(name);
        return Element.of(entry.member(), Scores.format(entry.score()));
    }

    /**
     * Returns a cursor: a short prefix of {@code next} that still sorts after {@code last}. The whole name would do,
     * but it may be megabytes long.
     */
    private static ByteString between(ByteString last, ByteString next) {
        int common = 0;
        while (common < last.size() && last.byteAt(common) == next.byteAt(common)) {
            common++;
        }
        return next.substring(0, Math.min(next.size(), Math.max(SHORT_CURSOR_BYTES, common + 1)));
    }

    /**
     * The row name at which the first page begins. It skips the index rows of a set or sorted set, and the tombstones
     * that popped items have left before the head of a list.
     */
    private static ByteString firstName(Elements rows, ValueType type) {
        return switch (type) {
            case VALUE_TYPE_LIST -> new ListValue(rows).from(ListValue.End.LEFT).from();
            case VALUE_TYPE_SET -> SetValue.MEMBER;
            case VALUE_TYPE_SORTED_SET -> SortedSetValue.MEMBER;
            default -> ByteString.EMPTY;
        };
    }

    /**
     * Adds elements to a collection, and saves the collection. Adding the same elements again changes nothing, except
     * in a list, which appends them again.
     *
     * @throws IllegalArgumentException if the elements are malformed; nothing is saved then
     */
    public static void load(Elements rows, ValueType type, List<Element> elements, KeyspaceEvent event) {
        checkArgument(!elements.isEmpty(), "the collection is empty");
        checkArgument(
                elements.stream()
                        .allMatch(element -> isWidthOf(type, element.items().size())),
                "an element has the wrong number of items");
        switch (type) {
            case VALUE_TYPE_HASH -> {
                var hash = new HashValue(rows);
                for (var field : elements) {
                    hash.put(field.get(0), field.get(1));
                    hash.expireAt(field.get(0), field.expiresAtMillis());
                }
                hash.save(event);
            }
            case VALUE_TYPE_LIST -> {
                var list = new ListValue(rows);
                elements.forEach(item -> list.push(ListValue.End.RIGHT, item.get(0)));
                list.save(event);
            }
            case VALUE_TYPE_SET -> {
                var set = new SetValue(rows);
                elements.forEach(member -> set.add(member.get(0)));
                set.save(event);
            }
            case VALUE_TYPE_SORTED_SET -> {
                var set = new SortedSetValue(rows);
                for (var member : elements) {
                    set.remove(member.get(0));
                    set.insert(new SortedSetValue.Entry(member.get(0), member.score()));
                }
                set.save(event);
            }
            case VALUE_TYPE_STREAM -> {
                var stream = new StreamValue(rows);
                elements.forEach(element -> StreamElements.load(stream, element));
                stream.save(event);
            }
            case VALUE_TYPE_ARRAY -> {
                var array = new ArrayValue(rows);
                elements.forEach(array::load);
                array.save(event);
            }
            case VALUE_TYPE_JSON -> {
                checkArgument(elements.size() == 1, "a JSON document is one element");
                int maxBytes = rows.keySpace().rows().maxBytes();
                var budget = JsonBudget.of(rows.keySpace(), maxBytes);
                var root = JsonInput.parse(elements.get(0).get(0), maxBytes, budget);
                new JsonDocument(rows, budget).save(root.text(), event);
            }
            default -> throw new IllegalArgumentException("not a collection type: " + type);
        }
    }

    private static boolean isWidthOf(ValueType type, int items) {
        return switch (type) {
            case VALUE_TYPE_STREAM -> true;
            case VALUE_TYPE_HASH -> items == 2 || items == 3;
            case VALUE_TYPE_SORTED_SET, VALUE_TYPE_ARRAY -> items == 2;
            default -> items == 1;
        };
    }

    /**
     * The number of elements of a collection. This differs from the number of rows: sets and sorted sets, for example,
     * have two rows for each member. The fields of a hash count until they are removed, even if they have expired.
     * For the header of a string, it is the string's length.
     */
    public static long length(Value header) {
        return switch (header.type()) {
            case VALUE_TYPE_STRING -> header.isHeaderOfString() ? header.length() : 0;
            case VALUE_TYPE_LIST -> ListValue.size(header.fields(), metadata(header));
            case VALUE_TYPE_SET -> header.fields() / 2;
            case VALUE_TYPE_SORTED_SET -> SortedSetValue.size(header.fields(), metadata(header));
            case VALUE_TYPE_HASH ->
                HashSummary.of(header.type(), metadata(header)).fields(header.fields());
            case VALUE_TYPE_STREAM -> StreamElements.length(metadata(header));
            case VALUE_TYPE_JSON -> 1;
            default -> header.fields();
        };
    }

    private static ByteString metadata(Value header) {
        return withoutGeneration(header.type(), ByteString.copyFrom(header.bytes()));
    }

    private static ByteString score(ByteString stored) {
        return ByteString.copyFromUtf8(Scores.format(Scores.decode(stored, 0)));
    }

    static ByteString withoutGeneration(ValueType type, ByteString stored) {
        return stored.substring(Elements.generationBytes(type));
    }
}
