package io.aitta.tools.transfer;

import com.dynatrace.hash4j.hashing.HashStream64;
import com.dynatrace.hash4j.hashing.Hashing;
import com.google.protobuf.ByteString;
import java.util.List;

/** Hashes a sequence of byte strings with the first half of MurmurHash3 (x64, 128 bits, seed 0). Backups store such hashes. */
public final class ItemHash {
    /** A ByteString does not expose its array, so an item is copied, in steps of this size. */
    private static final int STEP_BYTES = 64 << 10;

    private ItemHash() {}

    /** Starts a hash with the number of items, and then each item after its length. */
    public static HashStream64 start(List<ByteString> items) {
        var hash = Hashing.murmur3_128().hashStream().putInt(items.size());
        for (ByteString item : items) {
            int size = item.size();
            hash.putInt(size);
            for (int at = 0; at < size; at += STEP_BYTES) {
                var step = size <= STEP_BYTES ? item : item.substring(at, Math.min(size, at + STEP_BYTES));
                hash.putBytes(step.toByteArray());
            }
        }
        return hash;
    }
}
