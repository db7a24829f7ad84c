package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.proto.record.v1.StoredField;
import io.aitta.proto.v1.HashField;
import java.util.Optional;
import java.util.function.Predicate;

/** Reads the fields of the hash at a key. The caller checks that the key holds a hash and has not expired. */
public record HashFields(RowReader rows, ByteString key) {
    /** The value of a field; empty if the hash has no such field. */
    Optional<ByteString> value(ByteString name) {
        return Optional.ofNullable(rows.get(RowLayout.field(key, name))).map(this::valueIn);
    }

    /**
     * Visits fields in the order of their names, as unsigned bytes.
     *
     * @param after start after this name; null to start with the first field
     * @param visitor returns whether to continue
     */
    public void visit(ByteString after, Predicate<HashField> visitor) {
        byte[] prefix = RowLayout.field(key, ByteString.EMPTY);
        byte[] from = after == null ? prefix : RowLayout.after(RowLayout.field(key, after));
        rows.visit(
                from,
                RowLayout.fieldsEnd(KeySpan.ofKey(key)),
                (rowKey, row) -> visitor.test(HashField.newBuilder()
                        .setName(UnsafeByteOperations.unsafeWrap(rowKey, prefix.length, rowKey.length - prefix.length))
                        .setValue(valueIn(row))
                        .build()));
    }

    private ByteString valueIn(byte[] row) {
        return rows.parse(StoredField.parser(), row).getValue();
    }
}
