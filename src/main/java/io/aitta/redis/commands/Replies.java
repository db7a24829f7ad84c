package io.aitta.redis.commands;

import static com.google.protobuf.CodedOutputStream.computeBytesSize;
import static com.google.protobuf.CodedOutputStream.computeEnumSize;
import static com.google.protobuf.CodedOutputStream.computeUInt32Size;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.RedisReply.Kind;
import io.aitta.redis.types.Scores;
import java.util.List;
import java.util.Optional;
import java.util.stream.LongStream;

/**
 * Builds command replies. They are protocol-independent; the Redis server encodes them in the client's RESP version.
 */
public final class Replies {
    public static final RedisReply OK = status("OK");
    public static final RedisReply NIL = of(Kind.NIL).build();
    public static final RedisReply NIL_ARRAY = of(Kind.NIL_ARRAY).build();

    /** The approximate heap size of a reply's element, in bytes, in addition to its content. */
    public static final int ELEMENT_BYTES = SizeLimits.DECODED_ELEMENT;

    /** Most writes reply with a small count. */
    private static final List<RedisReply> SMALL_INTEGERS =
            LongStream.range(0, 16).mapToObj(Replies::newInteger).toList();

    private Replies() {}

    /**
     * The approximate heap size of a decoded reply, in bytes. For small elements it is twenty times the serialized
     * size.
     */
    public static long heapBytes(RedisReply reply) {
        return reply.getSerializedSize() + elementBytes(reply);
    }

    /** The bytes by which the heap size of a decoded reply exceeds its serialized size. */
    public static long elementBytes(RedisReply reply) {
        return ELEMENT_BYTES * elementsIn(reply);
    }

    private static long elementsIn(RedisReply reply) {
        long count = reply.getElementsCount();
        for (int i = 0; i < reply.getElementsCount(); i++) {
            count += elementsIn(reply.getElements(i));
        }
        return count;
    }

    public static RedisReply.Builder of(Kind kind) {
        return RedisReply.newBuilder().setKind(kind);
    }

    public static RedisReply status(String text) {
        return of(Kind.STATUS).setText(ByteString.copyFromUtf8(text)).build();
    }

    public static RedisReply error(RedisException error) {
        return of(Kind.ERROR)
                .setReason(error.reason().name())
                .setText(ByteString.copyFromUtf8(error.getMessage()))
                .build();
    }

    /**
     * Converts an error into a reply. A {@linkplain RedisException#limit limit} is thrown again instead, so that
     * neither EXEC nor a script's pcall can continue after it.
     */
    public static RedisReply errorUnlessLimit(RedisException error) {
        if (error.isLimit()) {
            throw error;
        }
        return error(error);
    }

    /** The reply for an Aitta error. See {@link RedisException#text}. */
    public static RedisReply error(ErrorReason reason, String message) {
        return error(new RedisException(reason, RedisException.text(reason, message)));
    }

    public static RedisReply integer(long number) {
        return number >= 0 && number < SMALL_INTEGERS.size() ? SMALL_INTEGERS.get((int) number) : newInteger(number);
    }

    private static RedisReply newInteger(long number) {
        return of(Kind.INTEGER).setInteger(number).build();
    }

    /** The integer 1 for yes, 0 for no. */
    public static RedisReply flag(boolean yes) {
        return integer(yes ? 1 : 0);
    }

    public static RedisReply bulk(ByteString bytes) {
        return of(Kind.BULK).setText(bytes).build();
    }

    public static RedisReply bulk(String text) {
        return bulk(ByteString.copyFromUtf8(text));
    }

    /** The reply to TIME, for a Unix time in microseconds. */
    public static RedisReply time(long micros) {
        return array(bulk(Long.toString(micros / 1_000_000)), bulk(Long.toString(micros % 1_000_000)));
    }

    public static RedisReply number(double number) {
        return of(Kind.DOUBLE)
                .setText(ByteString.copyFromUtf8(Scores.format(number)))
                .build();
    }

    public static RedisReply bulkOrNil(Optional<ByteString> bytes) {
        return bytes.map(Replies::bulk).orElse(NIL);
    }

    public static RedisReply.Builder array() {
        return of(Kind.ARRAY);
    }

    public static RedisReply array(RedisReply... elements) {
        // For a few elements, addAllElements costs several times as much as this loop.
        var array = array();
        for (var element : elements) {
            array.addElements(element);
        }
        return array.build();
    }

    public static RedisReply firstOrNil(RedisReply array) {
        return array.getElementsCount() == 0 ? NIL : array.getElements(0);
    }

    public static RedisReply bulks(List<ByteString> elements) {
        var array = array();
        for (var element : elements) {
            array.addElements(bulk(element));
        }
        return array.build();
    }

    /** The serialized size of {@link #bulks}, without building that reply. */
    public static long serializedSizeOfBulks(List<ByteString> elements) {
        long bytes = computeEnumSize(RedisReply.KIND_FIELD_NUMBER, Kind.ARRAY_VALUE);
        for (var element : elements) {
            int bulk = computeEnumSize(RedisReply.KIND_FIELD_NUMBER, Kind.BULK_VALUE)
                    + (element.isEmpty() ? 0 : computeBytesSize(RedisReply.TEXT_FIELD_NUMBER, element));
            bytes += computeUInt32Size(RedisReply.ELEMENTS_FIELD_NUMBER, bulk) + bulk;
        }
        return bytes;
    }

    public static RedisReply.Builder set() {
        return of(Kind.SET);
    }

    /**
     * A reply that is a list of pairs, such as members with their scores. Add its elements in alternation, as for a
     * map.
     */
    public static RedisReply.Builder pairs() {
        return of(Kind.PAIRS);
    }

    /** A map reply, whose elements alternate between names and values. */
    public static RedisReply.Builder map() {
        return of(Kind.MAP);
    }

    /**
     * Merges the replies to the parts of a command that was {@linkplain DataCommand.Split divided by key}: integers are
     * added, and arrays and maps are concatenated. For other types, the last reply wins.
     *
     * @param parts at least one reply
     */
    public static RedisReply merge(List<RedisReply> parts) {
        var last = parts.get(parts.size() - 1);
        if (parts.size() == 1) {
            return last;
        }
        var whole = last.toBuilder().clearInteger().clearElements();
        for (var part : parts) {
            if (part.getKind() == last.getKind()) {
                whole.setInteger(whole.getInteger() + part.getInteger()).addAllElements(part.getElementsList());
            }
        }
        return whole.build();
    }
}
