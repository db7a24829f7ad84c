package io.aitta.api.grpc;

import static io.aitta.api.grpc.Http2Frames.COMPRESSION_ERROR;
import static io.aitta.api.grpc.Http2Frames.ENHANCE_YOUR_CALM;

import io.aitta.platform.internals.HpackDecoder;
import java.io.IOException;
import org.apache.pekko.util.ByteString;

/**
 * Limits the decoded size of a connection's header blocks. The encoded size is a poor guide: in HPACK (RFC 7541), one
 * byte can refer to a field of 4 KiB. Blocks are measured with a second instance of Pekko's own decoder, so that an
 * attacker cannot exploit differences between two implementations. It must see every block, in order. Not thread-safe.
 */
final class HeaderBlockValidator {
    /**
     * The maximum decoded size of a request's headers, counted as for SETTINGS_MAX_HEADER_LIST_SIZE. The value is the
     * default of gRPC servers.
     */
    static final int MAX_LIST_BYTES = 8 << 10;
    /** The initial size of an HPACK dynamic table. The server never asks for another size. */
    static final int TABLE_BYTES = 4096;
    /**
     * The maximum number of fields, path segments, list items and parameters in a block. Pekko makes objects of about
     * 100 bytes for each, so a path of "/a/a/a/..." would take 40 times its size, in each of 1,024 streams.
     */
    static final int MAX_ELEMENTS = 256;

    private static final int FIELD_OVERHEAD_BYTES = 32;
    private static final int ELEMENT_HEAP_BYTES = 100;

    private final HpackDecoder decoder = new HpackDecoder(TABLE_BYTES);
    private int listBytes;
    private int elements;
    private int maxHeapBytes;

    /** The approximate heap size, once parsed, of the largest block so far. */
    int maxHeapBytes() {
        return maxHeapBytes;
    }

    /** @param block a complete header block */
    void validate(ByteString block) throws Http2Violation {
        listBytes = 0;
        elements = 0;
        try {
            decoder.decode(block.toArray(), this::count);
        } catch (IOException malformed) {
            throw new Http2Violation(COMPRESSION_ERROR, "a header block is not valid HPACK");
        }
        if (listBytes > MAX_LIST_BYTES) {
            throw new Http2Violation(
                    ENHANCE_YOUR_CALM, "the headers of a request decode to more than " + MAX_LIST_BYTES + " bytes");
        }
        if (elements > MAX_ELEMENTS) {
            throw new Http2Violation(
                    ENHANCE_YOUR_CALM,
                    "the headers of a request have more than " + MAX_ELEMENTS + " fields and separators (/ , ;)");
        }
        maxHeapBytes = Math.max(maxHeapBytes, listBytes + elements * ELEMENT_HEAP_BYTES);
    }

    private void count(String name, String value) {
        if (listBytes <= MAX_LIST_BYTES) {
            listBytes += name.length() + value.length() + FIELD_OVERHEAD_BYTES;
            // Pekko parses name and value as one line, so a name can carry a list too.
            elements += 1 + separators(name) + separators(value);
        }
    }

    private static int separators(String text) {
        int count = 0;
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (c == '/' || c == ',' || c == ';') {
                count++;
            }
        }
        return count;
    }
}
