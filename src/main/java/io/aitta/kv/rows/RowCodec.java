package io.aitta.kv.rows;

import static com.google.protobuf.CodedOutputStream.computeUInt64SizeNoTag;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import com.google.protobuf.WireFormat;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredField;
import io.aitta.proto.record.v1.StoredValue;

/**
 * Serializes {@link StoredValue} and {@link StoredField} to the same bytes as their generated classes do. For a typical row,
 * the builder, the message and the stream of those classes take more memory and time than the row itself.
 */
public final class RowCodec {
    /** All field numbers are below 16, so a tag has one byte. */
    private static final int TAG_BYTES = 1;

    private static final int TAG_TYPE_BITS = 3;
    private static final int FIELD_TAG =
            StoredField.VALUE_FIELD_NUMBER << TAG_TYPE_BITS | WireFormat.WIRETYPE_LENGTH_DELIMITED;

    private RowCodec() {}

    /** The row of a key after a change, with this value or metadata, and with this number of a {@code ValueType}. */
    static byte[] encodeValue(Change change, ByteString value, int type) {
        byte[] row = new byte
                [sizeOf(value)
                        + sizeOf(change.getVersion())
                        + sizeOf(change.getExpiresAtMillis())
                        + sizeOf(change.getFieldCount())
                        + sizeOf(type)
                        + sizeOf(change.getPackedRows())
                        + sizeOf(change.getLease())];
        int at = write(row, 0, StoredValue.VALUE_FIELD_NUMBER, value);
        at = write(row, at, StoredValue.VERSION_FIELD_NUMBER, change.getVersion());
        at = write(row, at, StoredValue.EXPIRES_AT_MILLIS_FIELD_NUMBER, change.getExpiresAtMillis());
        at = write(row, at, StoredValue.FIELDS_FIELD_NUMBER, change.getFieldCount());
        at = write(row, at, StoredValue.TYPE_FIELD_NUMBER, type);
        at = write(row, at, StoredValue.PACKED_ROWS_FIELD_NUMBER, change.getPackedRows());
        write(row, at, StoredValue.LEASE_FIELD_NUMBER, change.getLease());
        return row;
    }

    /** The row of an element. The array is new even if it is empty, so it is never {@link RowBatch#TOMBSTONE}. */
    public static byte[] encodeField(ByteString value) {
        byte[] row = new byte[sizeOf(value)];
        write(row, 0, StoredField.VALUE_FIELD_NUMBER, value);
        return row;
    }

    /**
     * The value in the row of an element, as a view of the row.
     *
     * @param source reports a corrupt row
     */
    public static ByteString decodeField(byte[] row, RowReader source) {
        if (row.length == 0) {
            return ByteString.EMPTY;
        }
        int at = TAG_BYTES;
        long length = 0;
        for (int shift = 0; row[0] == FIELD_TAG && at < row.length && shift < Integer.SIZE; shift += 7) {
            byte next = row[at++];
            length |= (next & 0x7fL) << shift;
            if (next >= 0) {
                if (length == row.length - at) {
                    return UnsafeByteOperations.unsafeWrap(row, at, row.length - at);
                }
                break;
            }
        }
        // The row is not what encodeField writes, so the generated parser decides whether it is corrupt.
        return source.parse(StoredField.parser(), row).getValue();
    }

    // As in proto3, a field that has its default value is left out.

    private static int sizeOf(long number) {
        return number == 0 ? 0 : TAG_BYTES + computeUInt64SizeNoTag(number);
    }

    private static int sizeOf(ByteString bytes) {
        return sizeOf(bytes.size()) + bytes.size();
    }

    private static int write(byte[] row, int at, int field, long number) {
        if (number == 0) {
            return at;
        }
        row[at] = (byte) (field << TAG_TYPE_BITS | WireFormat.WIRETYPE_VARINT);
        return writeVarint(row, at + TAG_BYTES, number);
    }

    private static int write(byte[] row, int at, int field, ByteString bytes) {
        if (bytes.isEmpty()) {
            return at;
        }
        row[at] = (byte) (field << TAG_TYPE_BITS | WireFormat.WIRETYPE_LENGTH_DELIMITED);
        int start = writeVarint(row, at + TAG_BYTES, bytes.size());
        bytes.copyTo(row, start);
        return start + bytes.size();
    }

    /** Writes an unsigned number as a protobuf varint, and returns the offset after it. */
    public static int writeVarint(byte[] row, int offset, long number) {
        int at = offset;
        long rest = number;
        for (; rest >>> 7 != 0; rest >>>= 7) {
            row[at++] = (byte) (rest | 0x80);
        }
        row[at] = (byte) rest;
        return at + 1;
    }
}
