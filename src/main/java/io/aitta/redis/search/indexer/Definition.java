package io.aitta.redis.search.indexer;

import com.google.protobuf.ByteString;
import io.aitta.redis.search.schema.Schema;

/** @param id identifies the index and its schema within the history of the partition; FT.ALTER assigns a new id */
public record Definition(long id, ByteString name, Schema schema) {

    private static final int INDEX_BYTES = 1 << 10;

    /** The heap of a field or a prefix, besides its text. */
    private static final int PART_BYTES = 160;

    private static final int STOP_WORD_BYTES = 64;

    /** An estimate of the heap that the index takes even while it is closed. */
    long heapBytes() {
        long bytes = (long) INDEX_BYTES + name.size();
        for (var field : schema.fields()) {
            bytes += PART_BYTES
                    + 2L * (field.identifier().length() + field.name().length());
        }
        for (var prefix : schema.prefixes()) {
            bytes += (long) PART_BYTES + prefix.size();
        }
        if (!schema.stopWords().equals(Schema.DEFAULT_STOP_WORDS)) {
            for (String word : schema.stopWords()) {
                bytes += STOP_WORD_BYTES + 2L * word.length();
            }
        }
        return bytes;
    }
}
