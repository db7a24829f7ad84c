package io.aitta.redis.rdb;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.primitives.Ints;
import com.google.protobuf.ByteString;
import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** Files of old, foreign and hostile origin, written by hand. */
class RdbFileTest {
    private static final String END = "\377" + "\0".repeat(Long.BYTES);

    private static String text(String text) {
        return (char) text.length() + text;
    }

    private static String module(String name) {
        return "\201" + new String(Base64.getUrlDecoder().decode(name + "AM"), ISO_8859_1);
    }

    private static List<String> read(String file) throws IOException {
        var found = new ArrayList<String>();
        RdbFile.read(new DataInputStream(new ByteArrayInputStream(file.getBytes(ISO_8859_1))), new RdbFile.Visitor() {
            @Override
            public void key(int database, ByteString key, long expiresAtMillis, Rdb.StreamedValue value) {
                found.add(key.toStringUtf8() + "@" + expiresAtMillis + " "
                        + value.elements()
                                .flatMap(element -> element.items().stream())
                                .map(ByteString::toStringUtf8)
                                .collect(Collectors.joining(" ")));
            }

            @Override
            public void unsupported(int database, ByteString key, String problem) {
                found.add(problem);
            }
        });
        return found;
    }

    private static void assertRejected(String file, String... parts) {
        assertThatThrownBy(() -> read(file))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContainingAll(parts);
    }

    @Test
    void aFileOfRedis2HasNoChecksumAndOldEncodings() throws IOException {
        String seconds = "\375\2\0\0\0\0" + text("string") + text("v");
        String scores = "\3" + text("zset") + "\2" + text("a") + text("1.5") + text("b") + "\377";
        String zipmap = "\11" + text("hash") + text("\2\1f\1\2v..\376\1\0\0\0g\1\0w\377");
        String ziplist = "\12" + text("list") + text("\0".repeat(10) + "\0\1a\3\363\377");
        assertThat(read("REDIS0003" + seconds + scores + zipmap + ziplist + "\377"))
                .containsExactly("string@2000 v", "zset@0 a 1.5 b -Infinity", "hash@0 f v g w", "list@0 a 2");
    }

    @Test
    void theHeaderDecidesWhatType22Means() throws IOException {
        String hash = "\26" + text("h") + "\1";
        assertThat(read("REDIS0012" + hash + "\7" + text("f") + text("v") + END))
                .isEqualTo(read("VALKEY080" + hash + text("f") + text("v") + "\7\0\0\0\0\0\0\0" + END))
                .containsExactly("h@0 f v 7");
    }

    @Test
    void theIdleTimesOfRedisEnterpriseAreSkipped() throws IOException {
        assertThat(read("REDIS0012\153\177\377\0" + text("k") + text("v") + END))
                .containsExactly("k@0 v");
    }

    @Test
    void anErrorNamesTheVersionTheRecordTypeOrTheModule() throws IOException {
        assertRejected("REDIS0012\171\177\377" + END, "byte 9 has the type 121");
        assertRejected("VALKEY080\30\177\377" + END, "has the type 24");
        assertRejected("REDIS0099\0\177\377" + END, "RDB version 99");
        assertRejected("REDIS0010\366" + text("library") + END, "functions", "release candidate");
        assertRejected("REDIS0008\6" + text("k") + module("hellotype") + END, "key 'k'", "hellotype");
        assertRejected("*2\r\n$6\r\nSELECT\r\n", "append-only");
        assertRejected("\37\213\10" + END, "gzip");
        assertThat(read("REDIS0009\7" + text("k") + module("MBbloom--") + "\0" + END))
                .singleElement()
                .asString()
                .contains("MBbloom--");
    }

    @Test
    void hostileNumbersAreRejected() {
        assertRejected("REDIS0011\376\200\200\0\0\0" + END, "the number of a database");
        int copies = 20_000;
        String compressed = "\7" + "\0".repeat(6) + "\1\1" + "\340\377\1".repeat(copies) + "\0\377";
        assertRejected(
                "REDIS0011\24" + text("k") + "\303" + length(compressed.length()) + length(9 + 264 * copies)
                        + compressed + END,
                "key 'k': a packed part has more than");
    }

    private static String length(int number) {
        return "\200" + new String(Ints.toByteArray(number), ISO_8859_1);
    }
}
