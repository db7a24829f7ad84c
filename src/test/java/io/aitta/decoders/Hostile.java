package io.aitta.decoders;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Turns valid input into input with huge lengths and counts, long repetitions and deep nesting. Each character is one byte. */
public final class Hostile {
    private static final int MAX_BYTES = 512 << 10;
    private static final int MAX_WORDS = 5_000;
    private static final Pattern NUMBER = Pattern.compile("\\d+");

    private static final List<String> NUMBERS = List.of(
            "0",
            "-1",
            "999999",
            "-999999",
            "100000000",
            "-100000000",
            "2147483647",
            "2147483648",
            "4294967295",
            "9223372036854775807",
            "-9223372036854775808",
            "1e300",
            "1e999999999");

    /** About 100 million, 2^31 - 1 and -1: big-endian, little-endian, and as a varint. */
    private static final List<String> LENGTHS = List.of(
            "06000000", "7fffffff", "ffffffff", "00000006", "ffffff7f", "80808030", "ffffffff07", "ffffffffffffffff");

    /** The first bytes of the 32-bit lengths of RDB, listpack, CBOR and MessagePack. */
    private static final List<String> LENGTH_MARKS = List.of("", "", "", "80", "f0", "5a", "7a", "9a", "db", "dd");

    public final Random random;

    Hostile(long seed) {
        random = new Random(seed);
    }

    public static String hex(String digits) {
        return new String(HexFormat.of().parseHex(digits.replace(" ", "")), ISO_8859_1);
    }

    public static ByteString bytes(String text) {
        return ByteString.copyFrom(text, ISO_8859_1);
    }

    /** Shows the start of some bytes, and their number. */
    public static String shown(String text) {
        String start = Ascii.truncate(text, 50, "...(" + text.length() + ")");
        return start.replaceAll("[^ -~]", "?");
    }

    public static String shown(List<String> words) {
        return words.size() + " words: "
                + words.stream().limit(16).map(Hostile::shown).collect(Collectors.joining(" "));
    }

    public <T> T any(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    /** How often to repeat something of this size: up to {@code max} in total, and often that much. */
    public int times(int size, int max) {
        return Math.max(1, (max >> any(List.of(0, 0, 1, 3, 6, 9, 12))) / size);
    }

    public String binary(String valid) {
        if (valid.isEmpty() || random.nextBoolean()) {
            int at = random.nextInt(valid.length() + 1);
            int end = Math.min(valid.length(), at + any(List.of(0, 1, 4)));
            return valid.substring(0, at) + hex(any(LENGTH_MARKS) + any(LENGTHS)) + valid.substring(end);
        }
        return repeated(valid, MAX_BYTES);
    }

    public String text(String valid) {
        return text(valid, MAX_BYTES);
    }

    public String text(String valid, int maxBytes) {
        List<MatchResult> numbers = NUMBER.matcher(valid).results().limit(100).toList();
        if (!numbers.isEmpty() && random.nextInt(3) == 0) {
            var number = any(numbers);
            return valid.substring(0, number.start()) + any(NUMBERS) + valid.substring(number.end());
        }
        return valid.isEmpty() ? any(NUMBERS) : repeated(valid, maxBytes);
    }

    /** Repeats a short part. If the part opens a bracket, the result is deeply nested. */
    private String repeated(String valid, int maxBytes) {
        int from = random.nextInt(valid.length());
        int to = Math.min(valid.length(), from + 1 + random.nextInt(any(List.of(2, 4, 12))));
        return valid.substring(0, from)
                + valid.substring(from, to).repeat(times(to - from, maxBytes))
                + valid.substring(to);
    }

    /** Changes the arguments of a command, but not its name. */
    public List<String> command(List<String> valid) {
        var words = new ArrayList<>(valid);
        if (words.size() == 1) {
            return words;
        }
        int at = 1 + random.nextInt(words.size() - 1);
        switch (random.nextInt(4)) {
            case 0 -> words.set(at, text(words.get(at)));
            case 1 -> repeatWords(words, at);
            default -> words.set(at, any(NUMBERS));
        }
        return words;
    }

    /** Repeats the last words of a command. */
    public static List<String> withRepeatedEnd(List<String> valid, int count, int times) {
        var words = new ArrayList<>(valid);
        Collections.nCopies(times, valid.subList(valid.size() - count, valid.size()))
                .forEach(words::addAll);
        return words;
    }

    private void repeatWords(List<String> words, int at) {
        var part = List.copyOf(words.subList(at, Math.min(words.size(), at + 1 + random.nextInt(4))));
        int bytes = 1 + String.join("", part).length();
        int times = Math.min(times(part.size(), MAX_WORDS), Math.max(1, MAX_BYTES / bytes));
        words.addAll(
                at,
                Collections.nCopies(times, part).stream().flatMap(List::stream).toList());
        // Keeps a count such as that of ZUNION valid.
        if (words.get(at - 1).matches("\\d{1,3}")) {
            int added = times * (random.nextBoolean() ? part.size() : 1);
            words.set(at - 1, Integer.toString(Integer.parseInt(words.get(at - 1)) + added));
        }
    }
}
