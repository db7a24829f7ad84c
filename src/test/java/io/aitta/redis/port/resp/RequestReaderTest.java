package io.aitta.redis.port.resp;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RequestReaderTest {
    private static final int MAX_BYTES = 4096;

    private final RequestReader reader = new RequestReader(100, MAX_BYTES);

    @Test
    void requestsAreSplitAtTheirBoundaries() throws ProtocolException {
        assertThat(read("*2\r\n$3\r\nGET\r\n$1\r\na\r\n*1\r\n$4\r\nPING\r\n"))
                .containsExactly(List.of("GET", "a"), List.of("PING"));
    }

    @Test
    void emptyLinesAndEmptyArraysAreSkipped() throws ProtocolException {
        assertThat(read("\r\n\n*0\r\n*-10\r\nPING\r\n")).containsExactly(List.of("PING"));
    }

    @Test
    void linesAreSplitIntoWordsAndQuotesKeepThemTogether() throws ProtocolException {
        assertThat(read("set  a \"b c\\n\\x41\\\"\" 'd\\' e' \"\"\r\n"))
                .containsExactly(List.of("set", "a", "b c\nA\"", "d' e", ""));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "*3000000000rn | invalid multibulk length",
                "*101rn | invalid multibulk length",
                "*xrn | invalid multibulk length",
                "*1rn*1rn | expected '$', got '*'",
                "*1rn$-10rn | invalid bulk length",
                "*1rn$5000rn | invalid bulk length",
                "*2rn$4000rn | ",
                "*1rn$blablarn | invalid bulk length",
                "set \"arn | unbalanced quotes in request",
                "set \"a\"b\"rn | unbalanced quotes in request",
            })
    void malformedInputGetsTheSameErrorAsInRedis(String sent, String error) throws ProtocolException {
        String bytes = sent.replace("rn", "\r\n");
        if (error == null) {
            assertThat(read(bytes)).isEmpty();
        } else {
            assertThatThrownBy(() -> read(bytes)).hasMessage("Protocol error: " + error);
        }
    }

    @Test
    void anOverlongLineIsRejected() {
        assertThatThrownBy(() -> read("a".repeat(70_000))).hasMessageContaining("too big inline request");
        var other = new RequestReader(10, MAX_BYTES);
        other.add(("*" + "1".repeat(70_000)).getBytes(StandardCharsets.ISO_8859_1));
        assertThatThrownBy(other::next).hasMessageContaining("too big mbulk count string");
    }

    @Test
    void unauthenticatedClientsMaySendOnlySmallRequests() {
        reader.setAuthenticated(false);
        assertThatThrownBy(() -> read("*11\r\n")).hasMessageContaining("unauthenticated multibulk length");
        var other = new RequestReader(10, 1 << 20);
        other.setAuthenticated(false);
        other.add("*1\r\n$100000\r\n".getBytes(StandardCharsets.ISO_8859_1));
        assertThatThrownBy(other::next).hasMessageContaining("unauthenticated bulk length");
    }

    @Test
    void aLargeRequestLeavesNoLargeBuffer() throws ProtocolException {
        var large = new RequestReader(100, 8 << 20);
        String value = "x".repeat(1_000_000);
        large.add(("*1\r\n$1000000\r\n" + value + "\r\nPI").getBytes(StandardCharsets.ISO_8859_1));
        assertThat(all(large)).containsExactly(List.of(value));
        large.add("NG\r\n".getBytes(StandardCharsets.ISO_8859_1));
        assertThat(all(large)).containsExactly(List.of("PING"));
        assertThat(large.bufferBytes()).isLessThan(10_000);
    }

    /** The network may split requests at any byte. */
    @Test
    void requestsAreParsedHoweverTheyAreChunked() throws ProtocolException {
        var random = new Random(7);
        for (int round = 0; round < 300; round++) {
            var sent = new ArrayList<List<String>>();
            var bytes = new StringBuilder();
            for (int i = 0; i < 1 + random.nextInt(5); i++) {
                var words = new ArrayList<String>();
                for (int j = 0; j < 1 + random.nextInt(4); j++) {
                    words.add(randomText(random, random.nextInt(300)));
                }
                sent.add(words);
                bytes.append('*').append(words.size()).append("\r\n");
                words.forEach(word -> bytes.append('$')
                        .append(word.length())
                        .append("\r\n")
                        .append(word)
                        .append("\r\n"));
            }
            var each = new RequestReader(100, MAX_BYTES);
            var read = new ArrayList<List<String>>();
            for (int from = 0; from < bytes.length(); ) {
                int to = Math.min(bytes.length(), from + 1 + random.nextInt(200));
                each.add(bytes.substring(from, to).getBytes(StandardCharsets.ISO_8859_1));
                read.addAll(all(each));
                from = to;
            }
            assertThat(read).as("round %d", round).isEqualTo(sent);
        }
    }

    /** Garbage may only lead to a ProtocolException, or to waiting for more bytes. */
    @Test
    void randomBytesCauseOnlyProtocolErrors() {
        var random = new Random(11);
        String alphabet = "*$\r\n0123-aG\"'\\x \0";
        for (int round = 0; round < 20_000; round++) {
            var each = new RequestReader(100, MAX_BYTES);
            byte[] garbage = new byte[random.nextInt(40)];
            for (int i = 0; i < garbage.length; i++) {
                garbage[i] = (byte) alphabet.charAt(random.nextInt(alphabet.length()));
            }
            try {
                for (int from = 0; from < garbage.length; from += 7) {
                    each.add(Arrays.copyOfRange(garbage, from, Math.min(garbage.length, from + 7)));
                    all(each).forEach(request -> assertThat(request).isNotEmpty());
                }
            } catch (ProtocolException expected) {
                assertThat(expected.getMessage()).startsWith("Protocol error: ");
            }
        }
    }

    private static String randomText(Random random, int length) {
        var text = new StringBuilder();
        for (int i = 0; i < length; i++) {
            text.append((char) random.nextInt(256));
        }
        return text.toString();
    }

    private List<List<String>> read(String bytes) throws ProtocolException {
        reader.add(bytes.getBytes(StandardCharsets.ISO_8859_1));
        return all(reader);
    }

    private static List<List<String>> all(RequestReader reader) throws ProtocolException {
        var requests = new ArrayList<List<String>>();
        for (var next = reader.next(); next.isPresent(); next = reader.next()) {
            requests.add(next.get().stream()
                    .map(bytes -> new String(bytes, StandardCharsets.ISO_8859_1))
                    .toList());
        }
        return requests;
    }
}
