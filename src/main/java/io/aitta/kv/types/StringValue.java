package io.aitta.kv.types;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_STRING;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.StoredValue;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * A string of any size, for the duration of one command that reads or writes parts of it. It reads and logs only the
 * {@link Chunks} that it touches. Writes are buffered and visible to this handle's reads, until {@link #save} logs them.
 */
public final class StringValue {
    private final KeySpace keys;
    private final ByteString key;
    private final long timeToLiveMillis;

    /** The key's row when it was opened. */
    private final StoredValue row;

    /** The stored chunks; null unless the stored string is chunked. */
    private final @Nullable Elements stored;

    /** The stored chunks that have been read so far, by index. The value is empty for a chunk that does not exist. */
    private final Map<Integer, Optional<ByteString>> loaded = new HashMap<>();

    private final Map<Integer, ByteString> written = new TreeMap<>();
    private int length;

    private StringValue(KeySpace keys, ByteString key, long timeToLiveMillis) throws Rejected {
        this.keys = keys;
        this.key = key;
        this.timeToLiveMillis = timeToLiveMillis;
        row = keys.get(key, VALUE_TYPE_STRING).orElse(StoredValue.getDefaultInstance());
        stored = Chunks.isChunked(row) ? elements() : null;
        length = Chunks.length(row);
    }

    /**
     * Opens the string at a key. A missing key counts as an empty string.
     *
     * @param timeToLiveMillis for a new key, 0 for none; an existing key keeps its expiry time
     * @throws Rejected if the key holds a collection
     */
    public static StringValue open(KeySpace keys, ByteString key, long timeToLiveMillis) throws Rejected {
        return new StringValue(keys, key, timeToLiveMillis);
    }

    private Elements elements() throws Rejected {
        return Elements.open(keys, key, VALUE_TYPE_STRING, timeToLiveMillis);
    }

    public int length() {
        return length;
    }

    /**
     * A copy of the bytes from {@code from} to {@code to} (exclusive). Positions beyond the end of the string read as
     * zero.
     */
    public ByteString read(int from, int to) {
        int first = from / Chunks.BYTES;
        int end = Chunks.count(Math.min(to, length));
        // One seek is cheaper than many lookups.
        if (stored != null && written.isEmpty() && end - first > 2) {
            return Chunks.read(keys.rows(), key, from, to);
        }
        var range = new Chunks.Assembler(from, to);
        for (int index = first; index < end; index++) {
            range.add(Chunks.name(index), chunk(index));
        }
        return range.bytes();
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
            written.put(index, UnsafeByteOperations.unsafeWrap(chunk));
            done += count;
        }
        length = Math.max(length, offset + bytes.size());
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
        if (length <= Chunks.MAX_UNCHUNKED) {
            keys.put(key, read(0, length), keys.keptExpiry(key, timeToLiveMillis), event);
            return;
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
        chunks.setMetadata(Chunks.metadata(length));
        chunks.touch();
        chunks.save(event);
    }
}
