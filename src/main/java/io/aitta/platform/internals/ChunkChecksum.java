package io.aitta.platform.internals;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.zip.CRC32C;
import org.h2.mvstore.DataUtils;
import org.jspecify.annotations.Nullable;

/**
 * A checksum for each chunk of an H2 file. H2 writes the changes of one commit as one chunk, and only checks the first
 * and the last block of a chunk. If a power failure destroys the middle, H2 accepts the chunk and loses its rows. The
 * checksum is a CRC-32C of the whole chunk. It is stored in the spaces that H2 adds to the chunk's header (a text map:
 * {@code chunk:1a,block:2,len:3,... \n}), which H2 ignores.
 *
 * <p>Stateless. Buffers are read and written by absolute index, so their positions never change.
 */
final class ChunkChecksum {
    static final int BLOCK = 4096;
    /** The number of bytes that H2 reads to look at a chunk's header. */
    static final int HEADER_READ = 1024;

    private static final byte[] START = "chunk:".getBytes(StandardCharsets.ISO_8859_1);
    private static final String FLETCHER = ",fletcher:";
    private static final String KEY = ",csum:";
    private static final int CHECKSUM_LENGTH = KEY.length() + 8;

    private ChunkChecksum() {}

    /** The header of a chunk. The chunk is {@code blocks} blocks long. */
    record Header(int id, long version, int blocks) {}

    static boolean startsChunk(ByteBuffer buffer) {
        return buffer.remaining() >= START.length
                && buffer.slice(buffer.position(), START.length).equals(ByteBuffer.wrap(START));
    }

    /** The header at the buffer's position, or null if there is none that can be read. */
    static @Nullable Header header(ByteBuffer buffer) {
        String text = headerText(buffer);
        if (text == null) {
            return null;
        }
        try {
            Map<String, String> map = parse(text);
            int blocks = Integer.parseInt(map.getOrDefault("len", "0"), 16);
            long version = Long.parseLong(map.getOrDefault("version", "0"), 16);
            int id = Integer.parseUnsignedInt(map.getOrDefault("chunk", "0"), 16);
            return blocks <= 0 ? null : new Header(id, version, blocks);
        } catch (NumberFormatException notAHeader) {
            return null;
        }
    }

    static boolean hasChecksum(ByteBuffer chunk) {
        String text = headerText(chunk);
        return text != null && text.contains(KEY);
    }

    /**
     * Adds the checksum to a chunk that is about to be written.
     *
     * @throws IllegalStateException if its header has too little padding; H2 always leaves more than twice what is
     *     needed
     */
    static void addChecksum(ByteBuffer chunk) {
        String text = headerText(chunk);
        int at = text == null ? -1 : text.stripTrailing().length();
        if (text == null || text.length() - at < CHECKSUM_LENGTH) {
            throw new IllegalStateException("no space for a checksum in the chunk header '" + text + "'");
        }
        put(chunk, at, KEY + String.format(Locale.ROOT, "%08x", checksum(chunk)));
    }

    /**
     * Whether the buffer, from position to limit, is exactly one chunk with a valid checksum. The buffer may be
     * changed.
     */
    static boolean isWhole(ByteBuffer chunk) {
        String text = headerText(chunk);
        if (text == null) {
            return false;
        }
        int at = text.indexOf(KEY);
        if (at < 0 || text.length() < at + CHECKSUM_LENGTH) {
            return false;
        }
        String stored = text.substring(at + KEY.length(), at + CHECKSUM_LENGTH);
        put(chunk, at, " ".repeat(CHECKSUM_LENGTH));
        return stored.equals(String.format(Locale.ROOT, "%08x", checksum(chunk)));
    }

    /**
     * Creates a file header that names the given chunk as the newest, and marks the file as not cleanly closed. H2 then
     * starts from that chunk and checks all others.
     *
     * @return null if neither copy of the header can be read
     */
    static @Nullable ByteBuffer fileHeaderNaming(byte[] twoBlocks, Header newest, long block) {
        Map<String, String> map = fileHeader(twoBlocks);
        if (map == null) {
            return null;
        }
        map.remove("clean");
        map.put("block", Long.toHexString(block));
        map.put("chunk", Integer.toHexString(newest.id()));
        map.put("version", Long.toHexString(newest.version()));
        String text =
                DataUtils.appendMap(new StringBuilder(), new HashMap<>(map)).toString();
        byte[] whole = (text + FLETCHER + fletcher(text) + "\n").getBytes(StandardCharsets.ISO_8859_1);
        ByteBuffer header = ByteBuffer.allocate(2 * BLOCK);
        header.put(0, whole).put(BLOCK, whole);
        return header;
    }

    /** The newer of the two copies of the file's header; null if neither is intact. */
    static @Nullable Map<String, String> fileHeader(byte[] twoBlocks) {
        Map<String, String> first = wholeFileHeader(Arrays.copyOfRange(twoBlocks, 0, BLOCK));
        Map<String, String> second = wholeFileHeader(Arrays.copyOfRange(twoBlocks, BLOCK, 2 * BLOCK));
        if (first == null || second == null) {
            return first == null ? second : first;
        }
        return versionOf(first) >= versionOf(second) ? first : second;
    }

    /** The chunk version that a file header points to, or 0 if there is none. */
    static long versionOf(Map<String, String> fileHeader) {
        return Long.parseLong(fileHeader.getOrDefault("version", "0"), 16);
    }

    private static @Nullable Map<String, String> wholeFileHeader(byte[] block) {
        String text = new String(block, StandardCharsets.ISO_8859_1).trim();
        int at = text.lastIndexOf(FLETCHER);
        if (at < 0) {
            return null;
        }
        String fields = text.substring(0, at);
        return text.substring(at + FLETCHER.length()).equals(fletcher(fields)) ? parse(fields) : null;
    }

    /** H2's checksum of the fields of a file header. */
    private static String fletcher(String fields) {
        byte[] bytes = fields.getBytes(StandardCharsets.ISO_8859_1);
        return Integer.toHexString(DataUtils.getFletcher32(bytes, 0, bytes.length));
    }

    private static Map<String, String> parse(String text) {
        Map<String, String> map = new HashMap<>();
        for (String entry : text.trim().split(",")) {
            int colon = entry.indexOf(':');
            if (colon > 0) {
                map.put(entry.substring(0, colon), entry.substring(colon + 1));
            }
        }
        return map;
    }

    private static @Nullable String headerText(ByteBuffer buffer) {
        if (!startsChunk(buffer)) {
            return null;
        }
        var bytes = new byte[Math.min(HEADER_READ, buffer.remaining())];
        buffer.get(buffer.position(), bytes);
        String text = new String(bytes, StandardCharsets.ISO_8859_1);
        int end = text.indexOf('\n');
        return end < 0 ? null : text.substring(0, end);
    }

    private static int checksum(ByteBuffer chunk) {
        CRC32C crc = new CRC32C();
        crc.update(chunk.duplicate());
        return (int) crc.getValue();
    }

    private static void put(ByteBuffer chunk, int at, String text) {
        chunk.put(chunk.position() + at, text.getBytes(StandardCharsets.ISO_8859_1));
    }
}
