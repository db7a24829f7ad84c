package io.aitta.redis.search.schema;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import java.nio.charset.StandardCharsets;
import java.util.List;

/** Reads the arguments of FT.CREATE from left to right. Methods throw {@link RedisException} with Redis's texts. */
final class Words {

    private final List<ByteString> words;
    private int position;

    Words(List<ByteString> words) {
        this.words = words;
    }

    static RedisException unsupported(String option, String advice) {
        return new RedisException("ERR " + option + " is not supported by Aitta: " + advice);
    }

    boolean hasNext() {
        return position < words.size();
    }

    int remaining() {
        return words.size() - position;
    }

    /** The next argument in upper case, without consuming it; empty at the end. */
    String peek() {
        return hasNext() ? upperCase(words.get(position)) : "";
    }

    /** Consumes the next argument if it is this keyword. */
    boolean accept(String keyword) {
        boolean matches = peek().equals(keyword);
        if (matches) {
            position++;
        }
        return matches;
    }

    /** @param option names the option whose value is read, for the error */
    ByteString bytes(String option) {
        if (!hasNext()) {
            throw badArguments(option, "Expected an argument, but none provided");
        }
        return words.get(position++);
    }

    String text(String option) {
        var bytes = bytes(option);
        if (!bytes.isValidUtf8()) {
            throw badArguments(option, "The argument is not valid UTF-8");
        }
        return bytes.toStringUtf8();
    }

    String keyword(String option) {
        return upperCase(bytes(option));
    }

    int integer(String option, int min, int max) {
        long number = Numbers.read(bytes(option)).orElseThrow(() -> notConvertible(option));
        if (number < min || number > max) {
            throw badArguments(option, "Value is outside acceptable bounds (" + min + " to " + max + ")");
        }
        return (int) number;
    }

    double number(String option, double min, double max) {
        double number;
        try {
            number = Double.parseDouble(text(option));
        } catch (NumberFormatException e) {
            throw notConvertible(option);
        }
        if (!(number >= min && number <= max)) {
            throw badArguments(option, "Value is outside acceptable bounds");
        }
        return number;
    }

    /** Reads a count, and that many arguments. */
    List<ByteString> counted(String option) {
        int count = integer(option, 0, Integer.MAX_VALUE);
        if (count > remaining()) {
            throw badArguments(option, "Expected an argument, but none provided");
        }
        position += count;
        return List.copyOf(words.subList(position - count, position));
    }

    <E extends Enum<E>> E choice(String option, Class<E> type) {
        String word = keyword(option);
        for (E constant : type.getEnumConstants()) {
            if (constant.name().equals(word)) {
                return constant;
            }
        }
        throw badArguments(option, "Unknown argument");
    }

    static RedisException badArguments(String option, String reason) {
        return new RedisException("Bad arguments for " + option + ": " + reason);
    }

    private static RedisException notConvertible(String option) {
        return badArguments(option, "Could not convert argument to expected type");
    }

    private static String upperCase(ByteString word) {
        return Ascii.toUpperCase(word.toString(StandardCharsets.ISO_8859_1));
    }
}
