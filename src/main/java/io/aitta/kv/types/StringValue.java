package io.aitta.kv.types;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_STRING;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.StoredValue;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * A string of any size, for the duration of one command that reads or writes parts of it. It reads and logs only the
 * {@link Chunks} that it touches. Writes are buffered and visible to this handle's reads, until {@link #save} logs them.
 */
public final class StringValue {
    /** BITFIELD may read any number of chunks, so only a few are kept. */
    private static final int MAX_LOADED_CHUNKS = 16;

    private final KeySpace keys;
    private final ByteString key;

    /** In Unix milliseconds; 0 for never. */
    private final long expiresAtMillis;

    /** The key's row when it was opened; the default instance for a new string. */
    private final StoredValue row;

    /** Whether {@link #save} must delete what the key holds. */
    private final boolean isReplacement;

    /** The stored chunks; null unless the stored string is chunked. */
    private final @Nullable Elements stored;

    /** The stored chunks that were read last, by index. The value is empty for a chunk that does not exist. */
    private final Map<Integer, Optional<ByteString>> loaded = new HashMap<>();

    private final Map<Integer, ByteString> written = new TreeMap<>();
    private long writtenBytes;
    private int length;
    private boolean isLargeBitmap;

    private StringValue(KeySpace keys, ByteString key, StoredValue row, long expiresAtMillis, boolean isReplacement)
            throws Rejected {
        this.keys = keys;
        this.key = key;
        this.row = row;
        this.expiresAtMillis = expiresAtMillis;
        this.isReplacement = isReplacement;
        stored = Chunks.isChunked(row) ? elements() : null;
        length = Chunks.length(row);
        isLargeBitmap = Chunks.isLargeBitmap(row);
    }

    /**
     * Opens the string at a key. A missing key counts as an empty string.
     *
     * @param timeToLiveMillis for a new key, 0 for none; an existing key keeps its expiry time
     * @throws Rejected if the key holds a collection
     */
    public static StringValue open(KeySpace keys, ByteString key, long timeToLiveMillis) throws Rejected {
        var row = keys.get(key, VALUE_TYPE_STRING).orElse(null);
        return row == null
                ? new StringValue(keys, key, StoredValue.getDefaultInstance(), keys.expiresAt(timeToLiveMillis), false)
                : new StringValue(keys, key, row, row.getExpiresAtMillis(), false);
    }

    /**
     * An empty string that, when saved, replaces whatever the key holds.
     *
     * @param expiresAtMillis in Unix milliseconds; 0 for never
     */
    public static StringValue replace(KeySpace keys, ByteString key, long expiresAtMillis) throws Rejected {
        return new StringValue(keys, key, StoredValue.getDefaultInstance(), expiresAtMillis, true);
    }

    private Elements elements() throws Rejected {
        return Elements.open(keys, key, VALUE_TYPE_STRING, 0);
    }

    /** See {@link Chunks#isLargeBitmap}. */
    public boolean isLargeBitmap() {
        return isLargeBitmap;
    }

    /** Makes the string a large bitmap. The caller checks that the cluster's version allows that. */
    public void becomeLargeBitmap() {
        isLargeBitmap = true;
    }

    public int length() {
        return length;
    }

    /**
     * A copy of the bytes from {@code from} to {@code to} (exclusive). Positions beyond the end of the string read as
     * zero.
     *
     * @throws MeteredRows.LimitExceeded if the range of a large bitmap is too large for a reply
     */
    public ByteString read(int from, int to) {
        if (isLargeBitmap && !Strings.fitsReply(keys, to - from)) {
            throw Strings.tooLargeToRead(to - from);
        }
        int first = from / Chunks.BYTES;
        int end = Chunks.count(Math.min(to, length));
        // One seek is cheaper than many lookups.
        if (stored != null && written.isEmpty() && end - first > 2) {
            keys.hold(to - from);
            return Chunks.read(keys.rows(), key, from, to);
        }
        var range = new Chunks.Assembler(from, to);
        for (int index = first; index < end; index++) {
            range.add(Chunks.name(index), chunk(index));
        }
        return range.bytes();
    }

