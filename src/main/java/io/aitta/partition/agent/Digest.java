package io.aitta.partition.agent;

import com.google.protobuf.ByteString;
import io.aitta.config.CborMessage;
import io.aitta.kv.Operations;
import io.aitta.storage.rocksdb.ContentDigest;

/**
 * The digest of a replica's content, or the reason why there is none.
 *
 * @param index the log entry after which the replica was read; 0 if the entry is not applied yet
 * @param content null unless {@code state} is DONE
 * @param message the error, if {@code state} is FAILED
 */
public record Digest(State state, long index, long term, ContentDigest.Content content, String message)
        implements CborMessage {
    public enum State {
        /** Waiting for the marker. */
        WAITING,
        READING,
        DONE,
        FAILED
    }

    public static Digest failed(String why) {
        return new Digest(State.FAILED, 0, 0, null, why);
    }

    /** The marker of a comparison: an operation to write to the log. It changes no data. */
    public static byte[] marker(String comparison) {
        return Operations.marker(markerName(comparison));
    }

    static ByteString markerName(String comparison) {
        return ByteString.copyFromUtf8("comparison " + comparison);
    }
}
