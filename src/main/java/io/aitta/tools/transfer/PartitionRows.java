package io.aitta.tools.transfer;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.kv.ByteText;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.types.Element;
import io.aitta.kv.types.HashValue;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupEvents;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.codec.ElementCodec;
import io.aitta.redis.codec.ListIndex;
import io.aitta.redis.codec.ListIndexes;
import io.aitta.redis.codec.RedisEdits;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CancellationException;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The keys in one snapshot of a partition, or one key, as {@code ReadPartition} sends them. The events are buffered in
 * a temporary file, because the rows of all large collections arrive before the keys that tell their types. This also
 * means that a slow target does not keep the node's snapshot open. Not thread-safe.
 */
public final class PartitionRows implements Pump.Source<PartitionRows.Key>, AutoCloseable {
    /**
     * The key that a row belongs to.
     *
     * @param expiresAtMillis when the key expires, in Unix milliseconds, which may be in the past; 0 if it never
     *     expires
     */
    public record Key(ByteString name, long expiresAtMillis) {}

    /** What the rows are for. Only the elements of a stream differ. */
    public enum Use {
        FILE,
        /** See {@link RedisEdits#load}. */
        COMMANDS
    }

    /** Opens an empty file that is deleted when it is closed. */
    public interface TemporaryFiles {
        FileChannel open() throws IOException;
    }

    /** The snapshot cannot be buffered or decoded. The message has advice. */
    public static final class Failure extends RuntimeException {
        private static final long serialVersionUID = 1L;

        private Failure(String message) {
            super(message);
        }
    }

    /** The time after which a read from a silent node is aborted. */
    public static final Duration SILENCE = Duration.ofSeconds(10);

    private final Use use;
    private final BiConsumer<ByteString, ListIndex> onList;
    private final FileChannel file;
    private long size;

    /** The position in the file of the first record that has a key; -1 if there is none. */
    private long keysPosition = -1;

    /** @param onList gets the key and the index of each list that has been read */
    public PartitionRows(TemporaryFiles files, Use use, BiConsumer<ByteString, ListIndex> onList) {
        this.use = use;
        this.onList = onList;
        try {
            file = files.open();
        } catch (IOException e) {
            throw cannotWrite(e);
        }
    }

    public static FileChannel temporaryFile() throws IOException {
        return FileChannel.open(
                Files.createTempFile("aitta-", ".export"),
                StandardOpenOption.READ,
                StandardOpenOption.WRITE,
                StandardOpenOption.DELETE_ON_CLOSE);
    }

    private Failure cannotWrite(IOException cause) {
        return new Failure("the export cannot write its temporary file in '" + System.getProperty("java.io.tmpdir")
                + "' (" + cause.getMessage() + "). It needs space for one " + (use == Use.FILE ? "key" : "partition")
                + ": free some, or set JDK_JAVA_OPTIONS=-Djava.io.tmpdir=DIRECTORY");
    }

    /** Forgets the snapshot, and frees its disk space. */
    public void clear() throws IOException {
        file.truncate(0);
        size = 0;
        keysPosition = -1;
    }

    /**
     * Replaces the snapshot with that of a response.
     *
     * @param records returns the next record of the response, or throws
     */
    public BackupEnd receive(Supplier<BackupRecord> records) throws IOException {
        clear();
        var record = records.get();
        for (; !record.hasEnd(); record = records.get()) {
            add(record.getEvents());
        }
        return record.getEnd();
    }

    private void add(BackupEvents events) {
        if (keysPosition < 0 && !events.getEventsList().stream().allMatch(PartitionRows::isOfLargeValue)) {
            keysPosition = size;
        }
        byte[] bytes = events.toByteArray();
        var record = ByteBuffer.allocate(Integer.BYTES + bytes.length)
                .putInt(bytes.length)
                .put(bytes)
                .flip();
        try {
            while (record.hasRemaining()) {
                size += file.write(record, size);
            }
        } catch (ClosedByInterruptException e) {
            throw new CancellationException();
        } catch (IOException e) {
            throw cannotWrite(e);
        }
    }

