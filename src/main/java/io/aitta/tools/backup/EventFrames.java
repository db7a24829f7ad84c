package io.aitta.tools.backup;

import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.BackupEvents;
import io.aitta.proto.v1.Event;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Encodes changes as frames. A frame is its length (4 bytes, big-endian) and a compressed {@link BackupEvents}. */
public final class EventFrames {
    private EventFrames() {}

    public static byte[] encode(BackupEvents events) throws IOException {
        byte[] payload = BackupFormat.compress(events.toByteArray());
        return ByteBuffer.allocate(Integer.BYTES + payload.length)
                .putInt(payload.length)
                .put(payload)
                .array();
    }

    /** Returns the changes of the next frame; null at the end of the stream. */
    public static @Nullable List<Event> read(InputStream in) throws IOException {
        byte[] length = in.readNBytes(Integer.BYTES);
        if (length.length == 0) {
            return null;
        }
        // A frame that is cut off fails to decompress.
        byte[] payload = BackupFormat.readDeclared(
                in, length.length < Integer.BYTES ? 0 : ByteBuffer.wrap(length).getInt());
        return BackupEvents.parseFrom(BackupFormat.decompress(payload, SizeLimits.ENTRY))
                .getEventsList();
    }
}
