package io.aitta.tools.backup;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.zip.CRC32C;

/** Removes fields from the files of a backup, to get the files that release 0.2.0 would have written. */
final class OldLogs {
    private static final ObjectMapper JSON = new ObjectMapper();

    private static final List<String> NEW_FIELDS = List.of(
            "previous", "begin", "fingerprint", "doneMillis", "steadyMillis", "steps", "lastBatch", "nextBatch", "log");

    private OldLogs() {}

    /** Converts the manifests and the log. */
    static void toRelease020(SimulatedStorage storage) throws IOException {
        storage.files.subMap("log/", "log0").replaceAll((name, content) -> without(content, NEW_FIELDS));
        for (String name : storage.list("")) {
            if (name.endsWith(".json")) {
                JsonNode content = JSON.readTree(storage.files.remove(name)).get("content");
                remove(content, NEW_FIELDS);
                ChecksummedJson.create(storage, name, content);
            }
        }
    }

    /** A file of the log whose batches say neither where they begin nor which batch they continue. */
    static byte[] unchained(byte[] file) {
        return without(file, List.of("previous", "begin"));
    }

    private static byte[] without(byte[] file, List<String> fields) {
        var out = new ByteArrayOutputStream();
        for (var in = ByteBuffer.wrap(file); in.hasRemaining(); ) {
            byte[] prefix = take(in, LogBatch.PREFIX_BYTES);
            var lengths = ByteBuffer.wrap(prefix).position(BackupFormat.MAGIC_BYTES);
            int headerBytes = lengths.getInt();
            int bodyBytes = lengths.getInt();
            if (in.remaining() < headerBytes + bodyBytes) {
                // The file is cut off, and stays so.
                return file;
            }
            byte[] header = headerWithout(take(in, headerBytes), fields);
            byte[] body = take(in, bodyBytes);
            var numbers = ByteBuffer.allocate(3 * Integer.BYTES)
                    .putInt(header.length)
                    .putInt(body.length)
                    .putInt(checksum(header, body));
            out.writeBytes(Arrays.copyOf(prefix, BackupFormat.MAGIC_BYTES));
            out.writeBytes(numbers.array());
            out.writeBytes(ByteBuffer.allocate(Integer.BYTES)
                    .putInt(checksum(numbers.array()))
                    .array());
            out.writeBytes(header);
            out.writeBytes(body);
        }
        return out.toByteArray();
    }

    private static byte[] headerWithout(byte[] compressed, List<String> fields) {
        try {
            JsonNode header = JSON.readTree(BackupFormat.decompress(compressed, Integer.MAX_VALUE));
            remove(header, fields);
            return BackupFormat.compress(JSON.writeValueAsBytes(header));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void remove(JsonNode json, List<String> fields) {
        if (json instanceof ObjectNode object) {
            object.remove(fields);
        }
        json.forEach(child -> remove(child, fields));
    }

    private static byte[] take(ByteBuffer in, int length) {
        byte[] bytes = new byte[length];
        in.get(bytes);
        return bytes;
    }

    private static int checksum(byte[]... parts) {
        var crc = new CRC32C();
        Arrays.stream(parts).forEach(crc::update);
        return (int) crc.getValue();
    }
}
