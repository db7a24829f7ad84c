package io.aitta.api.redis;

import com.google.protobuf.ByteString;
import io.aitta.platform.config.CborMessage;
import org.apache.pekko.actor.typed.ActorRef;

/** The messages with which {@code ScanCursors} asks the node that has issued a cursor for the cursor's position. */
public final class Cursors {
    private Cursors() {}

    /**
     * What the issuing node remembers for a cursor.
     *
     * @param scope identifies the table or hash that is scanned
     * @param after the key or field after which the scan continues
     */
    public record Kept(String scope, ByteString after) implements CborMessage {
        public static final Kept NOTHING = new Kept("", ByteString.EMPTY);
    }

    public record Lookup(long cursor, ActorRef<Kept> replyTo) implements CborMessage {}
}
