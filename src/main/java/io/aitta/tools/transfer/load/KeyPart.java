package io.aitta.tools.transfer.load;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import io.aitta.kv.rows.RowCodec;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.types.StringParts;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * A string, or some elements of a collection or a large string, while {@link KeyLoad} sorts it.
 *
 * @param offset the number of elements in the key's earlier parts
 * @param elements empty if the part was rejected
 */
record KeyPart(ValueType type, long offset, long expiresAtMillis, List<Element> elements) {
    boolean isWholeString() {
        return StringParts.isWhole(type, elements);
    }

    byte[] encode() {
        int size = sizeOf(type.getNumber()) + sizeOf(offset) + sizeOf(expiresAtMillis);
        for (Element element : elements) {
            size += sizeOf(element.items().size());
            for (ByteString item : element.items()) {
                size += sizeOf(item.size()) + item.size();
            }
        }
        byte[] bytes = new byte[size];
        int at = RowCodec.writeVarint(bytes, 0, type.getNumber());
        at = RowCodec.writeVarint(bytes, at, offset);
        at = RowCodec.writeVarint(bytes, at, expiresAtMillis);
        for (Element element : elements) {
            at = RowCodec.writeVarint(bytes, at, element.items().size());
            for (ByteString item : element.items()) {
                at = RowCodec.writeVarint(bytes, at, item.size());
                item.copyTo(bytes, at);
                at += item.size();
            }
        }
        return bytes;
    }

    private static int sizeOf(long number) {
        return CodedOutputStream.computeUInt64SizeNoTag(number);
    }

    static KeyPart decode(byte[] bytes) throws IOException {
        var in = CodedInputStream.newInstance(bytes);
        var part = new KeyPart(
                requireNonNull(ValueType.forNumber(in.readEnum())), in.readInt64(), in.readInt64(), new ArrayList<>(1));
        while (!in.isAtEnd()) {
            var items = new ByteString[in.readInt32()];
            for (int i = 0; i < items.length; i++) {
                items[i] = in.readBytes();
            }
            part.elements.add(new Element(List.of(items)));
        }
        return part;
    }
}
