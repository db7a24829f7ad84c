package io.aitta.redis.rdb;

import static com.google.common.base.Preconditions.checkArgument;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.core.StreamWriteFeature;
import com.fasterxml.jackson.dataformat.cbor.CBORFactory;
import com.google.common.primitives.Longs;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;

/**
 * A JSON document in RDB, which is a value of the module RedisJSON: the module's id, one string, and an end mark. Up to
 * Redis 8.6 the string is JSON text. Since 8.8 it is CBOR, in which arrays of numbers are the typed arrays of RFC 8746.
 */
final class RdbJson {
    /** The encoding of the values of all modules. */
    static final int MODULE_VALUE = 7;

    /** A module's id is its name in 54 bits, here ReJSON-RL, followed by the version of its encoding. */
    private static final long MODULE_NAME = 0x45e25238df912c00L;

    private static final int VERSION_BITS = 10;
    private static final long TEXT = MODULE_NAME | 3;
    private static final long CBOR = MODULE_NAME | 4;

    private static final int STRING_ITEM = 5;
    private static final int END_ITEM = 0;

    /** RedisJSON's own tag for arrays of bfloat16. */
    private static final int BFLOAT16_TAG = 0x10000;

    private static final CBORFactory CBOR_INPUT = CBORFactory.builder()
            .disable(JsonFactory.Feature.CANONICALIZE_FIELD_NAMES)
            .build();
    private static final JsonFactory TEXT_OUTPUT = JsonFactory.builder()
            .enable(StreamWriteFeature.USE_FAST_DOUBLE_WRITER)
            .disable(StreamWriteFeature.AUTO_CLOSE_CONTENT)
            .build();

    private RdbJson() {}

    static boolean canRead(long moduleId) {
        return moduleId == TEXT || moduleId == CBOR;
    }

    /** The name of the data type in a module's id: nine characters of URL-safe Base64. */
    static String nameOf(long moduleId) {
        return Base64.getUrlEncoder()
                .encodeToString(Longs.toByteArray(moduleId))
                .substring(0, 9);
    }

    /** Says why a module's value cannot be read. */
    static String problem(long moduleId) {
        return moduleId >>> VERSION_BITS == MODULE_NAME >>> VERSION_BITS
                ? "this version of RedisJSON's encoding is not supported; copy with 'aitta import redis://HOST' without --follow"
                : "types of modules other than JSON are not supported, and its type is " + nameOf(moduleId);
    }

    /** Reads what follows the module's id, and returns JSON text, which has not been validated. */
    static ByteString read(RdbInput in, long moduleId) {
        checkArgument(canRead(moduleId), "%s", problem(moduleId));
        checkArgument(in.length() == STRING_ITEM, "a JSON document is corrupt");
        var stored = in.string();
        checkArgument(in.length() == END_ITEM, "a JSON document is corrupt");
        return moduleId == TEXT || in.isSkipped(stored) ? stored : textOf(stored, in);
    }

    /** Writes the encoding that every Redis 8 reads. */
    static void write(RdbOutput out, ByteString text) {
        out.length(TEXT).length(STRING_ITEM).string(text).length(END_ITEM);
    }

    private static ByteString textOf(ByteString cbor, RdbInput budget) {
        // A copy of the CBOR, and the characters of its longest string.
        budget.hold(3L * cbor.size());
        var text = new ChargedText(budget);
        try (var parser = CBOR_INPUT.createParser(cbor.toByteArray());
                var out = TEXT_OUTPUT.createGenerator(text)) {
            for (var token = parser.nextToken(); token != null; token = parser.nextToken()) {
                if (token == JsonToken.VALUE_EMBEDDED_OBJECT) {
                    writeTypedArray(parser.getCurrentTag(), parser.getBinaryValue(), out);
                } else if (token == JsonToken.VALUE_NUMBER_FLOAT) {
                    // CBOR stores a double in fewer bytes if that is exact.
                    out.writeNumber(parser.getDoubleValue());
                } else {
                    out.copyCurrentEvent(parser);
                }
            }
        } catch (IOException e) {
            throw new IllegalArgumentException("a JSON document is corrupt", e);
        }
        return ByteString.copyFrom(text.parts);
    }

    /** A tag of RFC 8746 has the bits 010fsell: float, signed, little-endian, and the logarithm of the size. */
    private static void writeTypedArray(int tag, byte[] bytes, JsonGenerator out) throws IOException {
        boolean isFloat = tag == BFLOAT16_TAG || (tag & 0x10) != 0;
        int size = (isFloat ? 2 : 1) << (tag & 3);
        boolean isKnown = tag == BFLOAT16_TAG || tag >= 64 && tag <= 86 && (size == 1 || (tag & 4) != 0);
        checkArgument(isKnown && bytes.length % size == 0, "an array in a JSON document is corrupt");
        var numbers = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        out.writeStartArray();
        while (numbers.hasRemaining()) {
            long bits = switch (size) {
                case 1 -> numbers.get();
                case 2 -> numbers.getShort();
                case 4 -> numbers.getInt();
                default -> numbers.getLong();
            };
            if (!isFloat) {
                writeInteger(bits, size, (tag & 8) != 0, out);
            } else if (size == Double.BYTES) {
                out.writeNumber(Double.longBitsToDouble(bits));
            } else if (size == Float.BYTES || tag == BFLOAT16_TAG) {
                out.writeNumber(Float.intBitsToFloat((int) bits << Byte.SIZE * (Float.BYTES - size)));
            } else {
                out.writeNumber(halfToFloat((int) bits));
            }
        }
        out.writeEndArray();
    }

    private static void writeInteger(long bits, int size, boolean isSigned, JsonGenerator out) throws IOException {
        if (isSigned || bits >= 0) {
            out.writeNumber(bits);
        } else if (size < Long.BYTES) {
            out.writeNumber(bits + (1L << size * Byte.SIZE));
        } else {
            out.writeNumber(Long.toUnsignedString(bits));
        }
    }

    /** Moves the exponent and the fraction into place, and then corrects the bias of the exponent. */
    private static float halfToFloat(int bits) {
        return Math.copySign(Float.intBitsToFloat((bits & 0x7fff) << 13) * 0x1p112f, bits);
    }

    /** The text of an array of bytes is several times as large as its CBOR, so it is charged while it grows. */
    private static final class ChargedText extends OutputStream {
        private final RdbInput budget;
        private final List<ByteString> parts = new ArrayList<>();

        ChargedText(RdbInput budget) {
            this.budget = budget;
        }

        @Override
        public void write(int oneByte) {
            write(new byte[] {(byte) oneByte}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int from, int count) {
            parts.add(budget.charge(ByteString.copyFrom(bytes, from, count)));
        }
    }
}
