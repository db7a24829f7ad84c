package io.aitta.tools.backup.legacy;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.zip.InflaterInputStream;

/** The files of release 0.1.0. A partition has a single segment, whose records are compressed with zlib. */
public final class Format4 {
    /** The {@code format} field of its JSON files. */
    public static final int NUMBER = 4;

    private Format4() {}

    /** Whether these are the first bytes of a segment in this format. */
    public static boolean isMagic(byte[] bytes) {
        return Arrays.equals(bytes, "AITTABK2".getBytes(StandardCharsets.US_ASCII));
    }

    /** @throws IOException if the payload is invalid, or its record is larger than {@code maxBytes} */
    public static byte[] decompress(byte[] payload, int maxBytes) throws IOException {
        try (var inflated = new InflaterInputStream(new ByteArrayInputStream(payload))) {
            byte[] record = inflated.readNBytes(maxBytes);
            if (inflated.read() >= 0) {
                throw new IOException("it is too large");
            }
            return record;
        }
    }

    /** Lists the single segment in a manifest's entry for a partition. Does nothing to an entry of a later format. */
    static void addSegment(ObjectNode file) {
        if (!file.has("segments")) {
            ObjectNode segment = file.deepCopy().retain("events", "bytes", "crc32c");
            file.putArray("segments")
                    .add(segment.put("changes", file.path("base").asInt() != 0));
        }
    }
}