    public boolean isEmpty() {
        return keysPosition < 0;
    }

    /**
     * Whether an event has rows of a large collection or string, which precede all keys. Such an event has no type. The
     * rows of a packed collection, in contrast, have its type, and directly precede its key.
     */
    private static boolean isOfLargeValue(Event event) {
        return event.getKind() == Event.Kind.KIND_FIELDS_CHANGED && event.getType() == ValueType.VALUE_TYPE_UNSPECIFIED;
    }

    @Override
    public void read(Checkpoint.State from, Pump<Key> pump) throws IOException {
        forEach(pump::write);
    }

    /** Passes on the rows of all keys but those of leases. The rows have no time to live. */
    void forEach(BiConsumer<Key, Row> out) throws IOException {
        var largeValues = new Cursor(0);
        var keys = new Cursor(isEmpty() ? size : keysPosition);
        while (keys.event() != null && isOfLargeValue(keys.event())) {
            keys.skipEvent();
        }
        while (keys.event() != null) {
            var name = keys.event().getKey();
            boolean isPacked = keys.event().getKind() == Event.Kind.KIND_FIELDS_CHANGED;
            var rows = (isPacked ? keys : largeValues).copy();
            while (keys.hasRowsOf(name)) {
                keys.skipEvent();
            }
            var header = keys.event();
            keys.skipEvent();
            var key = new Key(name, RedisEdits.expiresAtMillis(header));
            if (header.getKind() == Event.Kind.KIND_SET) {
                out.accept(key, new Row(name, header.getValue(), OptionalLong.empty()));
            } else {
                decode(header, rows, LeaseKeys.contains(name) ? row -> {} : row -> out.accept(key, row));
                largeValues = isPacked ? largeValues : rows;
            }
        }
        if (largeValues.event() != null && isOfLargeValue(largeValues.event())) {
            throw new Failure("a replica has elements of the key '"
                    + ByteText.QUOTED.write(largeValues.event().getKey())
                    + "', but not the key. If 'aitta check --deep' shows that this replica differs, replace it"
                    + " (docs/operating/recovery.md). Otherwise create the key as a hash of 1,000 fields, then delete"
                    + " it to remove all its elements");
        }
    }

    /**
     * Decodes a collection or a chunked string from its header and its stored rows. Moves the cursor past these rows.
     */
    private void decode(Event header, Cursor rows, Consumer<Row> out) throws IOException {
        var key = header.getKey();
        if (header.getType() == ValueType.VALUE_TYPE_STRING && !Chunks.isLargeBitmap(header.getValue())) {
            var string = new Chunks.Assembler(0, Chunks.lengthIn(header.getValue()));
            for (var row = rows.nextRow(key); row != null; row = rows.nextRow(key)) {
                string.add(row.getName(), row.getValue());
            }
            out.accept(new Row(key, string.bytes(), OptionalLong.empty()));
            return;
        }
        var codec = new ElementCodec(header.getType());
        var parts = new RowSplitter(key, header.getType(), OptionalLong.empty(), out);
        if (header.getType() == ValueType.VALUE_TYPE_STREAM && use == Use.COMMANDS) {
            decodeStream(header, rows, parts);
        } else if (header.getType() == ValueType.VALUE_TYPE_HASH
                && !header.getValue().isEmpty()) {
            decodeExpiringFields(key, rows, parts);
        } else if (header.getType() == ValueType.VALUE_TYPE_LIST) {
            var index = new ListIndex();
            for (var row = rows.nextRow(key); row != null; row = rows.nextRow(key)) {
                var item = codec.decode(row.getName(), row.getValue());
                if (item.isPresent()) {
                    ListIndexes.addRow(index, row.getName());
                    parts.add(item.get());
                }
            }
            onList.accept(key, index);
        } else {
            for (var row = rows.nextRow(key); row != null; row = rows.nextRow(key)) {
                codec.decode(row.getName(), row.getValue()).ifPresent(parts::add);
            }
        }
        codec.decodeMetadata(header.getValue()).ifPresent(parts::add);
        parts.flush();
    }

