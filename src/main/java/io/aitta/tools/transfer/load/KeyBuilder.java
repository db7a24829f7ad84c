package io.aitta.tools.transfer.load;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.kv.DetachedWrites;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.transfer.scratch.ScratchRows;
import org.jspecify.annotations.Nullable;

/** Builds the rows of one key after the other from their parts, as SET and RESTOREPART would. Not thread-safe. */
final class KeyBuilder {
    private final DetachedWrites writes;
    private final ScratchRows collection;
    private final KeyLoad.Omissions omissions;
    private final RowLayout.Writer out;
    private ByteString key = ByteString.EMPTY;

    /** The first part of the key's value; null if the key has no value. */
    private @Nullable KeyPart first;

    /** The number of elements in that value's parts so far. */
    private long length;

    /** Whether the parts up to the next one with offset 0 belong to a value that is left out. */
    private boolean isSkipping;

    KeyBuilder(DetachedWrites writes, ScratchRows collection, KeyLoad.Omissions omissions, RowLayout.Writer out) {
        this.writes = writes;
        this.collection = collection;
        this.omissions = omissions;
        this.out = out;
    }

    void add(ByteString nextKey, KeyPart part) {
        if (!nextKey.equals(key)) {
            finishKey();
            key = nextKey;
            isSkipping = false;
        }
        if (part.offset() == 0) {
            isSkipping = part.elements().isEmpty() || first != null && !omissions.replaces(key);
        }
        if (isSkipping) {
            return;
        }
        try {
            if (part.elements().isEmpty()) {
                skipValue();
            } else {
                store(part);
            }
        } catch (IllegalArgumentException malformed) {
            skipValue();
            omissions.malformed(key, Exceptions.messageOf(malformed));
        }
    }

    private void store(KeyPart part) {
        // The fields in the earlier parts of a hash may all have expired.
        if (part.offset() == 0 || first == null && part.type() == ValueType.VALUE_TYPE_HASH) {
            clear();
            first = part;
        }
        if (first == null || first.type() != part.type() || first.isWholeString() != part.isWholeString()) {
            throw new IllegalArgumentException("a row continues the key, but the key's row with offset 0 is missing");
        }
        if (part.type() == ValueType.VALUE_TYPE_LIST && part.offset() != length) {
            boolean isRepeated = part.offset() + part.elements().size() <= length;
            checkArgument(isRepeated, "the list has %s elements, but a row continues it at %s", length, part.offset());
        } else if (!part.isWholeString()) {
            collection.write(writes.addElements(
                    collection.reader(), key, part.type(), part.elements(), first.expiresAtMillis()));
            length += part.elements().size();
        }
    }

    /** Writes the rows of the current key. Must be called after the last part. */
    void finishKey() {
        if (first == null) {
            return;
        }
        if (first.isWholeString()) {
            writes.putString(key, first.elements().get(0).get(0), first.expiresAtMillis(), out);
        } else {
            writeCollection();
        }
        clear();
    }

    private void writeCollection() {
        var rows = collection.reader();
        byte[] headerKey = RowLayout.value(key);
        if (rows.get(headerKey) == null) {
            omissions.malformed(key, "the collection is empty");
        } else {
            int bucket = RowLayout.bucketOf(headerKey);
            rows.visit(
                    RowLayout.start(bucket, RowLayout.FIELD),
                    RowLayout.end(bucket, RowLayout.EXPIRY),
                    (rowKey, row) -> {
                        out.put(rowKey, row);
                        return true;
                    });
        }
    }

    private void skipValue() {
        clear();
        isSkipping = true;
    }

    private void clear() {
        collection.close();
        first = null;
        length = 0;
    }
}
