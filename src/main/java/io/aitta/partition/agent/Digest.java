package io.aitta.partition.agent;

import com.google.protobuf.ByteString;
import io.aitta.kv.Operations;
import io.aitta.platform.config.CborMessage;
import io.aitta.storage.rocksdb.ContentDigest;
import org.jspecify.annotations.Nullable;

/**
 * The digest of a replica's content, or the reason why there is none.
 *
 * @param index the index of the log entry with the {@link #marker}, right after which the replica was read; 0 if that
 *     entry is not applied yet, or if the comparison has failed
 * @param content null unless {@code state} is DONE
 * @param message the error, if {@code state} is FAILED
 */
public record Digest(State state, long index, long term, ContentDigest.@Nullable Content content, String message)
        implements CborMessage {
    public enum State {
        /** The replica has not applied the comparison's {@link Digest#marker} yet. */
        WAITING,
        READING,
        DONE,
        FAILED
    }

    public static Digest failed(String why) {
        return new Digest(State.FAILED, 0, 0, null, why);
    }

    /**
     * Returns the marker of a comparison: an operation that changes no data, and that the caller writes to the
     * partition's log. Every replica computes its digest right after applying the marker, so all digests are of the
     * same log index.
     */
    public static byte[] marker(String comparison) {
        return Operations.marker(markerName(comparison));
    }

    static ByteString markerName(String comparison) {
        return ByteString.copyFromUtf8("comparison " + comparison);
    }
}
