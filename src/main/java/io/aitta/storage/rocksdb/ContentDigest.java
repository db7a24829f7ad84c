package io.aitta.storage.rocksdb;

import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/**
 * A digest of what a replica holds at one log index, which is the same on all replicas of the partition: its values,
 * its write sessions, its expiry index, and its apply state. Each part is digested separately, to show where replicas
 * differ.
 *
 * <p>The data id is omitted, because each node chooses its own.
 * Not thread-safe.
 */
public final class ContentDigest {
    /**
     * SHA-256 in hexadecimal of the rows of each kind in key order, and of the apply state.
     *
     * @param bytes total size of keys and rows
     */
    public record Content(String values, String sessions, String expiry, String applyState, long rows, long bytes) {
        /** A digest of all kinds together. */
        public String whole() {
            var all = sha256();
            for (String part : new String[] {values, sessions, expiry, applyState}) {
                all.update(part.getBytes(StandardCharsets.US_ASCII));
            }
            return HexFormat.of().formatHex(all.digest());
        }
    }

    private final MessageDigest values = sha256();
    private final MessageDigest sessions = sha256();
    private final MessageDigest expiry = sha256();
    private final ByteBuffer length = ByteBuffer.allocate(Integer.BYTES);
    private long rows;
    private long bytes;

    /** Bytes of keys and rows so far. */
    public long bytes() {
        return bytes;
    }

    void add(byte[] key, byte[] row) {
        var kind = switch (RowLayout.typeOf(key)) {
            case RowLayout.VALUE, RowLayout.FIELD, RowLayout.ORDERED, RowLayout.INDEXES -> values;
            case RowLayout.SESSION, RowLayout.REQUEST -> sessions;
            case RowLayout.EXPIRY -> expiry;
            default ->
                throw new StoreException("a row of the store is of type " + RowLayout.typeOf(key)
                        + ", which is unknown: it is corrupt, or of a newer release");
        };
        update(kind, key.length);
        kind.update(key);
        update(kind, row.length);
        kind.update(row);
        rows++;
        bytes += key.length + row.length;
    }

    /** Data is length-prefixed, so that different rows never produce the same digest input. */
    private void update(MessageDigest kind, int number) {
        kind.update(length.clear().putInt(number).flip());
    }

    /** Returns the digest of the added rows and the apply state. Must be called once, after all rows were added. */
    public Content of(ApplyStateRecord applyState) {
        var equal = applyState.toBuilder().clearDataId().build();
        return new Content(
                hex(values),
                hex(sessions),
                hex(expiry),
                HexFormat.of().formatHex(sha256().digest(equal.toByteArray())),
                rows,
                bytes);
    }

    private static String hex(MessageDigest digest) {
        return HexFormat.of().formatHex(digest.digest());
    }

    private static MessageDigest sha256() {
        try {
            return MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every Java VM knows SHA-256", e);
        }
    }
}