    /**
     * Visits the stored bytes from {@code from} to {@code to} (exclusive, and at most the length), in order. The visitor may also
     * get bytes outside of that range. The bytes that it does not get are zero. Nothing may have been written.
     */
    public void visit(int from, int to, Chunks.Visitor visitor) {
        if (stored == null) {
            visitor.visit(0, row.getValue());
        } else {
            Chunks.visit(keys.rows(), key, from, to, visitor);
        }
    }

    private ByteString chunk(int index) {
        var chunk = written.get(index);
        if (chunk != null) {
            return chunk;
        }
        return stored == null
                ? Chunks.chunkOf(row.getValue(), index)
                : storedChunk(index).orElse(ByteString.EMPTY);
    }

    private Optional<ByteString> storedChunk(int index) {
        if (loaded.size() > MAX_LOADED_CHUNKS) {
            loaded.clear();
        }
        return stored == null || index >= Chunks.count(Chunks.length(row))
                ? Optional.empty()
                : loaded.computeIfAbsent(index, unread -> stored.get(Chunks.name(index)));
    }

    /**
     * Overwrites or adds bytes. The caller limits the resulting length.
     *
     * @param offset where the bytes go. A gap between the end of the string and the offset reads as zero bytes. If
     *     {@code bytes} is empty, the offset must not exceed the length
     */
    public void write(int offset, ByteString bytes) {
        keys.checkTime();
        for (int done = 0; done < bytes.size(); ) {
            int index = (offset + done) / Chunks.BYTES;
            int at = (offset + done) % Chunks.BYTES;
            int count = Math.min(bytes.size() - done, Chunks.BYTES - at);
            var old = chunk(index);
            byte[] chunk = new byte[Math.max(old.size(), at + count)];
            old.copyTo(chunk, 0);
            bytes.substring(done, done + count).copyTo(chunk, at);
            var replaced = written.put(index, UnsafeByteOperations.unsafeWrap(chunk));
            int addedBytes =
                    replaced == null ? MeteredRows.ROW_OVERHEAD + chunk.length : chunk.length - replaced.size();
            writtenBytes += addedBytes;
            keys.rows().requireWritable(writtenBytes);
            keys.hold(addedBytes);
            done += count;
        }
        length = Math.max(length, offset + bytes.size());
    }

    /**
     * Writes {@link io.aitta.redis.types.StringParts}, which the caller has checked. The string becomes a large bitmap only if it exceeds the size limit
     * of values, because a large ordinary value is copied in parts too.
     */
    public void writeParts(List<Element> parts, int maxValueBytes) {
        parts.forEach(part -> write((int) part.number(0), part.get(1)));
        isLargeBitmap |= length > maxValueBytes;
    }

    /** Whether any bytes have been written. */
    public boolean isWritten() {
        return !written.isEmpty();
    }

    /**
     * Logs the string if it is small, and otherwise the chunks that were written. This creates the key and gives it a new
     * version even if nothing was written. Call it once, after the last write.
     *
     * @param event the name of the Redis keyspace event, such as {@code append}
     */
    public void save(KeyspaceEvent event) throws Rejected {
        if (length <= Chunks.MAX_UNCHUNKED && !isLargeBitmap) {
            keys.put(key, read(0, length), expiresAtMillis, event);
            return;
        }
        if (isReplacement) {
            keys.delete(key, KeyspaceEvent.SILENT);
        }
        // A string that outgrows its row moves to chunks.
        for (int index = 0; stored == null && index < Chunks.count(Chunks.length(row)); index++) {
            written.put(index, chunk(index));
        }
        var chunks = stored == null ? elements() : stored;
        written.forEach((index, chunk) -> {
            if (storedChunk(index).isPresent()) {
                chunks.update(Chunks.name(index), chunk);
            } else {
                chunks.insert(Chunks.name(index), chunk);
            }
        });
        chunks.setMetadata(Chunks.metadata(length, isLargeBitmap));
        chunks.expireAt(expiresAtMillis);
        chunks.touch();
        chunks.save(event);
    }
}
