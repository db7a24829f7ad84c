package io.aitta.redis.json;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.BigEndian;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;

/**
 * How a document's text is stored. Each row holds one piece of the text, and its name is a number of two bytes. The
 * metadata is the text's length in four bytes, followed by the names of its pieces in the order of the text. Equal
 * pieces share a row.
 *
 * <p>The cuts are content-defined (a gear hash, as in Xia et al., FastCDC, 2016). An edit shifts the later text, but the
 * later cuts move with that text, so only the pieces around each edit change. Where the cuts are is not part of the format.
 */
public final class Pieces {
    /** Text of up to this size is one piece. */
    private static final int MAX_UNCUT_BYTES = 8 << 10;

    private static final int MIN_BYTES = 2 << 10;
    private static final int MAX_BYTES = 16 << 10;

    /** A piece ends where this many bits of the hash are zero, which adds 2 KiB to the minimum on average. */
    private static final int CUT_BITS = 11;

    /** The pieces of a text above 64 MiB are larger than {@link #MIN_BYTES}, so that the names suffice. */
    private static final int MAX_PIECES = 1 << 15;

    private static final int NAME_BYTES = Short.BYTES;
    private static final long[] GEARS =
            new SplittableRandom(1).longs(1 << Byte.SIZE).toArray();

    private Pieces() {}

    static List<ByteString> cut(ByteString text) {
        if (text.size() <= MAX_UNCUT_BYTES) {
            return List.of(text);
        }
        int minBytes = Math.max(MIN_BYTES, Integer.highestOneBit(text.size()) / (MAX_PIECES / 2));
        var bytes = text.asReadOnlyByteBuffer().slice();
        var pieces = new ArrayList<ByteString>();
        for (int from = 0; from < text.size(); ) {
            int limit = Math.min(text.size(), from + Math.max(minBytes, MAX_BYTES));
            // The hash covers the last 64 bytes.
            int end = Math.min(limit, from + minBytes - Long.SIZE);
            for (long hash = 0; end < limit && (end < from + minBytes || hash >>> (Long.SIZE - CUT_BITS) != 0); end++) {
                hash = (hash << 1) + GEARS[bytes.get(end) & 0xff];
            }
            pieces.add(text.substring(from, end));
            from = end;
        }
        return Collections.unmodifiableList(pieces);
    }

    static ByteString name(int number) {
        return BigEndian.encode(number, NAME_BYTES);
    }

    static ByteString metadata(int length, List<ByteString> names) {
        byte[] metadata = new byte[Integer.BYTES + NAME_BYTES * names.size()];
        BigEndian.encode(length, Integer.BYTES).copyTo(metadata, 0);
        for (int i = 0; i < names.size(); i++) {
            names.get(i).copyTo(metadata, Integer.BYTES + NAME_BYTES * i);
        }
        return UnsafeByteOperations.unsafeWrap(metadata);
    }

    /** The size of a document's text in bytes. */
    public static int length(ByteString metadata) {
        return (int) BigEndian.decode(metadata, 0, Integer.BYTES);
    }

    static List<ByteString> names(ByteString metadata) {
        var names = new ArrayList<ByteString>();
        for (int at = Integer.BYTES; at < metadata.size(); at += NAME_BYTES) {
            names.add(metadata.substring(at, at + NAME_BYTES));
        }
        return names;
    }

    /**
     * Puts a document's text together; empty if a piece is missing.
     *
     * @param rows pieces by their names
     */
    public static Optional<ByteString> join(ByteString metadata, Map<ByteString, ByteString> rows) {
        var pieces = new ArrayList<ByteString>();
        for (var name : names(metadata)) {
            var piece = rows.get(name);
            if (piece == null) {
                return Optional.empty();
            }
            pieces.add(piece);
        }
        return Optional.of(ByteString.copyFrom(pieces)).filter(text -> text.size() == length(metadata));
    }
}