    /**
     * Decodes a stream. It reads the rows twice, because Redis needs the consumer groups before the entries. Only the
     * groups are kept in memory.
     */
    private static void decodeStream(Event header, Cursor rows, RowSplitter parts) throws IOException {
        var key = header.getKey();
        var codec = new ElementCodec(header.getType());
        var others = new ArrayList<Element>();
        var ahead = rows.copy();
        for (var row = ahead.nextRow(key); row != null; row = ahead.nextRow(key)) {
            codec.decode(row.getName(), row.getValue())
                    .filter(element -> !isEntry(element))
                    .ifPresent(others::add);
        }
        parts.add(RedisEdits.streamWithoutEntries(
                others, codec.decodeMetadata(header.getValue()).orElseThrow()));
        parts.flush();
        for (var row = rows.nextRow(key); row != null; row = rows.nextRow(key)) {
            codec.decode(row.getName(), row.getValue())
                    .filter(PartitionRows::isEntry)
                    .ifPresent(parts::add);
        }
    }

    private static boolean isEntry(Element element) {
        return element.text(0).equals("entry");
    }

    /**
     * Decodes a hash whose fields may expire. The expiry times are stored after all values, so a second cursor reads
     * them alongside the values.
     */
    private static void decodeExpiringFields(ByteString key, Cursor rows, RowSplitter parts) throws IOException {
        var codec = new ElementCodec(ValueType.VALUE_TYPE_HASH);
        var times = rows.copy();
        var time = times.nextRow(key);
        while (time != null && !HashValue.isTimeRow(time.getName())) {
            time = times.nextRow(key);
        }
        for (var row = rows.nextRow(key); row != null; row = rows.nextRow(key)) {
            if (time != null
                    && time.getName().equals(HashValue.timeRowOf(row.getName()).orElse(null))) {
                codec.decode(time.getName(), time.getValue());
                time = times.nextRow(key);
            }
            codec.decode(row.getName(), row.getValue()).ifPresent(parts::add);
        }
    }

    @Override
    public void close() throws IOException {
        file.close();
    }

    /**
     * A position among the events in the file, and among the rows of an event. A cursor holds one record of the file in
     * memory.
     */
    private final class Cursor {
        /** The position in the file of the next record. */
        private long position;

        private List<Event> events = List.of();
        private int eventIndex;
        private int rowIndex;

        Cursor(long position) {
            this.position = position;
        }

        Cursor copy() {
            var copy = new Cursor(position);
            copy.events = events;
            copy.eventIndex = eventIndex;
            copy.rowIndex = rowIndex;
            return copy;
        }

        /** The current event; null after the last. */
        @Nullable
        Event event() throws IOException {
            while (eventIndex == events.size() && position < size) {
                events = BackupEvents.parseFrom(take(take(Integer.BYTES).getInt()))
                        .getEventsList();
                eventIndex = 0;
            }
            return eventIndex < events.size() ? events.get(eventIndex) : null;
        }

        /** Moves to the next event. There must be a current event. */
        void skipEvent() {
            eventIndex++;
            rowIndex = 0;
        }

        boolean hasRowsOf(ByteString key) throws IOException {
            var event = event();
            return event != null
                    && event.getKind() == Event.Kind.KIND_FIELDS_CHANGED
                    && event.getKey().equals(key);
        }

        /** Returns the next row, and moves past it; null if the next row does not belong to this key. */
        @Nullable
        HashField nextRow(ByteString key) throws IOException {
            while (hasRowsOf(key)) {
                Event rows = requireNonNull(event());
                if (rowIndex < rows.getFieldsCount()) {
                    return rows.getFields(rowIndex++);
                }
                skipEvent();
            }
            return null;
        }

        private ByteBuffer take(int count) throws IOException {
            var bytes = ByteBuffer.allocate(count);
            while (bytes.hasRemaining()) {
                if (file.read(bytes, position + bytes.position()) < 0) {
                    throw new EOFException("the temporary file of the export is truncated");
                }
            }
            position += count;
            return bytes.flip();
        }
    }
}
