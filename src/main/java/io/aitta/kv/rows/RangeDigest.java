package io.aitta.kv.rows;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;

/**
 * The digest of a range's live keys and their versions: the sum modulo 2^128 of the first 16 bytes of SHA-256(key, then
 * the version as 8 big-endian bytes). Versions never repeat, so an equal digest means an unchanged range.
 *
 * <p>A sum does not depend on the order of the keys. So a scan, which adds them in key order, and a transaction, which adds
 * them bucket by bucket, get the same digest. Clients hold digests across upgrades, so the definition must not change.
 */
public final class RangeDigest {
    /** The length of a digest. */
    public static final int BYTES = 16;

    private long high;
    private long low;

    /** Adds a key, which must not have been added before. */
    public void add(ByteString key, long version) {
        ByteBuffer hash = ByteBuffer.wrap(Hashing.sha256()
                .newHasher()
                .putBytes(key.asReadOnlyByteBuffer())
                .putLong(Long.reverseBytes(version)) // Guava writes little-endian.
                .hash()
                .asBytes());
        high += hash.getLong();
        long addend = hash.getLong();
        low += addend;
        if (Long.compareUnsigned(low, addend) < 0) high++;
    }

    /** Returns the digest of the keys added so far, big-endian. That of no key is all zeros. */
    public ByteString bytes() {
        return ByteString.copyFrom(
                ByteBuffer.allocate(BYTES).putLong(high).putLong(low).flip());
    }
}
