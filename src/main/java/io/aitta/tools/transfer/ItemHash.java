package io.aitta.tools.transfer;

import com.google.common.hash.Hasher;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import java.util.List;

/** Hashes a sequence of byte strings.  */
public final class ItemHash {
    private ItemHash() {}

    /** Starts a hash with the number of items, and then each item after its length. */
    public static Hasher start(List<ByteString> items) {
        var hasher = Hashing.murmur3_128().newHasher().putInt(items.size());
        for (ByteString item : items) {
            hasher.putInt(item.size()).putBytes(item.asReadOnlyByteBuffer());
        }
        return hasher;
    }
}
