package io.aitta.api.grpc;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.WireFormat;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * Estimates the heap that a protobuf message will take, without decoding it. The wire size is a poor guide: a field of
 * two bytes can become several objects, so a message of 9 MiB can fill a heap of 256 MiB.
 */
final class DecodedSize {
    private static final int FIELD_BYTES = 48;
    /**
     * The estimated heap size of an unknown field, for which protobuf allocates a map entry and lists for the values.
     */
    private static final int UNKNOWN_FIELD_BYTES = 320;
    /** Up to this size, the wire size is used as the estimate, because an extra pass over the bytes is not worth it. */
    private static final int SMALL_MESSAGE_BYTES = 256;
    /** Protobuf's recursion limit. The decoder rejects messages that are nested more deeply. */
    private static final int MAX_DEPTH = 100;

    private final CodedInputStream input;
    private long objectBytes;

    private DecodedSize(CodedInputStream input) {
        this.input = input;
    }

    /** Returns the estimate in bytes. For a malformed message, this is what the decoder allocates before it fails. */
    static long of(Descriptor type, byte[] bytes, int offset, int length) {
        if (length <= SMALL_MESSAGE_BYTES) {
            return length;
        }
        var size = new DecodedSize(CodedInputStream.newInstance(bytes, offset, length));
        try {
            size.addFields(type, 0);
        } catch (IOException malformed) {
            // The decoder stops at the same byte, and reports the error.
        }
        return length + size.objectBytes;
    }

    /**
     * Adds the heap of all fields up to the end of the current message. Fields inside protobuf groups are counted too,
     * as unknown fields, since the API defines no groups.
     */
    private void addFields(Descriptor type, int depth) throws IOException {
        int openGroups = 0;
        for (int tag = input.readTag(); tag != 0; tag = input.readTag()) {
            int wireType = WireFormat.getTagWireType(tag);
            FieldDescriptor field = openGroups > 0 ? null : knownField(type, tag);
            objectBytes += field != null ? FIELD_BYTES : UNKNOWN_FIELD_BYTES;
            if (wireType == WireFormat.WIRETYPE_START_GROUP) {
                openGroups++;
            } else if (wireType == WireFormat.WIRETYPE_END_GROUP) {
                openGroups--;
            } else if (field != null && field.getType() == FieldDescriptor.Type.MESSAGE && depth <= MAX_DEPTH) {
                int outer = input.pushLimit(input.readRawVarint32());
                addFields(field.getMessageType(), depth + 1);
                input.popLimit(outer);
            } else {
                input.skipField(tag);
            }
        }
    }

    /** The field that a tag names; null if the type has no field with the tag's number and wire type. */
    private static @Nullable FieldDescriptor knownField(Descriptor type, int tag) {
        FieldDescriptor field = type.findFieldByNumber(WireFormat.getTagFieldNumber(tag));
        return field != null && field.getLiteType().getWireType() == WireFormat.getTagWireType(tag) ? field : null;
    }
}
