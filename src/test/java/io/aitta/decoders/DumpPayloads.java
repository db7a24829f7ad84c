package io.aitta.decoders;

import static io.aitta.decoders.Hostile.hex;

import io.aitta.redis.rdb.Crc64;
import java.util.List;

/** Makes hostile payloads for RESTORE, with valid checksums. Each character is one byte. */
final class DumpPayloads {
    private static final String JSON = "07 8145e25238df912c0";

    /** A value with one string or packed container, in hexadecimal digits. The item may be repeated. */
    private record Shape(String head, String before, String item, String after, String tail) {}

    private static final List<Shape> SHAPES = List.of(
            new Shape("00", "", "78", "", ""),
            new Shape("01 01", "", "78", "", ""),
            new Shape("04 01 0166", "", "78", "", ""),
            new Shape("0b", "02000000 00001000", "0100", "", ""),
            new Shape("0d", "10000000 0d000000 0200", "000161 03f2", "ff", ""),
            new Shape("11", "0f000000 0200", "816102 0101", "ff", ""),
            new Shape("12 01 02", "0a000000 0100", "0101", "ff", ""),
            new Shape("19 ffffffffff7f0000", "0a000000 0300", "816102 0101 0001", "ff", ""),
            new Shape(
                    "0f 01 10 0000000000000001 0000000000000001",
                    "1d000000 0a00 f300001000 05 0001 0101 816602 0001",
                    "0201 0001 0001 817602 0401",
                    "ff",
                    "01 01 01 00"),
            new Shape("1c 01 00 00 00", "", "78", "", ""),
            new Shape(JSON + "3 05", "5b", "312c", "315d", "00"),
            new Shape(JSON + "4 05", "9f", "6161", "ff", "00"),
            new Shape(JSON + "4 05", "", "81", "01", "00"),
            new Shape(JSON + "4 05", "", "c6", "01", "00"),
            new Shape(JSON + "4 05", "d840 5a00080000", "ff", "", "00"),
            new Shape(JSON + "4 05", "d90100 9f 63616263", "d81900", "ff", "00"));

    private DumpPayloads() {}

    /** One payload of each encoding. */
    static List<String> of(Hostile hostile) {
        return SHAPES.stream().map(shape -> withFooter(value(shape, hostile))).toList();
    }

    /** A string of this size, which is 88 times that of the payload. */
    static String compressedString(int bytes) {
        return withFooter(hex("00") + compressed("", "x", bytes, ""));
    }

    /** A compressed string that only declares this size. */
    static String declaredString(int bytes) {
        return withFooter(hex("00 c3 02") + length(bytes) + literals("x"));
    }

    private static String value(Shape shape, Hostile hostile) {
        String before = hex(shape.before);
        String item = hex(shape.item);
        String after = hex(shape.after);
        String plain = before + item + after;
        int times = hostile.times(item.length(), hostile.any(List.of(1 << 20, 40 << 20)));
        String string = switch (hostile.random.nextInt(4)) {
            case 0 -> plain(hostile.binary(plain));
            case 1 -> hostile.binary(compressed(before, item, 1, after));
            default -> compressed(before, item, times, after);
        };
        String value = hex(shape.head) + string + hex(shape.tail);
        return hostile.random.nextInt(8) == 0 ? hostile.binary(value) : value;
    }

    private static String plain(String bytes) {
        return length(bytes.length()) + bytes;
    }

    private static String length(int length) {
        return hex("80%08x".formatted(length));
    }

    /** An LZF string, in which back references repeat the item. */
    private static String compressed(String before, String item, int times, String after) {
        int repeated = (times - 1) * item.length();
        int inLiterals = repeated % 264;
        String lastItems = item.repeat(inLiterals / item.length() + 1);
        String lzf = literals(before + item)
                + hex("e0ff%02x".formatted(item.length() - 1)).repeat(repeated / 264)
                + literals(lastItems.substring(lastItems.length() - inLiterals) + after);
        return hex("c3") + length(lzf.length()) + length((before + item + after).length() + repeated) + lzf;
    }

    private static String literals(String bytes) {
        return bytes.chars()
                .collect(StringBuilder::new, (lzf, b) -> lzf.append('\0').append((char) b), StringBuilder::append)
                .toString();
    }

    private static String withFooter(String value) {
        String body = value + hex("0b00");
        return body + hex("%016x".formatted(Long.reverseBytes(Crc64.update(0, Hostile.bytes(body)))));
    }
}
