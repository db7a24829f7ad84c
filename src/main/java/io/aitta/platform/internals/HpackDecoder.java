package io.aitta.platform.internals;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.util.function.BiConsumer;
import org.apache.pekko.http.shaded.com.twitter.hpack.Decoder;

/** The HPACK decoder (RFC 7541) of Pekko's HTTP/2 engine, for the header blocks of one connection. Not thread-safe. */
public final class HpackDecoder {
    private final Decoder decoder;

    /** @param tableBytes the size of the dynamic table */
    public HpackDecoder(int tableBytes) {
        decoder = new Decoder(Integer.MAX_VALUE, tableBytes);
    }

    /**
     * Decodes a complete header block, and passes the name and the value of each field to {@code fields}.
     *
     * @throws IOException if the block is not valid HPACK
     */
    public void decode(byte[] block, BiConsumer<String, String> fields) throws IOException {
        try {
            decoder.decode(new ByteArrayInputStream(block), (name, value, cached, isSensitive) -> {
                fields.accept(name, value);
                // All decoders share the cached values of HPACK's static table, so the value must stay unchanged.
                return cached;
            });
            decoder.endHeaderBlock();
        } catch (AssertionError malformed) {
            // The decoder throws AssertionError for a Huffman-coded name that is empty.
            throw new IOException(malformed);
        }
    }
}
